/**
 * Tests self-isolation detection: when a failed probe is ignored because the local node may be the
 * one cut off.
 */
import { expect, test } from '@jest/globals'
import { IsolationGuard } from '../../src/gossip/probes/local-health.ts'

const CAP_MS = 6000

test('a failed probe is ignored if no member has responded since it began', () => {
  const isolation = new IsolationGuard(CAP_MS, 0)
  isolation.recordConnectivity(1000)
  expect(isolation.isIsolatedSince(1001, 1500, 5)).toBe(true)
  expect(isolation.isIsolatedSince(1000, 1500, 5)).toBe(false)
  isolation.recordConnectivity(1200)
  expect(isolation.isIsolatedSince(1001, 1500, 5)).toBe(false)
})

test('failures are ignored only up to the cap, so a sole survivor can still mark its peers down', () => {
  const isolation = new IsolationGuard(CAP_MS, 0)
  expect(isolation.isIsolatedSince(100, CAP_MS, 3)).toBe(true)
  expect(isolation.isIsolatedSince(100, CAP_MS + 1, 3)).toBe(false)
})

test('failures are never ignored in a cluster of two, which has no third member to respond', () => {
  const isolation = new IsolationGuard(CAP_MS, 0)
  expect([1, 2, 3].map((present) => isolation.isIsolatedSince(100, 200, present))).toEqual([
    false,
    false,
    true,
  ])
})

test('a process pause does not count toward the isolation cap', () => {
  const isolation = new IsolationGuard(CAP_MS, 0)
  isolation.compensateForPause(10000)
  expect(isolation.isIsolatedSince(10100, 10200, 5)).toBe(true)
  expect(isolation.isIsolatedSince(9900, 10200, 5)).toBe(false)
})

test('isolation is reported as expired once the cap has passed', () => {
  const isolation = new IsolationGuard(CAP_MS, 0)
  isolation.recordConnectivity(1000)
  expect([isolation.hasTimedOut(1000 + CAP_MS), isolation.hasTimedOut(1001 + CAP_MS)]).toEqual([
    false,
    true,
  ])
})
