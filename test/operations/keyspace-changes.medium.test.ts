/** A keyspace change loses no rows or replicas that the operator has not given up. */
import { expect, jest, test } from '@jest/globals'
import * as v from 'valibot'
import { serveChange } from '../../src/agent/api/changes.ts'
import type { HttpResponse } from '../../src/agent/api/http-response.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { readClusterState } from '../../src/agent/operator/operator-sources.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { LOAD_METADATA_KEY, STORE_KIND_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { formatBytes } from '../../src/base/text/quantity.ts'
import { formatDryRun } from '../../src/cli/layout/changes.ts'
import { getResponseSchema } from '../../src/client/api/route-types.ts'
import { MAX_REQUESTS_PER_NODE, type RingChange } from '../../src/cluster/change-request.ts'
import { encodeLoad, hashKeyspace } from '../../src/cluster/changes/wire/load-metadata.ts'
import { findKeyspace } from '../../src/cluster/keyspace.ts'
import { listDropEpochs } from '../../src/cluster/plan/supersession.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord } from '../../src/cluster/record/record-codec.ts'
import { ANY_KEYSPACE } from '../../src/cluster/record/record.ts'
import { decide } from '../../src/operations/decide.ts'
import type { OperatorRequest } from '../../src/operations/request.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { AssembledCluster } from '../agent/assembled-cluster.ts'

const DROP = { kind: 'drop', keyspace: 'shop' } as const
const UNREACHED = { status: 409, body: { error: { code: 'keyspace.drop-unreached' } } }
const create = (dc1: number) =>
  ({ kind: 'create', keyspace: 'shop', replication: { dc1 } }) as const

/** Forms a ring of n1 to n3 that stores rows, and has the keyspace `shop`. */
async function createRing(
  replication: Record<string, number>,
  settings = {},
  { storeKind = 'kv', tieBreaker = '' } = {},
) {
  // A tie-breaker joins after the bootstrap.
  const cluster = new AssembledCluster(tieBreaker === '' ? 3 : 2)
  const { world } = cluster
  for (const name of ['n1', 'n2', 'n3'])
    world.add(name, {
      dc: name === 'n3' && 'dc2' in replication ? 'dc2' : 'dc1',
      tieBreaker: name === tieBreaker,
    })
  const start = (name: string, own = settings): void => {
    const agent = cluster.start(name, own)
    agent.call(() => agent.publish(STORE_KIND_METADATA_KEY, Buffer.from(storeKind)))
  }
  const send = async (request: OperatorRequest, at = 'n1'): Promise<HttpResponse | undefined> => {
    const agent = cluster.agent(at)
    let response: HttpResponse | undefined
    void agent.call(() => serveChange(request, agent.sources)).then((each) => (response = each))
    await cluster.waitFor(() => response !== undefined)
    return response
  }
  const getRecord = (at = 'n1') => assertDefined(cluster.agent(at).node.record, 'a record')
  const findShop = (at = 'n1') => findKeyspace(getRecord(at).record, 'shop')
  const isolate = (name: string): void => {
    world.network.passes = (from, to) => (from.name === name) === (to.name === name)
  }
  const heal = (): void => {
    world.network.passes = () => true
  }
  for (const { name } of world.hosts) start(name)
  await cluster.waitForRing(3)
  await send({ kind: 'create', keyspace: 'shop', replication })
  await world.runAsync(10_000)
  return { cluster, world, start, send, getRecord, findShop, isolate, heal }
}

test.each([0, 500, 2000, 20_000])(
  'a name is not reused until a member that was cut off %i ms before the drop has applied it',
  async (delay) => {
    const { world, send, findShop, isolate, heal } = await createRing({ dc1: 1 })
    isolate('n3')
    await world.runAsync(delay)
    await send({ ...DROP, acceptDataLoss: true })
    expect([findShop(), findShop('n3')?.name]).toEqual([undefined, 'shop'])
    expect(await send(create(3))).toMatchObject(UNREACHED)
    expect(await send({ ...create(1), keyspace: 'other' })).toMatchObject({ status: 202 })
    heal()
    await world.runAsync(30_000)
    expect(await send(create(1))).toMatchObject({ status: 202 })
  },
)

test.each([
  { replicas: 3, historyEpochs: 256, acceptDataLoss: false, status: 202 },
  { replicas: 3, historyEpochs: 1, acceptDataLoss: false, status: 202 },
  { replicas: 1, historyEpochs: 1, acceptDataLoss: false, status: 409 },
  { replicas: 1, historyEpochs: 256, acceptDataLoss: true, status: 202 },
])(
  'the reuse of a name beside one member that is down: %j',
  async ({ replicas, historyEpochs, acceptDataLoss, status }) => {
    const { world, send } = await createRing(
      { dc1: replicas },
      { ring: configurationOf({ historyEpochs }).ring },
    )
    world.crash(world.host('n3'))
    await send(DROP)
    expect(await send({ ...create(1), acceptDataLoss })).toMatchObject({ status })
  },
)

test.each([{ storeKind: '' }, { tieBreaker: 'n3' }])(
  'a member without rows holds up no create, even without the history: %j',
  async (nodes) => {
    const ring = configurationOf({ historyEpochs: 1 }).ring
    const { world, send } = await createRing({ dc1: 1 }, { ring }, nodes)
    world.crash(world.host('n3'))
    await send(DROP)
    expect(await send(create(1))).toMatchObject({ status: 202 })
  },
)

test('the repeat of a create needs no override, whether that is pending or done', async () => {
  const { cluster, world, send, findShop } = await createRing({ dc1: 1 })
  world.crash(world.host('n3'))
  await send(DROP)
  await send({ ...create(1), acceptDataLoss: true })
  expect(findShop()).toBeUndefined()
  expect(await send(create(1))).toMatchObject({ status: 202 })
  await cluster.waitFor(() => findShop() !== undefined)
  await world.runAsync(5000)
  expect(await send({ ...create(1), dry: true })).toMatchObject({ body: { verdict: 'void' } })
})

test('a command that is refused after its wait for the drop leaves a warning', async () => {
  const { cluster, world, findShop, isolate } = await createRing({ dc1: 1 })
  const agent = cluster.agent('n1')
  const submit = (change: RingChange) => agent.call(() => agent.command({ kind: 'intend', change }))
  submit({ kind: 'drop', name: 'shop' })
  await world.runAsyncUntil(() => findShop() === undefined, 10_000, 1)
  isolate('n1')
  const warn = jest.spyOn(agent, 'warn')
  const replication = networkTopologyStrategy({ dc1: 1 })
  expect(submit({ kind: 'create', name: 'shop', replication })).toBeUndefined()
  await cluster.waitFor(() => warn.mock.calls.length > 0)
  expect(findShop()).toBeUndefined()
})

const SHORT_HISTORY = { ring: configurationOf({ historyEpochs: 1 }).ring }

/** Decides requests while n3 is cut off, until the record lists none of the earlier decisions. */
async function forgetDecisions({
  cluster,
  world,
  getRecord,
}: Awaited<ReturnType<typeof createRing>>) {
  const { sources } = cluster.agent('n1')
  const { epoch } = getRecord().record
  while (getRecord().record.horizon <= epoch) {
    for (let i = 0; i < MAX_REQUESTS_PER_NODE; i++) {
      const change = { kind: 'configure', name: `app.${i}`, value: `${world.now}` } as const
      world.sendCommand(world.host('n1'), { kind: 'intend', change })
    }
    await cluster.waitFor(() => sources.ring().pendingRequests.length === 0)
  }
  expect(listDropEpochs(getRecord().record, 'shop')).toEqual([])
  await cluster.waitFor(() => cluster.member('n3').liveness === 'down')
}

/** Drops `shop` while n3 is cut off, and then decides requests until only the list of drops names it. */
async function dropAndForget(replicas: number, featureLevel = MAX_FEATURE_LEVEL) {
  const ring = await createRing({ dc1: replicas }, { ...SHORT_HISTORY, featureLevel })
  ring.isolate('n3')
  await ring.send({ ...DROP, acceptDataLoss: true })
  await forgetDecisions(ring)
  return ring
}

test.each([
  { drop: 'applied', response: { status: 202 } },
  { drop: 'missed', response: UNREACHED },
])(
  'a member that has missed the upgrade holds up a name only if it may lack a drop: $drop',
  async ({ drop, response }) => {
    const previous = { ...SHORT_HISTORY, featureLevel: BASE_FEATURE_LEVEL }
    const ring = await createRing({ dc1: 1 }, previous)
    const { cluster, world, send, getRecord, isolate } = ring
    if (drop === 'applied') await send(DROP)
    for (const host of world.hosts) {
      world.crash(host)
      ring.start(host.name, SHORT_HISTORY)
      await world.runAsync(10_000)
    }
    isolate('n3')
    if (drop === 'missed') await send({ ...DROP, acceptDataLoss: true })
    await send({ kind: 'upgrade', features: MAX_FEATURE_LEVEL })
    await cluster.waitFor(() => getRecord().record.features === MAX_FEATURE_LEVEL)
    await forgetDecisions(ring)
    expect(await send(create(3))).toMatchObject(response)
  },
)

test('a member that has missed any number of changes holds up only the name that it may serve, until it returns', async () => {
  const { world, send, heal } = await dropAndForget(1)
  for (const replicas of [1, 3]) {
    expect(await send(create(replicas))).toMatchObject(UNREACHED)
    const other = { ...create(replicas), keyspace: `other${replicas}` }
    expect(await send(other)).toMatchObject({ status: 202 })
  }
  heal()
  await world.runAsync(60_000)
  expect(await send(create(3))).toMatchObject({ status: 202 })
})

test('one replica of three holds up no name, however old the drop is', async () => {
  const { send } = await dropAndForget(3)
  expect(await send(create(1))).toMatchObject({ status: 202 })
})

test('at the previous level, a forgotten keyspace is taken to have had the new replication', async () => {
  const { send, getRecord } = await dropAndForget(1, BASE_FEATURE_LEVEL)
  expect(getRecord().record.drops).toBeUndefined()
  expect(await send(create(1))).toMatchObject(UNREACHED)
  expect(await send({ ...create(3), keyspace: 'other' })).toMatchObject({ status: 202 })
})

test('a member that may lack a drop without a name holds up every name', async () => {
  const { cluster, getRecord } = await dropAndForget(1)
  const { record } = getRecord()
  const drops = assertDefined(record.drops, 'drops').map((it) => ({ ...it, name: ANY_KEYSPACE }))
  const current = encodeRecord({ ...record, drops })
  const state = { ...readClusterState(cluster.agent('n1').sources), current }
  expect(decide({ ...create(3), keyspace: 'other' }, state)).toMatchObject(UNREACHED.body.error)
})

test('a member that had applied the drop holds up no create, even after a restart of all others', async () => {
  const { world, start, send } = await createRing({ dc1: 1 })
  await send(DROP)
  await world.runAsync(5000)
  for (const host of world.hosts) world.crash(host)
  for (const name of ['n1', 'n2']) start(name)
  await world.runAsync(30_000)
  expect(await send(create(1))).toMatchObject({ status: 202 })
})

test.each(['the API', 'a command'])(
  'on a healthy ring, %s creates a keyspace right after its drop',
  async (entrance) => {
    const { cluster, world, send, findShop } = await createRing({ dc1: 1 })
    const agent = cluster.agent('n1')
    agent.call(() => agent.command({ kind: 'intend', change: { kind: 'drop', name: 'shop' } }))
    await world.runAsyncUntil(() => findShop() === undefined, 10_000, 1)
    expect(decide(create(1), readClusterState(agent.sources))).toMatchObject({ isTransient: true })
    const change = {
      kind: 'create',
      name: 'shop',
      replication: networkTopologyStrategy({ dc1: 1 }),
    } as const
    if (entrance === 'the API') await send(create(1))
    else agent.call(() => agent.command({ kind: 'intend', change }))
    await cluster.waitFor(() => findShop() !== undefined)
  },
)

test('a change is submitted only at the record of its preview, which a repeat need not name anew', async () => {
  const { world, send, getRecord, findShop } = await createRing({ dc1: 3 })
  const ifRecord = getRecord().digest
  expect(await send({ ...DROP, dry: true })).toMatchObject({
    body: { digest: ifRecord, deletes: { bytes: null } },
  })
  expect(await send({ ...DROP, ifRecord })).toMatchObject({ status: 202 })
  expect(await send({ ...DROP, ifRecord, ifNeeded: true })).toMatchObject({
    body: { changed: false },
  })
  await send(create(3))
  await world.runAsync(5000)
  expect(await send({ ...DROP, ifRecord })).toMatchObject({
    body: { error: { code: 'change.outdated' } },
  })
  expect(findShop()).toBeDefined()
})

test("a drop's preview sums the keyspace's size over the members that report it", async () => {
  const { cluster, world, send, getRecord } = await createRing({ dc1: 3 })
  const shop = hashKeyspace(assertDefined(getRecord().record.keyspaces[0], 'the keyspace'))
  const previewAfterReport = async (name: string, bytes: number) => {
    const agent = cluster.agent(name)
    const load = encodeLoad(9000, new Map([[shop, bytes]]))
    agent.call(() => agent.publish(LOAD_METADATA_KEY, load))
    await world.runAsync(5000)
    return (await send({ ...DROP, dry: true }))?.body
  }
  expect(await previewAfterReport('n1', 100)).toHaveProperty('deletes', {
    bytes: 100,
    partial: true,
  })
  await previewAfterReport('n2', 200)
  const preview = await previewAfterReport('n3', 400)
  expect(preview).toHaveProperty('deletes', { bytes: 700 })
  const lines = formatDryRun(v.parse(getResponseSchema('POST /v1/changes'), preview))
  expect(lines.join()).toContain(formatBytes(700))
})

test('an agent that is behind does not take its own record for the current one', async () => {
  const { cluster, send, getRecord, isolate, heal } = await createRing({ dc1: 3 })
  const ifRecord = getRecord().digest
  const change = { kind: 'configure', name: 'app.color' } as const
  isolate('n3')
  await send({ ...change, value: 'red' })
  await cluster.waitFor(() => getRecord().digest !== ifRecord)
  heal()
  expect(getRecord('n3').digest).toBe(ifRecord)
  expect(await send({ ...change, value: 'blue', ifRecord }, 'n3')).toMatchObject({ status: 409 })
})

test('a change that has to wait for a quorum is accepted at the record of its preview', async () => {
  const { cluster, world, send, getRecord } = await createRing({ dc1: 3 })
  for (const name of ['n2', 'n3']) world.crash(world.host(name))
  await cluster.waitFor(() => ['n2', 'n3'].every((it) => cluster.member(it).liveness === 'down'))
  const ifRecord = getRecord().digest
  const response = await send({ kind: 'configure', name: 'app.color', value: 'red', ifRecord })
  expect(response).toMatchObject({ status: 202, body: { waitsFor: expect.any(String) } })
})

test('an alter must name the datacenters of a simple strategy, and of a pending or running alter', async () => {
  const { cluster, send, getRecord } = await createRing({ dc1: 1, dc2: 0 })
  const alter = { kind: 'alter', keyspace: 'shop', replication: { dc1: 2 } } as const
  const preview = (keyspace = 'shop') => send({ ...alter, keyspace, dry: true })
  const omitted = { body: { code: 'keyspace.datacenter-omitted' } }
  await send({ kind: 'create', keyspace: 'simple', replication: { replication_factor: 1 } })
  await cluster.waitFor(() => findKeyspace(getRecord().record, 'simple') !== undefined)
  expect(await preview('simple')).toMatchObject(omitted)
  expect(await preview()).toMatchObject({ body: { verdict: 'done' } })
  await send({ ...alter, replication: { dc1: 1, dc2: 1 } })
  expect(getRecord().record.moves).toEqual([])
  expect(await preview()).toMatchObject(omitted)
  await cluster.waitFor(() => getRecord().record.moves.length > 0)
  expect(await preview()).toMatchObject(omitted)
})

test.each([
  [{ dc1: 2 }, 'keyspace.datacenter-omitted'],
  [{ dc1: 2, dc2: 0 }, 'alter.started'],
  [{ dc1: 2, dc2: 1 }, 'alter.started'],
  [{ replication_factor: 2 }, 'alter.started'],
  [{ dc1: 2, DC2: 1 }, 'keyspace.unknown-dc'],
])('an alter from dc1=1,dc2=1 to %j gets %s', async (replication, code) => {
  const { send } = await createRing({ dc1: 1, dc2: 1 })
  const preview = await send({ kind: 'alter', keyspace: 'shop', replication, dry: true })
  expect(preview).toMatchObject({ body: { code } })
})

test('each advised alter states the factor 0, which is not stored', async () => {
  const { cluster, send, getRecord } = await createRing({ dc1: 1, dc2: 1 })
  const argv = ['murmur', 'keyspace', 'alter', 'shop', '--replication', 'dc1=2,dc2=0']
  const steps = expect.arrayContaining([expect.objectContaining({ argv })])
  for (const kind of ['create', 'alter'] as const)
    expect(await send({ ...create(2), kind })).toMatchObject({ body: { error: { steps } } })
  const alter = { kind: 'alter', keyspace: 'shop', replication: { dc1: 2, dc2: 0 } } as const
  await send(alter)
  await cluster.waitFor(() => getRecord().record.moves.length > 0)
  expect(getRecord().record.moves[0]?.alters?.replication).toEqual(
    networkTopologyStrategy({ dc1: 2 }),
  )
  expect(await send({ ...alter, ifNeeded: true })).toMatchObject({ body: { changed: false } })
})
