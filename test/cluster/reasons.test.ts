/** How ring records store their reasons: as frozen sentences up to level 4, then as codes. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.js'
import { utf8Length } from '../../src/base/utf8.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import { decodeReason, encodeReason, type PlanReason } from '../../src/cluster/record/reason.js'
import { decodeRecord } from '../../src/cluster/record/record-codec.js'
import {
  describeReasons,
  readReasons,
  toReasonsJson,
} from '../../src/cluster/record/record-reasons.js'
import { MAX_ENCODED_REASON_BYTES } from '../../src/cluster/record/record.js'
import { applyChanges, hostIdFor, createJoiningNode, withKeyspace } from './fixture.js'

const LEVEL = FEATURE_LEVELS.reasonCodes

function createRingAtLevel(level: number) {
  return createFirstRecord(
    ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 4, level)),
    0,
  )
}

const dropBoth = [
  { kind: 'drop', name: 'shop' },
  { kind: 'drop', name: 'other' },
] as const

test('a level 5 record stores codes and values, which survive encoding', () => {
  const { record, bytes } = applyChanges(withKeyspace(createRingAtLevel(LEVEL)), dropBoth)
  expect(record.why).toEqual([
    '["done","keyspace.dropped","shop"]',
    '["void","keyspace.not-found","other"]',
  ])
  expect(toReasonsJson(assertDefined(decodeRecord(bytes), 'a record').record)).toEqual([
    { outcome: 'done', code: 'keyspace.dropped', values: { keyspace: 'shop' } },
    { outcome: 'void', code: 'keyspace.not-found', values: { keyspace: 'other' } },
  ])
})

test('a level 4 record stores the frozen sentences, which are displayed as they are', () => {
  const { record } = applyChanges(withKeyspace(createRingAtLevel(LEVEL - 1)), dropBoth)
  expect(record.why).toEqual(['keyspace shop dropped', 'void: there is no keyspace other'])
  expect(describeReasons(record)).toEqual(record.why)
  expect(toReasonsJson(record)).toEqual([
    { outcome: 'done', code: null, values: null },
    { outcome: 'void', code: null, values: null },
  ])
})

test('the record that raises the level to 5 stores codes, also for requests decided before it', () => {
  const ready = applyChanges(
    withKeyspace(createRingAtLevel(LEVEL - 1)),
    ['n1', 'n2', 'n3'].map((name) => ({
      kind: 'understand',
      hostId: hostIdFor(name),
      features: LEVEL,
    })),
  )
  const { record } = applyChanges(ready, [dropBoth[0], { kind: 'upgrade', features: LEVEL }])
  expect(readReasons(record).map(({ reason }) => reason)).toEqual([
    { code: 'keyspace.dropped', keyspace: 'shop' },
    { code: 'level.raised', from: LEVEL - 1, to: LEVEL },
  ])
})

test('a level 5 record keeps the layout of level 4, so an older agent can read its level', () => {
  expect(createRingAtLevel(LEVEL).bytes[0]).toBe(createRingAtLevel(LEVEL - 1).bytes[0])
})

test('an encoded reason fits into a record, whatever its names contain', () => {
  const name = fc.string({
    unit: fc.constantFrom('a', '"', '\u0001', '\u20ac'),
    maxLength: 300,
    size: 'max',
  })
  const names = fc.array(name, { maxLength: 12 })
  fc.assert(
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
  expect(describeReasons({ ...createRingAtLevel(LEVEL).record, why: [stored] })).toEqual([stored])
})
