/** Tests the choice of a linear, log or symlog axis for a set of values. */
import { expect, test } from '@jest/globals'
import { createValueAxis } from '../../../simulations/command/report/value-axis.ts'

test.each([
  { values: [3, 20], type: undefined, ticks: undefined },
  { values: [0, 0], type: undefined, ticks: undefined },
  { values: [0, 7], type: undefined, ticks: undefined },
  { values: [0.5, 20], type: 'log', ticks: [0.5, 1, 2, 5, 10, 20] },
  { values: [0, 2, 751], type: 'symlog', ticks: [0, 1, 10, 100, 1000] },
  { values: [0, 2, 1541], type: 'symlog', ticks: [0, 1, 10, 100, 1000, 10_000] },
])('the axis for $values has scale type $type', ({ values, type, ticks }) => {
  const { scale } = createValueAxis('y', 'count', values, values)
  expect([scale.type, scale.ticks]).toEqual([type, ticks])
})
