/** All bugs that the swarms must detect, and the run that is recorded for each. */
import { assertDefined } from '../../../src/base/assert.js'
import type { SwarmKind } from '../../../simulations/command/swarm/task.js'
import type { SwarmRun } from './planted-task.js'
import { loadSavedRun } from './saved-scenarios.js'
import { drawRun } from './search.js'
import { applicationBugs } from './planted-application.js'
import { replicaRepairBugs } from './planted-repair.js'
import { lockBugs } from './planted-locks.js'
import { ringBugs } from './planted-ring.js'
import { rowRequestBugs } from './planted-rows.js'
import { externalStoreBugs } from './planted-stores.js'
import { verdictBugs } from './planted-verdicts.js'
import { storageWorkerBugs } from './planted-workers.js'
import { gossipBugs, type PlantedBug } from './planted.js'

const dataPlaneBugs = [
  ...rowRequestBugs,
  ...replicaRepairBugs,
  ...externalStoreBugs,
  ...storageWorkerBugs,
  ...verdictBugs,
]

export interface SwarmBug extends PlantedBug {
  /** The swarm whose scenarios detect the bug. */
  readonly swarm: SwarmKind
  /** The maximum number of seeds to search. */
  readonly seeds: number
}

const groups = [
  { swarm: 'gossip', bugs: gossipBugs, seeds: 400 },
  { swarm: 'ring', bugs: [...ringBugs, ...dataPlaneBugs, ...applicationBugs], seeds: 4000 },
  { swarm: 'locks', bugs: lockBugs, seeds: 20_000 },
] as const

export const swarmBugs: readonly SwarmBug[] = groups.flatMap(({ bugs, ...group }) =>
  bugs.map((bug) => ({ ...bug, ...group })),
)

/** Returns the bug's saved scenario, or else the one that its seed draws. */
export async function loadRecordedRun(bug: SwarmBug): Promise<SwarmRun> {
  return (await loadSavedRun(bug)) ?? drawRun(bug.swarm, assertDefined(bug.seed, 'a seed'))
}
