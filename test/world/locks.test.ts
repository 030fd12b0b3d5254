/** Tests locks on complete nodes in the simulated network. */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { inflict } from '../../simulations/fault.js'
import { founded, heal, part } from './ring-story.js'
import { Lockers } from './lock-story.js'
import { nth } from './story.js'

const YEAR = 365 * 86_400_000

const { world, hosts } = founded(3, { seed: 11 })
const [first, second, third] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
const lockers = new Lockers(world)

test('a free lock is granted, and a second request waits for its release', () => {
  world.run(2000)
  const claim = lockers.ask(first, 'nightly')
  lockers.granted(claim)
  const other = lockers.ask(second, 'nightly')
  world.run(5000)
  expect(lockers.tokenOf(other)).toBeUndefined()
  lockers.giveBack(first, claim)
  expect(lockers.granted(other)).toBeLessThan(100)
  expect(lockers.tokenOf(other)).toBeGreaterThan(1)
  lockers.giveBack(second, other)
})

test('a crashed host keeps its locks until its TTL expires', () => {
  const claim = lockers.ask(third, 'doc')
  lockers.granted(claim)
  world.run(7000)
  const other = lockers.ask(first, 'doc')
  world.run(1000)
  world.crash(third)
  const took = lockers.granted(other)
  expect(took).toBeGreaterThan(5000)
  expect(took).toBeLessThan(11_000)
})

test('a lock is granted by voters whose disks are slow', () => {
  world.start(third)
  world.run(5000)
  const nodes = hosts.map(({ name }) => name)
  inflict(world, { kind: 'writes', nodes, most: 5000, span: 60_000 })
  const claims = Array.from({ length: 20 }, (_, i) => lockers.ask(first, `slow ${i}`))
  for (const claim of claims) lockers.granted(claim)
})

test('a request in a minority partition reports the missing majority, and is granted after the partition heals', () => {
  part(world, [second])
  const claim = lockers.ask(second, 'alone')
  world.run(3000)
  const said = lockers.said.map(({ event }) => event)
  expect(said).toContainEqual(expect.objectContaining({ claim, why: 'majority' }))
  heal(world)
  lockers.granted(claim)
})

test('a holder that starts a new generation has time to stop before its lock is granted again', () => {
  const { world, hosts } = founded(3, { seed: 12 })
  const lockers = new Lockers(world)
  const [holder, waiter] = [nth(hosts, 0), nth(hosts, 1)]
  const claim = lockers.ask(holder, 'doc')
  lockers.granted(claim)
  const other = lockers.ask(waiter, 'doc')
  world.run(1000)
  world.tell(holder, { kind: 'rejoin' })
  expect(world.until(() => lockers.tokenOf(claim) === undefined, 5000, 1)).toBeDefined()
  expect(lockers.granted(other)).toBeGreaterThan(90)
})

test('a holder whose session expired during a pause emits lock.lost at once, even on a rejected command', () => {
  const { world, hosts } = founded(3, { seed: 13 })
  const lockers = new Lockers(world)
  const holder = nth(hosts, 0)
  const claim = lockers.ask(holder, 'doc')
  lockers.granted(claim)
  world.stall(holder, 20_000)
  world.run(15_000)
  const nameless = { kind: 'lock.acquire', claims: [{ claim: 9, name: '', note: '' }] } as const
  const effects = known(holder.node, 'it runs').command(nameless, world.now)
  const said = effects.flatMap((effect) => (effect.kind === 'event' ? [effect.event.kind] : []))
  expect(said.sort()).toEqual(['command.refused', 'lock.lost'])
})

test.each(['while it runs', 'before a restart'])(
  'an agent whose clock was years ahead can acquire locks after it is corrected %s',
  (when) => {
    const { world, hosts } = founded(1, { seed: 14 })
    const lockers = new Lockers(world)
    const host = nth(hosts, 0)
    world.crash(host)
    world.setClock(host, 2 * YEAR)
    world.start(host)
    world.run(100)
    lockers.granted(lockers.ask(host, 'early'))
    if (when === 'before a restart') {
      world.tell(host, { kind: 'lock.end' })
      world.run(100)
      world.crash(host)
    }
    world.setClock(host, 0)
    if (host.node === undefined) world.start(host)
    world.run(100)
    lockers.granted(lockers.ask(host, 'late'))
  },
)
