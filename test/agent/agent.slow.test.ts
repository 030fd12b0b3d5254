/**
 * End-to-end tests of agents on loopback with real sockets and disks: discovery, shutdown and
 * startup errors.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { createSocket } from 'node:dgram'
import { cp, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { API_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { encodeApiAddress } from '../../src/agent/api/api-metadata.ts'
import { splitAddress } from '../../src/base/address.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { OperatorError } from '../../src/agent/failure.ts'
import type { Resolver } from '../../src/agent/net/seeds.ts'
import { Node } from '../../src/node/node.ts'
import { collectSelfReportedFindings } from '../../src/reports/metadata/findings-metadata.ts'
import { PROCESS_PAUSE_EVENTS, until } from '../harness/until.ts'
import { freeAddress } from '../harness/ports.ts'

let base = ''
/** The agents to stop after each test. */
let agents: Agent[] = []

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-agent-'))
  agents = []
})

afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  await rm(base, { recursive: true, force: true })
})

interface StartOptions {
  readonly settings?: Readonly<Record<string, unknown>>
  readonly resolver?: Resolver
}

async function startAgent(
  name: string,
  { settings = {}, resolver }: StartOptions = {},
): Promise<Agent> {
  // Reserved ports, because tests use an agent's addresses again after it has stopped.
  const bind = await freeAddress()
  const api = await freeAddress()
  const defaults = { name, bind, api, dataDir: join(base, name) }
  const configuration = configurationOf({
    ...defaults,
    probePeriod: 100,
    gossipPeriod: 50,
    ...settings,
  })
  const agent = await runAgent(configuration, resolver === undefined ? {} : { resolver })
  agents.push(agent)
  await agent.ready
  return agent
}

async function expectStartFailure(
  settings: Readonly<Record<string, unknown>>,
): Promise<OperatorError> {
  const defaults = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, 'fails') }
  try {
    agents.push(await runAgent(configurationOf({ ...defaults, ...settings })))
  } catch (error) {
    if (error instanceof OperatorError) return error
    throw error
  }
  throw new Error('the agent started')
}

function seesExactlyUp(agent: Agent, ...names: readonly string[]): boolean {
  const up = agent.node.status(agent.now()).nodes.filter(({ liveness, state }) => {
    return liveness === 'up' && state === 'normal'
  })
  return names.every((name) => up.some((node) => node.name === name)) && up.length === names.length
}

function recordEvents(agent: Agent): string[] {
  const received: string[] = []
  agent.subscribe(({ event, node }) => {
    if (!PROCESS_PAUSE_EVENTS.includes(event)) received.push(`${event} ${node}`)
  })
  return received
}

async function fetchReadiness(agent: Agent): Promise<unknown> {
  return (await fetch(`http://${agent.api}/readyz`)).json()
}

test('three agents discover each other through one seed and serve the HTTP API', async () => {
  const a = await startAgent('a')
  const b = await startAgent('b', { settings: { seeds: a.address } })
  const c = await startAgent('c', { settings: { seeds: a.address } })
  await until(() => [a, b, c].every((agent) => seesExactlyUp(agent, 'a', 'b', 'c')))
  const response = await fetch(`http://${c.api}/v1/status`)
  expect(await response.json()).toMatchObject({ cluster: 'murmuration', nodes: { length: 3 } })
  expect(await fetchReadiness(c)).toMatchObject({
    ready: true,
    reasons: [],
    warnings: [{ code: 'ring.none' }],
  })
  // Each agent gossips its API address, so that the CLI can reach the node that a command names.
  const advertised = (): string[] =>
    a.node.view(a.now()).members.map(({ facts }) => {
      const entry = facts.find(({ key }) => key === API_METADATA_KEY)
      return Buffer.from(entry?.value ?? []).toString()
    })
  await until(() => [a, b, c].every(({ api }) => advertised().includes(api)))
})

test('an API bound to a wildcard address is advertised with the gossip host', () => {
  const advertised = (api: string, address: string): string =>
    Buffer.from(encodeApiAddress(api, address) ?? []).toString()
  expect(advertised('0.0.0.0:7980', '10.0.0.1:7946')).toBe('10.0.0.1:7980')
  expect(advertised('[::]:7980', '[2001:db8::1]:7946')).toBe('[2001:db8::1]:7980')
  expect(advertised('127.0.0.1:7980', '10.0.0.1:7946')).toBe('127.0.0.1:7980')
  expect(encodeApiAddress('', '10.0.0.1:7946')).toBeNull()
})

