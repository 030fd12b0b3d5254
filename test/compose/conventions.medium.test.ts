/** Tests what the whole library has in common: disposal, signals, and errors for unknown options. */
import { expect, test } from '@jest/globals'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { assertDefined } from '../../src/base/assert.ts'
import { Client } from '../../src/client/index.ts'
import { Gossip, Node } from '../../src/entry/core.ts'
import { TcpRpc } from '../../src/entry/data-plane.ts'
import { createMembership } from '../../src/entry/gossip.ts'
import { LevelStorage, LevelWal, MemoryStorage } from '../../src/entry/storage.ts'
import { ReplicatedStore } from '../../src/entry/store.ts'
import { loadConfiguration, openLog, runAgent } from '../../src/index.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { freeAddress } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { MemoryStorage as StoreStorage } from '../store/memory-storage.ts'

const { base, start } = setUpAgentFixture({ api: 'off', expect: 1, proposerDelay: 10 })
const BYTES = Uint8Array.of(1)

/** A call of the library, with further options. */
type Call = (options: never) => unknown
const invoke = async (call: Call, options: object): Promise<unknown> => {
  const result = await call(options as never)
  return Symbol.asyncIterator in Object(result) ? (result as AsyncGenerator).next() : result
}

/** Returns a client whose agent never responds, and the requests that it has got. */
function connectToSilentAgent() {
  const requests: unknown[] = []
  const fetch: typeof globalThis.fetch = (input, init) =>
    new Promise((_, reject) => {
      const signal = init?.signal
      signal?.throwIfAborted()
      requests.push(input)
      signal?.addEventListener('abort', () => reject(new Error('aborted')))
    })
  return { client: new Client({ agents: '127.0.0.1:1', fetch }), requests }
}

const listWaitingCalls = (client: Client): Record<string, Call> => ({
  get: (options) => client.get('k', 'x', options),
  put: (options) => client.put('k', 'x', 'v', options),
  delete: (options) => client.delete('k', 'x', options),
  batch: (options) => client.batch('k', { get: ['x'] }, options),
  replicas: (options) => client.replicas('k', 'x', options),
  ensureKeyspace: (options) => client.ensureKeyspace('k', { dc1: 1 }, options),
  change: (options) => client.change({ kind: 'leave' }, options),
  changeIfNeeded: (options) => client.changeIfNeeded({ kind: 'drop', keyspace: 'k' }, options),
  lock: (options) => client.lock('x', options),
  locks: (options) => client.locks(options),
  explainLock: (options) => client.explainLock('x', options),
  mayStop: (options) => client.mayStop(options),
  drain: (options) => client.drain(true, options),
  leave: (options) => client.leave(true, options),
})

async function createStore(): Promise<ReplicatedStore> {
  const unused = () => Promise.reject(new Error('unused'))
  return new ReplicatedStore({
    ...{ agent: await freeAddress(), keyspace: 'k', address: 'store', send: unused },
    storage: new StoreStorage(),
    onError: () => undefined,
  })
}

