/** Tests the node.stalled finding for repeated process pauses. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createPauseReporter } from '../../../src/agent/health/process-pauses.js'
import type { Finding, FindingCode } from '../../../src/reports/finding.js'
import { createTestScope } from '../test-scope.js'

const MINUTE = 60_000

beforeEach(() => {
  jest.useFakeTimers({ now: 0 })
})
afterEach(() => {
  jest.useRealTimers()
})

test('three long pauses in five minutes raise node.stalled, which updates once a minute and then clears', () => {
  const reports: object[] = []
  const findings = new Map<FindingCode, Finding>()
  const recordPause = createPauseReporter(
    createTestScope(),
    {
      report: (finding) => {
        reports.push(finding.evidence)
        findings.set(finding.code, finding)
      },
      clear: (code) => findings.delete(code),
    },
    Date.now,
  )
  const pauseFor = (millis: number): void => {
    jest.advanceTimersByTime(5000)
    recordPause(millis)
  }
  for (const millis of [900, 1500, 300, 1600, 900]) pauseFor(millis)
  expect(reports).toEqual([])
  for (const millis of [1500, 2000, 2500]) pauseFor(millis)
  expect(reports).toEqual([{ pauses: 3, longestMs: 1600 }])
  jest.advanceTimersByTime(MINUTE)
  expect(reports).toEqual([reports[0], { pauses: 5, longestMs: 2500 }])
  expect([...findings.keys()]).toEqual(['node.stalled'])
  jest.advanceTimersByTime(5 * MINUTE)
  expect([...findings.keys()]).toEqual([])
})
