/**
 * Tests the local health score (Lifeguard, section IV-A): its bounds, its events and its
 * multiplier.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { LocalHealth } from '../../src/gossip/probes/local-health.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import { createProtocolSettings, drainEvents } from './fixture.ts'

describe('the local health score', () => {
  test('stays between 0 and its maximum, and emits one event per change', async () => {
    const step = fc.oneof(fc.constant(-1), fc.nat(3))
    await fc.assert(
      fc.property(fc.array(step), fc.nat(8), (steps, max) => {
        const outbox = new Outbox()
        const health = new LocalHealth(createProtocolSettings({ maxHealthScore: max }), outbox)
        let expected = 0
        const expectedScores: number[] = []
        for (const delta of steps) {
          if (delta < 0) health.improve()
          else health.worsen(delta)
          const next = Math.min(max, Math.max(0, expected + delta))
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
    const health = new LocalHealth(createProtocolSettings({ maxHealthScore: 0 }), new Outbox())
    health.worsen(5)
    expect([health.score, health.multiplier]).toEqual([0, 1])
  })
})

test.each([
  { score: 0, multiplier: 1 },
  { score: 1, multiplier: 2 },
  { score: 8, multiplier: 9 },
])('a local health score of $score slows probing $multiplier times', ({ score, multiplier }) => {
  const health = new LocalHealth(createProtocolSettings(), new Outbox())
  health.worsen(score)
  expect(health.multiplier).toBe(multiplier)
})
