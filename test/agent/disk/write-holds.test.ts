/** Tests which waits count towards the time for which a snapshot may hold a write up. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { WriteHolds } from '../../../src/agent/disk/leveldb/write-holds.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'

let holds: WriteHolds

beforeEach(() => {
  jest.useFakeTimers()
  holds = new WriteHolds()
})

afterEach(() => void jest.useRealTimers())

/** Holds the running write up, and returns whether it became overdue. */
async function hold(durationMs: number): Promise<boolean> {
  const end = deferred<undefined>()
  let isOverdue = false
  const measured = holds.measure(end.promise, () => (isOverdue = true))
  jest.advanceTimersByTime(durationMs)
  end.resolve(undefined)
  await measured
  return isOverdue
}

const queueWrite = (holdMs: number) => holds.track(() => hold(holdMs))

test('a write is overdue after a hold of half a second, whatever earlier writes have waited', async () => {
  for (let i = 0; i < 10; i++) expect(await queueWrite(499)()).toBe(false)
  expect(await queueWrite(500)()).toBe(true)
})

test('the holds of the writes ahead in the queue count for a write, and other delays do not', async () => {
  const results: boolean[] = []
  for (const write of [queueWrite(200), queueWrite(200), queueWrite(200)]) {
    jest.advanceTimersByTime(10_000)
    results.push(await write())
  }
  expect(results).toEqual([false, false, true])
})

test('a pause of the process does not make a write overdue', async () => {
  const end = deferred<undefined>()
  const onOverdue = jest.fn()
  const measured = holds.measure(end.promise, onOverdue)
  const now = performance.now.bind(performance)
  const pausedClock = jest.spyOn(performance, 'now').mockImplementation(() => now() + 5000)
  jest.advanceTimersByTime(499)
  expect(onOverdue).not.toHaveBeenCalled()
  jest.advanceTimersByTime(1)
  expect(onOverdue).toHaveBeenCalledTimes(1)
  end.resolve(undefined)
  await measured
  pausedClock.mockRestore()
})
