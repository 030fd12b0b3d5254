/** Tests the encoding of socket.io messages: JSON with embedded binary data. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  encodeBinaryJson,
  decodeBinaryJson,
} from '../../../src/features/channels/agent/binary-json.ts'

const binary = fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes))
const text = fc.oneof(
  fc.string(),
  fc.string().map((rest) => `\0${rest}`),
)
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    ...[binary, text, fc.integer(), fc.boolean(), fc.constant(null)],
    fc.array(tie('value'), { maxLength: 4 }),
    fc.dictionary(text, tie('value'), { maxKeys: 4, noNullPrototype: true }),
  ),
}))

test('JSON values and binary data round-trip', async () => {
  await fc.assert(
    fc.property(value, (input) =>
      expect(decodeBinaryJson(encodeBinaryJson([input]))).toEqual([input]),
    ),
  )
})

test('other values are converted as JSON.stringify converts them', () => {
  const input = { at: new Date(0), none: undefined, list: [undefined], view: new Float32Array([1]) }
  expect(decodeBinaryJson(encodeBinaryJson(input))).toEqual({
    at: '1970-01-01T00:00:00.000Z',
    list: [null],
    view: Buffer.from([0, 0, 128, 63]),
  })
  expect(decodeBinaryJson(new Uint8Array([200]))).toBeUndefined()
  expect(() => encodeBinaryJson({ big: 1n })).toThrow('BigInt')
})

test('binary data is decoded as a Buffer, as socket.io expects', () => {
  const [read] = decodeBinaryJson(new Uint8Array(encodeBinaryJson([Uint8Array.of(1)]))) as [unknown]
  expect(Buffer.isBuffer(read)).toBe(true)
})

test('`toJSON` is called once, as in JSON', () => {
  const counted = {
    calls: 0,
    toJSON(): object {
      return { ...this, calls: this.calls + 1 }
    },
  }
  expect(decodeBinaryJson(encodeBinaryJson([counted]))).toEqual([{ calls: 1 }])
})
