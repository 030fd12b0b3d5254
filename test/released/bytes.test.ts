/** This build encodes the samples of `byte-samples.ts` as the released builds did. */
import { expect, test } from '@jest/globals'
import { byteSamples } from './byte-samples.js'
import { readFixture } from './fixtures.js'

test.each([
  'b1117093',
  'ec7a2f0c',
  'ed50286d',
  '691f3849',
  'a37075624',
  'd02c54564',
  '23a532577',
  'e2ec3faa9',
  'c387a2ddc',
])('messages, metadata keys and reason codes are encoded as in %s', (build) => {
  const released = JSON.parse(readFixture(`bytes-${build}.json`)) as Record<string, string>
  expect(byteSamples).toMatchObject(released)
})
