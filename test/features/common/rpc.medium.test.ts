/**
 * Tests the TCP RPC transport over loopback: its contract, handshakes, connection limits and
 * malformed input.
 */
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { once } from 'node:events'
import { Duplex } from 'node:stream'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import * as fc from 'fast-check'
import {
  RpcFrameDecoder,
  encodeRpcFrame,
  RPC_HEADER_BYTES,
  type Frame,
} from '../../../src/features/common/agent/rpc/rpc-frame.ts'
import {
  MAX_HANDSHAKE_BYTES,
  encodeRpcHandshake,
  RPC_MAGIC,
  type RpcHandshake,
} from '../../../src/features/common/agent/rpc/rpc-handshake.ts'
import { ClientConnection } from '../../../src/features/common/agent/rpc/rpc-client.ts'
import { ServerConnection } from '../../../src/features/common/agent/rpc/rpc-server.ts'
import { TcpRpc } from '../../../src/features/common/agent/rpc/tcp-rpc.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { rpcContract, type RpcPair } from '../../../src/features/kv/core/contract/rpc-contract.ts'
import type { LinkObserver } from '../../../src/base/link-observer.ts'
import { RpcError, type Service } from '../../../src/base/rpc.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'
import { freeAddress } from '../../harness/ports.ts'

const cleanups: (() => unknown)[] = []

afterEach(async () => {
  for (const step of cleanups.splice(0)) await step()
})

const DEFAULT_HANDSHAKE = { cluster: 'blue', clusterId: '', address: '127.0.0.1:1' }
const LONG_TIMEOUT = { timeout: TEST_TIMEOUT_MS }

interface Endpoint {
  readonly rpc: TcpRpc
  readonly address: string
  readonly sockets: Set<Socket>
}

async function startEndpoint(
  handshake: RpcHandshake = DEFAULT_HANDSHAKE,
  maxConnections?: number,
  links?: LinkObserver,
): Promise<Endpoint> {
  const sockets = new Set<Socket>()
  const rpc = new TcpRpc({
    ...(maxConnections === undefined ? {} : { most: maxConnections }),
    links,
    introduce: () => handshake,
    dial: (to) => {
      const [host = '', port] = to.split(':')
      return connect({ host, port: Number(port), noDelay: true })
    },
  })
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket)
    rpc.accept(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  cleanups.push(
    () => rpc.close(),
    () => new Promise((resolve) => server.close(resolve)),
  )
  return { rpc, address: `127.0.0.1:${getPort(server.address())}`, sockets }
}

function getPort(address: AddressInfo | string | null): number {
  return typeof address === 'object' && address !== null ? address.port : 0
}

async function createPair(): Promise<RpcPair> {
  const asker = await startEndpoint()
  const answerer = await startEndpoint()
  const cut = (): void => {
    for (const socket of answerer.sockets) socket.destroy()
    answerer.sockets.clear()
  }
  const nowhere = await freeAddress()
  return { asker: asker.rpc, answerer: answerer.rpc, there: answerer.address, nowhere, cut }
}

describe('framed TCP', () => {
  const createFixture = async () => ({ subject: await createPair(), end: () => Promise.resolve() })
  for (const { name, run } of rpcContract(createFixture)) test(name, run)
})

test.each([
  {
    name: 'another cluster name',
    handshake: { ...DEFAULT_HANDSHAKE, cluster: 'red' },
    expectedMessage: /blue.*red/,
  },
  {
    name: 'another cluster ID',
    handshake: { ...DEFAULT_HANDSHAKE, clusterId: 'b'.repeat(64) },
    expectedMessage: /a{12} .*blue.* bbbb/,
  },
])('a peer with $name is rejected with both names', async ({ handshake, expectedMessage }) => {
  const ours = await startEndpoint({ ...DEFAULT_HANDSHAKE, clusterId: 'a'.repeat(64) })
  const theirs = await startEndpoint(handshake)
  const attempt = theirs.rpc.ask(ours.address, 'any', new Uint8Array(), LONG_TIMEOUT)
  await expect(attempt).rejects.toThrow(expectedMessage)
  const kind = await attempt.catch((error: unknown) => error instanceof RpcError && error.kind)
  expect(kind).toBe('foreign')
})

