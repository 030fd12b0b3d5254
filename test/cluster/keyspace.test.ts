/** Tests the placement cache, which must be bounded because clients can request any replication. */
import { expect, test } from '@jest/globals'
import { getKeyspacePlacement, type Keyspace } from '../../src/cluster/keyspace.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import { simpleStrategy } from '../../src/ring/replication.js'
import { bootstrapRing } from './fixture.js'

test('the placement cache evicts old client-supplied replications and keeps those of the ring record', () => {
  const ring = getTokenRing(bootstrapRing('n1', 'n2', 'n3').record)
  const place = (copies: number, from: Keyspace['from']): object =>
    getKeyspacePlacement(ring, { name: 'shop', replication: simpleStrategy(copies), from })
  const [agreed, asked] = [place(1, 'record'), place(2, 'asked')]
  expect(place(2, 'asked')).toBe(asked)
  for (let copies = 3; copies < 100; copies++) place(copies, 'asked')
  expect(place(1, 'record')).toBe(agreed)
  expect(place(2, 'asked')).not.toBe(asked)
})
