/** Counts the round trips to the voters that acquiring a lock takes, in virtual time. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../../src/base/machine.js'
import { Stage } from './stage.js'

const DELAY: Millis = 50
/**
 * The simulator delays each frame as if it needed a new connection, so a round trip takes six link
 * delays.
 */
const ROUND = 6 * DELAY
const link = { delay: { kind: 'uniform', from: DELAY, to: DELAY } } as const

function lock(stage: Stage, by: string, name: string): { token: number; rounds: number } {
  const { world } = stage
  const begun = world.now
  const claim = stage.ask(by, name)
  const { token, at } = stage.granted(claim, 4 * ROUND)
  stage.release(by, claim)
  world.run(ROUND + DELAY)
  expect(stage.told('lock.released', claim)).toHaveLength(1)
  return { token, rounds: Math.floor((at - begun) / ROUND) }
}

test('acquiring a lock takes two round trips, and re-acquiring it takes one', () => {
  const stage = new Stage(4, 3, { link })
  // Warm up: the first acquisition also has to open the session.
  lock(stage, 'n4', 'other')
  const first = lock(stage, 'n4', 'report')
  const again = lock(stage, 'n4', 'report')
  expect([first.rounds, again.rounds]).toEqual([2, 1])
  expect(again.token).toBeGreaterThan(first.token)
})

test('fencing tokens rise when two agents acquire a lock alternately', () => {
  const stage = new Stage(5, 3, { link })
  const tokens = ['n4', 'n5', 'n4', 'n5'].map((by) => lock(stage, by, 'report').token)
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
})
