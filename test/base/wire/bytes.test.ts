/**
 * Tests the binary `Writer` and `Reader`: round trips, both sides of every limit, and random input,
 * on which the reader may fail but must never throw.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Reader, MAX_VARINT, Writer } from '../../../src/base/wire/bytes.ts'

const MAX_U48 = 2 ** 48 - 1

type Field =
  | { readonly kind: 'u8' | 'u16' | 'u32' | 'u48' | 'varint'; readonly value: number }
  | { readonly kind: 'raw' | 'blob'; readonly value: Uint8Array }
  | { readonly kind: 'text'; readonly value: string }

const integerField = (
  kind: 'u8' | 'u16' | 'u32' | 'u48' | 'varint',
  max: number,
): fc.Arbitrary<Field> =>
  fc
    .record({ kind: fc.constant(kind), value: fc.oneof(fc.maxSafeNat(), fc.nat(300)) })
    .map((field) => ({ ...field, value: field.value % (max + 1) }))

const bytes = fc.uint8Array({ maxLength: 40 })
const field: fc.Arbitrary<Field> = fc.oneof(
  integerField('u8', 255),
  integerField('u16', 65535),
  integerField('u32', 4294967295),
  integerField('u48', MAX_U48),
  integerField('varint', MAX_VARINT - 1),
  fc.record({ kind: fc.constantFrom('raw', 'blob'), value: bytes }),
  fc.record({ kind: fc.constant('text'), value: fc.string({ unit: 'grapheme', maxLength: 20 }) }),
)

function writeField(out: Writer, field: Field): void {
  switch (field.kind) {
    case 'raw':
      return out.raw(field.value)
    case 'blob':
      return out.blob(field.value)
    case 'text':
      return out.text(field.value)
    default:
      out[field.kind](field.value)
  }
}

function readField(reader: Reader, template: Field): unknown {
  switch (template.kind) {
    case 'raw':
      return reader.raw(template.value.length)
    case 'blob':
      return reader.blob(40)
    case 'text':
      return reader.text(400)
    default:
      return reader[template.kind]()
  }
}

function encodeFields(...fields: Field[]): Uint8Array {
  const out = new Writer(8192)
  for (const one of fields) writeField(out, one)
  return out.take()
}

test('any sequence of fields round-trips and consumes all bytes', async () => {
  await fc.assert(
    fc.property(fc.array(field, { maxLength: 20 }), (fields) => {
      const reader = new Reader(encodeFields(...fields))
      expect(fields.map((one) => readField(reader, one))).toEqual(fields.map(({ value }) => value))
      expect([reader.failed, reader.remaining]).toEqual([false, 0])
    }),
  )
})

test('writing a byte and a 48-bit integer in one call equals two separate writes', async () => {
  await fc.assert(
    fc.property(
      fc.nat(255),
      fc.integer({ min: 0, max: MAX_U48 }),
      fc.nat(9),
      (first, value, limit) => {
        const one = new Writer(9).reset(limit)
        const two = new Writer(9).reset(limit)
        one.u8u48(first, value)
        two.u8(first)
        two.u48(value)
        expect(one.full).toBe(two.full)
        if (!one.full) expect(one.take()).toEqual(two.take())
      },
    ),
  )
})

test('a message that fills a large writer is not copied, and outlasts the next one', () => {
  const out = new Writer(100_000)
  const messages = [99_000, 50_000, 99_500, 99_999].map((length, i) => {
    out.reset().raw(new Uint8Array(length).fill(i))
    return out.take()
  })
  expect(messages.map(({ buffer }) => buffer.byteLength)).toEqual([1e5, 50_000, 1e5, 1e5])
  expect(messages.map((message) => [...new Set(message)])).toEqual([[0], [1], [2], [3]])
})

test('fixed-width integers are big-endian, and varints start with their lowest seven bits', () => {
  expect([...encodeFields({ kind: 'u16', value: 0x0102 })]).toEqual([1, 2])
  expect([...encodeFields({ kind: 'u32', value: 0xfffefdfc })]).toEqual([255, 254, 253, 252])
  expect([...encodeFields({ kind: 'u48', value: 0x010203040506 })]).toEqual([1, 2, 3, 4, 5, 6])
  expect([...encodeFields({ kind: 'varint', value: 300 })]).toEqual([0xac, 2])
})

describe('a varint', () => {
  test.each([
    [0, 1],
    [127, 1],
    [128, 2],
    [16383, 2],
    [16384, 3],
    [2 ** 32, 5],
    [2 ** 48, 7],
    [MAX_VARINT, 8],
  ])('of %d takes %d bytes', (value, size) => {
    const encoded = encodeFields({ kind: 'varint', value })
    expect(encoded).toHaveLength(size)
    expect(new Reader(encoded).varint()).toBe(value)
  })

  test.each([[MAX_VARINT + 1], [128.5], [NaN], [Infinity], [-1]])(
    'of %d throws when written',
    (value) => {
      expect(() => encodeFields({ kind: 'varint', value })).toThrow('varint')
    },
  )

  test('that is truncated or exceeds the safe integer range fails the reader', () => {
    const tooLarge = [128, 128, 128, 128, 128, 128, 128, 16]
    const overlong = [255, 255, 255, 255, 255, 255, 255, 255, 1]
    for (const garbage of [tooLarge, overlong, [128], []]) {
      const reader = new Reader(Uint8Array.from(garbage))
      expect([reader.varint(), reader.failed]).toEqual([0, true])
    }
  })
})

describe('a writer with a size limit', () => {
  test('never exceeds the limit, and stays full after an overflow', async () => {
    await fc.assert(
      fc.property(fc.array(field, { maxLength: 30 }), fc.nat(120), (fields, limit) => {
        const out = new Writer(200).reset(limit)
        for (const one of fields) writeField(out, one)
        expect(out.length).toBeLessThanOrEqual(limit)
        expect(out.full).toBe(encodeFields(...fields).length > limit)
        if (out.full) expect(() => out.take()).toThrow('not overflowed')
        else expect(out.take()).toEqual(encodeFields(...fields))
      }),
    )
  })

  test('can rewind after an overflow and continue writing', () => {
    const out = new Writer(4)
    out.u16(7)
    const offset = out.length
    out.u32(1)
    expect([out.full, out.length]).toEqual([true, 2])
    out.rewind(offset)
    out.u16(8)
    expect([...out.take()]).toEqual([0, 7, 0, 8])
  })

  test('clears its content and overflow flag on reset', () => {
    const out = new Writer(4)
    out.u8(1)
    out.reset(1)
    out.u8(2)
    out.u8(3)
    expect([out.full, out.length]).toEqual([true, 1])
    out.reset()
    out.u32(4)
    expect([...out.take()]).toEqual([0, 0, 0, 4])
    expect(() => out.reset(5)).toThrow('limit is within')
  })

  test('never overwrites a buffer that it has already returned', async () => {
    const message = fc.array(field, { maxLength: 4 })
    await fc.assert(
      fc.property(
        fc.array(message, { maxLength: 40 }),
        fc.integer({ min: 400, max: 5000 }),
        (messages, maxBytes) => {
          const out = new Writer(maxBytes)
          const taken = messages.map((fields) => {
            for (const one of fields) writeField(out.reset(), one)
            out.reset()
            for (const one of fields) writeField(out, one)
            return out.take()
          })
          expect(taken).toEqual(messages.map((fields) => encodeFields(...fields)))
        },
      ),
    )
  })

  test('rejects a patch beyond the written bytes', () => {
    const out = new Writer(5)
    out.u32(0)
    out.patch24(1, 0x010203)
    expect(() => out.patch24(2, 9)).toThrow('patched bytes')
    expect([...out.take()]).toEqual([0, 1, 2, 3])
  })
})

describe('a reader', () => {
  test('never throws on arbitrary input, and returns empty values after a failure', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), fc.array(field), (garbage, fields) => {
        const reader = new Reader(garbage)
        for (const template of fields) {
          const failed = reader.failed
          const value = readField(reader, template)
          expect(reader.remaining).toBeGreaterThanOrEqual(0)
          if (failed) expect([0, '', new Uint8Array(0)]).toContainEqual(value)
        }
      }),
    )
  })

  test('rejects blobs and strings over their limit, and invalid UTF-8', () => {
    const four = Uint8Array.from([4, 97, 98, 99, 100])
    for (const [maxBytes, failed] of [
      [3, true],
      [4, false],
    ] as const) {
      const blob = new Reader(four)
      const text = new Reader(four)
      expect([blob.blob(maxBytes).length, text.text(maxBytes).length]).toEqual(
        failed ? [0, 0] : [4, 4],
      )
      expect([blob.failed, text.failed]).toEqual([failed, failed])
    }
    const failed = new Reader(Uint8Array.from([1, 0xff]))
    expect([failed.text(10), failed.failed]).toEqual(['', true])
  })
})

test('bytes returned by a reader do not alias its input, whether Buffer or Uint8Array', () => {
  for (const input of [Uint8Array.from([7, 8]), Buffer.from([7, 8])]) {
    const read = new Reader(input).raw(2)
    input[0] = 0
    expect([...read]).toEqual([7, 8])
  }
})

describe('a length-limited section of a reader', () => {
  test('ends at the given length, and its unread bytes are skipped', () => {
    const reader = new Reader(Uint8Array.from([1, 2, 3, 4, 5]))
    const outer = reader.pushLimit(3)
    expect([reader.u8(), reader.remaining]).toEqual([1, 2])
    reader.popLimit(outer)
    expect([reader.u8(), reader.remaining, reader.failed]).toEqual([4, 1, false])
  })

  test('can contain nested sections', () => {
    const reader = new Reader(Uint8Array.from([1, 2, 3, 4]))
    const outer = reader.pushLimit(3)
    reader.popLimit(reader.pushLimit(1))
    expect([reader.u8(), reader.remaining]).toEqual([2, 1])
    reader.popLimit(outer)
    expect([reader.u8(), reader.remaining]).toEqual([4, 0])
  })

  test('fails if it exceeds the remaining input, and propagates a failure to the outer reader', () => {
    const short = new Reader(Uint8Array.from([1]))
    short.popLimit(short.pushLimit(2))
    expect([short.failed, short.remaining]).toEqual([true, 0])
    const inside = new Reader(Uint8Array.from([1, 2, 3]))
    const outer = inside.pushLimit(1)
    inside.u16()
    inside.popLimit(outer)
    expect([inside.failed, inside.remaining, inside.u8()]).toEqual([true, 0, 0])
  })
})
