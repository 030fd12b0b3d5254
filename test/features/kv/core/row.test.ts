/** Tests the binary encoding of rows, the order of storage keys, and version merging. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import {
  pickNewerVersion,
  decodeRowEntry,
  encodeRowEntry,
  encodeRowKey,
  getRangeSpans,
  decodeRowToken,
  type Row,
} from '../../../../src/features/kv/core/row.ts'
import { rangeContains } from '../../../../src/ring/range.ts'
import { compareTokens, tokenOf } from '../../../../src/ring/token.ts'
import { anyToken, token } from '../../../ring/arbitrary.ts'

const anyKeyspace = fc.constantFrom('a', 'ab', 'shop', 'shop2', 'Z', '_', '0')
const anyBytes = fc.uint8Array({ maxLength: 12 })
const anyHost = fc
  .integer({ min: 0, max: 3 })
  .map((n) => `${n}0000000-0000-0000-0000-00000000000${n}`)
const anyStamp = fc.record({
  millis: fc.oneof(fc.integer({ min: 0, max: 3 }), fc.integer({ min: 0, max: 2 ** 48 - 1 })),
  counter: fc.oneof(fc.integer({ min: 0, max: 2 }), fc.integer({ min: 0, max: 0xffff })),
  hostId: anyHost,
})
const anyRow: fc.Arbitrary<Row> = fc.record({
  keyspace: anyKeyspace,
  key: anyBytes,
  value: fc.option(anyBytes),
  stamp: anyStamp,
})

test('a row round-trips through its encoding', async () => {
  await fc.assert(
    fc.property(anyRow, (row) => {
      const entry = encodeRowEntry(row)
      expect(decodeRowEntry(entry)).toEqual(row)
      expect(decodeRowToken(entry.key)).toEqual(tokenOf(row.key))
    }),
  )
})

test('malformed rows decode to undefined without throwing', async () => {
  const entry = encodeRowEntry({
    keyspace: 'shop',
    key: Uint8Array.of(1),
    value: null,
    stamp: { millis: 1, counter: 0, hostId: '00000000-0000-0000-0000-000000000001' },
  })
  for (let size = 0; size < entry.value.length; size++)
    expect(decodeRowEntry({ ...entry, value: entry.value.slice(0, size) })).toBeUndefined()
  expect(decodeRowEntry({ ...entry, value: Uint8Array.of(...entry.value, 0) })).toBeUndefined()
  for (let size = 0; size < 13; size++)
    expect(decodeRowEntry({ ...entry, key: entry.key.slice(0, size) })).toBeUndefined()
  await fc.assert(
    fc.property(anyBytes, fc.uint8Array({ maxLength: 40 }), (key, value) => {
      expect(() => decodeRowEntry({ key, value })).not.toThrow()
    }),
  )
})

test('storage keys sort by keyspace, then token, then key', async () => {
  const id = fc.tuple(anyKeyspace, anyBytes)
  await fc.assert(
    fc.property(id, id, ([space, key], [other, otherKey]) => {
      const expectedOrder =
        (space < other ? -1 : space > other ? 1 : 0) ||
        compareTokens(tokenOf(key), tokenOf(otherKey)) ||
        compareBytes(key, otherKey)
      const bytes = compareBytes(encodeRowKey(space, key), encodeRowKey(other, otherKey))
      expect(Math.sign(bytes)).toBe(Math.sign(expectedOrder))
    }),
  )
})

test("a range's key spans contain a row exactly if the range contains its token", async () => {
  const minToken = token(-(2n ** 63n))
  const maxToken = token(2n ** 63n - 1n)
  const anyBoundary = fc.oneof(anyToken, fc.constantFrom(minToken, maxToken), anyBytes.map(tokenOf))
  await fc.assert(
    fc.property(anyBoundary, anyBoundary, anyBytes, anyKeyspace, (left, right, key, keyspace) => {
      const stored = encodeRowKey('shop', key)
      const spans = getRangeSpans('shop', { left, right }).filter(
        ({ from, to }) =>
          compareBytes(from, stored) <= 0 && (to === null || compareBytes(stored, to) < 0),
      )
      expect(spans.length).toBe(rangeContains({ left, right }, tokenOf(key)) ? 1 : 0)
      const foreign = encodeRowKey(keyspace, key)
      const isCovered = getRangeSpans('sho', { left, right }).some(
        ({ from, to }) =>
          compareBytes(from, foreign) <= 0 && (to === null || compareBytes(foreign, to) < 0),
      )
      expect(isCovered).toBe(false)
    }),
  )
})

test('versions are ordered by time, then counter, then host ID', async () => {
  await fc.assert(
    fc.property(anyRow, anyRow, (a, b) => {
      const order =
        a.stamp.millis - b.stamp.millis ||
        a.stamp.counter - b.stamp.counter ||
        (a.stamp.hostId < b.stamp.hostId ? -1 : a.stamp.hostId > b.stamp.hostId ? 1 : 0)
      if (order === 0) return
      const { value: left } = encodeRowEntry(a)
      const { value: right } = encodeRowEntry(b)
      expect(pickNewerVersion(left, right)).toBe(order > 0 ? left : right)
    }),
  )
})

test('merging is commutative, associative and idempotent', async () => {
  const version = anyRow.map((row) => encodeRowEntry(row).value)
  await fc.assert(
    fc.property(version, version, version, (a, b, c) => {
      expect(pickNewerVersion(a, b)).toEqual(pickNewerVersion(b, a))
      expect(pickNewerVersion(pickNewerVersion(a, b), c)).toEqual(
        pickNewerVersion(a, pickNewerVersion(b, c)),
      )
      expect(pickNewerVersion(a, a)).toEqual(a)
    }),
  )
})
