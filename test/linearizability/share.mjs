/**
 * Runs inside each agent (`--program`). It joins a shard group, counts requests per shard and logs
 * every change of ownership. The judge sends HTTP requests to any agent, which forwards them to the
 * shard's owner.
 */
import { appendFileSync } from 'node:fs'
import { createServer } from 'node:http'

const SHARD_COUNT = 16
/** Just under the one second that `stop` is given after a shard is lost. */
const PAUSE_THRESHOLD_MICROS = 900_000
const LOG = process.env['JUDGE_LOG'] ?? 'share.log'

/** The machine's monotonic clock in microseconds, which the judge uses too. */
const now = () => Number(process.hrtime.bigint() / 1000n)

/** @param {import('murmuration-cluster').Agent} agent */
export default async function takePart(agent) {
  const node = agent.name
  const { pid } = process
  const log = (/** @type {object} */ entry) =>
    appendFileSync(LOG, `${JSON.stringify({ at: now(), node, pid, ...entry })}\n`)
  // Log process pauses, because an agent that loses a shard while paused does not call `stop`.
  let lastTick = now()
  setInterval(() => {
    const from = lastTick
    lastTick = now()
    if (lastTick - from > PAUSE_THRESHOLD_MICROS) log({ what: 'stood', from })
  }, 100).unref()
  /** @type {Map<number, { token: number, count: number }>} */
  const ownedShards = new Map()
  const share = await agent.share('judge', {
    parts: SHARD_COUNT,
    start: (part, { token, signal }) => {
      log({ what: 'start', part, token })
      ownedShards.set(part, { token, count: 0 })
      signal.addEventListener('abort', () => log({ what: 'signal', part, token }))
    },
    stop: async (part) => {
      const token = ownedShards.get(part)?.token
      log({ what: 'stop', part, token })
      // Simulates saving state.
      await new Promise((resolve) => setTimeout(resolve, 30))
      ownedShards.delete(part)
      log({ what: 'stopped', part, token })
    },
    answer: async (part, _, question) => {
      const begun = now()
      const state = ownedShards.get(part)
      if (state === undefined) {
        log({ what: 'answer', part })
        throw new Error('this part is not here')
      }
      const { token } = state
      const count = ++state.count
      const slow = Number(Buffer.from(question).toString())
      if (slow > 0) await new Promise((resolve) => setTimeout(resolve, slow))
      return Buffer.from(JSON.stringify({ node, pid, part, token, count, begun, ended: now() }))
    },
  })
  const server = createServer((request, response) => {
    const url = new URL(request.url ?? '/', 'http://agent')
    const question = Buffer.from(url.searchParams.get('slow') ?? '0')
    share.ask(url.searchParams.get('key') ?? '', question, { wait: 8000 }).then(
      (answer) => response.end(answer),
      (/** @type {unknown} */ error) => {
        const code = error instanceof Error && 'code' in error ? error.code : ''
        response.writeHead(503).end(JSON.stringify({ code, message: String(error) }))
      },
    )
  })
  server.listen(9100, '127.0.0.1')
  const close = () => {
    server.close()
    server.closeAllConnections()
  }
  agent.ended.then(close, close)
}
