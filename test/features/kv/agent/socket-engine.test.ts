/**
 * Tests the storage engine protocol over a Unix socket: wire format, engine crashes and malformed
 * responses.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  decodeEngineMessage,
  MAX_ENGINE_MESSAGE_BYTES,
  encodeEngineMessage,
} from '../../../../src/features/kv/agent/socket-engine.ts'
import { SocketEngine } from '../../../../src/features/kv/agent/socket-engine.ts'
import { awaitWithTimeout, until } from '../../../harness/until.ts'

let directory = ''
let server: Server
let requestsHex: string[] = []
/** The fake engine's handler for the next message. */
let respond: (socket: Socket) => void

const socketPath = (): string => join(directory, 'engine.sock')

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-socket-'))
  requestsHex = []
  respond = (socket) => socket.write(encodeEngineMessage([Buffer.from('ok')]))
  server = createServer((socket) => {
    socket.on('error', () => undefined)
    socket.on('data', (chunk: Buffer) => {
      requestsHex.push(chunk.toString('hex'))
      respond(socket)
    })
  })
  server.listen(socketPath())
  await once(server, 'listening')
})

afterEach(async () => {
  server.close()
  await rm(directory, { recursive: true, force: true })
})

test('the wire format matches the documentation', async () => {
  const engine = await SocketEngine.open(socketPath())
  respond = (socket) => socket.write(Buffer.from('0000000b000000026f6b0000000131', 'hex'))
  expect(await engine.get(Buffer.from('a'))).toEqual(Buffer.from('1'))
  respond = (socket) => socket.write(Buffer.from('0000000a000000026f6bffffffff', 'hex'))
  expect(await engine.get(Buffer.from('a'))).toBeNull()
  expect(requestsHex[0]).toBe('0000000c00000003676574' + '0000000161')
  await engine.close()
})

test('closing does not wait for an engine that hangs', async () => {
  const accepted: Socket[] = []
  server.on('connection', (socket: Socket) => {
    socket.allowHalfOpen = true
    accepted.push(socket)
  })
  respond = () => undefined
  const engine = await SocketEngine.open(socketPath())
  const pending = engine.get(Buffer.from('a')).catch(() => 'ended')
  await until(() => requestsHex.length > 0)
  await engine.close()
  expect(await awaitWithTimeout(pending, 'the end of the connection')).toBe('ended')
  for (const socket of accepted) socket.destroy()
})

test('a write of 90,000 changes does not exceed the argument limit', async () => {
  const engine = await SocketEngine.open(socketPath())
  respond = (socket) => {
    respond = () => undefined
    socket.write(encodeEngineMessage([Buffer.from('ok')]))
  }
  const change = { key: Uint8Array.of(1), value: null }
  await expect(engine.write(Array.from({ length: 90_000 }, () => change))).resolves.toBeUndefined()
  await engine.close()
})

test('pending calls fail when the engine dies, and the next call reconnects', async () => {
  const engine = await SocketEngine.open(socketPath())
  const write = (): Promise<void> => engine.write([{ key: Buffer.from('a'), value: null }])
  respond = (socket) => socket.destroy()
  await expect(Promise.allSettled([write(), write()])).resolves.toMatchObject([
    { status: 'rejected' },
    { status: 'rejected' },
  ])
  respond = (socket) => socket.write(encodeEngineMessage([Buffer.from('ok')]))
  await write()
  respond = (socket) =>
    socket.write(encodeEngineMessage([Buffer.from('full'), Buffer.from('no pages')]))
  await expect(write()).rejects.toMatchObject({ trouble: 'full', message: 'no pages' })
  server.close()
  await engine.close()
})

test.each([
  {
    name: 'too many bytes',
    malformed: Buffer.from('ffffffff', 'hex'),
    expected: `exceeds ${2 * MAX_ENGINE_MESSAGE_BYTES} bytes`,
  },
  { name: 'no fields', malformed: Buffer.from('0000000400000009', 'hex'), expected: 'malformed' },
  {
    name: 'an entry without a value',
    malformed: encodeEngineMessage([Buffer.from('ok'), Buffer.from('a')]),
    expected: 'without a key or value',
  },
])('a response with $name is rejected with the reason', async ({ malformed, expected }) => {
  const engine = await SocketEngine.open(socketPath())
  respond = (socket) => socket.write(malformed)
  const scan = engine.scan({ from: Buffer.from('a'), to: null })[Symbol.asyncIterator]()
  await expect(scan.next()).rejects.toThrow(expected)
  await engine.close()
})

test('fields round-trip, and opening a missing socket fails with ENOENT', async () => {
  const fields = [Buffer.from('a'), null, Buffer.alloc(0)]
  expect(decodeEngineMessage(encodeEngineMessage(fields).subarray(4))).toEqual(fields)
  await expect(SocketEngine.open(join(directory, 'none'), 0)).rejects.toThrow('ENOENT')
})
