/**
 * A swarm worker that records which of its functions run. It loads `worker.mjs` from its own folder,
 * and reports on the broadcast channel that is named after its own URL.
 */
import { Session } from 'node:inspector/promises'
import { BroadcastChannel } from 'node:worker_threads'
import type { ThreadCoverage } from './coverage.ts'

const workerUrl = new URL('worker.mjs', import.meta.url).href
const session = new Session()
session.connect()
await session.post('Profiler.enable')
// Without call counts, V8 still optimizes a function once it has run.
await session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: false })

async function takeCoverage(): Promise<ThreadCoverage['atLoad']> {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  return result.find(({ url }) => url === workerUrl)?.functions ?? []
}

await import(workerUrl)
const atLoad = await takeCoverage()

const channel = new BroadcastChannel(import.meta.url)
channel.onmessage = (event: unknown): void => {
  if (!(event instanceof MessageEvent) || event.data !== 'report') return
  void takeCoverage().then((inRuns) => channel.postMessage({ atLoad, inRuns }))
}
