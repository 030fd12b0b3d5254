/** Tests the standalone HTTP client against real agents: requests, agent selection and failover. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { getEventListeners, once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import type { AgentSettings } from '../../src/index.ts'
import { at, assertDefined } from '../../src/base/assert.ts'
import { Client, ClientError } from '../../src/client/index.ts'
import { TOKEN_VARIABLE } from '../../src/client/user-token.ts'
import { routes } from '../../src/client/api/routes.ts'
import { StubAgent, sendJsonLine } from '../cli/stub-agent.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import { freeAddress, freePort } from '../harness/ports.ts'

let folder = ''
/** n1, n2 and n3. Tests that stop an agent or change the ring start a ring of their own instead. */
let agents: readonly Agent[] = []
/** The agents of all rings. */
const startedAgents: Agent[] = []

/** The lease is the longest, so that a paused process keeps its locks. */
const TIMING = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100, lockTtl: 60_000 }

async function startAgent(settings: AgentSettings): Promise<Agent> {
  const agent = await runAgent(configurationOf({ ...settings, ...TIMING, kv: true }))
  startedAgents.push(agent)
  return agent
}

/** Starts a ring of three agents with the keyspace `shop`, at epoch 2. */
async function startRing(directory: string): Promise<readonly Agent[]> {
  const ring: Agent[] = []
  for (const name of ['n1', 'n2', 'n3']) {
    const addresses = { bind: await freeAddress(), api: await freeAddress() }
    const seeds = ring.slice(0, 1).map(({ address }) => address)
    const dataDir = join(folder, directory, name)
    ring.push(await startAgent({ name, ...addresses, seeds, dataDir, expect: 3 }))
  }
  const client = new Client({ agents: at(ring, 0).api })
  await until(() => ring.every(({ node }) => node.status(0).epoch === 1))
  await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 3 } })
  await until(() => ring.every(({ node }) => node.status(0).epoch === 2))
  return ring
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-client-'))
  agents = await startRing('shared')
})

afterAll(async () => {
  await Promise.all(startedAgents.map((agent) => agent.stop('now')))
  await rm(folder, { recursive: true, force: true })
})

const isAgentAbsent = (error: unknown): boolean =>
  error instanceof ClientError && error.code === 'agent.absent'

const getApiAddress = (index: number): string => at(agents, index).api

test('the client has a method for every API route', () => {
  // Unlocking is a method of the object that `lock` returns, and a session only multiplexes locks.
  const internalRoutes = ['writes', 'unlock', 'session']
  const backupRoutes = ['snapshot', 'raiseFencingFloor']
  const nonClientRoutes = [
    ...backupRoutes,
    'rights',
    'dashboard',
    'runbook',
    'scrapeTargets',
    'topKeys',
    'latency',
    'history',
    'convergence',
  ]
  // A route's name is its operation ID, which generated clients depend on.
  const methodsByRoute: Readonly<Record<string, keyof Client>> = {
    repair: 'repairStatus',
    sayHealth: 'reportHealth',
    copies: 'dataPlaneTasks',
    serve: 'reportStoreEpoch',
    endServing: 'reportStoreStopped',
    description: 'openApi',
  }
  const names = Object.values(routes).map(({ name }) => methodsByRoute[name] ?? name)
  expect(new Set(names.filter((name) => !(name in Client.prototype)))).toEqual(
    new Set([...internalRoutes, ...nonClientRoutes]),
  )
})

