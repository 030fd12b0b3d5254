/** Tests how the swarm verifies an agent's claim that the replicas in external stores are equal. */
import { expect, test } from '@jest/globals'
import { RowStore } from '../../simulations/data/row-store.js'
import { StoreClaims } from '../../simulations/data/store-claims.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { encodeRowEntry } from '../../src/rows/row.js'
import { MIN_TOKEN } from '../../src/ring/token.js'
import { founders, idOf, withKeyspace } from '../cluster/fixture.js'

const NOON = 1_800_000_000_000
const { record } = withKeyspace(founders('n1', 'n2', 'n3'))
const keyspace = 'shop@2'
const range = { left: MIN_TOKEN, right: MIN_TOKEN }

function row(millis: number) {
  const stamp = { millis, counter: 0, hostId: idOf('n1') }
  return encodeRowEntry({ keyspace, key: encodeUtf8('cart'), value: encodeUtf8('milk'), stamp })
}

test('replicas that differ only in a fencing token count as equal, but a missing write does not', () => {
  const stores = new Map(record.members.map(({ hostId }) => [hostId, new RowStore()]))
  const lies: string[] = []
  const claims = new StoreClaims({
    promises: [],
    history: { mayBeGone: () => false },
    rowsOf: (hostId) => stores.get(hostId) ?? new RowStore(),
    count: () => undefined,
    lied: (what) => lies.push(what),
  })
  const [first, ...others] = stores.values()
  const say = (): void => claims.proved({ keyspace, range, promise: NOON }, record)
  for (const rows of stores.values()) rows.merge(row(NOON - 2))
  const stamp = { millis: NOON + 5, counter: 0, hostId: idOf('n2') }
  first?.bid(row(0).key, { lock: 'cart', token: 1, stamp })
  say()
  expect(lies).toEqual([])
  for (const rows of others) rows.merge(row(NOON - 1))
  say()
  expect(lies).toContain('cart differs although all replicas are reported as equal')
})
