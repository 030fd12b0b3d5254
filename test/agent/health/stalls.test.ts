/** Tests the node.stalled finding for repeated process pauses. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { stallsTold } from '../../../src/agent/health/stalls.js'
import type { Finding, FindingCode } from '../../../src/cluster/reports/finding.js'

const MINUTE = 60_000

beforeEach(() => {
  jest.useFakeTimers({ now: 0 })
})
afterEach(() => {
  jest.useRealTimers()
})

test('three long pauses in five minutes raise node.stalled, which updates once a minute and then clears', () => {
  const said: object[] = []
  const found = new Map<FindingCode, Finding>()
  const stalls = stallsTold(
    {
      tell: (finding) => {
        said.push(finding.evidence)
        found.set(finding.code, finding)
      },
      over: (code) => found.delete(code),
    },
    Date.now,
  )
  const stall = (millis: number): void => {
    jest.advanceTimersByTime(5000)
    stalls.heard(millis)
  }
  for (const millis of [900, 1500, 300, 1600, 900]) stall(millis)
  expect(said).toEqual([])
  for (const millis of [1500, 2000, 2500]) stall(millis)
  expect(said).toEqual([{ pauses: 3, longestMs: 1600 }])
  jest.advanceTimersByTime(MINUTE)
  expect(said).toEqual([said[0], { pauses: 5, longestMs: 2500 }])
  expect([...found.keys()]).toEqual(['node.stalled'])
  jest.advanceTimersByTime(5 * MINUTE)
  expect([...found.keys()]).toEqual([])
  stalls.close()
})
