/**
 * Real agents with stores that the test plays: a replica is up only while its store is connected
 * and has the ID that it reported first.
 */
import { afterEach, expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assertDefined } from '../../../../src/base/assert.ts'
import { callAgent, parseApiUrl } from '../../../../src/cli/client/api.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { Client } from '../../../../src/client/index.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'

const { base, agents, start } = setUpAgentFixture({
  api: '127.0.0.1:0',
  externalData: true,
  proposerDelay: 100,
  cleanupDelay: 0,
})
const subscriptions: AbortController[] = []

afterEach(() => {
  for (const subscription of subscriptions.splice(0)) subscription.abort()
})

const urlOf = (agent: Agent): string => parseApiUrl(agent.api)
const getStatus = (agent: Agent) => callAgent(urlOf(agent), 'GET /v1/status', {})
const getDoctor = (agent: Agent) => callAgent(urlOf(agent), 'GET /v1/doctor', {})
const getMoves = (agent: Agent) => callAgent(urlOf(agent), 'GET /v1/moves', {})

async function send(agent: Agent, method: string, path: string, body?: object) {
  const init = { method, ...(body && { body: JSON.stringify(body) }) }
  const response = await fetch(`http://${agent.api}${path}`, init)
  const text = await response.text()
  return { status: response.status, body: (text === '' ? {} : JSON.parse(text)) as unknown }
}

/** Subscribes to the tasks. */
async function connectStore(agent: Agent) {
  const subscription = new AbortController()
  subscriptions.push(subscription)
  const { body } = await fetch(`http://${agent.api}/v1/moves/events`, {
    signal: subscription.signal,
  })
  let received = ''
  const write = (chunk: Uint8Array): void => void (received += Buffer.from(chunk).toString())
  const ended = assertDefined(body ?? undefined, 'a stream')
    .pipeTo(new WritableStream({ write }))
    .catch(() => undefined)
  return { disconnect: () => subscription.abort(), ended, getReceived: () => received }
}

/** Reports the agent's current epoch. Repeats while the agent cannot take any epoch yet. */
async function report(agent: Agent, fields: object = {}) {
  let response = { status: 0, body: {} as unknown }
  await until(async () => {
    const { epoch } = await getMoves(agent)
    if (epoch === null) return false
    response = await send(agent, 'PUT', '/v1/store', { epoch, id: agent.name, ...fields })
    return !JSON.stringify(response.body).includes('"epoch.other"')
  })
  return response
}

/** Reports each epoch until the test ends, so that movements advance. */
function keepReporting(agent: Agent): void {
  const subscription = new AbortController()
  subscriptions.push(subscription)
  const follow = async (): Promise<void> => {
    for await (const { epoch } of new Client({ agents: agent.api }).watch(subscription))
      await send(agent, 'PUT', '/v1/store', { epoch, id: agent.name })
  }
  follow().catch((error: unknown) => {
    if (!subscription.signal.aborted) throw error
  })
}

async function startNode(name: string, expected = 3): Promise<Agent> {
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  const agent = await start(name, { seeds, expect: expected })
  await agent.ready
  return agent
}

async function startRing() {
  const nodes = [await startNode('n1'), await startNode('n2'), await startNode('n3')] as const
  const isSettled = async (): Promise<boolean> =>
    (await Promise.all(nodes.map(getStatus))).every(
      ({ settled, epoch }) => settled && epoch !== null,
    )
  await until(isSettled)
  const keyspace = { kind: 'create', keyspace: 'shop', replication: { dc1: 3 } }
  expect((await send(nodes[0], 'POST', '/v1/changes', keyspace)).status).toBe(202)
  await until(async () => (await getDoctor(nodes[0])).ranges !== null)
  await until(isSettled)
  return nodes
}

const about = (code: string, ...nodes: string[]): string[] => nodes.map((node) => `${code} ${node}`)

/** Waits until the findings about the stores' connections, as `code node`, are exactly these. */
async function untilStoreFindings(agent: Agent, expected: readonly string[]): Promise<void> {
  await until(async () => {
    const { findings } = await getDoctor(agent)
    const found = findings.flatMap(({ code, node }) =>
      code.startsWith('store.') && code !== 'store.no-repair' ? `${code} ${node}` : [],
    )
    return found.sort().join() === expected.join()
  }, `the findings ${expected.join()}`)
}

async function runCommand(agent: Agent, ...args: string[]) {
  const context = new FakeContext()
  const code = await runCli([...args, '--api', agent.api], context)
  return { code, out: context.out.text }
}

