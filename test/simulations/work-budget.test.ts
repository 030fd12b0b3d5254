/**
 * Tests the ring swarm's livelock detector: endless retries are reported once, and steady progress
 * is not.
 */
import { expect, test } from '@jest/globals'
import { WorkBudget } from '../../simulations/swarm/ring/checkers/work-budget.ts'
import { World } from '../../simulations/engine/world.ts'

/**
 * @returns the reports for a node that starts `count` ballots, one every `intervalMs` milliseconds
 */
function collectReports(
  count: number,
  intervalMs: number,
  epochOf: (ballot: number) => number,
  recipients = 1,
): string[] {
  const budget = new WorkBudget()
  const host = new World({ seed: 1 }).add('n1')
  return Array.from({ length: count * recipients }, (_, message) => {
    const round = Math.floor(message / recipients)
    return budget.recordBallot(host, epochOf(round), round, round * intervalMs) ?? ''
  }).filter((report) => report !== '')
}

test('rapid ballots for one epoch are reported, but slow or progressing ones are not', () => {
  expect(collectReports(300, 40, () => 7)).toEqual([
    'begins 15 ballots after epoch 7 within 60000 ms',
  ])
  expect(collectReports(300, 5000, () => 7)).toEqual([])
  expect(collectReports(300, 40, (ballot) => Math.floor(ballot / 10))).toEqual([])
})

test.each([1, 2, 4, 8])(
  'the fifteenth ballot to %i other voters exhausts the budget',
  (recipients) => {
    expect(collectReports(14, 40, () => 7, recipients)).toEqual([])
    expect(collectReports(15, 40, () => 7, recipients)).toHaveLength(1)
  },
)
