import { expect, jest, test } from '@jest/globals'
import * as fc from 'fast-check'
import { abortableSleep, waitUnlessAborted } from '../../src/client/when-aborted.ts'
import { withFakeTimers } from '../harness/fake-timers.ts'
import { anyCount } from '../harness/spans.ts'

test('a sleep lasts as long as requested, also beyond the longest delay of a timer', () =>
  withFakeTimers(async () => {
    for (const millis of await fc.sample(anyCount, { seed: 1, numRuns: 100 })) {
      const startedAt = Date.now()
      const sleep = abortableSleep(millis, undefined)
      jest.runAllTimers()
      await sleep
      expect(Date.now() - startedAt).toBe(millis)
    }
  }))

test('an abort ends the wait but not the work, and an earlier one starts none', async () => {
  const controller = new AbortController()
  const work = Promise.withResolvers<never>()
  let starts = 0
  const wait = () => waitUnlessAborted(controller.signal, () => (starts++, work.promise))
  const waiting = wait()
  controller.abort('enough')
  await expect(waiting).rejects.toBe('enough')
  await expect(wait()).rejects.toBe('enough')
  expect(starts).toBe(1)
  // An unhandled rejection would fail the run.
  work.reject(new Error('too late'))
})
