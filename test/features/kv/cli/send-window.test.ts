import { expect, test } from '@jest/globals'
import { SendWindow } from '../../../../src/features/kv/cli/rows/send-window.ts'
import { advanceUntilSettled, withFakeTimers } from '../../../harness/fake-timers.ts'

const LIMITS = { minRows: 5, maxRows: 20, maxLatency: 10 }

const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/**
 * Sends one full batch per latency.
 * @returns the batches in flight as each one starts
 */
async function countInFlight(latencies: readonly number[]): Promise<number[]> {
  const window = new SendWindow(LIMITS)
  const counts: number[] = []
  let inFlight = 0
  const send = (latency: number): Promise<void> =>
    window.sendBatch(LIMITS.minRows, async () => {
      counts.push(++inFlight)
      await window.measure(LIMITS.minRows, () => wait(latency))
      inFlight--
    })
  await withFakeTimers(async () => {
    await advanceUntilSettled(Promise.all(latencies.map(send)))
  })
  return counts
}

test('the send window doubles with each round of prompt responses, up to its maximum', async () => {
  const rounds = [[1], [1, 2], [1, 2, 3, 4], [1, 2, 3, 4], [1]]
  expect(await countInFlight(Array<number>(12).fill(10))).toEqual(rounds.flat())
})

test('the send window admits one batch at a time while responses are late', async () => {
  expect(await countInFlight([11, 11, 11, 11])).toEqual([1, 1, 1, 1])
})

test('one late response resets the send window, and prompt ones open it again', async () => {
  const counts = await countInFlight([1, 1, 1, 20, 20, 20, 20, 1, 1, 1, 1, 1, 1, 1])
  expect(counts.slice(6)).toEqual([4, 1, 1, 2, 1, 2, 3, 4])
})

test('a small batch does not overtake one that waits for the send window', async () => {
  const window = new SendWindow(LIMITS)
  const started: number[] = []
  await Promise.all(
    [3, 5, 1].map((rows) => window.sendBatch(rows, () => Promise.resolve(void started.push(rows)))),
  )
  expect(started).toEqual([3, 5, 1])
})

test('a failed batch fails those that wait for the send window, without sending them', async () => {
  const window = new SendWindow(LIMITS)
  const reason = new Error('no response')
  let sent = 0
  const send = (): Promise<void> => (sent++, Promise.reject(reason))
  const outcomes = await Promise.allSettled([1, 2, 3].map(() => window.sendBatch(5, send)))
  expect(outcomes).toEqual(Array(3).fill({ status: 'rejected', reason }))
  expect(sent).toBe(1)
})
