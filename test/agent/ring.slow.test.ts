/**
 * End-to-end tests of the ring over real sockets and disks, driven through the HTTP API: bootstrap,
 * join, decommission, settings and watches.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { until } from '../harness/until.ts'

let base = ''
/** The agents to stop after each test. */
let agents: Agent[] = []

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-ring-'))
  agents = []
})

afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  await rm(base, { recursive: true, force: true })
})

async function startAgent(
  name: string,
  expect: number,
  overrides: Readonly<Record<string, number | string>> = {},
): Promise<Agent> {
  const defaults = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
  const agent = await runAgent(
    configurationOf({ ...defaults, ...timing, ...overrides, seeds, expect }),
  )
  agents.push(agent)
  await agent.ready
  return agent
}

function describeMembers(agent: Agent): string {
  const { nodes, epoch } = agent.node.status(agent.now())
  const members = nodes.filter(({ state }) => epoch !== null && state !== 'left')
  return members
    .map(({ name, state }) => `${name} ${state}`)
    .sort()
    .join(', ')
}

async function postChange(agent: Agent, body: unknown): Promise<{ status: number; body: unknown }> {
  const init = { method: 'POST', body: JSON.stringify(body) }
  const response = await fetch(`http://${agent.api}/v1/changes`, init)
  return { status: response.status, body: await response.json() }
}

test('three agents bootstrap a ring, a fourth joins, and one is decommissioned', async () => {
  const first = await startAgent('n1', 3)
  await startAgent('n2', 3)
  await startAgent('n3', 3)
  await until(() =>
    agents.every((agent) => describeMembers(agent) === 'n1 normal, n2 normal, n3 normal'),
  )
  const createKeyspace = { kind: 'create', keyspace: 'shop', replication: { dc1: 3 } }
  expect((await postChange(first, createKeyspace)).status).toBe(202)
  await until(() => agents.every(({ node }) => node.status(0).epoch === 2))

  const leave = { kind: 'leave', node: 'n3' }
  expect(await postChange(first, leave)).toMatchObject({
    status: 409,
    body: {
      error: { code: 'change.refused', message: expect.stringContaining('replication factor 3') },
    },
  })

  const remove = { kind: 'remove', nodes: ['n2'] }
  expect(await postChange(first, remove)).toMatchObject({
    status: 409,
    body: { error: { message: expect.stringContaining('n2 is up'), next: expect.anything() } },
  })

  await startAgent('n4', 3)
  const fourMembers = 'n1 normal, n2 normal, n3 normal, n4 normal'
  await until(() => agents.every((agent) => describeMembers(agent) === fourMembers))

  // Each of the two could leave, but not both, so neither is requested.
  expect(await postChange(first, { kind: 'leave', nodes: ['n3', 'n4'] })).toMatchObject({
    status: 409,
    body: { error: { code: 'change.refused', next: expect.stringContaining('n3 n4 --force') } },
  })
  expect((await postChange(first, { ...leave, nodes: ['n4'] })).status).toBe(400)
  const both = { kind: 'leave', nodes: ['n3', 'n4'], force: true, dry: true }
  expect(await postChange(first, both)).toMatchObject({
    status: 200,
    body: { verdict: 'done', plan: { commits: 3 } },
  })

  expect(await postChange(first, { ...leave, dry: true })).toMatchObject({
    status: 200,
    body: { verdict: 'done', plan: { commits: 3, copies: [{ keyspace: 'shop' }] } },
  })
  expect((await postChange(first, leave)).status).toBe(202)
  const [n1, n2, n3, n4] = agents
  await n3?.ended
  const remaining = [n1, n2, n4].flatMap((agent) => agent ?? [])
  await until(() =>
    remaining.every((agent) => describeMembers(agent) === 'n1 normal, n2 normal, n4 normal'),
  )

  const clusterResponse = await fetch(`http://${first.api}/v1/cluster`)
  expect(await clusterResponse.json()).toMatchObject({
    members: 3,
    banned: [{ name: 'n3', as: 'left' }],
    keyspaces: [{ name: 'shop', replication: 'NetworkTopologyStrategy {dc1=3}' }],
  })
  const fetchDoctorText = async (): Promise<string> =>
    (await fetch(`http://${first.api}/v1/doctor`)).text()
  await until(async () => {
    const { well, findings } = JSON.parse(await fetchDoctorText()) as {
      well: boolean
      findings: unknown[]
    }
    return well && findings.length === 0
  }, 'a doctor report without findings')

  // A marker file shows that the directory can be deleted. Restarted from it, the node is banned.
  expect(await readFile(join(base, 'n3', 'left'), 'utf8')).toMatch(
    /^This node left the ring at epoch/,
  )
  const restarted = await startAgent('n3', 3)
  const ready = await fetch(`http://${restarted.api}/readyz`)
  expect(ready.status).toBe(503)
  expect(await ready.json()).toMatchObject({ reasons: [{ code: 'node.banned' }] })

  // Kubernetes restarts the node like this before it terminates the pod. The finding must clear
  // after SIGTERM.
  await until(async () => (await fetchDoctorText()).includes('node.banned'))
  await restarted.stop('drain')
  await until(async () => !(await fetchDoctorText()).includes('n3 is still running'))
  expect(await fetchDoctorText()).not.toContain('node.banned')
})

