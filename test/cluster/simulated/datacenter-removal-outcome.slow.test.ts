/** A datacenter removal does what its dry run said or nothing, and every node learns of it. */
import { expect, test } from '@jest/globals'
import { removeDatacenter } from '../../../simulations/swarm/ring/datacenter-removal/removal-episode.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { recoverRing } from '../../../src/cluster/changes/recovery/recovery.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { formatReplicationOption, networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapDatacenters, type DatacenterCluster } from './datacenter-helpers.ts'
import {
  getRingRecord,
  healPartition,
  listRingMembers,
  partitionHosts,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const DETECTION_MS = 15_000
const STREAMING_MS = 20_000

/** Creates a ring whose streams take `STREAMING_MS`, with all nodes as replicas of `shop`. */
function createCluster(sizes: Readonly<Record<string, number>>): DatacenterCluster {
  const cluster = bootstrapDatacenters(sizes, 1, {
    keepsData: true,
    tokens: 2,
  })
  const { world } = cluster
  world.onEvent = ({ by, event }) => {
    if (event.kind !== 'ring.copy') return
    const report = { kind: 'copied', move: event.move } as const
    world.after(STREAMING_MS, () => world.sendCommand(world.host(by), report))
  }
  const replication = networkTopologyStrategy(sizes)
  submitChange(world, nth(world.hosts, 0), { kind: 'create', name: 'shop', replication })
  waitForRingRecord(world, world.hosts, ({ keyspaces }) => keyspaces.length === 1)
  return cluster
}

function crashAll(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) world.crash(host)
  world.run(DETECTION_MS)
}

function startAll(world: World, hosts: readonly VirtualHost[]): void {
  for (const host of hosts) world.start(host, world.seedsOf(host))
}

function getReplication(host: VirtualHost): string {
  return formatReplicationOption(nth(getRingRecord(host).keyspaces, 0).replication)
}

function listRunning(hosts: readonly VirtualHost[]): string[] {
  return hosts.flatMap(({ name, node }) => (node === undefined ? [] : name))
}

test('a removed datacenter that held the quorum stops when it boots, and again without a link', () => {
  const { world, hostsIn } = createCluster({ dc1: 1, dc2: 2 })
  crashAll(world, hostsIn('dc2'))
  removeDatacenter(world, world.host('n1'), 'dc2')
  world.run(2 * STREAMING_MS)

  startAll(world, hostsIn('dc2'))
  world.run(1000)
  expect(listRunning(world.hosts)).toEqual(['n1'])

  partitionHosts(world, hostsIn('dc1'))
  startAll(world, hostsIn('dc2'))
  world.run(1000)
  expect(listRunning(world.hosts)).toEqual(['n1'])
})

test('a removed datacenter that has gone on to later epochs stops once the link is back', () => {
  const { world, hostsIn } = createCluster({ dc1: 1, dc2: 2 })
  const survivor = world.host('n1')
  const lost = world.host('n2')
  partitionHosts(world, hostsIn('dc1'))
  world.run(DETECTION_MS)
  removeDatacenter(world, survivor, 'dc2')
  for (let i = 0; i < 10; i++) {
    submitChange(world, lost, { kind: 'configure', name: 'app.count', value: String(i) })
    world.run(3000)
  }
  expect(getRingRecord(lost).epoch).toBeGreaterThan(getRingRecord(survivor).epoch)

  healPartition(world)
  world.run(45_000)
  expect(listRunning(world.hosts)).toEqual(['n1'])
})

test('two datacenters that have removed each other both keep running', () => {
  const { world, hostsIn } = createCluster({ dc1: 1, dc2: 1 })
  partitionHosts(world, hostsIn('dc1'))
  world.run(DETECTION_MS)
  removeDatacenter(world, world.host('n1'), 'dc2')
  removeDatacenter(world, world.host('n2'), 'dc1')
  world.run(3000)

  healPartition(world)
  world.run(45_000)
  expect(world.hosts.map((host) => getRingRecord(host).generation)).toEqual([1, 1])
})

