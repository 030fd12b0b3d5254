/** Tests that the exemptions of the drills excuse no more than the documented limits. */
import { describe, expect, test } from '@jest/globals'
import { locateRow } from '../../simulations/swarm/ring/checkers/data-loss.js'
import {
  findFutureRowExemption,
  findBrokenQuorumExemption,
  findUntestedLinkExemption,
} from '../../simulations/swarm/ring/drills/drill-exemptions.js'
import { KEYSPACE } from '../../simulations/swarm/ring/keyspace.js'
import { simpleStrategy } from '../../src/ring/replication.js'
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

describe('a read that fails after a stop, beside an impaired store', () => {
  const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2)
  const replicas = locateRow(record, 'cart')?.plan.reads.members.map(({ id }) => id) ?? []
  const others = record.members.map(({ hostId }) => hostId).filter((id) => !replicas.includes(id))
  const failure = {
    key: 'cart',
    stopped: [at(others, 0)],
    level: 'QUORUM' as const,
    coordinator: at(others, 1),
    impaired: [at(replicas, 0)],
    wasUnwritable: true,
  }

  test('is excused if its quorum needed that store before the stop', () => {
    expect(findBrokenQuorumExemption(record, failure)).toBeDefined()
  })

  test('is not excused if the other replicas are a quorum', () => {
    const keyspaces = record.keyspaces.map((each) => ({ ...each, replication: simpleStrategy(3) }))
    expect(
      findBrokenQuorumExemption({ ...record, keyspaces }, { ...failure, stopped: [] }),
    ).toBeUndefined()
  })

  test.each([
    ['EACH_QUORUM', true],
    ['LOCAL_QUORUM', false],
    ['QUORUM', false],
  ] as const)(
    'in another datacenter than the stopped replica is excused at %s: %s',
    (level, isExcused) => {
      const members = record.members.map((each) =>
        failure.impaired.includes(each.hostId) ? { ...each, dc: 'remote' } : each,
      )
      const keyspaces = record.keyspaces.map((each) => ({
        ...each,
        replication: simpleStrategy(4),
      }))
      const exemption = findBrokenQuorumExemption(
        { ...record, members, keyspaces },
        { ...failure, level },
      )
      expect(exemption !== undefined).toBe(isExcused)
    },
  )

  test.each([
    ['its row could be written before the stop', { wasUnwritable: false }],
    ['a replica of its row has stopped', { stopped: [at(others, 0), at(replicas, 1)] }],
    ['the store is no replica of its row', { impaired: [at(others, 1)] }],
  ])('is not excused if %s', (_, change) => {
    expect(findBrokenQuorumExemption(record, { ...failure, ...change })).toBeUndefined()
  })
})

describe('a replica that lacks a row', () => {
  const NOW = 100_000
  const FUTURE = 200_000
  const PAST = 1000
  const replica = hostIdFor('n2')

  function encodeVersion(millis: number): Uint8Array {
    const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
    const row = { keyspace: KEYSPACE, key: encodeUtf8('cart'), value: encodeUtf8('milk'), stamp }
    return encodeRowEntry(row).value
  }

  function isExcused(millis: number, coordinator: RowStore): boolean {
    const context = { newest: bootstrapRing('n1').record, getRowStore: () => coordinator }
    const row = { replica, key: 'cart', version: encodeVersion(millis) }
    return findFutureRowExemption(context, row, NOW) !== undefined
  }

  test('is excused only for the future rows that were acknowledged on a full disk', () => {
    const rows = new RowStore()
    rows.missedWrites.ackedOnFullDisk.push(encodeVersion(FUTURE), encodeVersion(PAST))
    expect([FUTURE, FUTURE + 1, PAST].map((millis) => isExcused(millis, rows))).toEqual([
      true,
      false,
      false,
    ])
  })

  test('is excused for a future row only if a later crash has interrupted a write to that replica', () => {
    const rows = new RowStore()
    rows.missedWrites.ackedSinceCrash.set(hostIdFor('n3'), [])
    expect(isExcused(FUTURE, rows)).toBe(false)
    rows.missedWrites.ackedSinceCrash.set(replica, [encodeVersion(FUTURE + 1)])
    expect([FUTURE, FUTURE + 1, PAST].filter((millis) => isExcused(millis, rows))).toEqual([FUTURE])
  })
})