test.each([
  { name: 'a wrong magic number', bytes: Buffer.from('GET / HTTP/1.1\r\n\r\n') },
  { name: 'an invalid frame', bytes: Buffer.concat([RPC_MAGIC, Buffer.alloc(64, 0xff)]) },
  {
    name: 'a frame before the handshake',
    bytes: Buffer.concat([RPC_MAGIC, ...encodeRpcFrame('request', 1)]),
  },
  {
    name: 'an invalid handshake',
    bytes: Buffer.concat([RPC_MAGIC, ...encodeRpcFrame('hello', 0)]),
  },
  {
    name: 'a corrupt frame',
    bytes: Buffer.concat([RPC_MAGIC, ...encodeRpcFrame('hello', 0)]).fill(
      9,
      RPC_MAGIC.length + 8,
      RPC_MAGIC.length + 9,
    ),
  },
])('$name closes the connection and is counted as malformed', async ({ bytes }) => {
  const { rpc, address } = await startEndpoint()
  const socket = connect({ host: '127.0.0.1', port: Number(address.split(':')[1]) })
  socket.on('error', () => undefined)
  socket.write(bytes)
  await once(socket, 'close')
  expect(rpc.traffic.junk).toBe(1)
})

const echoService: Service = {
  answer: (_method, body) => Promise.resolve(body),
  stream: () => {
    throw new Error('unexpected stream')
  },
}

function connectRaw({ address }: Endpoint): Socket {
  const socket = connect({ host: '127.0.0.1', port: Number(address.split(':')[1]) })
  socket.on('error', () => undefined)
  cleanups.push(() => socket.destroy())
  return socket
}

test('slow requests in one lane do not block another lane', async () => {
  const { asker, answerer, there } = await createPair()
  const slow = deferred<Uint8Array>()
  let started = 0
  answerer.serve({
    answer: (method) => {
      if (method === 'quick') return Promise.resolve(Uint8Array.of(1))
      started++
      return slow.promise
    },
    stream: () => {
      throw new Error('unexpected stream')
    },
  })
  const rows = Array.from({ length: 1000 }, () =>
    asker.ask(there, 'row', new Uint8Array(10), { ...LONG_TIMEOUT, lane: 'rows' }),
  )
  await until(() => started >= 256)
  expect(await asker.ask(there, 'quick', new Uint8Array(), LONG_TIMEOUT)).toEqual(Buffer.of(1))
  slow.resolve(new Uint8Array())
  await Promise.all(rows)
  expect(started).toBe(1000)
})

/**
 * Creates a server connection over a fake socket. `receive` feeds it bytes, and `completeWrites`
 * completes that many of its writes.
 */
function createSlowReader(service: Service) {
  const pendingWrites: (() => void)[] = []
  const socket = new Duplex({
    read: () => undefined,
    write: (_bytes, _encoding, onWritten) => pendingWrites.push(onWritten),
  })
  const host = {
    introduce: () => DEFAULT_HANDSHAKE,
    service: () => service,
    traffic: { bytesIn: 0, bytesOut: 0, junk: 0 },
    onHandshake: () => undefined,
    onClosed: () => undefined,
  }
  const timers = { setTimeout: () => socket, setKeepAlive: () => socket }
  const socketWithTimers = Object.assign(socket, timers) as unknown as Socket
  const server = new ServerConnection(socketWithTimers, host)
  return {
    receive: (bytes: Uint8Array) => server.receive(Buffer.from(bytes)),
    completeWrites: async (count: number): Promise<void> => {
      for (let left = count; left > 0; left--) {
        await until(() => pendingWrites.length > 0)
        pendingWrites.shift()?.()
      }
    },
  }
}

test('requests start in order even if the client reads responses slowly', async () => {
  const started: number[] = []
  const answer = (_: string, body: Uint8Array): Promise<Uint8Array> => {
    started.push(...body)
    return Promise.resolve(new Uint8Array(700_000))
  }
  const reader = createSlowReader({ ...echoService, answer })
  const ask = (number: number): void =>
    reader.receive(
      Buffer.concat(encodeRpcFrame('request', number, undefined, Uint8Array.of(number))),
    )
  reader.receive(
    Buffer.concat([
      RPC_MAGIC,
      ...encodeRpcFrame('hello', 0, undefined, encodeRpcHandshake(DEFAULT_HANDSHAKE)),
    ]),
  )
  await reader.completeWrites(1)
  for (const number of [1, 2]) ask(number)
  await yieldToEventLoop()
  ask(3)
  // Each response is two writes: header and body.
  await reader.completeWrites(2)
  await yieldToEventLoop()
  ask(4)
  await reader.completeWrites(6)
  expect(started).toEqual([1, 2, 3, 4])
})