test('a recovery on a copied data directory stops no node of the original ring', () => {
  const { world, hostsIn } = createCluster({ dc1: 3 })
  const original = world.host('n1')
  const recovery = recoverRing(assertDefined(original.node?.record, 'a record'), [original.hostId])
  if (recovery.kind !== 'recovered') throw new Error('the recovery was refused')
  const copy = world.add('copy', { dc: 'test' })
  copy.hostId = original.hostId
  for (const [key, value] of original.disk) copy.disk.set(key, value)
  copy.disk.set(ringKeys.record, recovery.encoded.bytes)

  world.start(
    copy,
    hostsIn('dc1').map(({ address }) => address),
  )
  world.run(45_000)
  expect(listRunning(world.hosts)).toEqual(['n1', 'n2', 'n3', 'copy'])
  expect(world.hosts.map((host) => getRingRecord(host).generation)).toEqual([0, 0, 0, 1])
})

test('nodes that were waiting to join during a recovery join the recovered ring', () => {
  const { world, hostsIn } = createCluster({ dc1: 2, dc2: 2 })
  const first = world.host('n1')
  submitChange(world, first, { kind: 'configure', name: 'batchWindow', value: '30' })
  world.run(5000)
  const queued = world.add('queued', { dc: 'dc1' })
  startAll(world, [queued])
  world.run(5000)
  crashAll(world, hostsIn('dc2'))
  startAll(world, [world.add('late', { dc: 'dc1' })])
  world.run(5000)
  expect(listRingMembers(getRingRecord(queued))).toEqual(['n1', 'n2', 'n3', 'n4'])

  expect(removeDatacenter(world, first, 'dc2')?.preview.cancelledJoins).toEqual([])
  const expected = ['late', 'n1', 'n2', 'queued']
  world.until(() => listRingMembers(getRingRecord(first)).join() === expected.join(), 200_000, 1000)
  expect(listRingMembers(getRingRecord(first))).toEqual(expected)
})

test('a survivor that restarts during a recovery gets its record although all addresses changed', () => {
  const { world, hostsIn } = createCluster({ dc1: 3, dc2: 3 })
  const survivors = hostsIn('dc1')
  for (const [index, host] of survivors.entries()) {
    world.crash(host)
    world.move(host, `10.9.9.${index + 1}:7946`)
    startAll(world, [host])
    world.run(5000)
  }
  crashAll(world, hostsIn('dc2'))
  // The pause keeps the recovery open until n3 has reported and crashed.
  world.stall(world.host('n2'), 1500)
  removeDatacenter(world, world.host('n1'), 'dc2')
  world.run(500)
  world.crash(world.host('n3'))
  world.run(5000)
  expect(getRingRecord(world.host('n1')).generation).toBe(1)

  startAll(world, [world.host('n3')])
  world.run(5000)
  expect(getRingRecord(world.host('n3')).generation).toBe(1)
})

test.each(['cancelled', 'withdrawn'])(
  'a datacenter keeps its replicas if its removal is %s',
  (how) => {
    const { world, hostsIn } = createCluster({ dc1: 4, dc2: 1 })
    const first = world.host('n1')
    // The removal cannot start while a node that must stream is down.
    const away = how === 'withdrawn' ? [world.host('n5'), world.host('n4')] : hostsIn('dc2')
    crashAll(world, away)
    const hostIds = [world.host('n5').hostId]
    submitChange(world, first, { kind: 'remove', hostIds, loseData: true, datacenters: ['dc2'] })
    world.run(5000)
    const { moves } = getRingRecord(first)
    expect(moves).toHaveLength(how === 'cancelled' ? 1 : 0)
    for (const { id } of moves) submitChange(world, first, { kind: 'cancel', move: id })

    for (const host of away) {
      world.run(5000)
      startAll(world, [host])
    }
    world.run(3 * STREAMING_MS)
    expect(getRingRecord(first).members).toHaveLength(5)
    expect(getReplication(first)).toBe('dc1=4,dc2=1')
  },
)

