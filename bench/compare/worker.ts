/** A child process that runs situations. It is bundled with the simulator of one build. */
import { measureGossip } from './measure-gossip.ts'
import { measureRing } from './measure-ring.ts'
import type { RunResult, Situation } from './situation.ts'

export interface RunRequest {
  readonly situation: Situation
  readonly seed: number
}

async function run({ situation, seed }: RunRequest): Promise<RunResult> {
  try {
    const measures =
      situation.kind === 'gossip'
        ? measureGossip(situation, seed)
        : await measureRing(situation, seed)
    return { measures }
  } catch (error) {
    return { error: `seed ${seed}: ${error instanceof Error ? error.message : String(error)}` }
  }
}

process.on('message', (request: RunRequest) => {
  void run(request).then((result) => process.send?.(result))
})
