/** Joins and leaves that are requested together move little more data than they must. */
import { expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import { drawMixedChange, measureMixedChange, type Mix } from './mixed-changes.ts'

function measure(mix: Mix, seed: number, isInTurn = false) {
  return measureMixedChange(drawMixedChange(Random.from(seed).fork(mix), mix), isInTurn)
}

const listSeeds = (length: number): number[] => Array.from({ length }, (_, seed) => seed)

test.each(listSeeds(16))('an exchange within racks moves only the old nodes’ data (%i)', (seed) => {
  const { movements, ratio, imbalanceBefore, imbalanceAfter } = measure(
    'exchange within racks',
    seed,
  )
  expect(movements).toBe(1)
  expect(ratio).toBeLessThanOrEqual(1.05)
  expect(imbalanceAfter).toBeCloseTo(imbalanceBefore, 9)
})

test.each<Mix>([
  'exchange for larger hosts',
  'exchange for smaller hosts',
  'more joins than leaves',
  'more leaves than joins',
])('%s: one movement of at most 1.25 times the minimum', (mix) => {
  for (const seed of listSeeds(4)) {
    const { movements, ratio } = measure(mix, seed)
    expect({ seed, movements }).toEqual({ seed, movements: 1 })
    expect(ratio).toBeLessThanOrEqual(1.25)
  }
})

// A node cannot take over the ranges of which its rack has a replica, so the minimum is out of reach.
test('an exchange between racks moves less than a join and a leave in turn', () => {
  for (const seed of listSeeds(3)) {
    const separate = measure('exchange between racks', seed, true)
    expect(measure('exchange between racks', seed).ratio).toBeLessThanOrEqual(separate.ratio + 1e-9)
  }
})