test('failed disk writes raise disk.failing until a write succeeds', async () => {
  const agent = await startAgent('a', { settings: { expect: 1 } })
  const epoch = () => agent.node.status(agent.now()).epoch
  const listFindingCodes = () =>
    collectSelfReportedFindings(agent.node.view(agent.now())).map(({ code }) => code)
  await until(() => epoch() === 1)
  const batch = jest.spyOn(ClassicLevel.prototype, 'batch')
  try {
    batch.mockImplementation(() => {
      throw new Error('ENOSPC')
    })
    const replication = { kind: 'simple', factor: { all: 1, transient: 0 } } as const
    agent.command({ kind: 'intend', change: { kind: 'create', name: 'shop', replication } })
    // Without this finding, the doctor would blame a stale disk for the voter not voting.
    await until(() => !(agent.node as Node).ringView().votes)
    expect(listFindingCodes()).toContain('disk.failing')
    expect(epoch()).toBe(1)
  } finally {
    batch.mockRestore()
  }
  // Adding a member triggers a successful write before the vote is retried.
  await startAgent('b', { settings: { seeds: [agent.address] } })
  await until(() => !listFindingCodes().includes('disk.failing'))
  expect((agent.node as Node).ringView().votes).toBe(true)
  await until(() => epoch() !== 1 && listFindingCodes().length === 0)
})

test('agents discover each other over IPv6', async () => {
  const a = await startAgent('a', { settings: { bind: '[::1]:0' } })
  const b = await startAgent('b', { settings: { bind: '[::1]:0', seeds: a.address } })
  expect(a.address).toMatch(/^\[::1\]:\d+$/)
  await until(() => seesExactlyUp(b, 'a', 'b') && seesExactlyUp(a, 'a', 'b'))
})

test('an agent that leaves is marked left at once, and rejoins with the same host ID and a higher generation', async () => {
  const a = await startAgent('a')
  const b = await startAgent('b', { settings: { seeds: a.address } })
  await until(() => seesExactlyUp(a, 'a', 'b') && seesExactlyUp(b, 'a', 'b'))
  const received = recordEvents(a)
  await b.stop('leave')
  await b.ended
  await until(() => received.includes('member.left b'))
  const generation = a.node.status(a.now()).nodes.find(({ name }) => name === 'b')?.generation ?? 0
  const restarted = await startAgent('b', { settings: { seeds: a.address } })
  await until(() => seesExactlyUp(a, 'a', 'b'))
  expect(restarted.hostId).toBe(b.hostId)
  const rejoined = a.node.status(a.now()).nodes.find(({ name }) => name === 'b')
  expect(rejoined?.generation).toBeGreaterThan(generation)
})

test('drain releases the ports and the data directory', async () => {
  const a = await startAgent('a')
  const received = recordEvents(a)
  await Promise.all([a.stop('drain'), a.stop('drain')])
  await a.ended
  expect(received).toEqual(['agent.stopping a', 'self.left a', 'agent.stopped a'])
  expect(await readdir(join(base, 'a'))).toEqual(['history', 'state', 'witness.json'])
  await expect(fetch(`http://${a.api}/livez`)).rejects.toThrow()
  const restarted = await startAgent('a', { settings: { bind: a.address } })
  expect(restarted.address).toBe(a.address)
})

test('an immediate stop does not wait for a graceful leave in progress', async () => {
  const a = await startAgent('a', { settings: { leaveTimeout: 60_000 } })
  const received = recordEvents(a)
  const leaving = a.stop('leave')
  await a.stop('now')
  await leaving
  // A completed leave would have emitted `self.left`.
  expect(received).toEqual(['agent.stopping a', 'agent.stopped a'])
})

test('an agent restarts with a higher generation although the clock went back', async () => {
  const a = await startAgent('a')
  const first = a.node.status(a.now()).nodes[0]?.generation ?? 0
  await a.stop('now')
  const restarted = await withClockOffset(-86_400_000, () => startAgent('a'))
  expect(restarted.node.status(restarted.now()).nodes[0]?.generation).toBeGreaterThan(first)
})

