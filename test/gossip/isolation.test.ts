/**
 * Tests self-isolation detection: when a failed probe is ignored because the local node may be the
 * one cut off.
 */
import { expect, test } from '@jest/globals'
import { Isolation } from '../../src/gossip/probes/health.js'

const CAP = 6000

test('a failed probe is ignored if no member has responded since it began', () => {
  const isolation = new Isolation(CAP, 0)
  isolation.proved(1000)
  expect(isolation.explains(1001, 1500, 5)).toBe(true)
  expect(isolation.explains(1000, 1500, 5)).toBe(false)
  isolation.proved(1200)
  expect(isolation.explains(1001, 1500, 5)).toBe(false)
})

test('failures are ignored only up to the cap, so a sole survivor can still mark its peers down', () => {
  const isolation = new Isolation(CAP, 0)
  expect(isolation.explains(100, CAP, 3)).toBe(true)
  expect(isolation.explains(100, CAP + 1, 3)).toBe(false)
})

test('failures are never ignored in a cluster of two, which has no third member to respond', () => {
  const isolation = new Isolation(CAP, 0)
  expect([1, 2, 3].map((present) => isolation.explains(100, 200, present))).toEqual([
    false,
    false,
    true,
  ])
})

test('a process pause does not count toward the isolation cap', () => {
  const isolation = new Isolation(CAP, 0)
  isolation.shift(10000)
  expect(isolation.explains(10100, 10200, 5)).toBe(true)
  expect(isolation.explains(9900, 10200, 5)).toBe(false)
})

test('isolation is reported as expired once the cap has passed', () => {
  const isolation = new Isolation(CAP, 0)
  isolation.proved(1000)
  expect([isolation.outlasted(1000 + CAP), isolation.outlasted(1001 + CAP)]).toEqual([false, true])
})
