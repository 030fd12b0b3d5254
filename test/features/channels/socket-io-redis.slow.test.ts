/**
 * Runs the same scenarios on two socket.io servers with this project's adapter, and with the Redis
 * adapter on a real Redis. Both must give the expected result.
 */
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals'
import { createAdapter as createRedisAdapter } from '@socket.io/redis-adapter'
import { Redis } from 'ioredis'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Server, type Namespace, type ServerOptions, type Socket } from 'socket.io'
import { io as connect, type Socket as Client } from 'socket.io-client'
import { assertDefined } from '../../../src/base/assert.ts'
import { createAdapter } from '../../../src/features/channels/agent/socket-io.ts'
import { configurationOf, runAgent } from '../../../src/index.ts'
import { sample } from '../../harness/soak.ts'
import { until } from '../../harness/until.ts'

type AdapterFactory = ServerOptions['adapter']
type Defer = (cleanup: () => unknown) => void

/** Returns the adapters of two servers, as does `startRedis`. */
async function startAgents(defer: Defer): Promise<AdapterFactory[]> {
  const seeds: string[] = []
  const adapters: AdapterFactory[] = []
  for (const name of ['a', 'b']) {
    const settings = { name, seeds: [...seeds], bind: '127.0.0.1:0', api: 'off', ephemeral: true }
    const agent = await runAgent(configurationOf(settings))
    defer(() => agent.stop('now'))
    seeds.push(agent.address)
    adapters.push(createAdapter(agent))
  }
  return adapters
}

async function startRedis(defer: Defer): Promise<AdapterFactory[]> {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-redis-'))
  const path = join(directory, 'socket')
  const args = ['--port', '0', '--unixsocket', path, '--dir', directory, '--save', '']
  const server = spawn('redis-server', args, { stdio: 'ignore' })
  defer(() => rmSync(directory, { recursive: true }))
  defer(() => server.kill('SIGKILL'))
  await until(() => existsSync(path))
  const openClient = (): Redis => {
    const client = new Redis({ path }).setMaxListeners(0)
    defer(() => client.quit())
    return client
  }
  return [1, 2].map(() => createRedisAdapter(openClient(), openClient()))
}

/** A namespace on one server, with its only client. */
interface Side {
  readonly io: Namespace
  readonly socket: Socket
  readonly client: Client
  /** The arguments of each `news` event that the client has received. */
  readonly received: unknown[][]
}

interface Scenario {
  readonly name: string
  readonly act: (local: Side, remote: Side) => unknown
  /** What `act` returns, and what the two clients receive. */
  readonly result?: unknown
  readonly local?: unknown[][]
  readonly remote?: unknown[][]
}

const SCENARIOS: readonly Scenario[] = [
  {
    name: 'emit, then leave the room',
    act: ({ io, socket }) => {
      void socket.join('r')
      io.to('r').emit('news', 1)
      return socket.leave('r')
    },
    local: [[1]],
  },
  {
    name: 'emit, then join the room',
    act: ({ io, socket }) => {
      io.to('r').emit('news', 1)
      return socket.join('r')
    },
  },
  {
    name: 'emit, then disconnect',
    act: ({ io, socket }) => {
      io.emit('news', 1)
      socket.disconnect()
    },
    local: [[1]],
    remote: [[1]],
  },
  {
    name: 'emit to all, then to one socket',
    act: ({ io, socket }) => {
      io.emit('news', 1)
      socket.emit('news', 2)
    },
    local: [[1], [2]],
    remote: [[1]],
  },
  {
    name: 'emit an array, then empty it',
    act: ({ io }) => {
      const items = [1, 2]
      io.emit('news', items)
      items.length = 0
    },
    local: [[[1, 2]]],
    remote: [[[1, 2]]],
  },
  {
    name: 'emit binary data, a date and null to the others',
    act: ({ socket }) => void socket.broadcast.emit('news', [Buffer.of(0, 255)], new Date(0), null),
    remote: [[[Buffer.of(0, 255)], '1970-01-01T00:00:00.000Z', null]],
  },
  { name: 'emit locally', act: ({ io }) => void io.local.emit('news', 1), local: [[1]] },
  {
    name: 'make a remote socket join, emit, and make it leave',
    act: ({ io }, { socket }) => {
      io.in(socket.id).socketsJoin('r')
      io.to('r').emit('news', 1)
      io.socketsLeave('r')
      io.to('r').emit('news', 2)
    },
    remote: [[1]],
  },
  {
    name: 'emit, then disconnect all sockets',
    act: ({ io }) => {
      io.emit('news', 1)
      io.disconnectSockets()
    },
    local: [[1]],
    remote: [[1]],
  },
  {
    name: 'fetch the data of a remote socket',
    act: async ({ io }, { socket }) => {
      socket.data = { user: 7 }
      return (await io.in(socket.id).fetchSockets()).map(({ data }): unknown => data)
    },
    result: [{ user: 7 }],
  },
  {
    name: 'collect acknowledgements from other servers',
    act: ({ io }, remote) => {
      remote.io.on('load', (acknowledge: (load: number) => void) => acknowledge(7))
      return io.serverSideEmitWithAck('load')
    },
    result: [7],
  },
]

