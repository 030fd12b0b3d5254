/**
 * Tests the byte semaphore that limits concurrent client work: excess work is queued or rejected.
 */
import { expect, test } from '@jest/globals'
import { setTimeout as sleep } from 'node:timers/promises'
import { startTimer } from '../../../src/agent/system/clock.ts'
import { ByteSemaphore } from '../../../src/base/collections/byte-semaphore.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'

const SHORT_TIMEOUT_MS = 20

/** Creates a task that stays pending until the test calls `end`. */
function createPendingTask(): { readonly done: Promise<string>; end: () => void } {
  let end = (): void => undefined
  const done = new Promise<string>((resolve) => (end = () => resolve('done')))
  return { done, end: () => end() }
}

test('the semaphore admits waiters in FIFO order, even if a later one would fit', async () => {
  const semaphore = new ByteSemaphore(10, startTimer)
  const first = createPendingTask()
  const started: string[] = []
  const submit = (name: string, bytes: number): Promise<string | undefined> =>
    semaphore.runWithPermit(bytes, () => (started.push(name), Promise.resolve(name)))
  const large = semaphore.runWithPermit(8, () => first.done)
  const all = [submit('medium', 5), submit('small', 1)]
  await sleep(0)
  expect(started).toEqual([])
  first.end()
  expect(await Promise.all([large, ...all])).toEqual(['done', 'medium', 'small'])
  expect(started).toEqual(['medium', 'small'])
})

test('a task that fails releases its bytes', async () => {
  const semaphore = new ByteSemaphore(10, startTimer)
  await expect(semaphore.runWithPermit(10, () => Promise.reject(new Error('no')))).rejects.toThrow(
    'no',
  )
  expect(await semaphore.runWithPermit(10, () => Promise.resolve('in'))).toBe('in')
})

test('a task is dropped if it times out or the queue is full', async () => {
  const semaphore = new ByteSemaphore(10, startTimer, { acquireTimeout: SHORT_TIMEOUT_MS })
  const first = createPendingTask()
  const running = semaphore.runWithPermit(10, () => first.done)
  const timedOut = semaphore.runWithPermit(10, () => Promise.resolve('late'))
  const queued = Array.from({ length: 4 }, () =>
    semaphore.runWithPermit(10, () => Promise.resolve('behind')),
  )
  expect(await queued[3]).toBeUndefined()
  expect(await timedOut).toBeUndefined()
  first.end()
  expect(await running).toBe('done')
  expect(await semaphore.runWithPermit(10, () => Promise.resolve('in'))).toBe('in')
})

test.each([10, 300, 900, 1900])(
  'if work takes %i ms, a caller is served or rejected at once, but never after a wait',
  async (workMs) => {
    const time = new VirtualTime()
    const semaphore = new ByteSemaphore(4, (ms, callback) => time.after(ms, callback), {
      now: () => time.now,
    })
    const burst = async (count: number) => {
      const startedAt = time.now
      const outcomes = Array.from({ length: count }, async () => {
        const work = async (): Promise<string> => (await time.clock().sleep(workMs), 'served')
        const result = await semaphore.runWithPermit(4, work)
        return result ?? (time.now === startedAt ? 'rejected at once' : 'timed out')
      })
      await time.until(() => false, Infinity)
      return Promise.all(outcomes)
    }
    await burst(1)
    const servedCount = Math.min(5, 1 + Math.floor(2000 / workMs))
    expect(await burst(8)).toEqual([
      ...Array.from({ length: servedCount }, () => 'served'),
      ...Array.from({ length: 8 - servedCount }, () => 'rejected at once'),
    ])
  },
)
