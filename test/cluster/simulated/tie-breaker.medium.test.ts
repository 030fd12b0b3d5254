/** A tie-breaker is a node without tokens. It votes on the ring and on locks, and stores no data. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { getTokenRing } from '../../../src/cluster/plan/layout.ts'
import { getRingVoters } from '../../../src/cluster/record/record.ts'
import { getPlacement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../../src/ring/replication.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { LockClients } from './lock-clients.ts'
import {
  bootstrapCluster,
  getRingRecord,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const RECOVERY_LIMIT_MS = 15_000

function startHost(world: World, name: string, dc: string, replaces?: VirtualHost): VirtualHost {
  const host = world.add(name, { dc, tieBreaker: name.startsWith('tie') })
  host.replaces = replaces?.hostId ?? ''
  world.start(host, world.seedsOf(host))
  return host
}

/** Waits until exactly these hosts are members, and no lock handover is in progress. */
function waitForMembers(world: World, hosts: readonly VirtualHost[]): void {
  const names = hosts.map(({ name }) => name).sort()
  waitForRingRecord(
    world,
    hosts,
    (record) =>
      listRingMembers(record).join() === names.join() && record.locks?.before.length === 0,
    60_000,
  )
}

/** Two nodes each in dc1 and dc2, a keyspace with SimpleStrategy, and a tie-breaker in dc3. */
function createCluster(): { world: World; owners: VirtualHost[]; tieBreaker: VirtualHost } {
  const { world, hosts } = bootstrapCluster(2, { seed: 1 })
  const owners = [...hosts, startHost(world, 'n3', 'dc2'), startHost(world, 'n4', 'dc2')]
  waitForMembers(world, owners)
  const replication = simpleStrategy(5)
  submitChange(world, nth(owners, 0), { kind: 'create', name: 'shop', replication })
  waitForRingRecord(world, owners, ({ keyspaces }) => keyspaces.length === 1)
  const tieBreaker = startHost(world, 'tie1', 'dc3')
  waitForMembers(world, [...owners, tieBreaker])
  return { world, owners, tieBreaker }
}

function expectVoterWithoutData({ hostId }: VirtualHost, observer: VirtualHost): void {
  const record = getRingRecord(observer)
  expect(getRingVoters(record).map((voter) => voter.hostId)).toContain(hostId)
  expect(record.locks?.voters).toContain(hostId)
  const replicas = getPlacement(getTokenRing(record), simpleStrategy(5)).replicasAt(0)
  expect(replicas).toHaveLength(4)
  expect(replicas.map(({ id }) => id)).not.toContain(hostId)
}

function listRejectedChanges(world: World): string[] {
  return [...new Set(findEvents(world, 'ring.refused').map(({ event }) => event.wish))]
}

test.each(['dc1', 'dc2'])(
  'a restarted tie-breaker keeps locks and ring changes working after the loss of %s',
  (lost) => {
    const { world, owners, tieBreaker } = createCluster()
    expectVoterWithoutData(tieBreaker, nth(owners, 0))
    world.crash(tieBreaker)
    world.start(tieBreaker, world.seedsOf(tieBreaker))
    world.until(() => false, 20_000)

    const survivors = owners.filter(({ dc }) => dc !== lost)
    for (const host of owners.filter(({ dc }) => dc === lost)) world.crash(host)
    const clients = new LockClients(world)
    const request = clients.acquire(nth(survivors, 0), 'job')
    submitChange(world, nth(survivors, 0), { kind: 'configure', name: 'app.mode', value: 'on' })
    clients.waitForGrant(request, RECOVERY_LIMIT_MS)
    waitForRingRecord(world, survivors, ({ config }) => config.length === 1, RECOVERY_LIMIT_MS)
  },
)

test('a tie-breaker that is down is still listed as an agent', () => {
  const { world, owners, tieBreaker } = createCluster()
  world.crash(tieBreaker)
  world.until(() => false, 20_000)
  const members = nth(owners, 0).node?.view(world.now).members
  const member = members?.find(({ hostId }) => hostId === tieBreaker.hostId)
  expect(member).toMatchObject({ liveness: 'down', tokenCount: 0 })
  expect(member).not.toHaveProperty('gossipOnly')
})

test('a tie-breaker can be replaced by another one, which can then be decommissioned', () => {
  const { world, owners, tieBreaker } = createCluster()
  world.crash(tieBreaker)
  world.until(() => false, 20_000)
  const successor = startHost(world, 'tie2', 'dc3', tieBreaker)
  waitForMembers(world, [...owners, successor])
  expectVoterWithoutData(successor, nth(owners, 0))

  submitChange(world, nth(owners, 0), { kind: 'leave', hostId: successor.hostId, force: false })
  waitForMembers(world, owners)
  expect(getRingRecord(nth(owners, 0)).locks).toMatchObject({ resets: 0 })
})

test.each([
  { dead: 'tie1', by: 'n5' },
  { dead: 'n4', by: 'tie2' },
])('$by cannot replace $dead, because only one of them has tokens', ({ dead, by }) => {
  const { world, owners } = createCluster()
  const victim = world.host(dead)
  world.crash(victim)
  world.until(() => false, 20_000)
  startHost(world, by, victim.dc, victim)
  world.until(() => false, 10_000)
  expect(listRejectedChanges(world)).toEqual(['replace'])
  expect(listRingMembers(getRingRecord(nth(owners, 0)))).toEqual(['n1', 'n2', 'n3', 'n4', 'tie1'])
})

test('a keyspace cannot have replicas in a datacenter that has only a tie-breaker', () => {
  const { world, owners } = createCluster()
  const replication = networkTopologyStrategy({ dc1: 1, dc3: 1 })
  submitChange(world, nth(owners, 0), { kind: 'create', name: 'logs', replication })
  world.until(() => false, 5000)
  expect(getRingRecord(nth(owners, 0)).keyspaces.map(({ name }) => name)).toEqual(['shop'])
})

test('a tie-breaker does not bootstrap, and joins once there is a ring', () => {
  const world = new World({ seed: 1, expect: 1 })
  const tieBreaker = startHost(world, 'tie1', 'dc3')
  world.until(() => false, 5000)
  expect(tieBreaker.node?.record).toBeUndefined()

  const founder = startHost(world, 'n1', 'dc1')
  waitForMembers(world, [founder, tieBreaker])
})
