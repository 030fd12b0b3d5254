/** Tests the one parser of `--replication`. */
import { expect, test } from '@jest/globals'
import { parseReplicationOption } from '../../../src/base/settings/replication-option.ts'

test.each([
  ['3', { dc1: '3', dc2: '3' }],
  ['dc1=3, dc2=2/1', { dc1: '3', dc2: '2/1' }],
  ['simple:3', { replication_factor: '3' }],
])('%s is converted to the form of the API', (text, factors) => {
  expect(parseReplicationOption(text, ['dc1', 'dc2'])).toEqual(factors)
})

test.each([
  ['replication_factor=3', 'simple:3'],
  ['dc1=2,replication_factor=3', 'simple:3'],
  ['dc1=3,dc1=1', 'dc1'],
  ['dc1=3dc2=1', 'dc1=3dc2=1'],
])('%s is refused with a message that names %s', (text, named) => {
  expect(parseReplicationOption(text, ['dc1', 'dc2'])).toEqual(expect.stringContaining(named))
})
