/**
 * Tests the socket.io adapter over real agents: two instances in this process, and a child process
 * that can be killed or suspended.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Server } from 'socket.io'
import { ClusterAdapterWithHeartbeat, MessageType } from 'socket.io-adapter'
import { io as connect, type Socket } from 'socket.io-client'
import { createAdapter } from '../../../src/features/channels/agent/socket-io.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { encodeBinaryJson } from '../../../src/features/channels/agent/binary-json.ts'
import { configurationOf, runAgent, type Agent, type ChannelOptions } from '../../../src/index.ts'
import { until } from '../../harness/until.ts'

const never = new Promise<never>(() => undefined)

let base = ''
const agents: Agent[] = []
const servers: Server[] = []
const clients: Socket[] = []
const children: ChildProcess[] = []

async function connectClient(url: string, namespace = ''): Promise<Socket> {
  const socket = connect(`${url}${namespace}`, { transports: ['websocket'], reconnection: false })
  clients.push(socket)
  await once(socket as never, 'connect')
  return socket
}

/** Returns whether the server sees exactly this many sockets across all instances. */
async function hasSocketCount(server: Server, count: number): Promise<boolean> {
  return (await server.fetchSockets()).length === count
}

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-sockets-'))
  for (const name of ['a', 'b']) {
    const httpServer = createServer().listen(0, '127.0.0.1')
    const seeds = agents.map(({ address }) => address)
    const settings = { name, seeds, bind: '127.0.0.1:0', api: 'off', dataDir: join(base, name) }
    const agent = await runAgent(configurationOf(settings), { server: httpServer })
    await until(() => agent.url !== undefined)
    agents.push(agent)
    servers.push(new Server(httpServer, { adapter: createAdapter(agent) }))
  }
  for (const { url } of agents) await connectClient(assertDefined(url, 'an address'))
  for (const server of servers) await until(() => hasSocketCount(server, 2))
})

afterEach(async () => {
  for (const each of clients.splice(0)) each.disconnect()
  for (const child of children.splice(0)) child.kill('SIGKILL')
  await Promise.all(servers.splice(0).map((server) => server.close()))
  await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))
  await rm(base, { recursive: true, force: true })
})

/** Returns the two servers and the client connected to each. */
function getFixtures() {
  const [a, b] = servers as [Server, Server]
  const [clientA, clientB] = clients as [Socket, Socket]
  return { a, b, clientA, clientB }
}

test('a room spans instances and delivers text and binary data', async () => {
  const { a, b, clientB } = getFixtures()
  const received: unknown[][] = []
  for (const [i, socket] of clients.entries())
    socket.on('news', (...payload: unknown[]) => received.push([i, ...payload]))
  a.in(assertDefined(clientB.id, 'an id')).socketsJoin('room')
  await until(async () => (await a.in('room').fetchSockets()).length === 1)
  a.to('room').emit('news', 'text', Buffer.from([0, 255]), { deep: [Buffer.from('x')], '': '\0' })
  b.except('room').emit('news', 'others')
  await until(() => received.length === 2)
  expect(received.sort()).toEqual([
    [0, 'others'],
    [1, 'text', Buffer.from([0, 255]), { deep: [Buffer.from('x')], '': '\0' }],
  ])
  a.in('room').socketsLeave('room')
  await until(async () => (await b.in('room').fetchSockets()).length === 0)
})

test('acknowledgements work between servers and from all sockets', async () => {
  const { a, b, clientA, clientB } = getFixtures()
  b.on('load', (acknowledge: (load: number) => void) => acknowledge(7))
  expect(await a.serverSideEmitWithAck('load')).toEqual([7])
  clientA.on('ready', (acknowledge: (payload: string) => void) => acknowledge('a'))
  clientB.on('ready', (acknowledge: (payload: string) => void) => acknowledge('b'))
  // The timeout is short because socket.io keeps a timer for its full length.
  const collectAcks = (): Promise<unknown[]> => a.timeout(1000).emitWithAck('ready')
  await until(async () => (await collectAcks().catch(() => [])).sort().join() === 'a,b')
})

test('fetchSockets does not wait for instances that lack the namespace', async () => {
  const { a } = getFixtures()
  a.of('/own')
  await connectClient(assertDefined(agents[0]?.url, 'an address'), '/own')
  expect(await a.of('/own').fetchSockets()).toHaveLength(1)
})

test('instances find each other in a namespace added later, although socket.io up to 4.8.1 does not call `init`', async () => {
  const init = jest.spyOn(ClusterAdapterWithHeartbeat.prototype, 'init').mockReturnValue()
  const lateNamespaces = servers.map((server) => server.of('/late'))
  init.mockRestore()
  for (const { adapter } of lateNamespaces)
    await until(async () => (await adapter.serverCount()) === 2)
})

test('a suspended or dead instance affects only its own sockets', async () => {
  const { a, b, clientA, clientB } = getFixtures()
  const script = fileURLToPath(new URL('socket-instance.ts', import.meta.url))
  const args = [script, join(base, 'child'), assertDefined(agents[0], 'an agent').address]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  const [line] = (await once(child.stdout, 'data')) as [Buffer]
  const third = await connectClient(line.toString().trim())
  const socketCount = (await a.local.fetchSockets()).length + (await b.local.fetchSockets()).length
  for (const server of servers) await until(() => hasSocketCount(server, socketCount + 1))

  child.kill('SIGSTOP')
  const received: string[] = []
  for (const [name, socket] of Object.entries({ clientA, clientB, third }))
    socket.on('news', (payload: string) => received.push(`${name} ${payload}`))
  a.emit('news', 'meanwhile')
  await until(() => received.length === 2)
  await until(() => hasSocketCount(a, socketCount).catch(() => false))
  child.kill('SIGCONT')
  await until(() => hasSocketCount(a, socketCount + 1).catch(() => false))
  a.emit('news', 'afterwards')
  await until(() => received.filter((each) => each.endsWith('afterwards')).length === 3)

  child.kill('SIGKILL')
  await until(() => hasSocketCount(b, socketCount).catch(() => false))
})

test('a request completes as soon as an unresponsive instance leaves', async () => {
  const opened: ChannelOptions[] = []
  const channelBase = {
    name: 'socket.io',
    others: [],
    close: () => undefined,
    [Symbol.dispose]: () => undefined,
  }
  const silentChannel = { ...channelBase, send: () => never, sendAll: () => Promise.resolve([]) }
  const channel = (_: string, options: ChannelOptions = {}) => (opened.push(options), silentChannel)
  const server = new Server({ adapter: createAdapter({ hostId: 'a', channel }) })
  const other = { hostId: 'b', name: 'b', address: 'b', dc: '', rack: '', state: 'normal' } as const
  opened[0]?.answer?.(encodeBinaryJson({ type: MessageType.HEARTBEAT, uid: 'b', nsp: '/' }), 'b')
  const pending = server.serverSideEmitWithAck('load')
  opened[0]?.left?.({ ...other, liveness: 'down' })
  expect(await pending).toEqual([])
  await server.of('/').adapter.close()
})

test('disconnectSockets reaches sockets on other instances', async () => {
  const { a, clientB } = getFixtures()
  const disconnected = once(clientB as never, 'disconnect')
  a.in(assertDefined(clientB.id, 'an id')).disconnectSockets(true)
  expect(await disconnected).toContain('io server disconnect')
})