test('the client reads and writes rows, singly and in batches', async () => {
  const client = new Client({ agents: getApiAddress(0) })
  expect(await client.put('shop', 'a/b', 'grüße')).toMatchObject({ key: 'a/b', missed: [] })
  expect(await client.get('shop', 'a/b')).toMatchObject({ found: true, value: 'grüße' })
  const { replicas } = await client.replicas('shop', 'a/b')
  expect(replicas.map(({ name }) => name).sort()).toEqual(agents.map(({ name }) => name))
  const bytes = Uint8Array.of(0, 255)
  await client.put('shop', 'bytes', bytes, { level: 'ALL' })
  const { value, encoding } = await client.get('shop', 'bytes')
  expect([...Buffer.from(value ?? '', encoding)]).toEqual([...bytes])
  await client.delete('shop', 'bytes')
  await client.batch('shop', {
    put: [
      ['c', '1'],
      ['d', '2'],
    ],
  })
  const read = await client.batch('shop', { get: ['c', 'd', 'bytes'] })
  expect(read.map((row) => ('value' in row ? row.value : row))).toEqual(['1', '2', null])
  // The key `.` cannot be a URL path segment, so it needs a batch.
  await client.batch('shop', { put: [['.', '3']] })
  expect(await client.batch('shop', { delete: ['.'] })).toMatchObject([{ key: '.', missed: [] }])
  const before = await client.traffic()
  expect(await client.batch('shop', { get: ['.'] })).toMatchObject([{ key: '.', found: false }])
  const { reads, writes } = await client.traffic()
  const sum = ({ counts }: { readonly counts: readonly number[] }): number =>
    counts.reduce((a, b) => a + b, 0)
  expect([sum(reads) - sum(before.reads), sum(writes) - sum(before.writes)]).toEqual([1, 0])
  await expect(client.get('none', 'a')).rejects.toMatchObject({
    ...{ name: 'ClientError', code: 'kv.no-keyspace', status: 404 },
    next: expect.stringContaining('murmur keyspace create'),
  })
})

test('with node:http, the client reads, writes, locks and watches', async () => {
  const client = new Client({ agents: getApiAddress(0), transport: 'node:http' })
  const value = 'grüße'.repeat(50_000)
  const lock = await client.lock('over-http')
  await client.put('shop', 'over-http', value, { fence: lock })
  expect((await client.get('shop', 'over-http')).value).toBe(value)
  await expect(client.lock('over-http', { wait: 0 })).rejects.toMatchObject({ code: 'lock.held' })
  await lock.release()
  await (await client.lock('over-http')).release()
  const records = client.watch({ from: 0 })
  expect((await records.next()).value).toMatchObject({ epoch: 1 })
  await records.return(undefined)
})

test('a watch from epoch 0 starts at the first record', async () => {
  const records = new Client({ agents: getApiAddress(0) }).watch({ from: 0 })
  expect((await records.next()).value).toMatchObject({ epoch: 1 })
  await records.return(undefined)
})

test('a leave without a node name never fails over to another agent', async () => {
  const client = new Client({ agents: [`unix:${join(folder, 'gone.sock')}`, getApiAddress(1)] })
  await expect(client.preview({ kind: 'leave' })).rejects.toMatchObject({ code: 'agent.absent' })
  await expect(client.change({ kind: 'leave' })).rejects.toMatchObject({ code: 'agent.absent' })
  expect((await client.preview({ kind: 'leave', node: 'n3' })).why).toEqual(expect.any(String))
})

test('Infinity is accepted as an unlimited timeout or lock wait', async () => {
  const client = new Client({ agents: getApiAddress(0), timeout: Infinity })
  expect(await client.put('shop', 'patient', '1', { level: 'ALL' })).toMatchObject({ missed: [] })
  await (await client.lock('patient', { wait: Infinity })).release()
})

test('a lock is released even if the API token file is unreadable at that moment', async () => {
  const client = new Client({ agents: getApiAddress(0) })
  const lock = await client.lock('rotated')
  const previous = process.env[TOKEN_VARIABLE]
  process.env[TOKEN_VARIABLE] = join(folder, 'no-token')
  await lock.release().finally(() => (process.env[TOKEN_VARIABLE] = previous ?? ''))
  await (await client.lock('rotated')).release()
})

test('keys and lock names that cannot be URL path segments are rejected', async () => {
  const client = new Client({ agents: getApiAddress(0) })
  for (const name of ['', '.', '..', '\ud800'])
    await expect(client.put('shop', name, 'x')).rejects.toMatchObject({ code: 'request.unknown' })
  await expect(client.lock('..')).rejects.toMatchObject({ code: 'request.unknown' })
})

test('values other than strings and bytes are stored as released clients stored them', async () => {
  const client = new Client({ agents: getApiAddress(0) })
  const roundTrip = async (value: unknown): Promise<string | undefined> => {
    await client.put('shop', 'any', value as string)
    const read = await client.get('shop', 'any')
    return read.value ?? undefined
  }
  const bytes = new TextEncoder().encode('as bytes')
  expect(await roundTrip(bytes.buffer)).toBe('as bytes')
  expect(await roundTrip(new DataView(bytes.buffer, 3))).toBe('bytes')
  expect(await roundTrip(new Blob(['a blob']))).toBe('a blob')
  expect(await roundTrip(17)).toBe('17')
})

