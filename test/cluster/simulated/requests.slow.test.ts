/**
 * Black-box tests of the lifecycle of a ring change request: the states it passes through, and the
 * event that the requesting agent emits if it ends without a decision.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { restoreRing } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { MAX_REQUESTS_PER_NODE } from '../../../src/cluster/change-request.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  bootstrapCluster,
  submitChange,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  type BootstrappedCluster,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

/**
 * Derives a request's state from the latest ring record, the other agents and the requester's disk.
 * `submitted` means only in memory, `stored` persisted, and `gossiped` known to other agents.
 */
function observeRequestState(world: World, requester: VirtualHost, id: string, last = ''): string {
  const hasSameId = (other: { readonly id: string }): boolean => other.id === id
  const newest = world.live
    .flatMap(({ node }) => node?.record?.record ?? [])
    .reduce((a, b) => (b.epoch > a.epoch ? b : a))
  const move = newest.moves.find(hasSameId)
  if (move !== undefined) return move.stage
  // A movement completes only from the `read-new` stage, so if it vanishes in any other it was
  // cancelled.
  if (last === 'prepare' || last === 'back') return 'cancelled'
  const decided = newest.settled.find(hasSameId)
  if (decided !== undefined) return decided.outcome
  const others = world.live.filter((host) => host !== requester)
  const otherRequests = others.flatMap((host) => getRingView(host).localRequests)
  if (otherRequests.some(({ change }) => change.kind === 'cancel' && change.move === id))
    return 'cancel pending'
  if (others.some((host) => getRingView(host).pendingRequests.some(hasSameId))) return 'gossiped'
  const stored = restoreRing(requester.disk)
  if (stored.kind === 'restored' && stored.ring.requests.some(hasSameId)) return 'stored'
  return requester.node !== undefined && getRingView(requester).localRequests.some(hasSameId)
    ? 'submitted'
    : 'withdrawn'
}

