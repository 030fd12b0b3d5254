/** Tests which fencing tokens a guarded row accepts, and how two versions of a row merge. */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import {
  mergeVersions,
  findRejectingFence,
  getFenceToCheck,
  withPresentedToken,
} from '../../../../src/features/kv/core/store/row-fence.ts'
import {
  decodeRowVersion,
  encodeRowVersion,
  type FenceToken,
  type RowGuard,
  type RowTimestamp,
  type Version,
} from '../../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

const hostId = hostIdFor('n1')
const stampAt = (millis: number): RowTimestamp => ({ millis, counter: 0, hostId })
const value = Uint8Array.of(7)
const holderGuard = (token: number, lock = 'a'): RowGuard => ({
  lock,
  token,
  own: true,
  free: false,
})
const fencingToken = (token: number, millis = 9, lock = 'a'): FenceToken => ({
  lock,
  token,
  stamp: stampAt(millis),
})
const plain = encodeRowVersion({ stamp: stampAt(5), value })
const guarded = encodeRowVersion({ stamp: stampAt(1), value, guard: holderGuard(3) })

const stamp = fc.nat(4).map((millis) => stampAt(millis + 1))
const token = fc.integer({ min: 1, max: 4 })
const anyFenceToken: fc.Arbitrary<FenceToken> = fc.record({ lock: fc.constant('a'), token, stamp })
/**
 * The value is derived from the timestamp and token, because real versions with equal headers have
 * equal values.
 */
const anyVersion: fc.Arbitrary<Uint8Array> = fc
  .record({
    stamp,
    guard: fc.option(fc.record({ token, own: fc.boolean() }), { nil: undefined }),
    bid: fc.option(anyFenceToken, { nil: undefined }),
  })
  .map(({ stamp, guard, bid }) => {
    const version = encodeRowVersion({
      stamp,
      value: Uint8Array.of(stamp.millis, guard?.token ?? 0),
      ...(guard && { guard: { lock: 'a', free: false, ...guard } }),
    })
    return bid === undefined ? version : withPresentedToken(version, bid)
  })

test('a version round-trips, and a truncated header does not decode', () => {
  const store: Version[] = [
    { stamp: stampAt(2 ** 48 - 1), value: null },
    { stamp: stampAt(1), value, guard: holderGuard(2 ** 53 - 1, 'doc:17') },
    {
      stamp: stampAt(1),
      value: null,
      guard: { ...holderGuard(1), free: true },
      bid: fencingToken(2),
    },
    { stamp: stampAt(0), value: null, bid: fencingToken(2 ** 48) },
  ]
  for (const version of store) {
    const bytes = encodeRowVersion(version)
    expect(decodeRowVersion(bytes)).toEqual(version)
    const end = bytes.length - (version.value?.length ?? 0)
    for (let size = 0; size < end; size++)
      expect(decodeRowVersion(bytes.subarray(0, size))).toBeUndefined()
  }
})

test('an unguarded row has the same encoding as in the released build', () => {
  const host = Buffer.from(hostId.replaceAll('-', ''), 'hex')
  expect(Buffer.from(plain)).toEqual(Buffer.from([1, 0, 0, 0, 0, 0, 5, 0, 0, ...host, 0, 7]))
})

describe('merging row versions', () => {
  test('is commutative, associative and idempotent', async () => {
    await fc.assert(
      fc.property(anyVersion, anyVersion, anyVersion, (a, b, c) => {
        expect(mergeVersions(a, b)).toEqual(mergeVersions(b, a))
        expect(mergeVersions(mergeVersions(a, b), c)).toEqual(mergeVersions(a, mergeVersions(b, c)))
        expect(mergeVersions(a, a)).toBe(a)
      }),
    )
  })

  test('keeps the newer version, and rejects every token that either version rejected', async () => {
    await fc.assert(
      fc.property(anyVersion, anyVersion, anyFenceToken, (a, b, { lock, token }) => {
        const merged = mergeVersions(a, b)
        const newer = decodeRowVersion(compareBytes(a, b) > 0 ? a : b)
        expect(decodeRowVersion(merged)).toMatchObject({ value: newer?.value, stamp: newer?.stamp })
        for (const version of [a, b])
          if (findRejectingFence(version, { lock, token }))
            expect(findRejectingFence(merged, { lock, token })).toBeDefined()
      }),
    )
  })

  test('prefers a guarded version to a later one written without a token', () => {
    expect(mergeVersions(plain, guarded)).toBe(guarded)
  })
})

describe('a guarded row', () => {
  const cases: {
    name: string
    stored: Uint8Array
    presented: Parameters<typeof findRejectingFence>[1]
    isAccepted: boolean
  }[] = [
    {
      name: 'accepts the same token again',
      stored: guarded,
      presented: holderGuard(3),
      isAccepted: true,
    },
    {
      name: 'accepts a higher token',
      stored: guarded,
      presented: holderGuard(4),
      isAccepted: true,
    },
    {
      name: 'rejects a lower token',
      stored: guarded,
      presented: holderGuard(2),
      isAccepted: false,
    },
    {
      name: 'rejects a higher token of another lock',
      stored: guarded,
      presented: holderGuard(9, 'b'),
      isAccepted: false,
    },
    {
      name: 'rejects a write without a token',
      stored: guarded,
      presented: undefined,
      isAccepted: false,
    },
    {
      name: 'rejects a token below one presented by a read',
      stored: withPresentedToken(guarded, fencingToken(5)),
      presented: holderGuard(4),
      isAccepted: false,
    },
    {
      name: 'rejects a write without a token after a fenced read',
      stored: withPresentedToken(plain, fencingToken(1)),
      presented: undefined,
      isAccepted: false,
    },
    {
      name: 'accepts a fenced read with a higher token and an earlier timestamp',
      stored: withPresentedToken(plain, fencingToken(1)),
      presented: fencingToken(2, 1),
      isAccepted: true,
    },
    {
      name: 'rejects a fenced read with the same token and an earlier timestamp',
      stored: withPresentedToken(plain, fencingToken(1, 9)),
      presented: fencingToken(1, 8),
      isAccepted: false,
    },
    {
      name: 'accepts any write with the token of the fenced read',
      stored: withPresentedToken(plain, fencingToken(1, 9)),
      presented: holderGuard(1),
      isAccepted: true,
    },
  ]
  test.each(cases)('$name', ({ stored, presented, isAccepted }) => {
    expect(findRejectingFence(stored, presented) === undefined).toBe(isAccepted)
  })

  test('reports the token it was written with, plus the timestamp if the holder only read it', () => {
    expect(getFenceToCheck(plain)).toBeUndefined()
    expect(getFenceToCheck(guarded)).toEqual({ lock: 'a', token: 3 })
    const rewritten = encodeRowVersion({
      stamp: stampAt(4),
      value,
      guard: { ...holderGuard(3), own: false },
    })
    expect(getFenceToCheck(rewritten)).toEqual({ lock: 'a', token: 3, stamp: stampAt(4) })
  })

  test("drops another lock's token when merged with a guarded version", () => {
    const withOtherToken = withPresentedToken(plain, fencingToken(9, 9, 'b'))
    expect(mergeVersions(withOtherToken, guarded)).toBe(guarded)
  })
})
