/**
 * Tests that messages, gossip metadata and stored values are encoded exactly as the last release
 * encoded them.
 */
import { expect, test } from '@jest/globals'
import { LAST_RELEASE, readFixture } from '../released/fixtures.ts'
import { encodedSamples } from './encoded-samples.ts'

test('every sample encodes to the same bytes as in the last release', () => {
  const hex = Object.entries(encodedSamples).map(([name, bytes]) => {
    return [name, Buffer.from(bytes ?? []).toString('hex')]
  })
  const released: unknown = JSON.parse(readFixture(`values-${LAST_RELEASE}.json`))
  expect(Object.fromEntries(hex)).toEqual(released)
})
