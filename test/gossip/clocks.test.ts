/** The clocks of more members than a node remembers. */
import { expect, test } from '@jest/globals'
import { Outbox } from '../../src/gossip/outbox.js'
import { clocksOf, node } from './fixture.js'

const WALL = 1_800_000_000_000
const HOUR = 3_600_000

test('wrong clocks are remembered for longer than right ones, and outvote nobody by that', () => {
  const clocks = clocksOf(new Outbox(), WALL)
  const times = new Set<number>()
  for (let number = 1; number <= 1000; number++) {
    const clock = number % 10 === 0 ? WALL + HOUR : WALL
    clocks.heard(node(number), { clock, time: 0 }, node(0))
    times.add(clocks.time - WALL)
  }
  expect([...times]).toEqual([0])
  const named = clocks.views(node(0))
  expect(new Set(named.map(({ ahead }) => ahead))).toEqual(new Set([HOUR]))
  expect(named.length).toBeGreaterThanOrEqual(64)
  expect(named.length).toBeLessThan(100)
})

test('a machine that slept keeps its time though one other clock stood still with it', () => {
  const clocks = clocksOf(new Outbox(), WALL)
  const hear = (number: number, clock: number): void =>
    clocks.heard(node(number), { clock, time: 0 }, node(0))
  for (let number = 1; number <= 10; number++) hear(number, WALL)
  clocks.set(WALL + HOUR, node(0))
  hear(1, WALL + HOUR)
  hear(2, WALL + HOUR)
  hear(3, WALL)
  expect(clocks.time).toBe(WALL + HOUR)
})
