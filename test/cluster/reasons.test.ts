/** How ring records store their reasons, and how the sentences of levels 1 to 4 are read. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.ts'
import { utf8Length } from '../../src/base/utf8.ts'
import { decodeReason, encodeReason, type PlanReason } from '../../src/cluster/record/reason.ts'
import { decodeRecord } from '../../src/cluster/record/record-codec.ts'
import { describeReasons } from '../../src/cluster/record/record-reasons.ts'
import { toReasonsJson } from '../../src/reports/reason-json.ts'
import { MAX_ENCODED_REASON_BYTES } from '../../src/cluster/record/record.ts'
import { storeAtLevel } from './stored-rings.ts'
import { bootstrapRing, applyChanges, withKeyspace } from './fixture.ts'

const ring = bootstrapRing('n1', 'n2', 'n3')

const dropBoth = [
  { kind: 'drop', name: 'shop' },
  { kind: 'drop', name: 'other' },
] as const

test('a record stores codes and values, which survive encoding', () => {
  const { record, bytes } = applyChanges(withKeyspace(ring), dropBoth)
  expect(record.why).toEqual([
    '["done","keyspace.dropped","shop"]',
    '["void","keyspace.not-found","other"]',
  ])
  expect(toReasonsJson(assertDefined(decodeRecord(bytes), 'a record').record)).toEqual([
    { outcome: 'done', code: 'keyspace.dropped', values: { keyspace: 'shop' } },
    { outcome: 'void', code: 'keyspace.not-found', values: { keyspace: 'other' } },
  ])
})

test('the sentences in a stored level 4 record are displayed as they are', () => {
  const why = ['keyspace shop dropped', 'void: there is no keyspace other']
  const record = { ...storeAtLevel(ring, 4).record, why }
  expect(describeReasons(record)).toEqual(record.why)
  expect(toReasonsJson(record)).toEqual([
    { outcome: 'done', code: null, values: null },
    { outcome: 'void', code: null, values: null },
  ])
})

test('an encoded reason fits into a record, whatever its names contain', async () => {
  const name = fc.string({
    unit: fc.constantFrom('a', '"', '\u0001', '\u20ac'),
    maxLength: 300,
    size: 'max',
  })
  const names = fc.array(name, { maxLength: 12 })
  await fc.assert(
    fc.property(names, name, (nodes, by) => {
      const reason: PlanReason = {
        code: 'move.completed',
        kind: 'replace',
        nodes,
        by,
        keyspace: by,
      }
      const encoded = encodeReason({ outcome: 'done', reason })
      expect(utf8Length(encoded)).toBeLessThanOrEqual(MAX_ENCODED_REASON_BYTES)
      expect(decodeReason(encoded)?.reason.code).toBe('move.completed')
    }),
    { seed: 1, numRuns: 50 },
  )
})

test('a long list of nodes ends with the number of those left out', () => {
  const lost = Array.from({ length: 20 }, (_, i) => `n${i}`)
  const encoded = encodeReason({ outcome: 'done', reason: { code: 'cluster.recovered', lost } })
  expect(decodeReason(encoded)?.reason).toMatchObject({ lost: [...lost.slice(0, 8), '+12'] })
})

test.each([
  '["done","code.of-a-later-level",1]',
  '["done","constructor"]',
  '["done","keyspace.dropped"]',
  '["done","cluster.recovered","n1"]',
  '["maybe","keyspace.dropped","shop"]',
  'not JSON',
])('the unknown reason %s is displayed as it is stored', (stored) => {
  expect(describeReasons({ ...ring.record, why: [stored] })).toEqual([stored])
})