test('stores that take no part in repair are named by repair status and doctor, and repair now fails', async () => {
  const nodes = await startRing()
  const [n1] = nodes
  await Promise.all(nodes.map(connectStore))
  for (const node of nodes) await report(node)
  const getRepair = () => callAgent(urlOf(n1), 'GET /v1/repair', {})
  await until(async () => (await getRepair()).externalStores?.withoutRepair.length === 3)
  expect((await getDoctor(n1)).findings).toContainEqual(
    expect.objectContaining({ code: 'store.no-repair', evidence: { nodes: ['n1', 'n2', 'n3'] } }),
  )
  expect((await runCommand(n1, 'repair', 'status')).out).toContain('n1, n2, n3')
  expect(await send(n1, 'POST', '/v1/repair', {})).toMatchObject({
    status: 409,
    body: { error: { code: 'repair.none' } },
  })

  const subscription = new AbortController()
  subscriptions.push(subscription)
  await fetch(`http://${n1.api}/v1/moves/events?repair=true`, { signal: subscription.signal })
  await until(async () => (await getRepair()).externalStores?.withoutRepair.length === 2)
  expect((await send(n1, 'POST', '/v1/repair', {})).body).toEqual({
    told: ['n1'],
    silent: [],
    withoutRepair: expect.arrayContaining(['n2', 'n3']),
  })
})

test('a replica counts as down in every report until its store has reported, and while it is disconnected', async () => {
  const nodes = await startRing()
  const [n1, n2, n3] = nodes
  const stores = await Promise.all(nodes.map(connectStore))
  expect((await report(n1, { id: undefined })).status).toBe(400)
  await untilStoreFindings(n1, about('store.down', 'n1', 'n2', 'n3'))
  expect((await getStatus(n1)).nodes.find(({ name }) => name === 'n1')?.store?.state).toBe('down')
  for (const node of nodes) expect((await report(node)).status).toBe(204)
  await untilStoreFindings(n1, [])
  expect(await getDoctor(n1)).toMatchObject({ mayFail: 1, ranges: { underReplicated: 0 } })

  for (const store of stores.slice(1)) store.disconnect()
  await untilStoreFindings(n1, about('store.down', 'n2', 'n3'))
  const doctor = await getDoctor(n1)
  expect(doctor).toMatchObject({ well: false, mayFail: 0, ranges: { total: 48, unavailable: 48 } })
  expect(doctor.findings).toContainEqual(
    expect.objectContaining({
      code: 'ranges.unavailable',
      evidence: expect.objectContaining({
        down: [],
        rejectingWrites: [],
        storesDown: expect.arrayContaining(['n2', 'n3']),
      }),
    }),
  )
  expect(await send(n1, 'GET', '/v1/drain')).toMatchObject({
    status: 503,
    body: {
      reasons: expect.arrayContaining([expect.objectContaining({ code: 'rows.unavailable' })]),
    },
  })
  const states = (await getStatus(n1)).nodes.map(
    (it) => `${it.name} ${it.liveness} ${it.store?.state}`,
  )
  expect(states.sort()).toEqual(['n1 up up', 'n2 up down', 'n3 up down'])
  expect((await runCommand(n1, 'status')).out).toMatch(/: 1 up, 2 .*\(n2, n3\)/)
  const metrics = await (await fetch(`http://${n1.api}/metrics`)).text()
  expect(metrics).toContain('murmur_stores{state="down"} 2')
  expect(metrics).toContain('murmur_stores{state="up"} 1')
  // A store may wait for its agent to be ready, so the agent must not wait for the store.
  expect((await send(n2, 'GET', '/readyz')).status).toBe(200)
  expect((await runCommand(n2, 'health')).code).toBe(0)

  await Promise.all([n2, n3].map(connectStore))
  await untilStoreFindings(n1, [])
  expect(await getDoctor(n1)).toMatchObject({ mayFail: 1, ranges: { underReplicated: 0 } })
  await send(n3, 'DELETE', '/v1/store')
  await untilStoreFindings(n1, about('store.down', 'n3'))
})

test('routes and tasks carry addresses, sizes reach status and dry runs, and a movement names the stores that it waits for', async () => {
  const nodes = await startRing()
  const [n1, n2] = nodes
  const stores = await Promise.all(nodes.map(connectStore))
  for (const node of nodes) await report(node, { address: `${node.name}:9000`, bytes: 6_000_000 })
  // Gossip carries a store's size and its state separately.
  await until(async () =>
    (await getStatus(n1)).nodes.every(
      ({ load, store }) => load === 6_000_000 && store?.state === 'up',
    ),
  )
  const { writers = [] } = await callAgent(urlOf(n1), 'GET /v1/ranges', { keyspace: 'shop' })
  expect(writers).toHaveLength(3)
  for (const { name, store } of writers)
    expect(store).toEqual({ state: 'up', address: `${name}:9000` })

  nodes.forEach(keepReporting)
  const n4 = await startNode('n4', 0)
  const getWait = async (): Promise<string> => (await getMoves(n1)).moves[0]?.waitsFor ?? ''
  await until(async () => /streaming; .*n4/.test(await getWait()))
  const joiningStore = await connectStore(n4)
  keepReporting(n4)
  await until(() => joiningStore.getReceived().includes('event: copy'))
  const peers = (await getMoves(n4)).mine.flatMap(({ tasks }) =>
    tasks.flatMap(({ source, others }) => [source ?? [], others].flat()),
  )
  await until(async () => !(await getWait()).includes(';'))
  expect(new Set(peers.map(({ name, store }) => `${name} ${store?.address}`))).toEqual(
    new Set(['n1 n1:9000', 'n2 n2:9000', 'n3 n3:9000']),
  )
  stores[nodes.indexOf(n2)]?.disconnect()
  await until(async () => /streaming; .*n2/.test(await getWait()))
  const { findings } = await getDoctor(n1)
  expect(findings.find(({ code }) => code === 'movement.waits')?.steps?.[0]).toMatchObject({
    do: 'mend',
    how: expect.stringContaining('n2'),
  })

  await send(n4, 'POST', `/v1/moves/${(await getMoves(n1)).moves[0]?.id}/copied`)
  await report(n4, { bytes: 6_000_000 })
  await until(async () => {
    const status = await getStatus(n1)
    return status.settled && status.nodes.every(({ load }) => load === 6_000_000)
  })
  const leave = { kind: 'leave', node: 'n4', dry: true }
  expect((await send(n1, 'POST', '/v1/changes', leave)).body).toMatchObject({
    plan: { bytes: expect.closeTo(6_000_000, -6) },
  })
})

