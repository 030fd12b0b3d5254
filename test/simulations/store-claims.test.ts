/** Tests how the swarm verifies an agent's claim that the replicas in external stores are equal. */
import { expect, test } from '@jest/globals'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { StoreClaimChecks } from '../../simulations/swarm/ring/checkers/store-claims.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { encodeRowEntry } from '../../src/features/kv/core/row.ts'
import { MIN_TOKEN } from '../../src/ring/token.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.ts'

const NOON = 1_800_000_000_000
const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const keyspace = 'shop@2'
const range = { left: MIN_TOKEN, right: MIN_TOKEN }

function row(millis: number) {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
  return encodeRowEntry({ keyspace, key: encodeUtf8('cart'), value: encodeUtf8('milk'), stamp })
}

test('a round must spread the rows that a replica had at its start, but not those that arrive later', () => {
  const stores = new Map(record.members.map(({ hostId }) => [hostId, new RowStore()]))
  const violations: string[] = []
  const checks = new StoreClaimChecks({
    quorumAckedRows: [],
    getRowStore: (hostId) => stores.get(hostId) ?? new RowStore(),
    count: () => undefined,
    reportStoreViolation: (violation) => violations.push(violation),
  })
  const [, ...others] = stores.values()
  const round = { keyspace, range, writeBarrier: NOON }
  for (const rows of stores.values()) rows.merge(row(NOON - 2))
  checks.onRoundRequest(round, record)
  for (const rows of others) rows.merge(row(NOON - 1))
  checks.checkRepaired(round, record)
  expect(violations).toEqual([])
  const nextRound = { ...round, writeBarrier: NOON + 1 }
  checks.onRoundRequest(nextRound, record)
  checks.checkRepaired(nextRound, record)
  expect(violations).toContain('cart differs although all replicas are reported as equal')
})
