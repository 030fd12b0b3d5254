/** Every change passes the same checks of racks, dead nodes and disk space. */
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { changeSchemas } from '../../../src/client/api/change-schemas.ts'
import {
  LOAD_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { encodeLoad } from '../../../src/cluster/changes/wire/load-metadata.ts'
import { encodeReplicaState } from '../../../src/reports/replica-state.ts'
import { formatReplicationOption, networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { createVirtualAgentSources, serveNow } from '../../agent/virtual-agent.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const DETECTION_MS = 15_000
const AUTO_REPLACE_MS = 400_000
const GIB = 1024 ** 3

/** @param locations `dc/rack` of n1, n2 and so on */
function createCluster(locations: readonly string[], factors: Readonly<Record<string, number>>) {
  const world = new World({ seed: 1, expect: locations.length, tokens: 4 })
  for (const [index, location] of locations.entries()) {
    const [dc = '', rack = 'r1'] = location.split('/')
    world.add(`n${index + 1}`, { dc, rack })
  }
  for (const host of world.hosts) world.start(host, world.seedsOf(host))
  world.until(() => world.hosts.every((host) => getRingEpoch(host) > 0), 20_000)
  const first = world.host('n1')
  const replication = networkTopologyStrategy(factors)
  submitChange(world, first, { kind: 'create', name: 'shop', replication })
  waitForRingRecord(world, world.hosts, ({ keyspaces }) => keyspaces.length === 1)
  return { world, first, sources: createVirtualAgentSources(world, first) }
}

function crash(world: World, ...names: string[]): void {
  for (const name of names) world.crash(world.host(name))
  world.run(DETECTION_MS)
}

/** Each node reports 30 GiB of rows, and this much space for streaming. */
function publishSpace(world: World, gib: number): void {
  const value = encodeLoad(30 * GIB, undefined, gib * GIB)
  for (const host of world.live)
    world.sendCommand(host, { kind: 'publish', key: LOAD_METADATA_KEY, value })
  world.run(3000)
}

function configure(world: World, settings: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(settings))
    submitChange(world, world.host('n1'), { kind: 'configure', name, value })
  world.run(3000)
}

/** Returns the evidence of the findings about what autoReplace and autoRebalance will do. */
function listPolicyEvidence(world: World, host: VirtualHost): unknown[] {
  return diagnoseAt(world, host)
    .filter(({ code }) => code === 'node.expiring' || code === 'policy.waits')
    .map(({ evidence }) => evidence)
}

const AUTO_REPLACE = { autoReplace: 'true', autoReplaceAfter: '300' }
const FOUR_NODES = ['dc1', 'dc1', 'dc1', 'dc1']

test.each([
  { kind: 'leave', node: 'n4', force: false },
  { kind: 'remove', nodes: ['n4'], acceptDataLoss: false },
  { kind: 'alter', keyspace: 'shop', replication: { dc1: '4' } },
] as const)('a $kind that does not fit on the disks warns, and is accepted', (body) => {
  const { world, sources } = createCluster(FOUR_NODES, { dc1: 3 })
  if (body.kind === 'remove') crash(world, 'n4')
  const request = (dry: boolean) =>
    serveNow(body.kind === 'remove' ? { ...body, nodes: ['n4'], dry } : { ...body, dry }, sources)

  publishSpace(world, 30)
  expect(request(true).body).not.toHaveProperty('warnings')

  publishSpace(world, 1)
  const warning = { code: 'too-little-space', node: 'n1', available: GIB }
  const warnings = expect.arrayContaining([expect.objectContaining(warning)])
  expect(request(true).body).toMatchObject({ verdict: 'done', warnings })
  expect(request(false).body).toMatchObject({ accepted: true, warnings })
})

test('the dry run of a removal streams all that the dead node had, from live replicas', () => {
  const { world, sources } = createCluster([...FOUR_NODES, 'dc1'], { dc1: 3 })
  const preview = (body: Parameters<typeof serveNow>[0]) => {
    const { plan } = v.parse(changeSchemas.preview, serveNow(body, sources).body)
    return assertDefined(plan?.copies[0], 'a plan')
  }
  const leave = { kind: 'leave', node: 'n4', force: false, dry: true } as const
  const whileUp = preview(leave)
  expect(new Set(whileUp.flows.map(({ from }) => from))).toEqual(new Set(['n4']))
  crash(world, 'n4')
  const removal = preview({ kind: 'remove', nodes: ['n4'], acceptDataLoss: false, dry: true })
  const transfers = removal.flows.filter(({ from }) => from !== 'replicas')
  expect(transfers.filter(({ from, to }) => ['n4', 'nobody', to].includes(from))).toEqual([])
  expect(transfers.reduce((sum, { share }) => sum + share, 0)).toBeCloseTo(whileUp.moved)
})

test('an open batch reports a decommission that its dry run refuses, if no join follows', () => {
  const { world, first, sources } = createCluster(FOUR_NODES, { dc1: 3 })
  const request = (node: string, dry: boolean, force = false) =>
    serveNow({ kind: 'leave', node, force, dry }, sources).body
  configure(world, { batchWindow: '20' })
  request('n4', false)
  world.run(3000)
  expect(request('n4', true)).toMatchObject({ verdict: 'done' })
  expect(request('n3', true, true)).toMatchObject({ verdict: 'done' })
  expect(request('n3', true)).toMatchObject({
    verdict: 'refused',
    plan: null,
    steps: [
      { do: 'mend' },
      { argv: ['murmur', 'decommission', 'n3', '--force'] },
      { argv: ['murmur', 'moves'] },
    ],
  })

  expect(request('n3', false)).toMatchObject({ accepted: true })
  world.run(60_000)
  expect(getRingView(first).refused).toMatchObject([{ what: 'leave n3' }])
  expect(getRingRecord(first).members.map(({ name }) => name)).toContain('n3')
  expect(getRingView(first).pendingRequests).toEqual([])
})

test.each([{ node: 'n4' }, { nodes: ['n4'] }])(
  'a decommission of %j warns if the node is down, in its dry run and in its reply',
  (target) => {
    const { world, sources } = createCluster(FOUR_NODES, { dc1: 3 })
    const request = (dry: boolean) =>
      serveNow({ kind: 'leave', ...target, force: false, dry }, sources).body
    expect(request(true)).not.toHaveProperty('warnings')
    crash(world, 'n4')
    const warnings = [{ code: 'node-down', node: 'n4' }]
    expect(request(true)).toMatchObject({ warnings })
    expect(request(false)).toMatchObject({ accepted: true, warnings })
  },
)

test('autoReplace waits while the rows do not fit, and counts down once they do', () => {
  const { world, first } = createCluster(FOUR_NODES, { dc1: 3 })
  configure(world, AUTO_REPLACE)
  publishSpace(world, 1)
  crash(world, 'n4')
  world.run(AUTO_REPLACE_MS)
  expect(getRingRecord(first).members).toHaveLength(4)
  const risks = expect.arrayContaining([expect.objectContaining({ code: 'too-little-space' })])
  expect(listPolicyEvidence(world, first)).toEqual([
    { policy: 'autoReplace', nodes: ['n4'], risks },
  ])

  publishSpace(world, 30)
  world.run(280_000)
  expect(getRingRecord(first).members).toHaveLength(4)
  world.run(AUTO_REPLACE_MS - 280_000)
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2', 'n3'])
})

test('autoRebalance waits while the rows do not fit, and starts once they do', () => {
  const { world, first } = createCluster(FOUR_NODES, { dc1: 1 })
  publishSpace(world, 0)
  configure(world, { rebalancePause: '20', rebalanceAbove: '1.05', rebalanceGain: '0.01' })
  crash(world, 'n4')
  submitChange(world, first, { kind: 'remove', hostIds: [world.host('n4').hostId], loseData: true })
  waitForRingRecord(world, world.live, ({ members }) => members.length === 3)
  const { members } = getRingRecord(first)
  world.run(60_000)
  expect(getRingRecord(first).members).toEqual(members)

  publishSpace(world, 30)
  world.run(40_000)
  expect(getRingRecord(first).members).not.toEqual(members)
})

test('autoReplace keeps a lost rack that the replicas need, and its removal by hand warns', () => {
  const racks = ['dc1/a', 'dc1/a', 'dc1/b', 'dc1/b', 'dc1/c', 'dc1/c']
  const { world, first, sources } = createCluster(racks, { dc1: 3 })
  configure(world, AUTO_REPLACE)
  crash(world, 'n5', 'n6')
  expect(listPolicyEvidence(world, first)).toMatchObject([
    { nodes: expect.arrayContaining(['n5', 'n6']), risks: [{ code: 'too-few-racks' }] },
  ])
  world.run(AUTO_REPLACE_MS)
  expect(getRingRecord(first).members).toHaveLength(6)

  const removal = { nodes: ['n5', 'n6'], acceptDataLoss: false, dry: true }
  expect(serveNow({ kind: 'remove', ...removal }, sources).body).toMatchObject({
    verdict: 'done',
    warnings: [{ code: 'too-few-racks', keyspace: 'shop', dc: 'dc1' }],
  })
})

test.each([
  { first: 'n4', second: 'n7', expiring: ['n4'], held: ['n7'] },
  // The removal of n1 alone would give its ranges to n2.
  { first: 'n1', second: 'n2', expiring: [], held: ['n1', 'n2'] },
])(
  'if $first and later $second fail, the doctor counts down only for what autoReplace then removes',
  ({ first, second, expiring, held }) => {
    const racks = ['dc1/a', 'dc1/a', 'dc1/b', 'dc1/b', 'dc1/c', 'dc1/c', 'dc2/a', 'dc2/b', 'dc2/c']
    const { world } = createCluster(racks, { dc1: 3, dc2: 3 })
    const observer = world.host('n3')
    configure(world, AUTO_REPLACE)
    crash(world, first)
    world.run(100_000)
    crash(world, second)
    const countdowns = expiring.map((node) => ({ node }))
    expect(listPolicyEvidence(world, observer)).toMatchObject([...countdowns, { nodes: held }])
    world.run(AUTO_REPLACE_MS)
    const members = listRingMembers(getRingRecord(observer))
    expect([first, second].filter((name) => !members.includes(name))).toEqual(expiring)
    expect(listPolicyEvidence(world, observer)).toMatchObject([{ nodes: held }])
  },
)

test('autoReplace removes a node from a ring without keyspaces, whatever its rack and the space', () => {
  const { world, first } = createCluster(['dc1/a', 'dc1/b', 'dc1/c'], { dc1: 3 })
  submitChange(world, first, { kind: 'drop', name: 'shop' })
  configure(world, AUTO_REPLACE)
  publishSpace(world, 0)
  crash(world, 'n3')
  expect(listPolicyEvidence(world, first)).toMatchObject([{ node: 'n3' }])
  world.run(AUTO_REPLACE_MS)
  expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2'])
})

test('the dry run of a removal says that it would wait because another replica has lost rows', () => {
  const { world, sources } = createCluster(FOUR_NODES, { dc1: 3 })
  const metadata = [
    { key: STORE_KIND_METADATA_KEY, value: Buffer.from('kv') },
    { key: REPLICA_STATE_METADATA_KEY, value: encodeReplicaState('lost-rows') },
  ]
  for (const entry of metadata) world.sendCommand(world.host('n2'), { kind: 'publish', ...entry })
  crash(world, 'n4')
  const request = (acceptDataLoss: boolean, dry: boolean) =>
    serveNow({ kind: 'remove', nodes: ['n4'], acceptDataLoss, dry }, sources).body
  const argv = ['murmur', 'remove', 'n4', '--accept-data-loss']
  expect(request(false, true)).toMatchObject({
    verdict: 'waits',
    steps: [{ do: 'start', nodes: ['n4'] }, { do: 'reconnect' }, { argv }],
  })
  expect(request(true, true)).toMatchObject({ verdict: 'done' })
  expect(request(false, false)).toMatchObject({ accepted: true, waitsFor: expect.any(String) })
})

const TWO_DATACENTERS = [...Array<string>(6).fill('dc1'), 'dc2', 'dc2', 'dc2']
const DC2 = ['n7', 'n8', 'n9']
const REMOVAL = {
  kind: 'removeDatacenters',
  datacenters: ['dc2'],
  alsoRemove: [],
  acceptDataLoss: true,
  dry: false,
} as const
const WITH_N3 = expect.arrayContaining([
  expect.objectContaining({
    argv: ['murmur', 'datacenter', 'remove', 'dc2', '--accept-data-loss', '--also-remove', 'n3'],
  }),
])

function expectRemovalWithN3({ world, first, sources }: ReturnType<typeof createCluster>): void {
  expect(serveNow({ ...REMOVAL, alsoRemove: ['n3'] }, sources).status).toBe(202)
  world.run(DETECTION_MS)
  const record = getRingRecord(first)
  expect(listRingMembers(record)).toEqual(['n1', 'n2', 'n4', 'n5', 'n6'])
  expect(formatReplicationOption(nth(record.keyspaces, 0).replication)).toBe('dc1=3')
  expect(getRingView(first).pendingRequests).toEqual([])
}

test('a datacenter removal that needs a dead survivor is refused with the command that works', () => {
  const cluster = createCluster(TWO_DATACENTERS, { dc1: 3, dc2: 3 })
  const { world, first, sources } = cluster
  publishSpace(world, 0)
  crash(world, 'n3', ...DC2)
  const { status, body } = serveNow(REMOVAL, sources)
  expect(status).toBe(409)
  expect(body).toMatchObject({ error: { code: 'datacenter.survivors', steps: WITH_N3 } })
  expect(getRingView(first).localRequests).toEqual([])

  const dryRun = serveNow({ ...REMOVAL, alsoRemove: ['n3'], dry: true }, sources)
  const warning = expect.objectContaining({ code: 'too-little-space' })
  expect(dryRun.body).toMatchObject({ warnings: expect.arrayContaining([warning]) })
  expectRemovalWithN3(cluster)
})

test('a datacenter removal that waits for a survivor outlasts a removal of that survivor alone', () => {
  const cluster = createCluster(TWO_DATACENTERS, { dc1: 3, dc2: 3 })
  const { world, first, sources } = cluster
  crash(world, 'n3', ...DC2)
  // As if n3 had died just after the command.
  const hostIds = DC2.map((name) => world.host(name).hostId).sort()
  submitChange(world, first, { kind: 'remove', hostIds, loseData: true, datacenters: ['dc2'] })
  world.run(DETECTION_MS)
  const waiting = diagnoseAt(world, first).find(({ code }) => code === 'intent.waits')
  expect(waiting?.steps).toEqual(WITH_N3)

  const request = (dry: boolean) =>
    serveNow({ kind: 'remove', nodes: ['n3'], acceptDataLoss: false, dry }, sources)
  expect(request(true).body).toMatchObject({ verdict: 'refused', steps: WITH_N3 })
  expect(request(false).body).toMatchObject({ error: { code: 'change.refused', steps: WITH_N3 } })

  // An agent of an earlier version does not see the cycle.
  const n3 = [world.host('n3').hostId]
  submitChange(world, world.host('n2'), { kind: 'remove', hostIds: n3, loseData: false })
  world.run(DETECTION_MS)
  expect(getRingView(first).pendingRequests).toMatchObject([{ change: { hostIds } }])
  expectRemovalWithN3(cluster)
})
