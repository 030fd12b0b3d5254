/** Tests listing and inspecting locks while voters disagree, in virtual time. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.js'
import { Stage, TTL, type EventOf } from './stage.js'

class Asking extends Stage {
  private queries = 0

  /** Pages through the held locks on agent `by` and returns their names. */
  list(by: string, most = 1000): string[] {
    const names: string[] = []
    for (let after: string | null = ''; after !== null;) {
      const query = ++this.queries
      this.world.tell(this.host(by), { kind: 'lock.list', query, after, prefix: '', most })
      const page: EventOf<'lock.listed'> = this.answer('lock.listed', query)
      names.push(...page.locks.map(({ name }) => name))
      after = page.next
    }
    return names
  }

  look(by: string, name: string): EventOf<'lock.seen'> {
    const query = ++this.queries
    this.world.tell(this.host(by), { kind: 'lock.look', query, name })
    return this.answer('lock.seen', query)
  }

  /** Acquires these locks on n4, then releases them while voter n3 is partitioned. */
  giveBackUnheard(names: readonly string[]): void {
    const { world } = this
    const claims = names.map((name) => this.ask('n4', name))
    for (const claim of claims) this.granted(claim)
    world.run(100)
    world.network.passes = (from, to) => from.name !== 'n3' && to.name !== 'n3'
    for (const claim of claims) this.release('n4', claim)
    world.run(2000)
    for (const claim of claims) expect(this.told('lock.released', claim)).toHaveLength(1)
    world.network.passes = () => true
  }

  private answer<K extends 'lock.listed' | 'lock.seen'>(kind: K, query: number): EventOf<K> {
    const find = () =>
      this.world.told.flatMap(({ event }) =>
        event.kind === kind && event.query === query ? [event as EventOf<K>] : [],
      )[0]
    this.world.until(() => find() !== undefined, 2000, 1)
    return assertDefined(find(), `an answer of the kind ${kind}`)
  }
}

test('a released lock is not listed, even if one voter missed the release', () => {
  const stage = new Asking(4, 3)
  stage.giveBackUnheard(['a', 'b', 'c'])
  stage.granted(stage.ask('n1', 'd'))
  // The agent on n3 gets the reply of its own outdated voter first.
  for (const by of ['n1', 'n2', 'n3', 'n4'])
    for (const most of [1, 2, 1000])
      expect([by, most, stage.list(by, most)]).toEqual([by, most, ['d']])
})

test('a released lock is not listed if a voter restarted before deleting the holder from disk', () => {
  const stage = new Asking(4, 3)
  const { world } = stage
  const claim = stage.ask('n4', 'a')
  stage.granted(claim)
  world.run(5000)
  stage.release('n4', claim)
  world.run(100)
  world.crash(stage.host('n3'))
  world.start(stage.host('n3'))
  world.run(5000)
  expect(stage.look('n3', 'a').sights.filter(({ value }) => value.holder !== null)).toHaveLength(1)
  expect(stage.list('n3')).toEqual([])
})

test('a released lock is reported free if one voter missed the release and the others have restarted since', () => {
  const stage = new Asking(4, 3)
  const { world } = stage
  stage.giveBackUnheard(['a'])
  expect(stage.look('n3', 'a').value.holder).toBeNull()
  for (const name of ['n1', 'n2']) {
    world.crash(stage.host(name))
    world.start(stage.host(name))
  }
  world.run(5000)
  const { value, sights } = stage.look('n3', 'a')
  expect(sights.map((sight) => sight.value.holder !== null).sort()).toEqual([false, false, true])
  expect(value.holder).toBeNull()
})

test('a held lock is listed while one voter is down', () => {
  const stage = new Asking(4, 3)
  stage.granted(stage.ask('n4', 'a'))
  stage.world.run(100)
  stage.world.crash(stage.host('n3'))
  expect(stage.list('n1')).toEqual(['a'])
  expect(stage.look('n1', 'a').value.holder).not.toBeNull()
})

test('the locks of an agent that has been dead for one TTL are reported free, even without waiters', () => {
  const stage = new Asking(4, 3)
  const { world } = stage
  for (const name of ['a', 'c']) stage.granted(stage.ask('n4', name))
  stage.granted(stage.ask('n1', 'b'))
  world.crash(stage.host('n4'))
  world.run(TTL / 2)
  expect(stage.list('n1')).toEqual(['a', 'b', 'c'])
  expect(stage.look('n1', 'a').value.holder).not.toBeNull()
  world.run(TTL)
  for (const most of [1, 2, 1000]) expect(stage.list('n1', most)).toEqual(['b'])
  expect(stage.look('n1', 'a').value.holder).toBeNull()
})

test.each([255, 256])('listing with a prefix of %i characters returns an empty page', (size) => {
  const { world } = new Asking(4, 3)
  const asked = { kind: 'lock.list', query: 9, after: '', most: 10 } as const
  world.tell(world.host('n4'), { ...asked, prefix: 'x'.repeat(size) })
  world.run(3000)
  const said = world.told.flatMap(({ event }) => ('query' in event ? [event] : []))
  expect(said).toEqual([{ kind: 'lock.listed', query: 9, locks: [], next: null }])
})
