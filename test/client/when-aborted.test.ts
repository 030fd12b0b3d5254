import { expect, jest, test } from '@jest/globals'
import * as fc from 'fast-check'
import { abortableSleep } from '../../src/client/when-aborted.ts'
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
