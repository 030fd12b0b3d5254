/** The seeds of CI are too few to combine silent loss with every kind of range movement. */
import { expect, test } from '@jest/globals'
import {
  drawSilentLoss,
  MOVEMENT_KINDS,
  type MovementKind,
} from '../../../simulations/swarm/ring/generators/draw-silent-loss.ts'
import type { RingCount } from '../../../simulations/swarm/ring/ring-counts.ts'
import { runRing } from '../../../simulations/swarm/ring/ring-run.ts'

const COUNT_BY_MOVEMENT: Readonly<Record<MovementKind, RingCount>> = {
  join: 'join read-new',
  'batch of joins': 'join read-new',
  decommission: 'leave read-new',
  removal: 'remove read-new',
  replacement: 'replace read-new',
  'token move': 'rebalance read-new',
  'higher factor': 'alter read-new',
  'lower factor': 'alter read-new',
  'new datacenter': 'alter read-new',
  rollback: 'aborts from prepare',
}

test('rows that one disk silently loses survive every kind of range movement', async () => {
  let runsWithLoss = 0
  for (const [i, kind] of MOVEMENT_KINDS.entries()) {
    const { violations, counts } = await runRing(drawSilentLoss(i + 1, kind), i + 1)
    const hasMoved = counts[COUNT_BY_MOVEMENT[kind]] > 0
    expect({ kind, violations, hasMoved }).toEqual({ kind, violations: [], hasMoved: true })
    if (counts['rows lost'] > 0) runsWithLoss++
  }
  // Nothing is lost if repair has not yet covered a row of that disk.
  expect(runsWithLoss).toBeGreaterThan(MOVEMENT_KINDS.length / 2)
}, 600_000)
