/**
 * Mutation tests of the simulator's checks: each bug planted in a copy of the code must be detected
 * by the swarm's general checks, not by a test written for it.
 */
import { defineMutationTests } from './mutation-tests.js'
import { applicationBugs } from './planted-application.js'
import { replicaRepairBugs } from './planted-repair.js'
import { lockBugs } from './planted-locks.js'
import { ringBugs } from './planted-ring.js'
import { rowRequestBugs } from './planted-rows.js'
import { externalStoreBugs } from './planted-stores.js'
import { verdictBugs } from './planted-verdicts.js'
import { storageWorkerBugs } from './planted-workers.js'
import { gossipBugs } from './planted.js'

const dataPlaneBugs = [
  ...rowRequestBugs,
  ...replicaRepairBugs,
  ...externalStoreBugs,
  ...storageWorkerBugs,
  ...verdictBugs,
]

defineMutationTests(
  { swarm: 'gossip', bugs: gossipBugs, seeds: 400 },
  { swarm: 'ring', bugs: [...ringBugs, ...dataPlaneBugs, ...applicationBugs], seeds: 4000 },
  { swarm: 'locks', bugs: lockBugs, seeds: 20_000 },
)
