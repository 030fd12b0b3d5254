/**
 * Checks that a sketch counts each row in the subrange that contains its token, for ranges of any
 * width.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { Random } from '../../../../src/base/random.ts'
import { encodeRowEntry, decodeRowToken } from '../../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { getSubrange } from '../../../../src/features/kv/core/repair/segment.ts'
import { Sketcher } from '../../../../src/features/kv/core/repair/sketch.ts'
import { rangeContains, type Range } from '../../../../src/ring/range.ts'
import { compareTokens, sameToken, offsetToken, type Token } from '../../../../src/ring/token.ts'

const BUCKET_COUNT = 256
const LAST_TOKEN: Token = { hi: 0x7fffffff, lo: 0xffffffff }
const KEYSPACE = 'shop'

/** Creates a row with the given token, overriding the hash of its key. */
function rowAt(token: Token): Entry {
  const hostId = '00000000-0000-4000-8000-000000000001'
  const stamp = { millis: 1, counter: 0, hostId }
  const entry = encodeRowEntry({ keyspace: KEYSPACE, key: new Uint8Array(3), stamp, value: null })
  const key = entry.key.slice()
  const tokenView = new DataView(key.buffer, KEYSPACE.length + 1)
  tokenView.setInt32(0, token.hi ^ 0x80000000)
  tokenView.setUint32(4, token.lo)
  expect(decodeRowToken(key)).toEqual(token)
  return { key, value: entry.value }
}

/** Reference count of rows per subrange. A subrange with equal ends is empty. */
function countRowsPerBucket(range: Range, tokens: readonly Token[]): number[] {
  const buckets = Array.from({ length: BUCKET_COUNT }, (_, bucket) =>
    getSubrange(range, BUCKET_COUNT, bucket),
  )
  const counts = buckets.map(() => 0)
  for (const token of tokens) {
    const bucket = buckets.findIndex(
      (each) => !sameToken(each.left, each.right) && rangeContains(each, token),
    )
    counts[bucket] = assertDefined(counts[bucket], 'a bucket for each row') + 1
  }
  return counts
}

test.each([1, 0.4, 2 ** -20, 2 ** -50, 2 ** -56, 2 ** -62])(
  'a sketch assigns rows to the right subranges of a range covering %d of the ring',
  (share) => {
    const random = Random.from(Math.round(1 / share))
    for (let run = 0; run < 20; run++) {
      const left =
        share === 1 ? LAST_TOKEN : { hi: random.int(2 ** 28) - 2 ** 28, lo: random.bits() >>> 0 }
      const range = { left, right: share === 1 ? LAST_TOKEN : offsetToken(left, share) }
      const tokens = Array.from({ length: 40 }, () => offsetToken(left, random.between(0, share)))
      const rows = [...tokens, range.right].filter(
        (token) => !sameToken(token, left) || share === 1,
      )
      rows.sort(compareTokens)
      const sketcher = new Sketcher(range, BUCKET_COUNT, { upTo: 2, purgeWatermark: 0 })
      for (const token of rows) sketcher.add(rowAt(token))
      expect(sketcher.finish().map(({ entries }) => entries)).toEqual(
        countRowsPerBucket(range, rows),
      )
    }
  },
)
