/** A swarm worker thread: runs seeds, and shrinks failing scenarios. */
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.ts'
import { setSha256Implementation } from '../../../src/cluster/record/digest.ts'
import { shrinkRingSeed, tryRingSeed } from '../../swarm/ring/ring-trial.ts'
import { shrinkLockSeed, runLockSeed } from '../../swarm/locks/lock-trial.ts'
import { shrinkSeed, trySeed } from '../../swarm/gossip/trial.ts'
import { Transcript } from '../../swarm/transcript.ts'
import type { SwarmResponse, SwarmKind, SwarmTask } from './task.ts'

const swarms = {
  gossip: { attempt: trySeed, shrink: shrinkSeed },
  ring: { attempt: tryRingSeed, shrink: shrinkRingSeed },
  locks: { attempt: runLockSeed, shrink: shrinkLockSeed },
} satisfies Record<SwarmKind, unknown>

setSha256Implementation(sha256)

parentPort?.on('message', (task: SwarmTask) => {
  void handleTask(task).then((response) => parentPort?.postMessage(response))
})

async function handleTask(task: SwarmTask): Promise<SwarmResponse> {
  const { seed } = task
  const { attempt, shrink } = swarms[task.swarm]
  switch (task.kind) {
    case 'run':
      return { kind: 'trial', trial: await attempt(seed) }
    case 'show': {
      const transcript = new Transcript(task.filter)
      await attempt(seed, transcript)
      return { kind: 'transcript', lines: transcript.lines() }
    }
    case 'shrink':
      return { kind: 'shrunk', shrunk: await shrink(seed) }
  }
}