test('an unknown option is an error before any effect', async () => {
  const agent = await start('a')
  const channel = agent.channel('news')
  const rooms = await agent.share('rooms', { parts: 1 })
  const store = await createStore()
  const { client, requests } = connectToSilentAgent()
  const rpc = new TcpRpc({} as never)
  const directory = join(base, 'unopened')
  const calls: Record<string, Call> = {
    ...listWaitingCalls(client),
    Client: (options: object) => new Client({ agents: '127.0.0.1:1', ...options }),
    status: (options) => client.status(options),
    ring: (options) => client.ring(options),
    services: (options) => client.services(options),
    events: (options) => client.events(options),
    watch: (options) => client.watch(options),
    dataPlaneTasks: (options) => client.dataPlaneTasks(options),
    storeProbes: (options) => client.storeProbes(options),
    runAgent: (options) =>
      runAgent({ bind: '127.0.0.1:0', api: 'off', dataDir: directory }, options),
    'agent.events': (options) => agent.events(options),
    'agent.lock': (options) => agent.lock('x', options),
    'agent.lead': (options) => agent.lead('x', () => undefined, options),
    'agent.holderOf': (options) => agent.holderOf('x', options),
    'agent.decommission': (options) => agent.decommission(options),
    'agent.remove': (options) => agent.remove(['b'], options),
    send: (options) => channel.send(agent.hostId, BYTES, options),
    sendAll: (options) => channel.sendAll(BYTES, options),
    ask: (options) => rooms.ask('x', BYTES, options),
    ReplicatedStore: (options) => new ReplicatedStore(options),
    'store.get': (options) => store.get('x', options),
    'store.put': (options) => store.put('x', BYTES, options),
    'store.delete': (options) => store.keyspace('other').delete('x', options),
    LevelStorage: (options) => LevelStorage.open(directory, options),
    LevelWal: (options) => LevelWal.open(directory, options),
    TcpRpc: (options) => new TcpRpc(options),
    'rpc.ask': (options) => rpc.ask('127.0.0.1:1', 'x', BYTES, options),
    'rpc.open': (options) => rpc.open('127.0.0.1:1', 'x', BYTES, options),
    Gossip: (options) => new Gossip(options, 0),
    Node: (options) => new Node(options, 0),
    openLog: (options) => openLog(options),
    loadConfiguration: (options) => loadConfiguration(options),
  }
  for (const [name, call] of Object.entries(calls)) {
    const error = await invoke(call, { consistency: 'ALL' }).catch((thrown: unknown) => thrown)
    expect({ [name]: error }).toMatchObject({
      [name]: { name: 'TypeError', code: 'option.unknown', option: 'consistency' },
    })
  }
  expect(requests).toEqual([])
  expect(existsSync(directory)).toBe(false)
  await expect(client.get('k', 'x', { timout: 1 } as never)).rejects.toMatchObject({
    nearest: 'timeout',
  })
})

test('an undefined option, a handler object and an index from `map` are accepted', async () => {
  const agent = await start('a', {}, { unknown: undefined } as never)
  await using member = await createMembership({
    ...{ bind: '127.0.0.1:0', encryption: 'off' },
    ...{ unknown: undefined },
  })
  const handlers = { parts: 1, state: BYTES, answer: () => BYTES }
  using channel = agent.channel('news', handlers)
  await using rooms = await agent.share('rooms', handlers)
  expect([member.members().length, channel.name, rooms.group]).toEqual([1, 'news', 'rooms'])
  const locks = await Promise.all(['a', 'b'].map(agent.lock.bind(agent) as never))
  expect(locks).toMatchObject([{ name: 'a' }, { name: 'b' }])
})

test.each(Object.keys(listWaitingCalls(connectToSilentAgent().client)))(
  "an abort ends the client's %s",
  async (name) => {
    const { client, requests } = connectToSilentAgent()
    const controller = new AbortController()
    const call = assertDefined(listWaitingCalls(client)[name], name)
    const outcome = invoke(call, { signal: controller.signal }).catch((error: unknown) => error)
    await until(() => requests.length > 0)
    controller.abort('enough')
    expect(await outcome).toBe('enough')
  },
)

test('an abort ends the wait for a handler, which keeps its shard until it returns', async () => {
  const a = await start('a')
  const b = await start('b', { expect: 0, standby: true, seeds: [a.address] })
  const gate = Promise.withResolvers<Uint8Array>()
  const steps: string[] = []
  const answer = async (): Promise<Uint8Array> => {
    steps.push('called')
    return gate.promise.finally(() => steps.push('returned'))
  }
  b.channel('news', { answer })
  const news = a.channel('news')
  const rooms = await a.share('rooms', { parts: 1, answer, stop: () => steps.push('stopped') })
  await until(() => news.others.length === 1)

  const controller = new AbortController()
  const { signal } = controller
  const callAll = () =>
    Promise.allSettled([
      news.send(b.hostId, BYTES, { signal }),
      news.sendAll(BYTES, { signal }),
      rooms.ask('x', BYTES, { signal }),
    ])
  const aborted = Array(3).fill({ status: 'rejected', reason: 'enough' })
  const outcomes = callAll()
  await until(() => steps.length === 3)
  controller.abort('enough')
  expect(await outcomes).toEqual(aborted)
  expect(await callAll()).toEqual(aborted)

  const closed = rooms.close()
  gate.resolve(BYTES)
  await closed
  expect(steps).toEqual([
    ...['called', 'called', 'called'],
    ...['returned', 'returned', 'returned'],
    'stopped',
  ])
})