/** Reads a server-sent event stream until `isComplete` returns true. */
async function readEventStream(
  agent: Agent,
  path: string,
  isComplete: (text: string) => boolean,
): Promise<string> {
  const stop = new AbortController()
  const response = await fetch(`http://${agent.api}${path}`, { signal: stop.signal })
  const decoder = new TextDecoder()
  let text = ''
  const chunks: AsyncIterable<Uint8Array> | null = response.body
  for await (const chunk of chunks ?? []) {
    text += decoder.decode(chunk)
    if (isComplete(text)) break
  }
  stop.abort()
  return text
}

test('changes are validated and applied, and /v1/watch streams every record in order', async () => {
  const first = await startAgent('n1', 1)
  await until(() => describeMembers(first) === 'n1 normal')
  const streamText = readEventStream(first, '/v1/watch?from=1', (text) => text.includes('id: 4\n'))
  const requests = [
    { kind: 'configure', name: 'autoReplaceAfter', value: 1800 },
    { kind: 'create', keyspace: 'shop', replication: { dc1: 1 } },
    { kind: 'alter', keyspace: 'shop', replication: { dc1: 1 }, dry: true },
    { kind: 'configure', name: 'autoReplaceAfter', value: 1, dry: true },
    { kind: 'configure', name: 'autoReplaceAfter', value: 1 },
    { kind: 'configure', name: 'autoreplace', value: true },
    { kind: 'cancel', id: 'abc' },
    { kind: 'drop', keyspace: 'nosuch' },
    { kind: 'drop', keyspace: 'nosuch', dry: true },
  ]
  const adviceToRun = (...args: string[]) => {
    const argv = ['murmur', ...args]
    return { next: expect.stringContaining(argv.join(' ')), steps: [{ do: 'run', argv }] }
  }
  const responses: unknown[] = []
  for (const request of requests) {
    responses.push(await postChange(first, request))
    const next = responses.length + 1
    if (responses.length < 3) await until(() => first.node.status(0).epoch === next)
  }
  expect(responses).toMatchObject([
    { status: 202 },
    { status: 202 },
    { status: 200, body: { verdict: 'void' } },
    { status: 200, body: { verdict: 'refused', why: expect.stringContaining('expected 300 to') } },
    {
      status: 409,
      body: { error: { message: expect.stringContaining('expected 300 to 604800 s') } },
    },
    { status: 409, body: { error: adviceToRun('config', 'get') } },
    { status: 409, body: { error: adviceToRun('moves') } },
    { status: 409, body: { error: adviceToRun('keyspace', 'list') } },
    { status: 200, body: adviceToRun('keyspace', 'list') },
  ])
  await postChange(first, { kind: 'drop', keyspace: 'shop' })
  const ids = (await streamText).match(/^id: \d+$/gm)
  expect(ids).toEqual(['id: 0', 'id: 1', 'id: 2', 'id: 3', 'id: 4'])
  const config = await fetch(`http://${first.api}/v1/config`)
  expect(await config.json()).toMatchObject({
    epoch: 4,
    settings: expect.arrayContaining([
      expect.objectContaining({ name: 'autoReplaceAfter', value: 1800, default: 3600 }),
    ]),
  })
})

test('POST /v1/join makes a standalone agent join a ring', async () => {
  const first = await startAgent('n1', 1)
  await until(() => describeMembers(first) === 'n1 normal')
  agents = []
  const alone = await startAgent('n2', 0)
  agents.push(first)
  const join = async (seeds: unknown): Promise<number> => {
    const init = { method: 'POST', body: JSON.stringify({ seeds }) }
    return (await fetch(`http://${alone.api}/v1/join`, init)).status
  }
  expect([await join(['nowhere']), await join([]), await join([first.address])]).toEqual([
    400, 400, 202,
  ])
  await until(() => agents.every((agent) => describeMembers(agent) === 'n1 normal, n2 normal'))
})