/** Shifts `Date.now` by `offsetMs` milliseconds while `work` runs. */
async function withClockOffset<T>(offsetMs: number, work: () => Promise<T>): Promise<T> {
  const realNow = Date.now
  Date.now = () => realNow() + offsetMs
  try {
    return await work()
  } finally {
    Date.now = realNow
  }
}

test('both sides report a seed from another cluster, and the clusters do not merge', async () => {
  const blue = await startAgent('a', { settings: { cluster: 'blue' } })
  const received = recordEvents(blue)
  const green = await startAgent('b', { settings: { cluster: 'green', seeds: blue.address } })
  await until(async () => JSON.stringify(await fetchReadiness(green)).includes('seed.foreign'))
  expect(await fetchReadiness(green)).toMatchObject({
    ready: false,
    reasons: [
      {
        code: 'seed.foreign',
        message: `Seed ${blue.address} does not belong to the cluster green.`,
      },
    ],
  })
  await until(() => received.includes('cluster.foreign a'))
  expect(seesExactlyUp(blue, 'a')).toBe(true)
  expect(green.node.status(green.now()).nodes).toMatchObject([{ name: 'b', state: 'joining' }])
})

test('silent and unresolvable seeds are retried and listed as readiness reasons', async () => {
  const silentSeed = await freeAddress()
  let isResolvable = false
  const b = await startAgent('b', { settings: { encryption: 'off' } })
  const resolver: Resolver = {
    addresses: (host) => {
      if (host !== 'late.example') return Promise.resolve([host])
      return isResolvable ? Promise.resolve(['127.0.0.1']) : Promise.reject(new Error('ENOTFOUND'))
    },
    services: () => Promise.resolve([]),
  }
  const lateSeed = `late.example:${splitAddress(b.address)?.port ?? 0}`
  const a = await startAgent('a', {
    settings: { seeds: [silentSeed, lateSeed], encryption: 'off' },
    resolver,
  })
  await until(async () => {
    const body = JSON.stringify(await fetchReadiness(a))
    return body.includes('seed.silent') && body.includes('seed.unresolvable')
  })
  isResolvable = true
  await until(() => seesExactlyUp(a, 'a', 'b'))
  expect(await fetchReadiness(a)).toMatchObject({ ready: true })
})

test('a flood of malformed packets is counted and does not affect membership', async () => {
  // With a key, no such packet would reach the decoders.
  const a = await startAgent('a', { settings: { encryption: 'off' } })
  const b = await startAgent('b', { settings: { seeds: a.address, encryption: 'off' } })
  await until(() => seesExactlyUp(a, 'a', 'b'))
  const received = recordEvents(a)
  const { port = 0 } = splitAddress(a.address) ?? {}
  const socket = createSocket('udp4')
  for (let i = 0; i < 3000; i++) {
    socket.send(Buffer.alloc(1 + (i % 1400), i * 31), port, '127.0.0.1')
    if (i % 200 === 0) await sleep(1)
  }
  const stream = connect(port, '127.0.0.1')
  stream.on('error', () => undefined)
  stream.write(Buffer.alloc(100_000, 0xff))
  await until(async () => {
    const text = await (await fetch(`http://${a.api}/metrics`)).text()
    return /^murmur_gossip_junk\w*_total [1-9]/m.test(text) && text.includes('oversized_total 1')
  })
  socket.close()
  expect(seesExactlyUp(a, 'a', 'b')).toBe(true)
  expect(received.filter((line) => line.startsWith('member.down'))).toEqual([])
  await b.stop('now')
})

test('a port in use fails startup with advice and leaves no data directory', async () => {
  const a = await startAgent('a')
  const gossip = await expectStartFailure({ bind: a.address })
  expect(gossip).toMatchObject({
    code: 'port.taken',
    next: expect.stringContaining('`bind: HOST:PORT`'),
  })
  const api = await expectStartFailure({ api: a.api })
  expect(api).toMatchObject({
    code: 'port.taken',
    next: expect.stringContaining('`api: HOST:PORT`'),
  })
  expect(await readdir(base)).toEqual(['a'])
})

test('startup fails if the data directory is in use', async () => {
  const a = await startAgent('a')
  const error = await expectStartFailure({ dataDir: join(base, 'a') })
  expect(error).toMatchObject({ code: 'data.locked' })
  expect(seesExactlyUp(a, 'a')).toBe(true)
})

