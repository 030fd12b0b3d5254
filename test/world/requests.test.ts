/**
 * Black-box tests of the lifecycle of a ring change request: the states it passes through, and the
 * event that the requesting agent emits if it ends without a decision.
 */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { restoreRing } from '../../src/cluster/durable-ring.js'
import { OWN_MAX } from '../../src/cluster/intent.js'
import type { RingChange } from '../../src/cluster/intent.js'
import { network } from '../../src/ring/replication.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { founded, intend, keyspace, recordOf, ringOf, type Founded } from './ring-story.js'
import { nth, tales } from './story.js'

/**
 * Derives a request's state from the latest ring record, the other agents and the requester's disk.
 * `asked` means only in memory, `stored` persisted, `told` known to other agents, and `over`
 * withdrawn.
 */
function standing(world: World, by: VirtualHost, id: string, last = ''): string {
  const isIt = (other: { readonly id: string }): boolean => other.id === id
  const newest = world.live
    .flatMap(({ node }) => node?.record?.record ?? [])
    .reduce((a, b) => (b.epoch > a.epoch ? b : a))
  const move = newest.moves.find(isIt)
  if (move !== undefined) return move.stage
  // A movement completes only from the `read-new` stage, so if it vanishes in any other it was
  // cancelled.
  if (last === 'prepare' || last === 'back') return 'cancelled'
  const decided = newest.settled.find(isIt)
  if (decided !== undefined) return decided.outcome
  const others = world.live.filter((host) => host !== by)
  const asked = others.flatMap((host) => ringOf(host).own)
  if (asked.some(({ wish }) => wish.kind === 'cancel' && wish.move === id)) return 'taken back'
  if (others.some((host) => ringOf(host).intents.some(isIt))) return 'told'
  const stored = restoreRing(by.disk)
  if (stored.kind === 'restored' && stored.ring.intents.some(isIt)) return 'stored'
  return by.node !== undefined && ringOf(by).own.some(isIt) ? 'asked' : 'over'
}

/** A request submitted to n1, with its expected states and withdrawal codes. */
interface Story {
  readonly change: (hosts: readonly VirtualHost[]) => RingChange
  readonly before?: (at: Founded) => void
  /** Actions to run when the request enters the given state. */
  readonly then?: Readonly<Record<string, (at: Founded, id: string) => void>>
  readonly states: readonly string[]
  readonly told?: readonly string[]
}

const setting: RingChange = { kind: 'configure', name: 'app.schema', value: '7' }
const leave = (hosts: readonly VirtualHost[]): RingChange => {
  return { kind: 'leave', hostId: nth(hosts, 3).hostId, force: false }
}
const remove = (...hosts: readonly VirtualHost[]): RingChange => {
  const hostIds = hosts.map(({ hostId }) => hostId)
  return { kind: 'remove', hostIds, loseData: false }
}
const removal = (hosts: readonly VirtualHost[]): RingChange => remove(nth(hosts, 4))

/** Returns an action that crashes the last `count` hosts and waits until they are marked down. */
function without(count: number) {
  return ({ world, hosts }: Founded): void => {
    for (const host of hosts.slice(-count)) world.crash(host)
    world.run(10_000)
  }
}

function restart(...places: readonly number[]) {
  return ({ world, hosts }: Founded): void => {
    for (const host of places.map((place) => nth(hosts, place))) {
      world.crash(host)
      world.start(host, world.seedsOf(host))
    }
  }
}

function cancelAt(place: number) {
  return ({ world, hosts }: Founded, id: string): void => {
    intend(world, nth(hosts, place), { kind: 'cancel', move: id })
  }
}

function also(place: number, change: RingChange) {
  return ({ world, hosts }: Founded): void => intend(world, nth(hosts, place), change)
}

const created = (copies: number): RingChange => {
  return { kind: 'create', name: 'other', replication: network({ dc1: copies }) }
}

