/** Tests the placement cache, which must be bounded because clients can request any replication. */
import { expect, test } from '@jest/globals'
import { getKeyspacePlacement, type Keyspace } from '../../src/cluster/keyspace.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { simpleStrategy } from '../../src/ring/replication.ts'
import { bootstrapRing } from './fixture.ts'

test('the placement cache evicts old client-supplied replications and keeps those of the ring record', () => {
  const ring = getTokenRing(bootstrapRing('n1', 'n2', 'n3').record)
  const getPlacementFor = (factor: number, from: Keyspace['from']): object =>
    getKeyspacePlacement(ring, { name: 'shop', replication: simpleStrategy(factor), from })
  const fromRecord = getPlacementFor(1, 'record')
  const fromCaller = getPlacementFor(2, 'asked')
  expect(getPlacementFor(2, 'asked')).toBe(fromCaller)
  for (let factor = 3; factor < 100; factor++) getPlacementFor(factor, 'asked')
  expect(getPlacementFor(1, 'record')).toBe(fromRecord)
  expect(getPlacementFor(2, 'asked')).not.toBe(fromCaller)
})
