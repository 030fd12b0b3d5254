/**
 * Tests the set reconciliation filter: comparing two filters yields exactly the differing tokens,
 * or reports failure.
 */
import { expect, test } from '@jest/globals'
import { Random } from '../../../../src/base/random.ts'
import {
  estimateFilterCells,
  InvertibleBloomFilter,
} from '../../../../src/features/kv/core/repair/invertible-bloom-filter.ts'
import { formatToken, type Token } from '../../../../src/ring/token.ts'

const BUCKET_COUNT = 256

function randomToken(random: Random): Token {
  return { hi: random.bits() | 0, lo: random.bits() >>> 0 }
}

test.each([0, 1, 10, 100, 1000])(
  'comparing filters finds the tokens of %i differing rows',
  (count) => {
    const random = Random.from(count)
    const runs = 20
    let decodedRuns = 0
    for (let run = 0; run < runs; run++) {
      const changed = Array.from({ length: count }, () => randomToken(random))
      const differingBuckets = new Set(changed.map(() => random.int(BUCKET_COUNT))).size
      const [first, second] = [0, 0].map(
        () => new InvertibleBloomFilter(estimateFilterCells(differingBuckets, BUCKET_COUNT)),
      )
      if (first === undefined || second === undefined) throw new Error('two filters')
      for (let same = 0; same < 500; same++) {
        const token = randomToken(random)
        const hash = randomToken(random)
        for (const filter of [first, second]) filter.toggle(token, hash)
      }
      for (const token of changed) {
        for (const filter of [first, second]) filter.toggle(token, randomToken(random))
      }
      const found = InvertibleBloomFilter.decode(first.bytes).findDifferingTokens(second)
      if (found === undefined) continue
      decodedRuns++
      expect(new Set(found.map(formatToken))).toEqual(new Set(changed.map(formatToken)))
    }
    // A failure makes repair request a larger filter, so failures must be rare.
    expect(decodedRuns).toBeGreaterThan(0.8 * runs)
  },
)

test('comparing malformed, empty or mismatched filters terminates and reports failure', () => {
  const random = Random.from(1)
  const malformed = InvertibleBloomFilter.decode(
    Uint8Array.from({ length: 2000 }, () => random.int(256)),
  )
  expect(malformed.findDifferingTokens(new InvertibleBloomFilter(100))).toBeUndefined()
  expect(malformed.findDifferingTokens(new InvertibleBloomFilter(4))).toBeUndefined()
  expect(
    InvertibleBloomFilter.decode(new Uint8Array()).findDifferingTokens(
      new InvertibleBloomFilter(0),
    ),
  ).toBeUndefined()
})