const stories: Readonly<Record<string, Story>> = {
  'a setting is decided at once': {
    change: () => setting,
    states: ['asked', 'stored', 'told', 'done'],
  },
  'a decommission becomes a movement': {
    change: leave,
    states: ['asked', 'stored', 'told', 'prepare', 'read-new', 'done'],
  },
  'a change that is already in effect is decided as void': {
    change: () => ({ kind: 'drop', name: 'shop' }),
    before: also(1, { kind: 'drop', name: 'shop' }),
    states: ['asked', 'stored', 'told', 'void'],
  },
  'a request that conflicts with an earlier one is rejected': {
    change: () => created(2),
    before: also(1, created(3)),
    states: ['asked', 'stored', 'told', 'refused'],
  },
  'a request is not gossiped before it is persisted': {
    change: () => setting,
    before: ({ hosts }) => void (nth(hosts, 0).storing = 'fails'),
    then: {
      asked: ({ world, hosts }) => {
        world.run(20_000)
        expect(nth(hosts, 0).disk.has('ring/intents')).toBe(false)
        nth(hosts, 0).storing = 'works'
      },
    },
    states: ['asked', 'stored', 'told', 'done'],
  },
  'a removal is withdrawn if its node comes back': {
    change: removal,
    before: without(3),
    then: { told: restart(2, 3, 4) },
    states: ['asked', 'stored', 'told', 'over'],
    told: ['node-up'],
  },
  'a removal is withdrawn if the requesting agent restarts': {
    change: removal,
    before: without(3),
    then: { told: restart(0) },
    states: ['asked', 'stored', 'told', 'over'],
    told: ['agent-restarted'],
  },
  'a configuration request survives a restart of the requesting agent': {
    change: () => setting,
    before: without(3),
    then: { told: restart(0, 2, 3, 4) },
    states: ['asked', 'stored', 'told', 'done'],
  },
  'a cancel at the same agent withdraws it at once, and is reported once a record confirms it': {
    change: () => setting,
    before: without(3),
    then: { told: cancelAt(0), over: restart(2, 3, 4) },
    states: ['asked', 'stored', 'told', 'over'],
    told: ['cancelled'],
  },
  'a cancel at another agent ends it with the next record': {
    change: () => setting,
    before: without(3),
    then: {
      told: (at, id) => {
        cancelAt(1)(at, id)
        restart(2, 3, 4)(at)
      },
    },
    states: ['asked', 'stored', 'told', 'taken back', 'over'],
    told: ['cancelled'],
  },
  'a movement is cancelled': {
    change: leave,
    then: { prepare: cancelAt(1) },
    states: ['asked', 'stored', 'told', 'prepare', 'cancelled'],
  },
  'a movement that waits for a removed node is rolled back and resubmitted': {
    change: leave,
    then: {
      prepare: ({ world, hosts }) => {
        world.crash(nth(hosts, 4))
        world.run(8000)
        intend(world, nth(hosts, 1), removal(hosts))
      },
    },
    states: ['asked', 'stored', 'told', 'prepare', 'cancelled'],
    told: ['rolled-back-resubmitted'],
  },
}

test.each(Object.entries(stories))('%s', (_, { change, before, then = {}, states, told = [] }) => {
  const keepsData = then['prepare'] !== undefined
  const at = founded(5, { seed: 1, keepsData })
  const { world, hosts } = at
  const n1 = nth(hosts, 0)
  keyspace(world, hosts)
  before?.(at)
  const since = world.now
  intend(world, n1, change(hosts))
  const { id } = known(tales(world, 'ring.intended', since).at(-1)?.event, 'an intent')
  const passed: string[] = []
  const hasEnded = (): boolean => {
    const state = standing(world, n1, id, passed.at(-1))
    // If a record ends the request, the requester learns of it slightly later. Ignore that apparent
    // return to `stored`.
    if (state !== passed.at(-1) && !(state === 'stored' && passed.includes('told'))) {
      passed.push(state)
      then[state]?.(at, id)
    }
    return ['done', 'void', 'refused', 'cancelled', 'over'].includes(state)
  }
  world.until(hasEnded, 40_000, 1)
  world.run(then['over'] === undefined ? 1000 : 10_000)
  expect(passed).toEqual(states)
  const reasons = tales(world, 'ring.withdrawn', since).map(({ event }) => event.code)
  expect(reasons).toEqual(told)
})

