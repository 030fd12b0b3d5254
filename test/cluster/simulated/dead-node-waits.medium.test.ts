/** Ring changes and voters while dead nodes stay dead. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { findRingMember } from '../../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapDatacenters } from './datacenter-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  listRingMembers,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

/** Streams never finish by themselves here: n5 is still joining when n3 dies. */
function createJoinThatNeedsDeadNode() {
  const { world, hosts } = bootstrapCluster(4, { seed: 1, keepsData: true })
  createShopKeyspace(world, hosts, 2)
  const n1 = nth(hosts, 0)
  const n3 = nth(hosts, 2)
  const n5 = startJoiningHost(world, 'n5')
  world.run(5000)
  world.crash(n3)
  world.run(15_000)
  expect(getRingRecord(n1).moves).toMatchObject([{ kind: 'join', stage: 'prepare' }])
  const remove = (loseData: boolean): void =>
    submitChange(world, n1, { kind: 'remove', hostIds: [n3.hostId], loseData })
  return { world, n1, n3, n5, remove }
}

/** Runs for a while, and reports every stream as complete. */
function runWithStreaming(world: World, seconds: number): void {
  for (let i = 0; i < seconds; i++) {
    for (const host of world.live)
      for (const { id } of host.node?.record?.record.moves ?? [])
        world.sendCommand(host, { kind: 'copied', move: id })
    world.run(1000)
  }
}

test('a refused replacement leaves a join alone', () => {
  const { world, n1, n3 } = createJoinThatNeedsDeadNode()
  const before = getRingRecord(n1)
  const n6 = world.add('n6')
  n6.replaces = n3.hostId
  world.start(n6, [n1.address])
  world.run(20_000)
  expect(findEvents(world, 'ring.refused')).toMatchObject([
    { by: 'n6', event: { wish: 'replace' } },
  ])
  expect(getRingRecord(n1)).toBe(before)
})

test('a removal that would be refused after a rollback is refused at once', () => {
  const { world, n1, remove } = createJoinThatNeedsDeadNode()
  const before = getRingRecord(n1)
  remove(false)
  world.run(20_000)
  expect(findEvents(world, 'command.refused')).toHaveLength(1)
  expect(getRingRecord(n1)).toBe(before)
})

test('doctor names the dead source that a streaming node waits for', () => {
  const { world, n1 } = createJoinThatNeedsDeadNode()
  const finding = diagnoseAt(world, n1).find(({ code }) => code === 'movement.waits')
  expect(finding?.steps[0]).toEqual({ do: 'start', nodes: ['n3'] })
})

test.each(['running', 'restarted'])('a %s node asks again after a rollback of its join', (how) => {
  const { world, n1, n5, remove } = createJoinThatNeedsDeadNode()
  if (how === 'restarted') world.crash(n5)
  remove(true)
  world.run(10_000)
  expect(findRingMember(getRingRecord(n1), n5.hostId)).toBeUndefined()
  if (how === 'restarted') world.start(n5, [n1.address])
  runWithStreaming(world, 20)
  expect(listRingMembers(getRingRecord(n1))).toEqual(['n1', 'n2', 'n4', 'n5'])
  expect(getRingRecord(n1).banned).toMatchObject([{ name: 'n3' }])
  expect(getRingView(n5).votes).toBe(true)
})

test.each([0, 50, 100])("an operator's cancel %i ms before a removal stays final", (delay) => {
  const { world, n1, n5, remove } = createJoinThatNeedsDeadNode()
  submitChange(world, n1, { kind: 'cancel', move: nth(getRingRecord(n1).moves, 0).id })
  world.run(delay)
  remove(true)
  world.run(10_000)
  runWithStreaming(world, 20)
  expect(getRingRecord(n1).banned).toContainEqual(
    expect.objectContaining({ hostId: n5.hostId, as: 'cancelled' }),
  )
})

