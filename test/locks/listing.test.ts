/** Tests listing and inspecting locks while voters disagree, in virtual time. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { HIGHEST_BALLOT_NAME } from '../../src/locks/lock.ts'
import { LockCluster, LEASE_TTL_MS, type LockEventOfKind } from './lock-cluster.ts'

class QueryCluster extends LockCluster {
  private queries = 0

  /** Pages through the held locks on agent `by` and returns their names. */
  list(by: string, most = 1000): string[] {
    const names: string[] = []
    for (let after: string | null = ''; after !== null;) {
      const query = ++this.queries
      this.world.sendCommand(this.host(by), { kind: 'lock.list', query, after, prefix: '', most })
      const page: LockEventOfKind<'lock.listed'> = this.waitForReply('lock.listed', query)
      names.push(...page.locks.map(({ name }) => name))
      after = page.next
    }
    return names
  }

  inspect(by: string, name: string): LockEventOfKind<'lock.seen'> {
    const query = ++this.queries
    this.world.sendCommand(this.host(by), { kind: 'lock.look', query, name })
    return this.waitForReply('lock.seen', query)
  }

  /** Acquires these locks on n4, then releases them while voter n3 is partitioned. */
  releaseWhileN3IsPartitioned(names: readonly string[]): void {
    const { world } = this
    const claims = names.map((name) => this.acquire('n4', name))
    for (const claim of claims) this.waitForGrant(claim)
    world.run(100)
    world.network.passes = (from, to) => from.name !== 'n3' && to.name !== 'n3'
    for (const claim of claims) this.release('n4', claim)
    world.run(2000)
    for (const claim of claims) expect(this.eventsFor('lock.released', claim)).toHaveLength(1)
    world.network.passes = () => true
  }

  private waitForReply<K extends 'lock.listed' | 'lock.seen'>(
    kind: K,
    query: number,
  ): LockEventOfKind<K> {
    const find = () =>
      this.world.events.flatMap(({ event }) =>
        event.kind === kind && event.query === query ? [event as LockEventOfKind<K>] : [],
      )[0]
    this.world.until(() => find() !== undefined, 2000, 1)
    return assertDefined(find(), `a response of kind ${kind}`)
  }
}

test('a released lock is not listed, even if one voter missed the release', () => {
  const cluster = new QueryCluster(4, 3)
  cluster.releaseWhileN3IsPartitioned(['a', 'b', 'c'])
  cluster.waitForGrant(cluster.acquire('n1', 'd'))
  // The agent on n3 gets the reply of its own outdated voter first.
  for (const by of ['n1', 'n2', 'n3', 'n4'])
    for (const most of [1, 2, 1000])
      expect([by, most, cluster.list(by, most)]).toEqual([by, most, ['d']])
})

test('a released lock is not listed if a voter restarted before deleting the holder from disk', () => {
  const cluster = new QueryCluster(4, 3)
  const { world } = cluster
  const claim = cluster.acquire('n4', 'a')
  cluster.waitForGrant(claim)
  world.run(5000)
  cluster.release('n4', claim)
  world.run(100)
  world.crash(cluster.host('n3'))
  world.start(cluster.host('n3'))
  world.run(5000)
  expect(
    cluster.inspect('n3', 'a').sights.filter(({ value }) => value.holder !== null),
  ).toHaveLength(1)
  expect(cluster.list('n3')).toEqual([])
})

test('a released lock is reported free if one voter missed the release and the others have restarted since', () => {
  const cluster = new QueryCluster(4, 3)
  const { world } = cluster
  cluster.releaseWhileN3IsPartitioned(['a'])
  expect(cluster.inspect('n3', 'a').value.holder).toBeNull()
  for (const name of ['n1', 'n2']) {
    world.crash(cluster.host(name))
    world.start(cluster.host(name))
  }
  world.run(5000)
  const { value, sights } = cluster.inspect('n3', 'a')
  expect(sights.map((report) => report.value.holder !== null).sort()).toEqual([false, false, true])
  expect(value.holder).toBeNull()
})

test('a held lock is listed while one voter is down', () => {
  const cluster = new QueryCluster(4, 3)
  cluster.waitForGrant(cluster.acquire('n4', 'a'))
  cluster.world.run(100)
  cluster.world.crash(cluster.host('n3'))
  expect(cluster.list('n1')).toEqual(['a'])
  expect(cluster.inspect('n1', 'a').value.holder).not.toBeNull()
})

test('the locks of an agent that has been dead for one TTL are reported free, even without waiters', () => {
  const cluster = new QueryCluster(4, 3)
  const { world } = cluster
  for (const name of ['a', 'c']) cluster.waitForGrant(cluster.acquire('n4', name))
  cluster.waitForGrant(cluster.acquire('n1', 'b'))
  world.crash(cluster.host('n4'))
  world.run(LEASE_TTL_MS / 2)
  expect(cluster.list('n1')).toEqual(['a', 'b', 'c'])
  expect(cluster.inspect('n1', 'a').value.holder).not.toBeNull()
  world.run(LEASE_TTL_MS)
  for (const most of [1, 2, 1000]) expect(cluster.list('n1', most)).toEqual(['b'])
  expect(cluster.inspect('n1', 'a').value.holder).toBeNull()
})

test.each([255, 256])('listing with a prefix of %i characters returns an empty page', (size) => {
  const { world } = new QueryCluster(4, 3)
  const request = { kind: 'lock.list', query: 9, after: '', most: 10 } as const
  world.sendCommand(world.host('n4'), { ...request, prefix: 'x'.repeat(size) })
  world.run(3000)
  const replies = world.events.flatMap(({ event }) => ('query' in event ? [event] : []))
  expect(replies).toEqual([{ kind: 'lock.listed', query: 9, locks: [], next: null }])
})

test('an agent that has seen no token learns the highest one from a single voter that is starting', () => {
  const cluster = new QueryCluster(5, 3)
  const { token } = cluster.waitForGrant(cluster.acquire('n4', 'a'))
  cluster.world.run(100)
  for (const name of ['n1', 'n2']) cluster.world.crash(cluster.host(name))
  cluster.restart('n3')
  expect(cluster.inspect('n5', HIGHEST_BALLOT_NAME).value.token).toBeGreaterThanOrEqual(token)
})
