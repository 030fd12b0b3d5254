/** Tests how the swarm verifies an agent's claim that the replicas in external stores are equal. */
import { expect, test } from '@jest/globals'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.js'
import { StoreClaimChecks } from '../../simulations/swarm/ring/checkers/store-claims.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import { MIN_TOKEN } from '../../src/ring/token.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'

const NOON = 1_800_000_000_000
const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const keyspace = 'shop@2'
const range = { left: MIN_TOKEN, right: MIN_TOKEN }

function row(millis: number) {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
  return encodeRowEntry({ keyspace, key: encodeUtf8('cart'), value: encodeUtf8('milk'), stamp })
}

test('replicas that differ only in a fencing token count as equal, but a missing write does not', () => {
  const stores = new Map(record.members.map(({ hostId }) => [hostId, new RowStore()]))
  const violations: string[] = []
  const checks = new StoreClaimChecks({
    quorumAckedRows: [],
    history: { mayBePurged: () => false },
    getRowStore: (hostId) => stores.get(hostId) ?? new RowStore(),
    count: () => undefined,
    reportStoreViolation: (violation) => violations.push(violation),
  })
  const [first, ...others] = stores.values()
  const claimRepaired = (): void =>
    checks.checkRepaired({ keyspace, range, writeBarrier: NOON }, record)
  for (const rows of stores.values()) rows.merge(row(NOON - 2))
  const stamp = { millis: NOON + 5, counter: 0, hostId: hostIdFor('n2') }
  first?.presentFencingToken(row(0).key, { lock: 'cart', token: 1, stamp })
  claimRepaired()
  expect(violations).toEqual([])
  for (const rows of others) rows.merge(row(NOON - 1))
  claimRepaired()
  expect(violations).toContain('cart differs although all replicas are reported as equal')
})
