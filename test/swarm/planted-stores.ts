/**
 * Bugs for mutation tests of the support for external stores. Each removes a check that the agent
 * makes before it relies on such a store. They are applied only to test bundles.
 */
import type { PlantedBug } from './planted.js'
import { crashesExternalStores, movesExternalStore } from './stories.js'

export const externalStoreBugs: readonly PlantedBug[] = [
  {
    bug: 'copies are called equal though a store did not reach all others',
    seed: 443,
    file: 'features/kv/core/repair/store-replica.ts',
    right: `callback(reachedAll ? {`,
    wrong: `callback(replicas.length >= 0 ? {`,
  },
  {
    bug: 'a store that has compared with nobody is called up to date',
    story: crashesExternalStores,
    file: 'features/kv/core/repair/store-replica.ts',
    right: `if (isEnough(reached)) this.raiseWatermarks`,
    wrong: `if (isEnough(replicas)) this.raiseWatermarks`,
  },
  {
    bug: 'a store that comes back is believed to have what it had compared before',
    story: crashesExternalStores,
    file: 'features/kv/core/repair/store-replica.ts',
    right: `    this.watermarks = WatermarkMap.fromEntries([])
    this.cleanedEpoch = 0`,
    wrong: `    this.cleanedEpoch = 0`,
  },
  {
    bug: 'coordinators are told of the old replicas alone while a range moves',
    seed: 3054,
    story: movesExternalStore,
    file: 'cluster/reports/served-ranges.ts',
    right: `return {
    writes: writes.map(getIds),
    reads: getIds(reads),
    since: assertDefined(since, 'an epoch'),
  }`,
    wrong: `const olds = writes.slice(0, 1).map(getIds)
  return { writes: olds, reads: olds.flat(), since: assertDefined(since, 'an epoch') }`,
  },
  {
    bug: 'barriers wait for agents, not for the stores beside them',
    story: movesExternalStore,
    file: 'cluster/peers.ts',
    right: `Math.min(ringState?.epoch ?? 0, storeEpoch ?? Infinity)`,
    wrong: `Math.min(ringState?.epoch ?? 0, Infinity)`,
  },
  {
    bug: 'a store has no fence: it answers requests by any earlier ring',
    seed: 17,
    file: 'cluster/reports/served-ranges.ts',
    right: `return {
    writes: writes.map(getIds),
    reads: getIds(reads),
    since: assertDefined(since, 'an epoch'),
  }`,
    wrong: `return { writes: writes.map(getIds), reads: getIds(reads), since: 0 }`,
  },
]