test(`an agent rejects requests beyond ${OWN_MAX} pending ones, but still accepts a cancel`, () => {
  const { world, hosts } = founded(3, { seed: 1 })
  const [n1, n2] = [nth(hosts, 0), nth(hosts, 1)]
  world.crash(nth(hosts, 2))
  world.crash(n2)
  world.run(10_000)
  for (let i = 0; i <= OWN_MAX; i++)
    intend(world, n1, { kind: 'configure', name: `app.n${i}`, value: 'x' })
  const refused = tales(world, 'command.refused').map(({ event }) => event.reason)
  expect(refused).toEqual(['this agent has too many pending change requests'])
  const [first] = ringOf(n1).own
  intend(world, n1, { kind: 'cancel', move: known(first, 'a request').id })
  expect(ringOf(n1).own).toHaveLength(OWN_MAX - 1)
})

const copies = (dc1: number) => ({ name: 'shop', replication: network({ dc1 }) })

test.each<[string, RingChange, RingChange]>([
  [
    'a setting',
    { kind: 'configure', name: 'autoReplace', value: 'true' },
    { kind: 'configure', name: 'autoReplace', value: 'false' },
  ],
  ['a replication', { kind: 'alter', ...copies(1) }, { kind: 'alter', ...copies(3) }],
  ['a keyspace that is dropped', { kind: 'drop', name: 'shop' }, { kind: 'create', ...copies(3) }],
  [
    'a keyspace that is made',
    { kind: 'create', ...copies(3), name: 'cart' },
    { kind: 'drop', name: 'cart' },
  ],
])('reverting a pending change restores the original state: %s', (_, change, back) => {
  const { world, hosts } = founded(3, { seed: 1 })
  keyspace(world, hosts)
  const n1 = nth(hosts, 0)
  intend(world, n1, change)
  world.run(1)
  intend(world, n1, back)
  world.run(10_000)
  expect(recordOf(n1)).toMatchObject({ config: [], keyspaces: [copies(3)] })
})

test('a blocked replication change that is reverted through another agent has no effect', () => {
  const { world, hosts } = founded(3, { seed: 1 })
  keyspace(world, hosts)
  const [n1, n2, n3] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
  world.crash(n3)
  world.run(10_000)
  intend(world, n1, { kind: 'alter', ...copies(1) })
  world.run(3000)
  intend(world, n2, { kind: 'alter', ...copies(3) })
  world.run(5000)
  world.start(n3, world.seedsOf(n3))
  world.run(15_000)
  expect(recordOf(n1)).toMatchObject({ moves: [], keyspaces: [copies(3)] })
})

test('a replication change that is reverted while the voters decide on it has no effect', () => {
  const { world, hosts } = founded(4, { seed: 2, keepsData: true })
  keyspace(world, hosts, 2)
  const n1 = nth(hosts, 0)
  intend(world, n1, { kind: 'alter', ...copies(3) })
  world.until(() => hosts.some((host) => recordOf(host).moves.length > 0), 9000, 0.5)
  intend(world, n1, { kind: 'alter', ...copies(2) })
  expect(tales(world, 'command.refused')).toEqual([])
  world.run(5000)
  expect(recordOf(n1)).toMatchObject({ moves: [], keyspaces: [copies(2)] })
})

test('a keyspace that is dropped while its creation is pending is never created', () => {
  const { world, hosts } = founded(4, { seed: 1, keepsData: true })
  keyspace(world, hosts)
  const n1 = nth(hosts, 0)
  without(1)({ world, hosts })
  intend(world, n1, remove(nth(hosts, 3)))
  world.until(() => recordOf(n1).moves.length > 0, 60_000)
  intend(world, n1, { kind: 'create', ...copies(1), name: 'cart' })
  world.run(3000)
  expect(ringOf(n1).own).toHaveLength(1)
  intend(world, n1, { kind: 'drop', name: 'cart' })
  world.run(5000)
  expect(ringOf(n1).own).toEqual([])
  expect(recordOf(n1).keyspaces).toMatchObject([copies(3)])
})
