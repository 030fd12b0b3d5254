/** This build encodes the samples of `byte-samples.ts` as the last release did. */
import { expect, test } from '@jest/globals'
import { byteSamples } from './byte-samples.ts'
import { LAST_RELEASE, readFixture } from './fixtures.ts'

test('messages, metadata keys and reason codes are encoded as in the last release', () => {
  const released = JSON.parse(readFixture(`bytes-${LAST_RELEASE}.json`)) as Record<string, string>
  expect(byteSamples).toMatchObject(released)
})
