/** Tests for how long the client believes that it holds a lock, in virtual time. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { Client } from '../../src/client/index.ts'
import { HEARTBEAT_TIMEOUT_MS, readHostClock } from '../../src/client/lock-deadline.ts'

const LEASE_MS = 7000
const BEAT_MS = 300
/** The last heartbeat is sent at this time. */
const SILENT_FROM_MS = 10 * BEAT_MS

beforeEach(() => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
})
afterEach(() => {
  jest.useRealTimers()
})

interface Stream {
  /** What a heartbeat contains. Agents of released builds send no times. */
  readonly times: 'none' | 'now' | 'lease'
  /** How far the agent's clock is ahead of the client's. */
  readonly clockOffsetMs?: number
  /** When a line arrives, by the time at which it is sent. Both count from the request. */
  readonly arrivesAt?: (sentAt: number) => number
  readonly grantAt?: number
}

/** Returns when the client first and last believes that it holds the lock, or nothing. */
async function measureBelief(stream: Stream): Promise<number[]> {
  const { times, clockOffsetMs = 0, arrivesAt = (at: number) => at, grantAt = 0 } = stream
  const start = readHostClock()
  let isCancelled = false
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      for (let at = 0; at <= SILENT_FROM_MS; at += BEAT_MS) {
        const now = start + clockOffsetMs + at
        const fields = { none: {}, now: { now }, lease: { now, until: now + LEASE_MS } }[times]
        const grant = at === grantAt ? '{"event":"granted","token":1}\n' : ''
        const text = `${JSON.stringify({ event: 'beat', ...fields })}\n${grant}`
        setTimeout(() => isCancelled || controller.enqueue(Buffer.from(text)), arrivesAt(at))
      }
    },
    cancel: () => void (isCancelled = true),
  })
  const fetch = (url: unknown) =>
    Promise.resolve(String(url).includes('/v1/locks/') ? new Response(body) : Response.error())
  const belief: number[] = []
  const note = (): void => void belief.push(readHostClock() - start)
  void new Client({ agents: '127.0.0.1:1', fetch }).lock('a', { wait: 0 }).then(
    ({ signal }) => {
      note()
      signal.addEventListener('abort', note)
    },
    () => undefined,
  )
  await jest.advanceTimersByTimeAsync(3 * LEASE_MS)
  return belief
}

const BY_HEARTBEAT = SILENT_FROM_MS + HEARTBEAT_TIMEOUT_MS
const BY_LEASE = SILENT_FROM_MS + LEASE_MS
/** Each line takes 200 ms longer than the one before, so the stream is never silent for long. */
const slowingDown = (at: number): number => (at * 5) / 3
const heldBack = (at: number): number => (at === SILENT_FROM_MS ? at + 600 : at)

test.each<[string, Stream, number]>([
  ['a released agent', { times: 'none' }, BY_HEARTBEAT],
  ['a direct connection', { times: 'lease' }, BY_LEASE],
  ['a direct connection that is read late', { times: 'lease', arrivesAt: slowingDown }, BY_LEASE],
  ['a proxy', { times: 'now' }, BY_HEARTBEAT],
  ['a proxy that holds a line back', { times: 'now', arrivesAt: heldBack }, BY_HEARTBEAT],
  ['a tunnel to an older host', { times: 'lease', clockOffsetMs: 60_000 }, BY_HEARTBEAT],
  ['a tunnel to a younger host', { times: 'lease', clockOffsetMs: -50 }, BY_HEARTBEAT],
])('with %s, a silence ends the lock when the agent has said', async (_, stream, expected) => {
  const [from, until = NaN] = await measureBelief(stream)
  expect(from).toBe(0)
  // The allowance is for the drift over one heartbeat, and for reading what has arrived.
  expect(until - expected).toBeGreaterThanOrEqual(0)
  expect(until - expected).toBeLessThanOrEqual(10)
})

test('heartbeats that fall ever further behind do not keep a lock', async () => {
  const [, until = NaN] = await measureBelief({ times: 'now', arrivesAt: slowingDown })
  const lastSentAt = (until * 3) / 5
  expect(until).toBeLessThanOrEqual(lastSentAt + HEARTBEAT_TIMEOUT_MS)
})

test('a grant that has been under way for over a second is not believed', async () => {
  const stream = { times: 'now', arrivesAt: slowingDown, grantAt: 8 * BEAT_MS } as const
  expect(await measureBelief(stream)).toEqual([])
})
