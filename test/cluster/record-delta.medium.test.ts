/** Tests deltas between ring records: they rebuild exactly their target, or nothing. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.ts'
import { decodeBytes, encodeToBytes } from '../../src/base/wire/codec.ts'
import { Random } from '../../src/base/random.ts'
import { applyDelta, computeDelta, RecordDelta } from '../../src/cluster/record/delta.ts'
import { digestHex } from '../../src/cluster/record/digest.ts'
import { MAX_RECORD_BYTES } from '../../src/cluster/record/fields.ts'
import { encodeRecord } from '../../src/cluster/record/record-codec.ts'
import * as arbitrary from './arbitrary.ts'

const OPTIONS = { seed: 1, numRuns: 100 }

const recordBytes = arbitrary.record.map(
  (record) => assertDefined(encodeRecord(record), 'a valid record').bytes,
)

/** Two byte strings that consist of the same pieces, in any order and number. */
const relatedBytes = fc
  .array(fc.uint8Array({ maxLength: 70, size: 'max' }), { minLength: 1, maxLength: 6 })
  .chain((pieces) => {
    const joined = fc
      .array(fc.constantFrom(...pieces))
      .map((chosen) => Uint8Array.from(Buffer.concat(chosen)))
    return fc.tuple(joined, joined)
  })

function encodeDelta(delta: RecordDelta): Uint8Array {
  return encodeToBytes(RecordDelta, delta, 100_000)
}

test.each([
  ['any two records', fc.tuple(recordBytes, recordBytes)],
  ['byte strings with repeated and reordered parts', relatedBytes],
])('the delta of %s rebuilds the second from the first', async (_, pairs) => {
  const property = fc.property(pairs, ([base, target]) => {
    const received = decodeBytes(RecordDelta, encodeDelta(computeDelta(base, target)))
    expect(received && applyDelta(base, received)).toEqual(target)
  })
  await fc.assert(property, OPTIONS)
})

test('a corrupt delta, or one applied to another base, gives its exact target or nothing', async () => {
  const corruption = fc.record({ index: fc.nat(), mask: fc.nat(255), isOtherBase: fc.boolean() })
  const property = fc.property(relatedBytes, corruption, ([base, target], fault) => {
    const bytes = encodeDelta(computeDelta(base, target))
    const index = fault.index % bytes.length
    bytes[index] = (bytes[index] ?? 0) ^ fault.mask
    const delta = decodeBytes(RecordDelta, bytes)
    const result = delta && applyDelta(fault.isOtherBase ? base.toReversed() : base, delta)
    expect([undefined, target]).toContainEqual(result)
  })
  await fc.assert(property, { ...OPTIONS, numRuns: 300 })
})

test('a delta is rejected if it reads beyond its base or exceeds the size limit of a record', () => {
  const base = new Uint8Array(MAX_RECORD_BYTES / 100)
  const copy = { literal: new Uint8Array(0), offset: 0, length: base.length }
  const digest = digestHex(base)
  expect(applyDelta(base, { digest, instructions: [copy] })).toHaveLength(base.length)
  expect(applyDelta(base, { digest, instructions: [{ ...copy, offset: 1 }] })).toBeUndefined()
  // These copies would take 15 GB.
  const instructions = Array.from({ length: 300_000 }, () => copy)
  expect(applyDelta(base, { digest, instructions })).toBeUndefined()
})

test('the size of a delta depends on the change, not on the size of the base', () => {
  const random = Random.from(1)
  const before = Uint8Array.from({ length: 50_000 }, () => random.bits())
  const after = Buffer.concat([before.subarray(0, 777), Buffer.alloc(100), before.subarray(800)])
  expect(encodeDelta(computeDelta(before, after)).length).toBeLessThan(200)
})
