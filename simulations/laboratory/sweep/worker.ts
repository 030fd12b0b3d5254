/** A thread of a sweep: runs scenarios, and answers with their figures. */
import { parentPort } from 'node:worker_threads'
import { sha256 } from '../../../src/agent/system/entropy.js'
import { setSha256Implementation } from '../../../src/cluster/record/digest.js'
import { ProtocolError } from '../../own/own-node.js'
import { seriesOf } from '../series.js'
import { startRun } from '../start-run.js'
import type { SweepAnswer, SweepTask } from './task.js'

setSha256Implementation(sha256)

parentPort?.on('message', (task: SweepTask) => {
  // A mistake in the module of a protocol is for its author, and this thread is not at fault.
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