const hasRedis = spawnSync('redis-server', ['--version']).status === 0

for (const [backend, start, describeBackend] of [
  ['agents', startAgents, describe],
  ['Redis', startRedis, hasRedis ? describe : describe.skip],
] as const)
  describeBackend(`socket.io over ${backend}`, () => {
    const cleanups: (() => unknown)[] = []
    const servers: Server[] = []
    let namespaceCount = 0

    beforeAll(async () => {
      for (const adapter of await start((cleanup) => cleanups.push(cleanup))) {
        const httpServer = createServer().listen(0, '127.0.0.1')
        await once(httpServer, 'listening')
        const server = new Server(httpServer, { adapter })
        servers.push(server)
        cleanups.push(() => server.close())
      }
      for (const { sockets } of servers)
        await until(async () => (await sockets.adapter.serverCount()) === 2)
    })

    afterAll(async () => {
      for (const cleanup of cleanups.toReversed()) await cleanup()
    })

    async function openSide(index: number, namespace: string): Promise<Side> {
      const server = assertDefined(servers[index], 'a server')
      const io = server.of(namespace)
      const { port } = server.httpServer.address() as AddressInfo
      const options = { transports: ['websocket'], reconnection: false, forceNew: true }
      const client = connect(`http://127.0.0.1:${port}${namespace}`, options)
      cleanups.push(() => client.disconnect())
      const received: unknown[][] = []
      client.on('news', (...args: unknown[]) => received.push(args))
      const [socket] = (await once(io, 'connection')) as [Socket]
      await until(() => client.connected)
      return { io, socket, client, received }
    }

    async function openSides(): Promise<[Side, Side]> {
      const namespace = `/${++namespaceCount}`
      const sides = await Promise.all([openSide(0, namespace), openSide(1, namespace)])
      await until(async () => (await sides[0].io.fetchSockets()).length === 2)
      return sides
    }

    /** Sends a last event, and waits until every client has received it or has disconnected. */
    async function flush(sides: readonly [Side, Side]): Promise<void> {
      const ends = sides.map(({ client }) =>
        Promise.race(['end', 'disconnect'].map((event) => once(client as never, event))),
      )
      sides[0].io.emit('end')
      await Promise.all(ends)
    }

    test.each(SCENARIOS)('$name', async ({ act, result, local = [], remote = [] }) => {
      const sides = await openSides()
      const returned = act(...sides)
      await flush(sides)
      expect([await returned, sides[0].received, sides[1].received]).toEqual([
        result,
        local,
        remote,
      ])
    })

    test.each([
      { request: 'fetchSockets', send: (io: Namespace) => io.fetchSockets() },
      { request: 'emitWithAck', send: (io: Namespace) => io.timeout(60_000).emitWithAck('ping') },
      {
        request: 'serverSideEmitWithAck',
        send: (io: Namespace) => io.serverSideEmitWithAck('ping'),
      },
    ])('the first $request in a namespace reaches the other server', async ({ send }) => {
      const namespace = `/${++namespaceCount}`
      const remote = await openSide(1, namespace)
      remote.client.on('ping', (acknowledge: () => void) => acknowledge())
      remote.io.on('ping', (acknowledge: () => void) => acknowledge())
      const io = assertDefined(servers[0], 'a server').of(namespace)
      // The Redis adapter counts subscribers, so its own subscription must be complete.
      if (backend === 'Redis') await until(async () => (await io.adapter.serverCount()) === 2)
      // The adapters never clear the timer of `emitWithAck`, which would keep the process alive.
      const timers = jest.spyOn(globalThis, 'setTimeout')
      const responses = send(io)
      for (const timer of timers.mock.results) if (timer.type === 'return') timer.value.unref()
      timers.mockRestore()
      expect(await responses).toHaveLength(1)
    })

    // Only for agents: Redis disconnects a subscriber that falls too far behind.
    if (backend === 'agents') {
      test('a burst of emits loses nothing, and keeps its order', async () => {
        const [local, remote] = await openSides()
        const users = Array.from({ length: sample(100_000, 20_000) }, (_, i) => i)
        const remoteUsers = users.filter((user) => user % 100 === 0)
        await remote.socket.join(remoteUsers.map((user) => `user:${user}`))
        for (const user of users) local.io.to(`user:${user}`).emit('news', user)
        await flush([local, remote])
        expect(remote.received.flat()).toEqual(remoteUsers)
      })
    }
  })
