/** Tests how much of an agent's time the polls of its status spend on diagnoses. */
import { expect, test } from '@jest/globals'
import { createCriticalCounter } from '../../../src/agent/api/critical-counter.js'
import type { Millis } from '../../../src/base/machine.js'

test.each([
  { cost: 5, rest: 5, reuse: 1000 },
  { cost: 500, rest: 500, reuse: 10_000 },
  { cost: 60_000, rest: 1000, reuse: 30_000 },
])(
  'a count of critical findings that took $cost ms is reused for $reuse ms',
  async ({ cost, rest, reuse }) => {
    let now = 0
    const sleep = (delay: Millis): Promise<void> => {
      now += delay
      return Promise.resolve()
    }
    const findings = [{ grave: true }, { grave: false }]
    const count = createCriticalCounter({ now: () => now, sleep }, () => {
      now += cost
      return findings
    })
    expect(await count()).toBe(1)
    expect(now).toBe(cost + rest)
    findings.push({ grave: true })
    now = cost + reuse - 1
    expect(await count()).toBe(1)
    now++
    expect(await count()).toBe(2)
  },
)
