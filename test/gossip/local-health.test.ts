/**
 * Tests the local health score (Lifeguard, section IV-A): its bounds, its events and its timeout
 * multipliers.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { LocalHealth } from '../../src/gossip/probes/local-health.js'
import { Outbox } from '../../src/gossip/outbox.js'
import { drainEvents } from './fixture.js'
import { createGossipSettings } from '../../src/gossip/settings.js'

describe('the local health score', () => {
  test('stays between 0 and its maximum, and emits one event per change', () => {
    const step = fc.oneof(fc.constant(-1), fc.nat(3))
    fc.assert(
      fc.property(fc.array(step), fc.nat(8), (steps, max) => {
        const outbox = new Outbox()
        const health = new LocalHealth(createGossipSettings('lan', { healthMax: max }), outbox)
        let expected = 0
        const expectedScores: number[] = []
        for (const by of steps) {
          if (by < 0) health.improve()
          else health.worsen(by)
          const next = Math.min(max, Math.max(0, expected + by))
          if (next !== expected) expectedScores.push(next)
          expected = next
          expect(health.score).toBe(expected)
        }
        const events = expectedScores.map((score) => ({ kind: 'health.changed', score }))
        expect(drainEvents(outbox)).toEqual(events)
      }),
    )
  })

  test('is disabled by a maximum of 0', () => {
    const health = new LocalHealth(createGossipSettings('lan', { healthMax: 0 }), new Outbox())
    health.worsen(5)
    expect([health.score, health.multiplier, health.suspicionMultiplier(30)]).toEqual([0, 1, 1])
  })
})

test.each([
  [0, 1, 1],
  [1, 2, 1.25],
  [4, 5, 2],
  [8, 9, 3],
])(
  'a score of %d multiplies probe timeouts by %d and suspicion timeouts by %d',
  (score, probes, suspicions) => {
    const health = new LocalHealth(createGossipSettings('lan'), new Outbox())
    health.worsen(score)
    expect(health.multiplier).toBe(probes)
    expect(health.suspicionMultiplier(5)).toBe(suspicions)
    for (const present of [1, 2, 3, 4]) expect(health.suspicionMultiplier(present)).toBe(1)
  },
)
