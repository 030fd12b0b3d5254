/** Tests when a node gossips the size of its stored data, and how that value is encoded. */
import { expect, test } from '@jest/globals'
import { LOAD_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import {
  shouldPublishLoad,
  encodeLoad,
  getMemberLoad,
} from '../../src/cluster/changes/wire/load-metadata.ts'

test('the load is published initially, and again after it changes by more than 10%', () => {
  expect(shouldPublishLoad(undefined, 0)).toBe(true)
  expect(
    [1_000_000, 1_090_000, 910_000].map((bytes) => shouldPublishLoad(1_000_000, bytes)),
  ).toEqual(Array(3).fill(false))
  expect([1_110_000, 890_000, 0].map((bytes) => shouldPublishLoad(1_000_000, bytes))).toEqual(
    Array(3).fill(true),
  )
  // The few bytes that an empty store takes on disk do not count as a change.
  expect([shouldPublishLoad(0, 4000), shouldPublishLoad(0, 4200)]).toEqual([false, true])
})

test('the load round-trips, and is null if the metadata is missing or malformed', () => {
  const decodeLoad = (value?: Uint8Array): number | null =>
    getMemberLoad({
      facts: value === undefined ? [] : [{ key: LOAD_METADATA_KEY, version: 1, value }],
    })
  expect([0, 127, 5 * 1024 ** 3].map((bytes) => decodeLoad(encodeLoad(bytes)))).toEqual([
    ...[0, 127, 5 * 1024 ** 3],
  ])
  expect(decodeLoad()).toBeNull()
  expect(decodeLoad(Uint8Array.of(255))).toBeNull()
})
