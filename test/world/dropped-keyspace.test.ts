/** Tests that a range movement does not wait for the data of a dropped keyspace. */
import { expect, test } from '@jest/globals'
import { ToldMoves } from '../../src/cluster/changes/copies.js'
import { network } from '../../src/ring/replication.js'
import { founded, intend, joiner, keyspace, recordOf, ringOf, settle } from './ring-story.js'
import { nth } from './story.js'

test('an external store is notified of the remaining stream tasks as keyspaces are dropped during a join', () => {
  const { world, hosts } = founded(3, { seed: 1, keepsData: true })
  keyspace(world, hosts)
  const first = nth(hosts, 0)
  intend(world, first, { kind: 'create', name: 'scratch', replication: network({ dc1: 1 }) })
  settle(world, hosts, ({ keyspaces }) => keyspaces.length === 2)
  const n4 = joiner(world, 'n4')
  const store = new ToldMoves()
  const told = () =>
    store.news(ringOf(n4), 0, 0).map((news) => {
      if (news.kind !== 'copy') return news.kind
      return [...new Set(news.copy.tasks.map((task) => task.keyspace.split('@')[0]))]
    })
  world.until(() => ringOf(n4).copies.length > 0, 20_000)
  expect(told()).toEqual([['scratch', 'shop']])
  // An operator may drop a keyspace because its only replica is on a dead node.
  intend(world, first, { kind: 'drop', name: 'scratch' })
  world.until(() => recordOf(n4).keyspaces.length === 1, 20_000)
  expect(told()).toEqual([['shop']])
  intend(world, first, { kind: 'drop', name: 'shop' })
  settle(world, world.hosts, ({ members }) => members.length === 4)
  expect(told()).toEqual(['over'])
})
