/** Tests that the decode cache returns the same values as decoding field by field. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Reader, Writer } from '../../src/base/wire/bytes.ts'
import { DecodeCache } from '../../src/gossip/wire/decode-cache.ts'

interface Sample {
  readonly prefix: number
  readonly text: string
}

function decodeSample(reader: Reader): Sample {
  return { prefix: reader.u32(), text: reader.text(8) }
}

function encodeSample({ prefix, text }: Sample): Uint8Array {
  const out = new Writer(64)
  out.u32(prefix)
  out.text(text)
  return out.take()
}

/** Few distinct leading words, so that different values collide in the cache. */
const value = fc.record({ prefix: fc.nat(2), text: fc.string({ maxLength: 3 }) })

test('a cached decode equals a plain decode, whatever was cached before', async () => {
  await fc.assert(
    fc.property(
      fc.array(value),
      value,
      fc.uint8Array({ maxLength: 4 }),
      (before, target, trailing) => {
        const cache = new DecodeCache(decodeSample, 0)
        for (const other of before) cache.add(encodeSample(other))
        const bytes = Uint8Array.from([...encodeSample(target), ...trailing])
        const cachedReader = new Reader(bytes)
        const plainReader = new Reader(bytes)
        expect(cache.readCached(cachedReader) ?? decodeSample(cachedReader)).toEqual(
          decodeSample(plainReader),
        )
        expect(cachedReader.remaining).toBe(plainReader.remaining)
      },
    ),
  )
})

test('a cache hit returns the same object, even after the source buffer is overwritten', () => {
  const cache = new DecodeCache(decodeSample, 0)
  const bytes = encodeSample({ prefix: 7, text: 'a' })
  const cached = cache.add(bytes)
  bytes.fill(0)
  expect(cached).toEqual({ prefix: 7, text: 'a' })
  expect(cache.readCached(new Reader(encodeSample({ prefix: 7, text: 'a' })))).toBe(cached)
  expect(cache.add(encodeSample({ prefix: 7, text: 'a' }))).toBe(cached)
})

test('undecodable, truncated or overlong input is not cached', () => {
  const cache = new DecodeCache(decodeSample, 0)
  const encoded = encodeSample({ prefix: 7, text: 'abc' })
  expect(cache.add(encodeSample({ prefix: 7, text: 'much too long' }))).toBeUndefined()
  expect(cache.add(encoded.subarray(0, 5))).toBeUndefined()
  expect(cache.add(Uint8Array.from([...encoded, 0]))).toBeUndefined()
  cache.add(encoded)
  expect(cache.readCached(new Reader(encoded.subarray(0, 5)))).toBeUndefined()
  expect(cache.readCached(new Reader(new Uint8Array(2)))).toBeUndefined()
})
