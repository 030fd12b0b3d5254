/** Tests the choice of a linear, log or symlog axis for a set of values. */
import { expect, test } from '@jest/globals'
import { createValueAxis } from '../../../simulations/laboratory/report/value-axis.js'

test.each([
  [[3, 20], undefined, undefined],
  [[0, 0], undefined, undefined],
  [[0, 7], undefined, undefined],
  [[0.5, 20], 'log', [0.5, 1, 2, 5, 10, 20]],
  [[0, 2, 751], 'symlog', [0, 1, 10, 100, 1000]],
  [[0, 2, 1541], 'symlog', [0, 1, 10, 100, 1000]],
])('the axis for %j has scale type %s', (values, type, ticks) => {
  const { scale } = createValueAxis('y', 'count', values, values)
  expect([scale.type, scale.ticks]).toEqual([type, ticks])
})
