import { expect, test } from '@jest/globals'
import { orderColumns } from '../../../simulations/command/sweep/column-order.ts'

test('a new option or measure of a sweep follows all released columns', () => {
  const row = { run: 1, nodes: 5, loss: 0, every: 2, newMs: 3, falseAlarms: 4, repeat: 'murmur' }
  const { loss, newMs, ...released } = row
  expect(Object.entries(orderColumns(row, 'churn', []))).toEqual(
    Object.entries({ ...released, loss, newMs }),
  )
})
