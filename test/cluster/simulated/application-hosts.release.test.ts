/** Application hosts at the sizes that the manual names. */
import { expect, test } from '@jest/globals'
import { checkChurn, checkDetection, HOST_FAULTS } from './application-hosts.js'

test('200 hosts, of which 20 are replaced each minute, leave no trace in an hour', () => {
  expect(() => checkChurn(1, 200, 60)).not.toThrow()
})

test.each(HOST_FAULTS)('a dead member is noticed within 10 s while 100 hosts %s', (fault) => {
  for (const seed of [1, 2, 3]) expect(checkDetection(seed, 100, fault)).toBeLessThan(10_000)
})
