/**
 * The swarm may expect writes made at ONE to be readable only once no former replica still holds
 * rows.
 */
import { expect, test } from '@jest/globals'
import { findRowsAtFormerReplicas } from '../../simulations/swarm/ring/checkers/replica-convergence.ts'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { getReplicaPlan } from '../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation, encodeRowEntry } from '../../src/features/kv/core/row.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.ts'

test('a former replica is reported until it has dropped its rows', () => {
  const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 2)
  const stamp = { millis: 1, counter: 0, hostId: hostIdFor('n1') }
  const key = encodeUtf8('cart')
  const row = encodeRowEntry({ keyspace: 'shop@2', key, value: encodeUtf8('milk'), stamp })
  const live = record.members.map(({ hostId }) => hostId)
  const stores = new Map(live.map((hostId) => [hostId, new RowStore()]))
  const rowsOf = (hostId: string) => assertDefined(stores.get(hostId), 'its store')
  for (const rows of stores.values()) rows.merge(row)
  expect(findRowsAtFormerReplicas(record, { live, getRowStore: rowsOf })).toEqual([
    'a former replica has cart',
  ])
  const replicas = getReplicaPlan(record, assertDefined(decodeRowLocation(row.key), 'its place'))
    ?.reads.members
  const former = live.filter((hostId) => replicas?.every(({ id }) => id !== hostId))
  for (const hostId of former) rowsOf(hostId).drop([row])
  expect(former).toHaveLength(1)
  expect(findRowsAtFormerReplicas(record, { live, getRowStore: rowsOf })).toEqual([])
})
