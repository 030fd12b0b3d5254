/** Tests that the decode cache returns the same values as decoding field by field. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { Reader, Writer } from '../../src/base/bytes.js'
import { DecodeCache } from '../../src/gossip/wire/decode-cache.js'

interface Sample {
  readonly mark: number
  readonly text: string
}

function decodeSample(from: Reader): Sample {
  return { mark: from.u32(), text: from.text(8) }
}

function encodeSample({ mark, text }: Sample): Uint8Array {
  const out = new Writer(64)
  out.u32(mark)
  out.text(text)
  return out.take()
}

/** Few distinct leading words, so that different values collide in the cache. */
const value = fc.record({ mark: fc.nat(2), text: fc.string({ maxLength: 3 }) })

test('a cached decode equals a plain decode, whatever was cached before', () => {
  fc.assert(
    fc.property(fc.array(value), value, fc.uint8Array({ maxLength: 4 }), (before, one, rest) => {
      const cache = new DecodeCache(decodeSample, 0)
      for (const other of before) cache.add(encodeSample(other))
      const bytes = Uint8Array.from([...encodeSample(one), ...rest])
      const [quick, slow] = [new Reader(bytes), new Reader(bytes)]
      expect(cache.readCached(quick) ?? decodeSample(quick)).toEqual(decodeSample(slow))
      expect(quick.remaining).toBe(slow.remaining)
    }),
  )
})

test('a cache hit returns the same object, even after the source buffer is overwritten', () => {
  const cache = new DecodeCache(decodeSample, 0)
  const bytes = encodeSample({ mark: 7, text: 'a' })
  const cached = cache.add(bytes)
  bytes.fill(0)
  expect(cached).toEqual({ mark: 7, text: 'a' })
  expect(cache.readCached(new Reader(encodeSample({ mark: 7, text: 'a' })))).toBe(cached)
  expect(cache.add(encodeSample({ mark: 7, text: 'a' }))).toBe(cached)
})

test('undecodable, truncated or overlong input is not cached', () => {
  const cache = new DecodeCache(decodeSample, 0)
  const encoded = encodeSample({ mark: 7, text: 'abc' })
  expect(cache.add(encodeSample({ mark: 7, text: 'much too long' }))).toBeUndefined()
  expect(cache.add(encoded.subarray(0, 5))).toBeUndefined()
  expect(cache.add(Uint8Array.from([...encoded, 0]))).toBeUndefined()
  cache.add(encoded)
  expect(cache.readCached(new Reader(encoded.subarray(0, 5)))).toBeUndefined()
  expect(cache.readCached(new Reader(new Uint8Array(2)))).toBeUndefined()
})
