/** All bugs that the swarms must detect, and the run that is recorded for each. */
import { assertDefined } from '../../../src/base/assert.ts'
import type { SwarmKind } from '../../../simulations/command/swarm/task.ts'
import type { SwarmRun } from './planted-task.ts'
import { loadSavedRun } from './saved-scenarios.ts'
import { drawRun } from './search.ts'
import { applicationBugs } from './planted-application.ts'
import { replicaRepairBugs } from './planted-repair.ts'
import { lockBugs } from './planted-locks.ts'
import { ringBugs } from './planted-ring.ts'
import { rowRequestBugs } from './planted-rows.ts'
import { externalStoreBugs } from './planted-stores.ts'
import { verdictBugs } from './planted-verdicts.ts'
import { storageWorkerBugs } from './planted-workers.ts'
import { gossipBugs, type PlantedBug } from './planted.ts'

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
