/** A sweep worker thread: runs scenarios and returns their measurements. */
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.js'
import { setSha256Implementation } from '../../../src/cluster/record/digest.js'
import { ProtocolError } from '../../custom/custom-node.js'
import { toSeriesLines } from '../series.js'
import { startRun } from '../start-run.js'
import type { SweepResult, SweepTask } from './task.js'

setSha256Implementation(sha256)

parentPort?.on('message', (task: SweepTask) => {
  // An error in a custom protocol is reported to its author as a message instead of crashing the
  // thread.
  const toErrorMessage = (thrown: unknown): string => {
    if (thrown instanceof ProtocolError) return thrown.message
    throw thrown
  }
  void handleTask(task)
    .catch(toErrorMessage)
    .then((result) => parentPort?.postMessage(result))
})

async function handleTask({ series, ...spec }: SweepTask): Promise<SweepResult> {
  const run = await startRun(spec)
  while (run.step(Infinity)) continue
  const { outcome, traceHash, recorded, summary } = run.measured
  const [violation] = outcome?.violations ?? []
  return {
    summary,
    traceHash,
    violation: violation ? `${violation.host}: ${violation.what}` : null,
    series: series ? toSeriesLines(recorded) : [],
  }
}
