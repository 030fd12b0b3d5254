/** A sweep worker thread: runs scenarios and returns their measurements. */
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.js'
import { setSha256Implementation } from '../../../src/cluster/record/digest.js'
import { ProtocolError } from '../../own/own-node.js'
import { seriesOf } from '../series.js'
import { startRun } from '../start-run.js'
import type { SweepAnswer, SweepTask } from './task.js'

setSha256Implementation(sha256)

parentPort?.on('message', (task: SweepTask) => {
  // An error in a custom protocol is reported to its author as a message instead of crashing the
  // thread.
  const refusal = (thrown: unknown): string => {
    if (thrown instanceof ProtocolError) return thrown.message
    throw thrown
  }
  void answerTo(task)
    .catch(refusal)
    .then((answer) => parentPort?.postMessage(answer))
})

async function answerTo({ series, ...started }: SweepTask): Promise<SweepAnswer> {
  const run = await startRun(started)
  while (run.step(Infinity)) continue
  const { outcome, traceHash, recorded, summary } = run.measured
  const [violation] = outcome?.violations ?? []
  return {
    summary,
    traceHash,
    violation: violation ? `${violation.host}: ${violation.what}` : null,
    series: series ? seriesOf(recorded) : [],
  }
}