test('/v1/watch serves history after a restart, and gives 410 for trimmed epochs', async () => {
  const first = await startAgent('n1', 1)
  await until(() => describeMembers(first) === 'n1 normal')
  await postChange(first, { kind: 'configure', name: 'autoReplaceAfter', value: 1800 })
  await until(() => first.node.status(0).epoch === 2)
  await first.stop('drain')
  agents = []
  const restarted = await startAgent('n1', 0)
  const streamText = await readEventStream(restarted, '/v1/watch?from=1', (text) =>
    text.includes('id: 2\n'),
  )
  expect(streamText.match(/^id: [12]$/gm)).toEqual(['id: 1', 'id: 2'])
  expect((await fetch(`http://${restarted.api}/v1/watch?from=x`)).status).toBe(400)
  await restarted.stop('drain')
  agents = []
  const withShortHistory = await startAgent('n1', 0, { historyEpochs: 1 })
  const trimmed = await fetch(`http://${withShortHistory.api}/v1/watch?from=1`)
  expect([trimmed.status, await trimmed.json()]).toMatchObject([
    410,
    {
      error: {
        code: 'history.trimmed',
        message: expect.stringContaining('epoch 2'),
      },
    },
  ])
})

test('a restarted agent uses its stored ring record', async () => {
  const first = await startAgent('n1', 1)
  await until(() => describeMembers(first) === 'n1 normal')
  const { clusterId, digest } = first.node.status(first.now())
  await first.stop('drain')
  agents = []
  const restarted = await startAgent('n1', 0)
  expect(restarted.node.status(restarted.now())).toMatchObject({ clusterId, digest, epoch: 1 })
})

test('bootstrap is rejected next to an existing ring that has no quorum', async () => {
  const n1 = await startAgent('n1', 2)
  const n2 = await startAgent('n2', 2)
  await until(() => describeMembers(n1) === 'n1 normal, n2 normal')
  await n2.stop('drain')
  const late = await startAgent('n3', 0)
  await until(() =>
    late.node
      .view(late.now())
      .members.some(({ name, facts }) => name === 'n1' && facts.some(({ key }) => key === 'ring')),
  )
  expect(await postChange(late, { kind: 'found' })).toMatchObject({
    status: 409,
    body: {
      error: { message: expect.stringMatching(/second ring: n1 /) },
    },
  })
  agents = [n1, late]
})

test('the doctor on any agent explains why a node cannot join', async () => {
  const n1 = await startAgent('n1', 1)
  await until(() => describeMembers(n1) === 'n1 normal')
  await startAgent('n2', 0, { replace: 'n7' })
  const fetchFindings = async (): Promise<unknown> =>
    (await fetch(`http://${n1.api}/v1/doctor`)).json()
  await until(async () => JSON.stringify(await fetchFindings()).includes('Cannot join'))
  expect(await fetchFindings()).toMatchObject({
    findings: [
      {
        code: 'node.outside',
        node: 'n2',
        what: expect.stringMatching(/^n2: Cannot join the ring: 0 ring members are named n7/),
        steps: [{ do: 'mend' }, { do: 'mend' }],
      },
    ],
  })
})

test('a change is rejected without a ring or if it is malformed', async () => {
  const alone = await startAgent('n1', 0)
  expect(await postChange(alone, { kind: 'drop', keyspace: 'shop' })).toMatchObject({
    status: 409,
    body: { error: { code: 'ring.none' } },
  })
  expect(await postChange(alone, { kind: 'explode' })).toMatchObject({
    status: 400,
    body: { error: { code: 'change.malformed' } },
  })
  expect((await postChange(alone, { kind: 'found' })).status).toBe(202)
  await until(() => describeMembers(alone) === 'n1 normal')
})

test('the first agent of a restarted cluster becomes ready alone, and warns that it serves no rows', async () => {
  const settings = { kv: 'true', lockTtl: 3000 }
  await startAgent('n1', 2, settings)
  await startAgent('n2', 2, settings)
  await until(() => agents.every((agent) => describeMembers(agent) === 'n1 normal, n2 normal'))
  await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))

  // An ordered rollout starts the second agent only after this.
  const { api } = await startAgent('n1', 2, settings)
  await until(async () => (await fetch(`http://${api}/readyz`)).ok)
  expect(await (await fetch(`http://${api}/readyz`)).json()).toMatchObject({
    ready: true,
    reasons: [],
    warnings: [{ code: 'rows.unconfirmed' }],
  })
})
