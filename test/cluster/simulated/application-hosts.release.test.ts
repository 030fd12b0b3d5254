/** Application hosts at the sizes that the manual names. */
import { expect, test } from '@jest/globals'
import { checkChurn } from './application-host-churn.ts'
import { checkDetection, HOST_FAULTS } from './application-hosts.ts'

test('200 hosts, of which 20 are replaced each minute, leave no trace on three members with rows in an hour', async () => {
  await expect(checkChurn(1, 200, 60)).resolves.toBeUndefined()
}, 1_200_000)

test.each(HOST_FAULTS)('a dead member is noticed within 10 s while 100 hosts %s', (fault) => {
  for (const seed of [1, 2, 3]) expect(checkDetection(seed, 100, fault)).toBeLessThan(10_000)
})
