/** The removal of a permanently lost datacenter, with and without a surviving ring quorum. */
import { expect, test } from '@jest/globals'
import { restoreRing } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { removeDatacenter } from '../../../simulations/swarm/ring/datacenter-removal/removal-episode.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { planDatacenterRemoval } from '../../../src/cluster/changes/recovery/datacenter-removal.ts'
import { getKeyspaceLabel } from '../../../src/cluster/record/record.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { ClusterView } from '../../../src/features/kv/core/cluster-view.ts'
import { findRoundRejection } from '../../../src/features/kv/core/repair/round-admission.ts'
import { computeRepairSegments } from '../../../src/features/kv/core/repair/segment.ts'
import { formatReplicationOption, networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { createVirtualAgentSources, serveNow } from '../../agent/virtual-agent.ts'
import { getGossipView, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapDatacenters, type DatacenterCluster } from './datacenter-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import { LockClients } from './lock-clients.ts'
import {
  getRingRecord,
  getRingView,
  healPartition,
  listRingMembers,
  partitionHosts,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const DETECTION_MS = 15_000

function createCluster(sizes: Readonly<Record<string, number>>): DatacenterCluster {
  const cluster = bootstrapDatacenters(sizes)
  const { world } = cluster
  const replication = networkTopologyStrategy(sizes)
  submitChange(world, nth(world.hosts, 0), { kind: 'create', name: 'shop', replication })
  waitForRingRecord(world, world.hosts, ({ keyspaces }) => keyspaces.length === 1)
  return cluster
}

function listFindingCodes({ world }: DatacenterCluster, host: VirtualHost): string[] {
  return diagnose(getGossipView(world, host), getRingView(host), 0).map(({ code }) => code)
}

test.each([
  { sizes: { dc1: 2, dc2: 2 }, after: 'dc1=2', generation: 1 },
  { sizes: { dc1: 2, dc2: 1 }, after: 'dc1=2', generation: 0 },
])('one command removes dc2 of $sizes from the ring and the keyspace', (scenario) => {
  const cluster = createCluster(scenario.sizes)
  const { world, hostsIn } = cluster
  const first = nth(hostsIn('dc1'), 0)
  for (const host of hostsIn('dc2')) world.crash(host)
  world.run(DETECTION_MS)

  removeDatacenter(world, first, 'dc2')
  waitForRingRecord(world, hostsIn('dc1'), ({ keyspaces }) =>
    keyspaces.every(({ replication }) => formatReplicationOption(replication) === scenario.after),
  )
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2'])
  expect(getRingRecord(first).generation).toBe(scenario.generation)
  world.run(3000)
  expect(listFindingCodes(cluster, first)).toEqual([])
})

test.each([0, 4, 6, 8, 10, 12, 20, 50])(
  'a removal that is cancelled %i ms after its proposal changes both the ring and the keyspace, or neither',
  (delay) => {
    const { world, hostsIn } = createCluster({ dc1: 2, dc2: 1 })
    const first = nth(hostsIn('dc1'), 0)
    world.crash(nth(hostsIn('dc2'), 0))
    world.run(DETECTION_MS)
    removeDatacenter(world, first, 'dc2')
    const { id } = nth(getRingView(first).localRequests, 0)
    world.onEvent = ({ event }) => {
      if (event.kind !== 'ring.proposed') return
      world.onEvent = () => undefined
      world.after(delay, () => submitChange(world, first, { kind: 'cancel', move: id }))
    }
    world.run(2 * DETECTION_MS)

    const { members, keyspaces } = getRingRecord(first)
    const replication = formatReplicationOption(nth(keyspaces, 0).replication)
    expect(replication).toBe(members.length === 2 ? 'dc1=2' : 'dc1=2,dc2=1')
  },
)

test('a fenced survivor lends the returning side no quorum, and waits for a survivor that is down', () => {
  const cluster = createCluster({ dc1: 2, dc2: 2 })
  const { world, hostsIn } = cluster
  const first = nth(hostsIn('dc1'), 0)
  const second = nth(hostsIn('dc1'), 1)
  const returning = nth(hostsIn('dc2'), 0)
  const { epoch } = getRingRecord(first)
  partitionHosts(world, hostsIn('dc1'))
  world.run(DETECTION_MS)
  world.crash(second)
  expect(removeDatacenter(world, first, 'dc2')?.preview.recovery).toBe(true)

  world.run(100)
  world.crash(first)
  world.start(first, world.seedsOf(first))
  healPartition(world)
  submitChange(world, returning, { kind: 'configure', name: 'app.side', value: 'lost' })
  const clients = new LockClients(world)
  const request = clients.acquire(first, 'job')
  world.run(DETECTION_MS)
  expect(getRingRecord(returning).epoch).toBe(epoch)
  expect(clients.getFencingToken(request)).toBeUndefined()
  expect(first.node?.isExcluded(returning.hostId)).toBe(true)
  expect(listFindingCodes(cluster, first)).toEqual(['ring.recovering'])

  world.start(second, world.seedsOf(second))
  waitForRingRecord(world, [first, second], ({ members }) => members.length === 2)
  // It may have learned of its removal already, and stopped.
  expect(restoreRing(returning.disk)).toMatchObject({
    ring: { record: { record: { generation: 0 } } },
  })
})

test('without a quorum, a dry run of remove points to the removal of the datacenter, which needs consent', () => {
  const { world, hostsIn } = createCluster({ dc1: 1, dc2: 1 })
  const first = nth(hostsIn('dc1'), 0)
  const sources = createVirtualAgentSources(world, first)
  world.crash(nth(hostsIn('dc2'), 0))
  world.run(DETECTION_MS)

  const argv = ['murmur', 'datacenter', 'remove', 'dc2', '--accept-data-loss']
  const change = { kind: 'remove' as const, nodes: ['n2'], acceptDataLoss: true, dry: true }
  expect(serveNow(change, sources).body).toMatchObject({
    verdict: 'waits',
    plan: null,
    steps: expect.arrayContaining([expect.objectContaining({ argv })]),
  })

  const request = {
    kind: 'removeDatacenters',
    datacenters: ['dc2'],
    alsoRemove: [],
    acceptDataLoss: false,
    dry: false,
  } as const
  expect(serveNow({ ...request, dry: true }, sources).body).toMatchObject({
    recovery: true,
    nodes: ['n2'],
    keyspaces: [{ keyspace: 'shop', after: 'dc1=1', withoutReplica: 0, withoutQuorum: 32 }],
  })
  expect(serveNow(request, sources).status).toBe(409)
  expect(getRingView(first).recovery).toBeUndefined()
  expect(serveNow({ ...request, acceptDataLoss: true }, sources).status).toBe(202)
  waitForRingRecord(world, [first], ({ members }) => members.length === 1)
})

test('doctor advises the keyspace alter that is left after the nodes of a datacenter were removed', () => {
  const { world, hostsIn } = createCluster({ dc1: 2, dc2: 1 })
  const first = nth(hostsIn('dc1'), 0)
  const lost = nth(hostsIn('dc2'), 0)
  world.crash(lost)
  world.run(DETECTION_MS)
  submitChange(world, first, { kind: 'remove', hostIds: [lost.hostId], loseData: true })
  waitForRingRecord(world, hostsIn('dc1'), ({ members }) => members.length === 2)

  const [finding] = diagnose(getGossipView(world, first), getRingView(first), 0)
  expect(finding?.steps[0]).toMatchObject({
    argv: ['murmur', 'keyspace', 'alter', 'shop', '--replication', 'dc1=2'],
  })
})

test.each([
  { dc1: 2, dc2: 2 },
  { dc1: 3, dc2: 2 },
])('doctor reports dc2 of %j as one problem, whose commands resolve it', (sizes) => {
  const { world, hostsIn } = createCluster(sizes)
  const first = nth(hostsIn('dc1'), 0)
  for (const host of hostsIn('dc2')) world.crash(host)
  world.run(DETECTION_MS)

  const findings = diagnoseAt(world, first)
  const [finding, ...others] = findings.filter(({ code }) => code === 'datacenter.down')
  expect(others).toEqual([])
  expect(new Set(findings.map(({ next }) => next)).size).toBe(1)
  expect(finding?.steps.slice(-2)).toMatchObject([
    { argv: ['murmur', 'datacenter', 'remove', 'dc2', '--dry-run'] },
    { argv: ['murmur', 'datacenter', 'remove', 'dc2', '--accept-data-loss'] },
  ])

  removeDatacenter(world, first, 'dc2')
  world.run(DETECTION_MS)
  const remaining = diagnoseAt(world, first).map(({ code }) => code)
  expect(remaining.filter((code) => code.endsWith('.down'))).toEqual([])
})

test('doctor does not report a datacenter as down while one of its members is up', () => {
  const cluster = createCluster({ dc1: 2, dc2: 2 })
  cluster.world.crash(nth(cluster.hostsIn('dc2'), 0))
  cluster.world.run(DETECTION_MS)
  const codes = listFindingCodes(cluster, nth(cluster.hostsIn('dc1'), 0))
  expect(codes.filter((code) => code.endsWith('.down'))).toEqual(['node.down'])
})

test('a removal is rejected unless the datacenter is known and down, and the survivors suffice', () => {
  const { world } = createCluster({ dc1: 2, dc2: 2 })
  const record = getRingRecord(nth(world.hosts, 0))
  const getIds = (names: string): string[] =>
    world.hosts.filter(({ name }) => names.includes(name)).map(({ hostId }) => hostId)
  const plan = (datacenters: string[], up: string, alsoRemove = '') => {
    const result = planDatacenterRemoval(
      { datacenters, alsoRemove: getIds(alsoRemove) },
      {
        record,
        isUp: (hostId) => getIds(up).includes(hostId),
        hasUnusableDisk: () => false,
        fenced: [],
      },
    )
    return result.kind === 'refused' ? result.code : result.lost.length
  }

  expect(plan(['dc2'], 'n1 n2')).toBe(2)
  expect(plan(['dc2', 'dc9'], 'n1 n2')).toBe('datacenter.unknown')
  expect(plan(['dc2'], 'n1 n2 n3')).toBe('datacenter.live')
  expect(plan(['dc2'], 'n1 n2', 'n2')).toBe('datacenter.live')
  expect(plan(['dc1', 'dc2'], '')).toBe('datacenter.last')
  expect(plan(['dc2'], 'n1')).toBe('datacenter.survivors')
  expect(plan(['dc2'], 'n1', 'n2')).toBe(3)
})

test('a fenced survivor rejects the repair rounds and handovers of a lost member', () => {
  const { world, hostsIn } = createCluster({ dc1: 2, dc2: 2 })
  const first = nth(hostsIn('dc1'), 0)
  const second = nth(hostsIn('dc1'), 1)
  for (const host of hostsIn('dc2')) world.crash(host)
  world.run(DETECTION_MS)
  world.crash(second)
  expect(removeDatacenter(world, first, 'dc2')?.preview.recovery).toBe(true)

  const cluster = new ClusterView(assertDefined(first.node, 'a node'), first.hostId, 'dc1')
  const { epoch, keyspaces } = getRingRecord(first)
  const { range } = nth(computeRepairSegments(getRingRecord(first), first.hostId, 1), 0)
  const round = {
    ...{ epoch, to: first.hostId, sessionId: 0, keyspace: getKeyspaceLabel(nth(keyspaces, 0)) },
    ...{ range, writeBarrier: 5, upTo: 5, purgeWatermark: 0 },
    operation: { kind: 'raiseWatermark' },
  } as const
  const isAccepted = ({ hostId }: VirtualHost) => ({
    repair: findRoundRejection({ ...round, leader: hostId }, cluster, 1) === undefined,
    handover: cluster.findHandoverRejection([], { epoch, by: hostId }) === undefined,
  })
  expect(isAccepted(second)).toEqual({ repair: true, handover: true })
  expect(isAccepted(nth(hostsIn('dc2'), 0))).toEqual({ repair: false, handover: false })
})

test('a recovery that waits for a dead survivor completes once that is removed too, and a tie-breaker remains', () => {
  const { world, hostsIn } = createCluster({ dc1: 1, dc2: 3, dc3: 1 })
  const first = nth(hostsIn('dc1'), 0)
  const dead = nth(hostsIn('dc3'), 0)
  const tieBreaker = world.add('tie', { dc: 'dc3', tieBreaker: true })
  world.start(tieBreaker, world.seedsOf(tieBreaker))
  waitForRingRecord(world, world.hosts, ({ members }) => members.length === 6)
  world.run(DETECTION_MS)
  for (const host of hostsIn('dc2')) world.crash(host)
  world.run(DETECTION_MS)
  world.crash(dead)
  const lost = hostsIn('dc2').map(({ hostId }) => hostId)
  world.sendCommand(first, { kind: 'recover', lost, datacenters: ['dc2'] })
  world.run(DETECTION_MS)
  expect(getRingView(first).recovery?.waitingFor).toEqual([dead.hostId])

  const request = {
    kind: 'removeDatacenters',
    datacenters: ['dc2'],
    alsoRemove: ['n5'],
    acceptDataLoss: true,
    dry: false,
  } as const
  const sources = createVirtualAgentSources(world, first)
  expect(serveNow(request, sources).status).toBe(202)
  waitForRingRecord(world, [first, tieBreaker], ({ keyspaces }) =>
    keyspaces.every(({ replication }) => formatReplicationOption(replication) === 'dc1=1'),
  )
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'tie'])
})