test('the timeout of one request does not fail another on the same connection', async () => {
  const { asker, answerer, there } = await createPair()
  const slow = deferred<Uint8Array>()
  answerer.serve({ ...echoService, answer: () => slow.promise })
  const emptyBody = new Uint8Array()
  const longTimeout = asker.ask(there, 'row', emptyBody, { ...LONG_TIMEOUT, lane: 'rows' })
  const shortTimeout = asker.ask(there, 'batch', emptyBody, { timeout: 50, lane: 'rows' })
  await expect(shortTimeout).rejects.toMatchObject({ kind: 'timeout' })
  slow.resolve(Uint8Array.of(7))
  expect(await longTimeout).toEqual(Buffer.of(7))
})

test('a peer that dies while it handles the first request is not reported as unreachable', async () => {
  const { asker, answerer, there, cut } = await createPair()
  const answer = (): Promise<Uint8Array> => {
    cut()
    return Promise.resolve(new Uint8Array())
  }
  answerer.serve({ ...echoService, answer })
  const response = asker.ask(there, 'any', new Uint8Array(), LONG_TIMEOUT)
  await expect(response).rejects.toMatchObject({ kind: 'broken' })
})

describe('a connection with pending calls', () => {
  const EMPTY = new Uint8Array()

  async function startPair() {
    const failures: string[] = []
    // The peer answers probes only while a stall is expected, so that a slow machine causes none.
    let expectsStall = false
    const server = await startEndpoint()
    const { rpc } = await startEndpoint(DEFAULT_HANDSHAKE, undefined, {
      getResponseTimeout: () => 1,
      answersProbes: () => Promise.resolve(expectsStall && failures.length === 0),
      reportFailure: (peer) => failures.push(peer),
    })
    const methods: string[] = []
    server.rpc.serve({
      ...echoService,
      answer: (method) =>
        new Promise((resolve) => methods.push(method) && method === 'quick' && resolve(EMPTY)),
    })
    const ask = (method: string) => rpc.ask(server.address, method, EMPTY, LONG_TIMEOUT)
    await ask('quick')
    return { server, rpc, ask, methods, failures, expectStall: () => (expectsStall = true) }
  }

  test('is replaced and reported if nothing arrives on it, while its calls keep waiting', async () => {
    const { server, ask, failures, expectStall } = await startPair()
    const [dead] = server.sockets
    dead?.pause()
    expectStall()
    const waiting = ask('quick')
    await until(() => failures.length > 0)
    await ask('quick')
    expect([failures, server.sockets.size]).toEqual([[server.address], 2])
    dead?.resume()
    await expect(waiting).resolves.toHaveLength(0)
  })

  test.each([
    { calls: 1, state: 'a call takes long' },
    { calls: 300, state: 'the server has too many to read a ping' },
  ])('shows that it works while $state', async ({ calls }) => {
    const { rpc, ask, methods } = await startPair()
    const before = rpc.traffic.bytesIn
    for (let i = 0; i < calls; i++) ask('slow').catch(() => undefined)
    await until(() => rpc.traffic.bytesIn >= before + RPC_HEADER_BYTES)
    expect(methods).not.toContain('rpc/ping')
  })

  test('shows that it works while a large request arrives slowly', async () => {
    const server = await startEndpoint()
    const hello = encodeRpcFrame('hello', 0, undefined, encodeRpcHandshake(DEFAULT_HANDSHAKE))
    const request = Buffer.concat(
      encodeRpcFrame('request', 1, Buffer.from('any'), Buffer.alloc(100)),
    )
    const kinds: string[] = []
    const decoder = new RpcFrameDecoder()
    connectRaw(server)
      .on('data', (chunk: Buffer) =>
        decoder.push(chunk, ({ kind, call }) => kinds.push(`${kind} ${call}`)),
      )
      .write(Buffer.concat([RPC_MAGIC, ...hello, request.subarray(0, 50)]))
    await until(() => kinds.length === 2)
    expect(kinds).toEqual(['welcome 0', 'response 0'])
  })
})

test('TCP keepalive is enabled after the handshake', async () => {
  const server = await startEndpoint()
  server.rpc.serve(echoService)
  const peer = connectRaw(server)
  await until(() => server.sockets.size === 1)
  const [setKeepAlive] = [...server.sockets].map((socket) => jest.spyOn(socket, 'setKeepAlive'))
  peer.write(
    Buffer.concat([
      RPC_MAGIC,
      ...encodeRpcFrame('hello', 0, undefined, encodeRpcHandshake(DEFAULT_HANDSHAKE)),
    ]),
  )
  await until(() => server.rpc.traffic.bytesOut > 0)
  expect(setKeepAlive).toHaveBeenCalledWith(true, 30_000)
})