test('a lock request ends immediately on abort, whatever the abort reason', async () => {
  const port = await freePort()
  const server = createServer((_, response) => response.end('{"alive":true}'))
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const client = new Client({ agents: `127.0.0.1:${port}` })
  await client.openApi()
  server.closeAllConnections()
  server.close()
  const stop = new AbortController()
  const absentError = await client.alive().catch((error: unknown) => error)
  expect(isAgentAbsent(absentError)).toBe(true)
  // Without the abort, this would keep waiting for the agent to restart.
  const pendingLock = client.lock('nightly', { signal: stop.signal })
  setTimeout(() => stop.abort(absentError), 50)
  const outcome = pendingLock.catch(() => 'aborted')
  expect(await awaitWithTimeout(outcome, 'the end of the request')).toBe('aborted')
})

test("calls that share a signal add one listener, avoiding Node's leak warning", async () => {
  const client = new Client({ agents: getApiAddress(0) })
  const stop = new AbortController()
  const held = await client.lock('shared')
  const { signal } = stop
  const pendingLock = Array.from({ length: 12 }, () =>
    Promise.all([
      client.lock('shared', { signal }).catch(() => 'aborted'),
      at(agents, 1)
        .lock('shared', { signal })
        .catch(() => 'aborted'),
    ]),
  )
  expect(getEventListeners(signal, 'abort')).toHaveLength(1)
  stop.abort()
  expect((await Promise.all(pendingLock)).flat()).toEqual(Array(24).fill('aborted'))
  expect(getEventListeners(signal, 'abort')).toHaveLength(0)
  await held.release()
})

test('a lock excludes other clients until it is released', async () => {
  const one = new Client({ agents: getApiAddress(0) })
  const other = new Client({ agents: getApiAddress(1) })
  const lock = await one.lock('nightly', { note: 'the first' })
  await expect(other.lock('nightly', { wait: 0 })).rejects.toMatchObject({ code: 'lock.held' })
  const next = other.lock('nightly', { wait: 60_000 })
  await lock.release()
  const second = await next
  expect(second.token).toBeGreaterThan(lock.token)
  await second.release()
  // A released lock must not be reported as lost.
  expect([lock.signal.aborted, second.signal.aborted]).toEqual([false, false])
})