/** A request submitted to n1, with its expected states and withdrawal codes. */
interface RequestScenario {
  readonly change: (hosts: readonly VirtualHost[]) => RingChange
  readonly setUp?: (cluster: BootstrappedCluster) => void
  /** Actions to run when the request enters the given state. */
  readonly onState?: Readonly<Record<string, (cluster: BootstrappedCluster, id: string) => void>>
  readonly states: readonly string[]
  readonly withdrawalCodes?: readonly string[]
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
function crashLastHosts(count: number) {
  return ({ world, hosts }: BootstrappedCluster): void => {
    for (const host of hosts.slice(-count)) world.crash(host)
    world.run(10_000)
  }
}

function restart(...indexes: readonly number[]) {
  return ({ world, hosts }: BootstrappedCluster): void => {
    for (const host of indexes.map((index) => nth(hosts, index))) {
      world.crash(host)
      world.start(host, world.seedsOf(host))
    }
  }
}

function cancelAt(index: number) {
  return ({ world, hosts }: BootstrappedCluster, id: string): void => {
    submitChange(world, nth(hosts, index), { kind: 'cancel', move: id })
  }
}

/** Lets a moment pass afterwards, because only their IDs order the requests of one instant. */
function submitAt(index: number, change: RingChange) {
  return ({ world, hosts }: BootstrappedCluster): void => {
    submitChange(world, nth(hosts, index), change)
    world.run(10)
  }
}

const createKeyspaceChange = (replicas: number): RingChange => {
  return { kind: 'create', name: 'other', replication: networkTopologyStrategy({ dc1: replicas }) }
}

const scenarios: Readonly<Record<string, RequestScenario>> = {
  'a setting is decided at once': {
    change: () => setting,
    states: ['submitted', 'stored', 'gossiped', 'done'],
  },
  'a decommission becomes a movement': {
    change: leave,
    states: ['submitted', 'stored', 'gossiped', 'prepare', 'read-new', 'done'],
  },
  'a change that is already in effect is decided as void': {
    change: () => ({ kind: 'drop', name: 'shop' }),
    setUp: submitAt(1, { kind: 'drop', name: 'shop' }),
    states: ['submitted', 'stored', 'gossiped', 'void'],
  },
  'a request that conflicts with an earlier one is rejected': {
    change: () => createKeyspaceChange(2),
    setUp: submitAt(1, createKeyspaceChange(3)),
    states: ['submitted', 'stored', 'gossiped', 'refused'],
  },
  'a request is not gossiped before it is persisted': {
    change: () => setting,
    setUp: ({ hosts }) => void (nth(hosts, 0).diskMode = 'fails'),
    onState: {
      submitted: ({ world, hosts }) => {
        // Later, the next retry of the write would race with n1's own proposal of the request.
        world.run(2500)
        expect(nth(hosts, 0).disk.has('ring/intents')).toBe(false)
        expect(hosts.slice(1).flatMap((host) => getRingView(host).pendingRequests)).toEqual([])
        nth(hosts, 0).diskMode = 'works'
      },
    },
    states: ['submitted', 'stored', 'gossiped', 'done'],
  },
  'a removal is withdrawn if its node comes back': {
    change: removal,
    setUp: crashLastHosts(3),
    onState: { gossiped: restart(2, 3, 4) },
    states: ['submitted', 'stored', 'gossiped', 'withdrawn'],
    withdrawalCodes: ['node-up'],
  },
  'a removal is withdrawn if the requesting agent restarts': {
    change: removal,
    setUp: crashLastHosts(3),
    onState: { gossiped: restart(0) },
    states: ['submitted', 'stored', 'gossiped', 'withdrawn'],
    withdrawalCodes: ['agent-restarted'],
  },
  'a configuration request survives a restart of the requesting agent': {
    change: () => setting,
    setUp: crashLastHosts(3),
    onState: { gossiped: restart(0, 2, 3, 4) },
    states: ['submitted', 'stored', 'gossiped', 'done'],
  },
  'a cancel at the same agent withdraws it at once, and is reported once a record confirms it': {
    change: () => setting,
    setUp: crashLastHosts(3),
    onState: { gossiped: cancelAt(0), withdrawn: restart(2, 3, 4) },
    states: ['submitted', 'stored', 'gossiped', 'withdrawn'],
    withdrawalCodes: ['cancelled'],
  },
  'a cancel at another agent ends it with the next record': {
    change: () => setting,
    setUp: crashLastHosts(3),
    onState: {
      gossiped: (cluster, id) => {
        cancelAt(1)(cluster, id)
        restart(2, 3, 4)(cluster)
      },
    },
    states: ['submitted', 'stored', 'gossiped', 'cancel pending', 'withdrawn'],
    withdrawalCodes: ['cancelled'],
  },
  'a movement is cancelled': {
    change: leave,
    onState: {
      prepare: (cluster, id) => {
        // Until n2 has applied the record, it would cancel a pending request instead.
        const hasMovement = (): boolean => getRingRecord(nth(cluster.hosts, 1)).moves.length > 0
        cluster.world.until(hasMovement, 5000, 1)
        cancelAt(1)(cluster, id)
      },
    },
    states: ['submitted', 'stored', 'gossiped', 'prepare', 'cancelled'],
  },
  'a movement that waits for a removed node is rolled back and resubmitted': {
    change: leave,
    onState: {
      prepare: ({ world, hosts }) => {
        world.crash(nth(hosts, 4))
        world.run(8000)
        submitChange(world, nth(hosts, 1), removal(hosts))
      },
    },
    states: ['submitted', 'stored', 'gossiped', 'prepare', 'cancelled'],
    withdrawalCodes: ['rolled-back-resubmitted'],
  },
}

test.each(Object.entries(scenarios))(
  '%s',
  (_, { change, setUp, onState = {}, states, withdrawalCodes = [] }) => {
    const keepsData = onState['prepare'] !== undefined
    const cluster = bootstrapCluster(5, { seed: 1, keepsData })
    const { world, hosts } = cluster
    const n1 = nth(hosts, 0)
    createShopKeyspace(world, hosts)
    setUp?.(cluster)
    const since = world.now
    submitChange(world, n1, change(hosts))
    const { id } = assertDefined(
      findEvents(world, 'ring.intended', since).at(-1)?.event,
      'a request',
    )
    const observedStates: string[] = []
    const hasEnded = (): boolean => {
      const state = observeRequestState(world, n1, id, observedStates.at(-1))
      // If a record ends the request, the requester learns of it slightly later. Ignore that
      // apparent return to `stored`.
      if (
        state !== observedStates.at(-1) &&
        !(state === 'stored' && observedStates.includes('gossiped'))
      ) {
        observedStates.push(state)
        onState[state]?.(cluster, id)
      }
      return ['done', 'void', 'refused', 'cancelled', 'withdrawn'].includes(state)
    }
    world.until(hasEnded, 40_000, 1)
    world.run(onState['withdrawn'] === undefined ? 1000 : 10_000)
    expect(observedStates).toEqual(states)
    const codes = findEvents(world, 'ring.withdrawn', since).map(({ event }) => event.code)
    expect(codes).toEqual(withdrawalCodes)
  },
)

test(`an agent rejects requests beyond ${MAX_REQUESTS_PER_NODE} pending ones, but still accepts a cancel`, () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  world.crash(nth(hosts, 2))
  world.crash(n2)
  world.run(10_000)
  for (let i = 0; i <= MAX_REQUESTS_PER_NODE; i++)
    submitChange(world, n1, { kind: 'configure', name: `app.n${i}`, value: 'x' })
  const rejections = findEvents(world, 'command.refused').map(({ event }) => event.reason)
  expect(rejections).toEqual(['this agent has too many pending change requests'])
  const [first] = getRingView(n1).localRequests
  submitChange(world, n1, { kind: 'cancel', move: assertDefined(first, 'a request').id })
  expect(getRingView(n1).localRequests).toHaveLength(MAX_REQUESTS_PER_NODE - 1)
})