test('an aborted start leaves nothing open, and a later abort does nothing', async () => {
  const bind = await freeAddress()
  const first = new AbortController()
  const settings = { bind, api: 'off', dataDir: join(base, 'a') }
  const starting = runAgent(settings, { signal: first.signal })
  first.abort('enough')
  await expect(starting).rejects.toBe('enough')

  const second = new AbortController()
  const agent = await start('a', { bind }, { signal: second.signal })
  second.abort()
  await (await agent.lock('x')).release()
})

test("a handler's code arrives as the cause of share.failed", async () => {
  const agent = await start('a')
  const answer = () => Promise.reject(Object.assign(new Error('full'), { code: 'room.full' }))
  const rooms = await agent.share('rooms', { parts: 1, answer })
  await expect(rooms.ask('x', BYTES)).rejects.toMatchObject({
    code: 'share.failed',
    cause: { code: 'room.full', message: 'full' },
  })
})

test('an agent names the holder of exactly that lock, and takes none', async () => {
  const a = await start('a')
  await a.lock('job-2')
  expect(await a.holderOf('job')).toBeNull()
  const lock = await a.lock('job', { wait: 0, note: 'mine' })
  const b = await start('b', { expect: 0, standby: true, seeds: [a.address] })
  await until(() => b.node.status(b.now()).epoch !== null)
  expect(await b.holderOf('job')).toMatchObject({ hostId: a.hostId, name: 'a', note: 'mine' })
  await lock.release()
  expect(await b.holderOf('job')).toBeNull()
  await expect(b.holderOf('job', { signal: AbortSignal.abort('enough') })).rejects.toBe('enough')
  await b.stop('now')
  await expect(b.holderOf('job')).rejects.toMatchObject({ code: 'lock.closed' })
})

test('an agent names a holder that is no member of the ring, with its URL', async () => {
  const a = await start('a')
  const settings = { expect: 0, standby: true, ephemeral: true, dataDir: undefined }
  const web = await start('web', { ...settings, seeds: [a.address] })
  web.url = 'http://127.0.0.1:8080'
  await web.lock('job')
  expect(await a.holderOf('job')).toMatchObject({ hostId: web.hostId, name: 'web' })
  await until(async () => (await a.holderOf('job'))?.url === web.url)
})

test('disposal drains an agent, which ends its events; leaving a loop does not', async () => {
  let events: Promise<unknown[]>
  {
    await using agent = await start('a')
    events = Readable.from(agent.events({ types: ['agent.stop*'] })).toArray()
    for await (const { event } of agent.events({ after: '' })) if (event === 'ring.changed') break
    await (await agent.lock('x')).release()
  }
  expect(await events).toMatchObject([
    { event: 'agent.stopping', details: { how: 'drain' } },
    { event: 'agent.stopped' },
  ])
})

test('disposal closes storage and logs, and ends the run of a store', async () => {
  const directory = join(base, 'level')
  const out = new PassThrough()
  const store = await createStore()
  const running = store.run()
  const memory = new MemoryStorage()
  const rpc = new TcpRpc({} as never)
  {
    await using stack = new AsyncDisposableStack()
    stack.use(store)
    stack.use(memory)
    stack.use(rpc)
    stack.use(await LevelStorage.open(directory, { reserve: 0 }))
    stack.use(await LevelWal.open(`${directory}-wal`, { reserve: 0 }))
    stack.use(openLog({ format: 'json', level: 'info', out, err: out })).say('info', 'last')
  }
  await running
  await expect(memory.get(BYTES)).rejects.toMatchObject({ kind: 'closed' })
  await expect(rpc.ask('127.0.0.1:1', 'x', BYTES, { timeout: 1 })).rejects.toMatchObject({
    kind: 'closed',
  })
  expect(JSON.parse(String(out.read()))).toMatchObject({ message: 'last' })
  // Either would fail while its directory is locked.
  await (await LevelStorage.open(directory, { reserve: 0 })).close()
  await (await LevelWal.open(`${directory}-wal`, { reserve: 0 })).close()
  await expect(store.get('x', { signal: AbortSignal.abort('enough') })).rejects.toBe('enough')
})