test('startup fails if the data directory path is a file', async () => {
  await writeFile(join(base, 'file'), '')
  const error = await expectStartFailure({ dataDir: join(base, 'file') })
  expect(error).toMatchObject({ code: 'data.unwritable' })
})

test('metadata over the quota is rejected, and metadata within it reaches other nodes', async () => {
  const a = await startAgent('a')
  const b = await startAgent('b', { settings: { seeds: a.address } })
  await until(() => seesExactlyUp(b, 'a', 'b'))
  const putMetadata = (body: Buffer): Promise<Response> => {
    return fetch(`http://${a.api}/v1/facts/user`, { method: 'PUT', body })
  }
  expect((await putMetadata(Buffer.alloc(70_000))).status).toBe(413)
  expect((await putMetadata(Buffer.from('hello'))).status).toBe(204)
  await until(async () => {
    const response = await fetch(`http://${b.api}/v1/gossip`)
    return (await response.text()).includes('"text":"hello"')
  })
})

test("an agent started from a copy of a running node's directory exits, and the original keeps running", async () => {
  const a = await startAgent('a')
  // The node manifest is written atomically, shortly after the first state write.
  await until(async () => (await readdir(join(base, 'a'))).includes('witness.json'))
  await cp(join(base, 'a'), join(base, 'copy'), { recursive: true })
  const settings = { dataDir: join(base, 'copy'), seeds: a.address }
  const failure = await expectStartFailure(settings)
  expect(failure).toMatchObject({ code: 'identity.in-use' })
  expect(failure.message).toContain(a.address)
  expect(seesExactlyUp(a, 'a')).toBe(true)
  // After the original stops, its old address no longer responds and the copy may start.
  await a.stop('drain')
  const moved = await startAgent('a', { settings })
  expect(moved.hostId).toBe(a.hostId)
})

test('an agent started from the old directory of a moved node exits, even if its own address is a seed', async () => {
  const a = await startAgent('a')
  const b = await startAgent('b', { settings: { seeds: a.address } })
  await until(() => seesExactlyUp(a, 'a', 'b'))
  await b.stop('drain')
  await cp(join(base, 'b'), join(base, 'moved'), { recursive: true })
  const settings = { dataDir: join(base, 'moved'), seeds: a.address }
  const moved = await startAgent('b', { settings })
  await until(() => seesExactlyUp(a, 'a', 'b'))
  const seeds = [b.address, a.address].join()
  const failure = await expectStartFailure({ dataDir: join(base, 'b'), bind: b.address, seeds })
  expect(failure).toMatchObject({ code: 'identity.in-use' })
  expect(failure.message).toContain(moved.address)
})

test('when two isolated agents with the same identity meet, the earlier generation exits', async () => {
  const a = await startAgent('a')
  const b = await startAgent('b', { settings: { seeds: a.address } })
  await until(() => seesExactlyUp(a, 'a', 'b'))
  await b.stop('now')
  await cp(join(base, 'b'), join(base, 'copy'), { recursive: true })
  await a.stop('now')
  const first = await startAgent('b', { settings: { seeds: a.address } })
  // Generations are in seconds, so the clock offset gives the copy a later generation.
  const settings = { seeds: a.address, dataDir: join(base, 'copy') }
  const copy = await withClockOffset(10_000, () => startAgent('b', { settings }))
  await startAgent('a', { settings: { bind: a.address } })
  await expect(first.ended).rejects.toMatchObject({ code: 'identity.conflict' })
  expect(copy.hostId).toBe(first.hostId)
})

test('a membership event does not recompute the names of all ring members', async () => {
  const first = await startAgent('n1')
  const namedRecordGetter = jest.spyOn(Node.prototype, 'namedRecord', 'get')
  try {
    const second = await startAgent('n2', { settings: { seeds: [first.address] } })
    await until(() => [first, second].every((agent) => seesExactlyUp(agent, 'n1', 'n2')))
    await second.stop('drain')
    await until(() => seesExactlyUp(first, 'n1'))
    expect(namedRecordGetter).not.toHaveBeenCalled()
  } finally {
    namedRecordGetter.mockRestore()
  }
})
