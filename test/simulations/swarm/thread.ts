/**
 * The worker thread for mutation tests. The module that selects the bug must be imported first, so
 * that its message listener runs before this one.
 */
import './active-bug.ts'
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.ts'
import { setSha256Implementation } from '../../../src/cluster/record/digest.ts'
import { tryRingScenario } from '../../../simulations/swarm/ring/ring-trial.ts'
import { runLockTrial } from '../../../simulations/swarm/locks/lock-trial.ts'
import { tryScenario } from '../../../simulations/swarm/gossip/trial.ts'
import type { SeedTrial } from '../../../simulations/swarm/seed-trial.ts'
import type { SwarmRun } from './planted-task.ts'

setSha256Implementation(sha256)

parentPort?.on('message', (run: SwarmRun) => {
  void runScenario(run).then(({ violation }) => parentPort?.postMessage(violation))
})

async function runScenario({ swarm, scenario, seed }: SwarmRun): Promise<SeedTrial> {
  if (swarm === 'ring') return await tryRingScenario(scenario, seed)
  return swarm === 'locks' ? runLockTrial(scenario, seed) : tryScenario(scenario, seed)
}
