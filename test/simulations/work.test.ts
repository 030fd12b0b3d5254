/**
 * Tests the ring swarm's livelock detector: endless retries are reported once, and steady progress
 * is not.
 */
import { expect, test } from '@jest/globals'
import { WorkBudget } from '../../simulations/data/work.js'
import { World } from '../../simulations/world.js'

/** @returns the reports for a node that starts `count` ballots, one every `pause` milliseconds */
function reported(count: number, pause: number, epochOf: (ballot: number) => number): string[] {
  const work = new WorkBudget()
  const host = new World({ seed: 1 }).add('n1')
  return Array.from(
    { length: count },
    (_, i) => work.begins(host, epochOf(i), i * pause) ?? '',
  ).filter((what) => what !== '')
}

test('rapid ballots for one epoch are reported, but slow or progressing ones are not', () => {
  expect(reported(300, 40, () => 7)).toEqual(['begins 60 ballots after epoch 7 within 60000 ms'])
  expect(reported(300, 2000, () => 7)).toEqual([])
  expect(reported(300, 40, (ballot) => Math.floor(ballot / 10))).toEqual([])
})
