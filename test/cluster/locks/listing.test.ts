/** Tests listing and inspecting locks while voters disagree, in virtual time. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.js'
import { LockCluster, LEASE_TTL_MS, type LockEventOfKind } from './lock-cluster.js'

class QueryStage extends LockCluster {
  private queries = 0

  /** Pages through the held locks on agent `by` and returns their names. */
  list(by: string, most = 1000): string[] {
    const names: string[] = []
    for (let after: string | null = ''; after !== null;) {
      const query = ++this.queries
      this.world.tell(this.host(by), { kind: 'lock.list', query, after, prefix: '', most })
      const page: LockEventOfKind<'lock.listed'> = this.waitForReply('lock.listed', query)
      names.push(...page.locks.map(({ name }) => name))
      after = page.next
    }
    return names
  }

  inspect(by: string, name: string): LockEventOfKind<'lock.seen'> {
    const query = ++this.queries
    this.world.tell(this.host(by), { kind: 'lock.look', query, name })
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
      this.world.told.flatMap(({ event }) =>
        event.kind === kind && event.query === query ? [event as LockEventOfKind<K>] : [],
      )[0]
    this.world.until(() => find() !== undefined, 2000, 1)
    return assertDefined(find(), `an answer of the kind ${kind}`)
  }
}

test('a released lock is not listed, even if one voter missed the release', () => {
  const stage = new QueryStage(4, 3)
  stage.releaseWhileN3IsPartitioned(['a', 'b', 'c'])
  stage.waitForGrant(stage.acquire('n1', 'd'))
  // The agent on n3 gets the reply of its own outdated voter first.
  for (const by of ['n1', 'n2', 'n3', 'n4'])
    for (const most of [1, 2, 1000])
      expect([by, most, stage.list(by, most)]).toEqual([by, most, ['d']])
})

test('a released lock is not listed if a voter restarted before deleting the holder from disk', () => {
  const stage = new QueryStage(4, 3)
  const { world } = stage
  const claim = stage.acquire('n4', 'a')
  stage.waitForGrant(claim)
  world.run(5000)
  stage.release('n4', claim)
  world.run(100)
  world.crash(stage.host('n3'))
  world.start(stage.host('n3'))
  world.run(5000)
  expect(stage.inspect('n3', 'a').sights.filter(({ value }) => value.holder !== null)).toHaveLength(
    1,
  )
  expect(stage.list('n3')).toEqual([])
})

test('a released lock is reported free if one voter missed the release and the others have restarted since', () => {
  const stage = new QueryStage(4, 3)
  const { world } = stage
  stage.releaseWhileN3IsPartitioned(['a'])
  expect(stage.inspect('n3', 'a').value.holder).toBeNull()
  for (const name of ['n1', 'n2']) {
    world.crash(stage.host(name))
    world.start(stage.host(name))
  }
  world.run(5000)
  const { value, sights } = stage.inspect('n3', 'a')
  expect(sights.map((sight) => sight.value.holder !== null).sort()).toEqual([false, false, true])
  expect(value.holder).toBeNull()
})

test('a held lock is listed while one voter is down', () => {
  const stage = new QueryStage(4, 3)
  stage.waitForGrant(stage.acquire('n4', 'a'))
  stage.world.run(100)
  stage.world.crash(stage.host('n3'))
  expect(stage.list('n1')).toEqual(['a'])
  expect(stage.inspect('n1', 'a').value.holder).not.toBeNull()
})

test('the locks of an agent that has been dead for one TTL are reported free, even without waiters', () => {
  const stage = new QueryStage(4, 3)
  const { world } = stage
  for (const name of ['a', 'c']) stage.waitForGrant(stage.acquire('n4', name))
  stage.waitForGrant(stage.acquire('n1', 'b'))
  world.crash(stage.host('n4'))
  world.run(LEASE_TTL_MS / 2)
  expect(stage.list('n1')).toEqual(['a', 'b', 'c'])
  expect(stage.inspect('n1', 'a').value.holder).not.toBeNull()
  world.run(LEASE_TTL_MS)
  for (const most of [1, 2, 1000]) expect(stage.list('n1', most)).toEqual(['b'])
  expect(stage.inspect('n1', 'a').value.holder).toBeNull()
})

test.each([255, 256])('listing with a prefix of %i characters returns an empty page', (size) => {
  const { world } = new QueryStage(4, 3)
  const request = { kind: 'lock.list', query: 9, after: '', most: 10 } as const
  world.tell(world.host('n4'), { ...request, prefix: 'x'.repeat(size) })
  world.run(3000)
  const replies = world.told.flatMap(({ event }) => ('query' in event ? [event] : []))
  expect(replies).toEqual([{ kind: 'lock.listed', query: 9, locks: [], next: null }])
})
