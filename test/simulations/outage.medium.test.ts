import { expect, test } from '@jest/globals'
import {
  drawOutage,
  findMissingOutagePairs,
  OUTAGES_PER_ROUND,
} from '../../simulations/swarm/outage.ts'
import { sample } from '../harness/soak.ts'

const drawRound = (round: number) =>
  Array.from({ length: OUTAGES_PER_ROUND }, (_, i) => drawOutage(round * OUTAGES_PER_ROUND + i))

test('of the 101 pairs of choices for an outage, 97 are possible, and one outage has 10', () => {
  expect(findMissingOutagePairs([])).toHaveLength(97)
  expect(findMissingOutagePairs([drawOutage(0)])).toHaveLength(87)
})

test('every round of outages has all possible pairs of choices', () => {
  for (let round = 0; round < sample(200, 2); round++)
    expect(findMissingOutagePairs(drawRound(round))).toEqual([])
})

test('rounds of outages differ', () => {
  expect(drawRound(0)).not.toEqual(drawRound(1))
})
