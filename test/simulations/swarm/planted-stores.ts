/**
 * Bugs for mutation tests of the support for external stores. Each removes a check that the agent
 * makes before it relies on such a store. They are applied only to test bundles.
 */
import type { PlantedBug } from './planted.ts'
import { crashesExternalStores, movesExternalStore } from './scenario-filters.ts'

export const externalStoreBugs: readonly PlantedBug[] = [
  {
    bug: 'replicas are reported equal although a store did not reach all others',
    file: 'features/kv/core/repair/store-replica.ts',
    right: `callback(reachedAll ? {`,
    wrong: `callback(replicas.length >= 0 ? {`,
  },
  {
    bug: 'a store that compared with no replica is reported as up to date',
    scenarioFilter: crashesExternalStores,
    file: 'features/kv/core/repair/store-replica.ts',
    right: `if (isEnough(reached)) this.raiseWatermarks`,
    wrong: `if (isEnough(replicas)) this.raiseWatermarks`,
  },
  {
    bug: 'a reconnected store keeps its earlier repair watermarks',
    scenarioFilter: crashesExternalStores,
    file: 'features/kv/core/repair/store-replica.ts',
    right: `    this.watermarks = WatermarkMap.fromEntries([])
    this.comparedCounts`,
    wrong: `    this.comparedCounts`,
  },
  {
    bug: 'coordinators learn only the old replicas while a range moves',
    seed: 3054,
    scenarioFilter: movesExternalStore,
    file: 'reports/served-ranges.ts',
    right: `return {
    writes: writes.map(getIds),
    reads: getIds(reads),
    since: assertDefined(since, 'an epoch'),
  }`,
    wrong: `const olds = writes.slice(0, 1).map(getIds)
  return { writes: olds, reads: olds.flat(), since: assertDefined(since, 'an epoch') }`,
  },
  {
    bug: 'barriers wait for agents but not for their external stores',
    scenarioFilter: movesExternalStore,
    file: 'cluster/changes/state/peers.ts',
    right: `Math.min(ringState?.epoch ?? 0, storeEpoch ?? Infinity)`,
    wrong: `Math.min(ringState?.epoch ?? 0, Infinity)`,
  },
  {
    bug: 'an external store serves requests from any earlier epoch',
    seed: 17,
    file: 'reports/served-ranges.ts',
    right: `return {
    writes: writes.map(getIds),
    reads: getIds(reads),
    since: assertDefined(since, 'an epoch'),
  }`,
    wrong: `return { writes: writes.map(getIds), reads: getIds(reads), since: 0 }`,
  },
]
