/** Tests that the exemptions of the drills excuse no more than the documented limits. */
import { describe, expect, test } from '@jest/globals'
import { findFutureRowExemption } from '../../simulations/swarm/ring/drills/drill-exemptions.ts'
import { KEYSPACE } from '../../simulations/swarm/ring/keyspace.ts'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { encodeRowEntry } from '../../src/features/kv/core/row.ts'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.ts'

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
    const row = { replica, version: encodeVersion(millis) }
    return findFutureRowExemption(context, row, NOW) !== undefined
  }

  test('is excused for a future row only if a later crash has interrupted a write to that replica', () => {
    const rows = new RowStore()
    rows.missedWrites.ackedSinceCrash.set(hostIdFor('n3'), [])
    expect(isExcused(FUTURE, rows)).toBe(false)
    rows.missedWrites.ackedSinceCrash.set(replica, [encodeVersion(FUTURE + 1)])
    expect([FUTURE, FUTURE + 1, PAST].filter((millis) => isExcused(millis, rows))).toEqual([FUTURE])
  })
})
