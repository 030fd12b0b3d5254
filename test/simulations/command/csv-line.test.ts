import { expect, test } from '@jest/globals'
import { formatCsvLine } from '../../../simulations/command/series.ts'

test.each(['-A1', '+acks.mjs', '=1+1', '@SUM(A1)', '\t=A1', '-1+A1'])(
  'the name %j starts no formula',
  (name) => expect(formatCsvLine([name])).toBe(`'${name}\n`),
)

test('a quoted name starts no formula', () => {
  expect(formatCsvLine(['=A1,"x"', 'a\r=A1'])).toBe(`"'=A1,""x""","a\r=A1"\n`)
})

test('numbers and other names stay as they are', () => {
  const cells = [-1, -1e-7, '-1', '+5', '-1e3', 'n-1', null, true]
  expect(formatCsvLine(cells)).toBe('-1,-1e-7,-1,+5,-1e3,n-1,,true\n')
})