test.each([
  ['before', 20_000],
  ['during', 0],
])('lock voters that die %s a decommission can be removed', (_, detectionMs) => {
  const world = new World({ seed: 1, expect: 6 })
  const owners = world.boot(6)
  world.run(10_000)
  createShopKeyspace(world, owners)
  // Each is alone in its rack, and so becomes one of the five lock voters.
  const tieBreakers = ['t1', 't2', 't3'].map((rack) => world.add(rack, { rack, tieBreaker: true }))
  for (const host of tieBreakers) world.start(host, world.seedsOf(host))
  world.run(30_000)
  const isLockVoter = ({ hostId }: VirtualHost): boolean =>
    getRingRecord(nth(owners, 0)).locks?.voters.includes(hostId) === true
  expect(tieBreakers.every(isLockVoter)).toBe(true)
  const others = owners.filter((host) => !isLockVoter(host))
  const operator = nth(others, 0)
  const leavers = [nth(others, 1), nth(owners.filter(isLockVoter), 0)]

  for (const host of tieBreakers) world.crash(host)
  world.run(detectionMs)
  for (const { hostId } of leavers)
    submitChange(world, operator, { kind: 'leave', hostId, force: true })
  world.run(20_000)
  const waits = diagnoseAt(world, operator).filter(({ code }) => code.endsWith('.waits'))
  expect(new Set(waits.map(({ steps }) => steps[0]?.do))).toEqual(new Set(['start']))

  const hostIds = tieBreakers.map(({ hostId }) => hostId).sort()
  submitChange(world, operator, { kind: 'remove', hostIds, loseData: false })
  waitForRingRecord(world, [operator], ({ members }) => members.length === 4, 120_000)
})

test('lock voters that die one at a time are replaced, and a held lock stays held', () => {
  const { world, hosts } = bootstrapCluster(9, { seed: 1 })
  world.run(5000)
  const listVoters = (): VirtualHost[] =>
    hosts.filter(({ hostId }) => getRingRecord(nth(world.live, 0)).locks?.voters.includes(hostId))
  const holder = nth(
    hosts.filter((host) => !listVoters().includes(host)),
    0,
  )
  const acquire = (claim: number): void =>
    world.sendCommand(holder, {
      kind: 'lock.acquire',
      claims: [{ claim, name: `l${claim}`, note: '' }],
    })
  acquire(1)
  for (const victim of listVoters().slice(0, 3)) {
    world.crash(victim)
    world.run(40_000)
    expect(listVoters()).toContain(victim)
    world.run(35_000)
    expect(listVoters().filter(({ node }) => node !== undefined)).toHaveLength(5)
  }
  acquire(2)
  world.run(2000)
  expect(findEvents(world, 'lock.granted')).toHaveLength(2)
  expect(findEvents(world, 'lock.lost')).toEqual([])
})

test('the stale disk of a non-voter is detected after a restart of the whole ring', () => {
  const { world, hostsIn } = bootstrapDatacenters({ dc1: 5, dc2: 1, dc3: 1 })
  const first = nth(world.hosts, 0)
  createShopKeyspace(world, world.hosts)
  const { committee } = getRingRecord(first)
  const victim = nth(
    hostsIn('dc1').filter(({ hostId }) => !committee.includes(hostId)),
    0,
  )
  expect(committee).toHaveLength(3)
  const backup = new Map(victim.disk)
  const replication = networkTopologyStrategy({ dc1: 4 })
  submitChange(world, victim, { kind: 'alter', name: 'shop', replication })
  world.run(20_000)
  for (const host of world.hosts) world.crash(host)
  victim.disk = backup
  for (const host of world.hosts) world.start(host, world.seedsOf(host))
  world.run(20_000)
  expect(world.hosts.filter(({ node }) => node?.trusted !== true)).toEqual([victim])
})

test('the lock majority moves to the datacenter that has become the larger one', () => {
  const { world } = bootstrapDatacenters({ dc1: 4, dc2: 3 })
  const countLockVoters = (dc: string): number => {
    const { members, locks } = getRingRecord(nth(world.hosts, 0))
    return members.filter((it) => it.dc === dc && locks?.voters.includes(it.hostId)).length
  }
  expect([countLockVoters('dc1'), countLockVoters('dc2')]).toEqual([3, 2])
  for (const name of ['n8', 'n9']) {
    const host = world.add(name, { dc: 'dc2' })
    world.start(host, world.seedsOf(host))
  }
  world.run(30_000)
  expect([countLockVoters('dc1'), countLockVoters('dc2')]).toEqual([2, 3])
})
