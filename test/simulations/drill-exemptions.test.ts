/** Tests that the exemptions of the drills excuse no more than the documented limits. */
import { describe, expect, test } from '@jest/globals'
import { locateRow } from '../../simulations/swarm/ring/checkers/data-loss.js'
import {
  findFutureRowExemption,
  findUntestedLinkExemption,
} from '../../simulations/swarm/ring/drills/drill-exemptions.js'
import { KEYSPACE } from '../../simulations/swarm/ring/keyspace.js'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.js'
import { assertDefined, at } from '../../src/base/assert.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'

describe('a request that fails after a stop, beside a blocked link', () => {
  // With two replicas, no range has all of the stopped node and the two ends of the link.
  const all = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2).record
  const replicas = assertDefined(locateRow(all, 'cart'), 'a row').plan.reads.members.map(
    ({ id }) => id,
  )
  const others = all.members.map(({ hostId }) => hostId).filter((id) => !replicas.includes(id))
  const stopped = at(replicas, 0)
  const replica = at(replicas, 1)
  const coordinator = at(others, 0)
  const bystander = at(others, 1)
  const withVoters = (ring: string[], locks = ring): RingRecord => ({
    ...all,
    committee: ring,
    locks: { since: 1, began: 1, voters: locks, before: [], resets: 0 },
  })
  const voters = [stopped, replica, bystander]
  const failure = {
    key: 'cart',
    coordinator,
    stopped: [stopped],
    blockedLink: [coordinator, replica],
  }

  test('is excused if its coordinator shares no quorum with both replicas', () => {
    expect(findUntestedLinkExemption(withVoters(voters), failure)).toBeDefined()
  })

  test.each([
    ['ring voters', withVoters([...voters, coordinator], voters)],
    ['lock voters', withVoters(voters, [...voters, coordinator])],
    [
      'replicas of a range',
      {
        ...withVoters(voters),
        keyspaces: withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 4).record.keyspaces,
      },
    ],
  ])('is not excused if all three are %s', (_, record) => {
    expect(findUntestedLinkExemption(record, failure)).toBeUndefined()
  })

  test.each([
    ['its coordinator is no end of the link', { coordinator: bystander }],
    ['the link leads to no replica of its row', { blockedLink: [coordinator, bystander] }],
    ['the stopped node is no replica of its row', { stopped: [bystander] }],
    ['the link has been reported', { blockedLink: [] }],
  ])('is not excused if %s', (_, change) => {
    expect(findUntestedLinkExemption(withVoters(voters), { ...failure, ...change })).toBeUndefined()
  })
})

test.each([
  {
    row: 'a future row that met a full disk',
    millis: 200_000,
    ackedOnFullDisk: 200_000,
    isExcused: true,
  },
  {
    row: 'another future row of that node',
    millis: 200_001,
    ackedOnFullDisk: 200_000,
    isExcused: false,
  },
  { row: 'a past row that met a full disk', millis: 1000, ackedOnFullDisk: 1000, isExcused: false },
])('a replica that lacks $row is excused: $isExcused', ({ millis, ackedOnFullDisk, isExcused }) => {
  const encodeVersion = (time: number): Uint8Array => {
    const stamp = { millis: time, counter: 0, hostId: hostIdFor('n1') }
    const row = { keyspace: KEYSPACE, key: encodeUtf8('cart'), value: encodeUtf8('milk'), stamp }
    return encodeRowEntry(row).value
  }
  const rows = new RowStore()
  rows.missedWrites.ackedOnFullDisk.push(encodeVersion(ackedOnFullDisk))
  const context = { newest: bootstrapRing('n1').record, getRowStore: () => rows }
  const exemption = findFutureRowExemption(context, ['cart', encodeVersion(millis)], 100_000)
  expect(exemption !== undefined).toBe(isExcused)
})
