/** A worker thread that executes simulation runs, one at a time. */
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.ts'
import { Random } from '../../../src/base/random.ts'
import { setSha256Implementation } from '../../../src/cluster/record/digest.ts'
import { ProtocolError } from '../../protocols/custom/custom-node.ts'
import { MeasuredRun } from '../../scenarios/measures/measured.ts'
import { convergenceScenario } from '../../scenarios/built-in/convergence.ts'
import { executeRun, RunControl, type RunResult, type RunTask } from './task.ts'

export interface RunRequest {
  readonly task: RunTask
  /** The shared memory of a `RunControl`. */
  readonly cells: Int32Array
}

/** An error loses its class between threads, so a `ProtocolError` is sent as its message. */
export type RunResponse = RunResult | { readonly protocolError: string }

/** A smaller run is over before a warm-up would pay off. */
const MIN_NODES_FOR_WARM_UP = 300
const WARM_UP_NODES = 8

let isWarm = false

setSha256Implementation(sha256)

parentPort?.on('message', (request: RunRequest) => {
  void handleRequest(request).then((response) => parentPort?.postMessage(response))
})

async function handleRequest({ task, cells }: RunRequest): Promise<RunResponse> {
  const runsAgents = task.implementation === undefined
  if (!isWarm && runsAgents && task.scenario.nodes.length >= MIN_NODES_FOR_WARM_UP) warmUp()
  isWarm = true
  try {
    return await executeRun(task, new RunControl(cells))
  } catch (thrown) {
    if (thrown instanceof ProtocolError) return { protocolError: thrown.message }
    throw thrown
  }
}

/**
 * Runs a tiny cluster, so that V8 has seen most code paths before it optimizes them. Otherwise it
 * optimizes for an idle cluster, and discards that code at the first join.
 */
function warmUp(): void {
  const built = convergenceScenario.build({ nodes: WARM_UP_NODES }, Random.from(1))
  if (built.kind !== 'scenario') return
  const run = new MeasuredRun(built.scenario, 1, { checked: true })
  while (run.step(Infinity)) continue
}