describe('the client against stub agents', () => {
  /**
   * Runs `work` against a stub server and passes it the list of received requests. If `respond`
   * returns undefined, the connection is dropped.
   */
  async function withStubServer(
    portOrPath: string | number,
    respond: (request: IncomingMessage) => object | undefined,
    work: (address: string, requests: string[]) => Promise<void>,
  ): Promise<void> {
    const requests: string[] = []
    const server = createServer((request, response) => {
      requests.push(
        `${request.method} ${request.url} ${request.headers.authorization ?? ''}`.trim(),
      )
      const body = respond(request)
      if (body === undefined) request.socket.destroy()
      else response.end(JSON.stringify(body))
    })
    server.listen(
      typeof portOrPath === 'number'
        ? { port: portOrPath, host: '127.0.0.1' }
        : { path: portOrPath },
    )
    await once(server, 'listening')
    const address = server.address()
    await work(
      typeof address === 'string' ? `unix:${address}` : `127.0.0.1:${address?.port}`,
      requests,
    )
    server.closeAllConnections()
    server.close()
  }

  test('sends the API token over a Unix socket', async () => {
    await withStubServer(
      join(folder, 'api.sock'),
      () => ({ alive: true }),
      async (address, requests) => {
        expect(await new Client({ agents: address, token: 'secret' }).alive()).toEqual({
          alive: true,
        })
        expect(requests).toEqual(['GET /livez Bearer secret'])
      },
    )
  })

  test('reuses a Unix socket connection for responses without a body', async () => {
    const path = join(folder, 'empty.sock')
    const server = createServer((_, response) => response.writeHead(204).end()).listen(path)
    let connections = 0
    server.on('connection', () => connections++)
    await once(server, 'listening')
    const client = new Client({ agents: `unix:${path}` })
    for (let i = 0; i < 20; i++) await client.unpublish('tag.role')
    server.close().closeAllConnections()
    // The next request may start before the first connection is idle again.
    expect(connections).toBeLessThanOrEqual(2)
  })

  test('fails with the file name if the API token is unreadable', async () => {
    const path = join(folder, 'token')
    await writeFile(path, 'two words')
    const previous = process.env[TOKEN_VARIABLE]
    process.env[TOKEN_VARIABLE] = path
    await expect(new Client({ agents: getApiAddress(1) }).alive()).rejects.toMatchObject({
      ...{ name: 'ClientError', code: 'token.unreadable' },
      message: `Cannot read the API token in ${path}: a token must be a single word of ASCII characters.`,
      next: expect.stringContaining('murmur access new'),
    })
    // An empty value counts as unset.
    process.env[TOKEN_VARIABLE] = previous ?? ''
  })

  test('retries only idempotent requests on another agent', async () => {
    await withStubServer(
      0,
      () => undefined,
      async (brokenAgent, requests) => {
        const client = new Client({ agents: [brokenAgent, getApiAddress(1)] })
        // The agent may have applied the write, so it is not retried.
        await expect(client.put('shop', 'once', '1')).rejects.toMatchObject({
          code: 'agent.silent',
          next: 'A write may have succeeded. Check before you retry it.',
        })
        const reader = new Client({ agents: [brokenAgent, getApiAddress(1)] })
        expect((await reader.get('shop', 'once')).found).toBe(false)
        expect(requests.map((each) => each.split(' ')[0])).toEqual(['GET', 'PUT', 'GET'])
        await expect(client.info()).rejects.toMatchObject({ code: 'agent.silent' })
      },
    )
  })

  test('treats a truncated response as no response', async () => {
    const server = createServer((_, response) => {
      response
        .writeHead(200, { 'content-length': 1000 })
        .write('{"nodes"', () => response.destroy())
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = server.address()
    const brokenAgent = `127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
    expect(
      (await new Client({ agents: [brokenAgent, getApiAddress(1)] }).status()).nodes,
    ).toHaveLength(3)
    const silentError = { name: 'ClientError', code: 'agent.silent' }
    await expect(new Client({ agents: brokenAgent }).metrics()).rejects.toMatchObject(silentError)
    server.close()
  })

  test('fails over when listing services', async () => {
    await withStubServer(
      0,
      () => undefined,
      async (brokenAgent) =>
        expect(await new Client({ agents: [brokenAgent, getApiAddress(1)] }).services()).toEqual(
          [],
        ),
    )
  })

  test('rejects a server that is not an agent, and an invalid address', async () => {
    await withStubServer(
      0,
      () => ({ hello: 'world' }),
      async (address) => {
        const requests = new Client({ agents: address }).status()
        await expect(requests).rejects.toMatchObject({ code: 'answer.strange' })
      },
    )
    expect(() => new Client({ agents: 'http://' })).toThrow('http:// is not a valid address')
  })
})

test('no request is lost while an agent restarts', async () => {
  const ring = await startRing('restart')
  const third = at(ring, 2)
  const { address: bind, api } = third
  const client = new Client({ agents: [api, at(ring, 1).api] })
  const done = new AbortController()
  const lostRequests: unknown[] = []
  const writers = Array.from({ length: 8 }, async (_, row) => {
    for (let version = 0; !done.signal.aborted; version++)
      await client.put('shop', `row ${row}`, String(version)).catch((error: unknown) => {
        // `kv.*` errors come from the replicas, so the request itself was not lost.
        if (!(error instanceof ClientError && error.code.startsWith('kv.')))
          lostRequests.push(error)
      })
  })
  await third.stop('drain')
  const dataDir = join(folder, 'restart', 'n3')
  await startAgent({ name: 'n3', bind, api, dataDir, seeds: [at(ring, 0).address] })
  done.abort()
  await Promise.all(writers)
  expect(lostRequests).toEqual([])
})

test('a waiting lock request fails over when its agent stops', async () => {
  const held = await at(agents, 1).lock('moved')
  const first = new StubAgent()
  const second = new StubAgent()
  await Promise.all([first.listen(), second.listen()])
  try {
    await Promise.all([first, second].map(({ api }) => new Client({ agents: api }).lock('moved')))
    const client = new Client({ agents: [first.api, second.api, getApiAddress(1)] })
    const pendingLock = client.lock('moved', { wait: 60_000 })
    // The first agent dies, and the second reports that it is stopping.
    const hasReceivedRequest = ({ requests }: StubAgent): boolean =>
      requests.filter((each) => each.startsWith('POST')).length === 2
    await until(() => hasReceivedRequest(first))
    await first.close()
    await Promise.race([pendingLock, until(() => hasReceivedRequest(second))])
    const error = { code: 'lock.closed', message: 'This agent stops.', next: '' }
    for (const stream of second.streams) sendJsonLine(stream, { event: 'refused', error })
    await second.close()
    await held.release()
    const lock = await pendingLock
    expect(lock.token).toBeGreaterThan(held.token)
    await lock.release()
  } finally {
    await Promise.all([first.close(), second.close()])
  }
})

test('a lock request fails over if its agent stops before the first status message', async () => {
  const stopping = new StubAgent()
  await stopping.listen()
  try {
    stopping.hasQuorum = false
    stopping.sendsHeartbeats = false
    const pendingLock = new Client({ agents: [stopping.api, getApiAddress(1)] }).lock('asked early')
    await Promise.race([pendingLock, until(() => stopping.streams.length === 1)])
    const error = { code: 'lock.closed', message: 'This agent stops.', next: '' }
    for (const stream of stopping.streams)
      stream.end(`${JSON.stringify({ event: 'refused', error })}\n`)
    await Promise.race([pendingLock, until(() => stopping.streams.length === 0)])
    await stopping.close()
    const lock = await pendingLock
    await lock.release()
  } finally {
    await stopping.close()
  }
})

test('requests, events and watches fail over to discovered agents when the first one stops', async () => {
  const first = at(await startRing('failover'), 0)
  const client = new Client({ agents: first.api })
  const stop = new AbortController()
  const received: string[] = []
  const listening = (async () => {
    for await (const { event, node } of client.events({
      types: ['ring.changed'],
      signal: stop.signal,
    }))
      received.push(`${event} ${node ?? ''}`.trim())
  })()
  const epochs: number[] = []
  const watching = (async () => {
    for await (const { epoch } of client.watch({ from: 1, signal: stop.signal })) epochs.push(epoch)
  })()
  await until(() => epochs.length === 2)
  const lock = await client.lock('kept')
  await client.put('shop', 'before', '1')
  // By now the client has discovered the other agents.
  await until(async () => (await client.status()).nodes.length === 3)
  await first.stop('now')
  // `info` is specific to one agent, so it does not fail over. Wait until open connections have
  // closed too.
  await until(() => client.info().then(() => false, isAgentAbsent))
  expect((await client.get('shop', 'before')).value).toBe('1')
  await client.put('shop', 'after', '1')
  await until(() => lock.signal.aborted)
  await until(() => received.includes('gap'))
  await client.change({ kind: 'configure', name: 'app.a', value: '1' })
  await until(() => epochs.length === 3 && received.length === 2)
  expect(epochs).toEqual([1, 2, 3])
  expect(received).toEqual(['gap', expect.stringMatching(/^ring.changed n[23]$/)])
  stop.abort()
  await Promise.all([listening, watching])
})

test('a lost lock keeps its connection open until the holder releases it', async () => {
  const agent = new StubAgent()
  await agent.listen()
  try {
    const lock = await new Client({ agents: agent.api }).lock('nightly')
    const lost = once(lock.signal, 'abort')
    const stream = assertDefined(agent.holder, 'the stream of the holder')
    const closed = once(stream, 'close').then(() => 'closed')
    sendJsonLine(stream, { event: 'lost', why: 'It stops.' })
    await lost
    expect(lock.signal.reason).toMatchObject({ code: 'lock.lost', message: 'It stops.' })
    // Closing the stream would let others acquire the lock.
    expect(await Promise.race([closed, sleep(300, 'open')])).toBe('open')
    await lock.release()
    expect(await closed).toBe('closed')
  } finally {
    await agent.close()
  }
})
