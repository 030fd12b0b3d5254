/** The vectors that the Go library is tested against too, so that the two stay the same. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { getEncodedBytes } from '../../src/store/pages.ts'
import { decodeReply } from '../../src/store/peer-messages.ts'
import { computeKeyToken, toIntervals } from '../../src/store/token-intervals.ts'
import { createServedStore, PEER } from './served-store.ts'

const vectors = JSON.parse(readFileSync('go/store/testdata/vectors.json', 'utf8')) as {
  tokens: { key: string; token: string }[]
  intervals: { range: [string, string]; intervals: { first: string; last: string }[] }[]
  rows: unknown[]
  encodedBytes: number
  exchanges: { name: string; request: object; reply: object }[]
}
const { rows = [] } = decodeReply(JSON.stringify({ rows: vectors.rows }))

test('tokens, intervals and sizes equal the shared vectors', () => {
  for (const { key, token } of vectors.tokens) expect(computeKeyToken(key)).toBe(BigInt(token))
  for (const { range, intervals } of vectors.intervals)
    expect(toIntervals(range)).toEqual(
      intervals.map(({ first, last }) => ({ first: BigInt(first), last: BigInt(last) })),
    )
  expect(getEncodedBytes(rows)).toBe(vectors.encodedBytes)
})

test.each(vectors.exchanges)('$name', async ({ request, reply }) => {
  const { storage, handle } = createServedStore()
  storage.merge(PEER.keyspace, rows)
  const received: unknown = JSON.parse(await handle(JSON.stringify({ ...PEER, ...request })))
  // An absent field means the same as these.
  const defaults = { next: null, pauseMs: 0 }
  expect({ ...defaults, ...(received as object) }).toEqual({ ...defaults, ...reply })
})
