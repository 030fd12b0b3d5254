/** The record's list of drops stands for every drop that a ring has had, and stays bounded. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { MAX_NAMED_DROPS, rememberDrop } from '../../src/cluster/plan/past-drops.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import {
  decodeRecord,
  encodeRecord,
  type EncodedRecord,
} from '../../src/cluster/record/record-codec.ts'
import { ANY_KEYSPACE, majority, type PastDrop } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, withKeyspace } from './fixture.ts'

const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))

test('members that lack any drop also lack a listed one of that name, or of any name', () => {
  const random = Random.from(1)
  const all: PastDrop[] = []
  let { record } = ring
  for (let i = 0; i < 2 * MAX_NAMED_DROPS; i++) {
    const name = random.pick([`unique${i}`, `unique${i}`, `unique${i}`, 'a', 'b'])
    const factor = random.pick([1, 2, 3, 5, 9])
    const replication = networkTopologyStrategy({ dc1: factor, dc2: 0 })
    const epoch = record.epoch + 1
    record = { ...rememberDrop(record, { name, replication, born: 1 }), epoch }
    all.push({ name, epoch, quorum: majority(Math.min(factor, 5)) })
  }
  const { drops = [] } = record
  const isCovered = ({ name, epoch, quorum }: PastDrop): boolean =>
    drops.some(
      (it) => [name, ANY_KEYSPACE].includes(it.name) && it.epoch >= epoch && it.quorum <= quorum,
    )
  expect(all.filter((drop) => !isCovered(drop))).toEqual([])
  expect(drops.filter(({ name }) => name !== ANY_KEYSPACE)).toHaveLength(MAX_NAMED_DROPS)
  expect(drops.length).toBeLessThanOrEqual(MAX_NAMED_DROPS + 3)
  expect(drops.at(-1)).toEqual(all.at(-1))
  const { bytes } = assertDefined(encodeRecord(record), 'a record')
  expect(decodeRecord(bytes)?.record.drops).toEqual(drops)
})

test('at the upgrade, one entry stands for the drops that are listed or may be forgotten', () => {
  const atBase = (horizon: number) =>
    assertDefined(encodeRecord({ ...ring.record, features: BASE_FEATURE_LEVEL, horizon }), 'a ring')
  const upgrade = (old: EncodedRecord) =>
    applyChanges(old, [{ kind: 'upgrade', features: MAX_FEATURE_LEVEL }]).record.drops
  // Only the second request of the fixture has a timestamp, as an operator's does.
  const dropped = applyChanges(atBase(1), [
    { kind: 'configure', name: 'app.a', value: '1' },
    { kind: 'drop', name: 'shop' },
  ])
  expect(dropped.record.drops).toBeUndefined()
  expect(upgrade(dropped)).toEqual([{ name: ANY_KEYSPACE, epoch: dropped.record.epoch, quorum: 1 }])
  expect(upgrade(atBase(1))).toEqual([{ name: ANY_KEYSPACE, epoch: 1, quorum: 1 }])
  expect(upgrade(atBase(0))).toBeUndefined()
})