test('a store with another ID is rejected, with the advice to replace the node', async () => {
  const nodes = await startRing()
  const [n1, n2] = nodes
  const [, store] = await Promise.all(nodes.map(connectStore))
  for (const node of nodes) await report(node, { id: node.name, address: `${node.name}:9000` })
  await untilStoreFindings(n1, [])
  await untilStoreFindings(n2, [])

  const replaceStep = expect.objectContaining({ do: 'replace', node: 'n2' })
  const error = { code: 'store.changed', steps: expect.arrayContaining([replaceStep]) }
  const rejection = { status: 409, body: { error } }
  expect(await report(n2, { id: 'empty', address: 'elsewhere:1', bytes: 0 })).toMatchObject(
    rejection,
  )
  await store?.ended
  const rejectedStore = await connectStore(n2)
  for (const path of ['/v1/moves/any/copied', '/v1/drops/1/dropped'])
    expect(await send(n2, 'POST', path)).toMatchObject(rejection)
  await untilStoreFindings(n1, about('store.changed', 'n2'))
  expect(await getDoctor(n1)).toMatchObject({ well: false, ranges: { underReplicated: 48 } })
  expect((await getStatus(n1)).nodes.find(({ name }) => name === 'n2')).toMatchObject({
    load: null,
    store: { state: 'rejected', address: 'n2:9000' },
  })

  expect((await report(n2, { id: 'n2' })).status).toBe(204)
  await rejectedStore.ended
  expect(rejectedStore.getReceived()).not.toContain('event:')
  await connectStore(n2)
  await untilStoreFindings(n1, [])
})

test('the ID and the address of a store survive a restart of its agent', async () => {
  const first = await startNode('n1', 1)
  expect((await report(first, { id: 'a', address: 'n1:9000' })).status).toBe(204)
  await send(first, 'DELETE', '/v1/store')
  await agents.pop()?.stop('now')
  const second = await startNode('n1', 1)
  expect((await getStatus(second)).nodes[0]?.store).toEqual({ state: 'down', address: 'n1:9000' })
  expect((await report(second, { id: 'b' })).body).toMatchObject({
    error: { code: 'store.changed' },
  })
  expect((await report(second, { id: 'a' })).status).toBe(204)
  for (const fields of [{ id: '' }, { address: 'x'.repeat(256) }, { bytes: -1 }, { bytes: 0.5 }])
    expect((await report(second, fields)).body).toMatchObject({
      error: { code: 'store.malformed' },
    })

  await agents.pop()?.stop('now')
  writeFileSync(join(base, 'n1', 'store.json'), '{"id":')
  await expect(startNode('n1', 1)).rejects.toMatchObject({ code: 'data.damaged' })
})

test('stores that confirm the rounds of repair are all told to raise their floors', async () => {
  const nodes = await startRing()
  const subscription = new AbortController()
  subscriptions.push(subscription)
  const raised = new Set<string>()
  const following = nodes.map(async (agent) => {
    const client = new Client({ agents: agent.api })
    await report(agent)
    for await (const task of client.dataPlaneTasks({ signal: subscription.signal, repair: true })) {
      if (task.kind === 'drop') await send(agent, 'POST', `/v1/drops/${task.epoch}/dropped`)
      if (task.kind === 'raise') raised.add(agent.name)
      if (task.kind !== 'promise') continue
      const reached = task.replicas.map(({ hostId }) => hostId)
      await send(agent, 'POST', `/v1/repair/${task.round}/compared`, { reached })
    }
  })
  await until(() => raised.size === nodes.length)
  subscription.abort()
  await Promise.all(following)
  expect([...raised].sort()).toEqual(['n1', 'n2', 'n3'])
})
