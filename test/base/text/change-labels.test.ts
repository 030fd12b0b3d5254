/** The label of a ring change is a frozen format, which one function decodes. */
import { expect, test } from '@jest/globals'
import { decodeChangeLabel } from '../../../src/base/text/change-labels.ts'

test.each([
  ['', '', '', undefined],
  ['rebalance', 'rebalance', '', undefined],
  ['leave to', 'leave', 'to', undefined],
  ['leave n4 to n5', 'leave', 'n4 to n5', 'n5'],
  ['leave old db to new db', 'leave', 'old db to new db', 'new db'],
  ['replace n4 by n5', 'replace', 'n4 by n5', undefined],
])('the label "%s" gives its parts', (label, kind, subject, successor) => {
  expect(decodeChangeLabel(label)).toEqual({ kind, subject, successor })
})