test.each([1, 2])(
  'the keyspaces are altered although the agent restarts while %i nodes are being removed',
  (lost) => {
    const { world, hostsIn } = createCluster({ dc1: 2, dc2: lost })
    const first = world.host('n1')
    crashAll(world, hostsIn('dc2'))
    expect(removeDatacenter(world, first, 'dc2')?.preview.recovery).toBe(lost === 2)
    world.run(5000)
    world.crash(first)
    startAll(world, [first])
    expect(getReplication(first)).toBe(`dc1=2,dc2=${lost}`)

    world.run(3 * STREAMING_MS)
    expect(getReplication(first)).toBe('dc1=2')
  },
)

test.each([
  { lost: 1, agent: 'n1' },
  { lost: 1, agent: 'n2' },
  { lost: 3, agent: 'n2' },
])(
  'a removal of $lost nodes does not undo a later alter at $agent that is queued behind a join',
  ({ lost, agent }) => {
    const { world, hostsIn } = createCluster({ dc1: 3, dc2: lost })
    const first = world.host('n1')
    crashAll(world, hostsIn('dc2'))
    startAll(world, [world.add('new', { dc: 'dc1' })])
    world.run(5000)
    removeDatacenter(world, first, 'dc2')
    world.run(10_000)
    const replication = networkTopologyStrategy({ dc1: 4 })
    submitChange(world, world.host(agent), { kind: 'alter', name: 'shop', replication })
    world.run(6 * STREAMING_MS)
    expect(getReplication(first)).toBe('dc1=4')
  },
)

test.each([1, 2])(
  'the record in which %i nodes leave the ring also changes the keyspace',
  (lost) => {
    const { world, hostsIn } = createCluster({ dc1: 2, dc2: lost })
    const second = world.host('n2')
    crashAll(world, hostsIn('dc2'))
    removeDatacenter(world, world.host('n1'), 'dc2')
    const states = new Set<string>()
    world.onStep = () =>
      states.add(`${getRingRecord(second).members.length} ${getReplication(second)}`)
    world.run(3 * STREAMING_MS)
    expect([...states]).toEqual([`${2 + lost} dc1=2,dc2=${lost}`, '2 dc1=2'])
  },
)

test.each([
  { state: 'is streaming', delay: 0, isCancelled: false, replication: 'dc1=2' },
  { state: 'has ended', delay: 3 * STREAMING_MS, isCancelled: false, replication: 'dc1=2' },
  { state: 'is cancelled', delay: 0, isCancelled: true, replication: 'dc1=2,dc2=1' },
])(
  'a datacenter that was stored below level 7 for a removal that $state gives $replication',
  ({ delay, isCancelled, replication }) => {
    const { world, hostsIn } = createCluster({ dc1: 2, dc2: 1 })
    const first = world.host('n1')
    crashAll(world, hostsIn('dc2'))
    submitChange(world, first, {
      kind: 'remove',
      hostIds: [world.host('n3').hostId],
      loseData: true,
    })
    world.until(() => getRingRecord(first).moves.length > 0, DETECTION_MS)
    const { id } = nth(getRingRecord(first).moves, 0)
    world.run(delay)
    world.crash(first)
    first.disk.set(ringKeys.removedDatacenters, Uint8Array.of(1, 3, ...Buffer.from('dc2')))
    startAll(world, [first])
    if (isCancelled) submitChange(world, world.host('n2'), { kind: 'cancel', move: id })
    world.run(3 * STREAMING_MS)
    expect(getReplication(first)).toBe(replication)
    expect(first.disk.has(ringKeys.removedDatacenters)).toBe(false)
  },
)

test('the dry run of a removal with a quorum tells the fate of a joining node', () => {
  const { world, hostsIn } = createCluster({ dc1: 3, dc2: 2 })
  const first = world.host('n1')
  startAll(world, [world.add('new', { dc: 'dc1' })])
  world.until(() => getRingRecord(first).moves.length === 1, DETECTION_MS)
  crashAll(world, hostsIn('dc2'))

  expect(removeDatacenter(world, first, 'dc2')?.preview).toMatchObject({
    recovery: false,
    rolledBack: ['join new'],
    cancelledJoins: [],
  })
  world.run(4 * STREAMING_MS)
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2', 'n3', 'new'])
})