test('a connection keeps working when its request IDs wrap around', async () => {
  const server = await startEndpoint()
  server.rpc.serve(echoService)
  const listener = { onUnresponsive: () => undefined, onClosed: () => undefined }
  const client = new ClientConnection(
    connectRaw(server),
    DEFAULT_HANDSHAKE,
    { ...server.rpc.traffic },
    listener,
  )
  Reflect.set(client, 'lastCallId', 2 ** 32 - 2)
  for (const byte of [1, 2, 3])
    expect(await client.request('any', Buffer.of(byte), TEST_TIMEOUT_MS)).toEqual(Buffer.of(byte))
})

test('connections that never complete the handshake do not lock out a peer', async () => {
  const server = await startEndpoint(DEFAULT_HANDSHAKE, 4)
  server.rpc.serve(echoService)
  const idleSockets = Array.from({ length: 40 }, () => connectRaw(server))
  for (const socket of idleSockets) socket.write(RPC_MAGIC)
  await until(() => idleSockets.slice(0, 36).every(({ closed }) => closed))
  const peer = await startEndpoint()
  const answer = await peer.rpc.ask(server.address, 'any', Buffer.from('x'), LONG_TIMEOUT)
  expect(Buffer.from(answer).toString()).toBe('x')
})

test('a peer beyond the connection limit is rejected immediately', async () => {
  const server = await startEndpoint(DEFAULT_HANDSHAKE, 2)
  server.rpc.serve(echoService)
  const ask = async (): Promise<unknown> => {
    const { rpc } = await startEndpoint()
    return rpc.ask(server.address, 'any', new Uint8Array(), LONG_TIMEOUT)
  }
  for (let peers = 0; peers < 2; peers++) await ask()
  const expectedMessage = expect.stringContaining('limit of 2 ')
  await expect(ask()).rejects.toMatchObject({ kind: 'refused', message: expectedMessage })
})

test('an oversized handshake frame closes the connection', async () => {
  const server = await startEndpoint()
  const socket = connectRaw(server)
  const header = Buffer.alloc(RPC_HEADER_BYTES)
  header.writeUInt32BE(MAX_HANDSHAKE_BYTES + 1, 4)
  socket.write(Buffer.concat([RPC_MAGIC, header]))
  await once(socket, 'close')
  expect(server.rpc.traffic.junk).toBe(1)
})

const anyFrame = fc.record({
  kind: fc.constantFrom<Frame['kind']>('request', 'response', 'chunk', 'credit'),
  call: fc.integer({ min: 0, max: 0xffffffff }),
  head: fc.uint8Array({ maxLength: 40 }),
  body: fc.uint8Array({ maxLength: 200 }),
})

test('frames decode correctly under any chunking, and a flipped bit is always detected', async () => {
  const anyChunkSizes = fc.array(fc.integer({ min: 1, max: 50 }), { minLength: 1 })
  await fc.assert(
    fc.property(
      fc.array(anyFrame, { maxLength: 6 }),
      anyChunkSizes,
      fc.nat(),
      (frames, sizes, flip) => {
        const bytes = Buffer.concat(
          frames.flatMap(({ kind, call, head, body }) => encodeRpcFrame(kind, call, head, body)),
        )
        expect(decodeInChunks(bytes, sizes)).toEqual({
          frames: frames.map(toComparable),
          junk: undefined,
        })
        if (bytes.length === 0) return
        const offset = flip % bytes.length
        bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << (flip % 8)), offset)
        const corrupted = decodeInChunks(bytes, sizes)
        expect(corrupted.frames).toEqual(frames.map(toComparable).slice(0, corrupted.frames.length))
        expect(corrupted.frames.length).toBeLessThan(frames.length)
      },
    ),
  )
})

function decodeInChunks(bytes: Buffer, sizes: readonly number[]) {
  const decoder = new RpcFrameDecoder()
  const frames: ReturnType<typeof toComparable>[] = []
  let junk: string | undefined
  for (let from = 0, i = 0; from < bytes.length && junk === undefined; i++) {
    const size = sizes[i % sizes.length] ?? 1
    junk = decoder.push(bytes.subarray(from, from + size), (frame) =>
      frames.push(toComparable(frame)),
    )
    from += size
  }
  return { frames, junk }
}

function toComparable({
  kind,
  call,
  head,
  body,
}: Omit<Frame, 'head'> & { readonly head: Uint8Array }) {
  return { kind, call, head: [...head], body: [...body] }
}