const shopWithReplicas = (dc1: number) => ({
  name: 'shop',
  replication: networkTopologyStrategy({ dc1 }),
})

test.each<{ subject: string; change: RingChange; revert: RingChange }>([
  {
    subject: 'a setting',
    change: { kind: 'configure', name: 'autoReplace', value: 'true' },
    revert: { kind: 'configure', name: 'autoReplace', value: 'false' },
  },
  {
    subject: 'a replication',
    change: { kind: 'alter', ...shopWithReplicas(1) },
    revert: { kind: 'alter', ...shopWithReplicas(3) },
  },
  {
    subject: 'a keyspace that is dropped',
    change: { kind: 'drop', name: 'shop' },
    revert: { kind: 'create', ...shopWithReplicas(3) },
  },
  {
    subject: 'a keyspace that is made',
    change: { kind: 'create', ...shopWithReplicas(3), name: 'cart' },
    revert: { kind: 'drop', name: 'cart' },
  },
])('reverting a pending change restores the original state: $subject', ({ change, revert }) => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  createShopKeyspace(world, hosts)
  const n1 = nth(hosts, 0)
  submitChange(world, n1, change)
  world.run(1)
  submitChange(world, n1, revert)
  world.run(10_000)
  expect(getRingRecord(n1)).toMatchObject({ config: [], keyspaces: [shopWithReplicas(3)] })
})

test('a blocked replication change that is reverted through another agent has no effect', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  createShopKeyspace(world, hosts)
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  const n3 = nth(hosts, 2)
  world.crash(n3)
  world.run(10_000)
  submitChange(world, n1, { kind: 'alter', ...shopWithReplicas(1) })
  world.run(3000)
  submitChange(world, n2, { kind: 'alter', ...shopWithReplicas(3) })
  world.run(5000)
  world.start(n3, world.seedsOf(n3))
  world.run(15_000)
  expect(getRingRecord(n1)).toMatchObject({ moves: [], keyspaces: [shopWithReplicas(3)] })
})

/** Returns the first run in which a voter has decided n1's replication change before n1 knows. */
function findUnnoticedDecision() {
  for (let seed = 1; seed <= 20; seed++) {
    const { world, hosts } = bootstrapCluster(4, { seed, keepsData: true })
    createShopKeyspace(world, hosts, 2)
    const n1 = nth(hosts, 0)
    submitChange(world, n1, { kind: 'alter', ...shopWithReplicas(3) })
    world.until(() => hosts.some((host) => getRingRecord(host).moves.length > 0), 9000, 0.5)
    if (getRingRecord(n1).moves.length === 0) return { world, n1 }
  }
  throw new Error('n1 proposed its own change in every run')
}

test('a replication change that is reverted while the voters decide on it has no effect', () => {
  const { world, n1 } = findUnnoticedDecision()
  submitChange(world, n1, { kind: 'alter', ...shopWithReplicas(2) })
  expect(findEvents(world, 'command.refused')).toEqual([])
  world.run(5000)
  expect(getRingRecord(n1)).toMatchObject({ moves: [], keyspaces: [shopWithReplicas(2)] })
})

test('a keyspace that is dropped while its creation is pending is never created', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 1, keepsData: true })
  createShopKeyspace(world, hosts)
  const n1 = nth(hosts, 0)
  crashLastHosts(1)({ world, hosts })
  submitChange(world, n1, remove(nth(hosts, 3)))
  world.until(() => getRingRecord(n1).moves.length > 0, 60_000)
  submitChange(world, n1, { kind: 'create', ...shopWithReplicas(1), name: 'cart' })
  world.run(3000)
  expect(getRingView(n1).localRequests).toHaveLength(1)
  submitChange(world, n1, { kind: 'drop', name: 'cart' })
  world.run(5000)
  expect(getRingView(n1).localRequests).toEqual([])
  expect(getRingRecord(n1).keyspaces).toMatchObject([shopWithReplicas(3)])
})
