/**
 * Tests encryption of datagrams and TCP connections. Rejected traffic is counted by reason and
 * never gets a response.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer as createTcpServer, type Socket } from 'node:net'
import { createServer } from 'node:tls'
import { KeyringCipher } from '../../../../src/features/security/encryption/keyring-cipher.ts'
import {
  parseKeyring as readKeyring,
  type Keyring,
  type Mode,
} from '../../../../src/agent/keys/keyring.ts'
import { MAX_NEW_SESSIONS_PER_SECOND } from '../../../../src/features/security/encryption/datagram-opener.ts'
import {
  TRAFFIC_REJECTION_REASONS,
  TrafficRejections,
  type TrafficRejectionReason,
} from '../../../../src/features/security/encryption/traffic-rejections.ts'
import { REPLAY_WINDOW_SIZE } from '../../../../src/features/security/encryption/datagram-opener.ts'
import { encodeFrameHeader } from '../../../../src/agent/net/frames.ts'
import { bindSockets } from '../../../../src/agent/net/sockets.ts'
import { AgentTransport } from '../../../../src/agent/net/transport.ts'
import { withServer } from '../../../cli/fake-context.ts'
import { servesHttp } from '../../../../src/agent/net/http-probe.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { splitAddress } from '../../../../src/base/address.ts'
import { until } from '../../../harness/until.ts'
import { certificate, certificateKey } from './certificate.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

const cleanups: (() => void)[] = []

afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup()
})

const KEY_1 = '1'.repeat(64)
const KEY_2 = '2'.repeat(64)
const parseKeyring = (...lines: string[]): Keyring => readKeyring(lines.join('\n'))
const DEFAULT_KEYRING = parseKeyring(`1 ${KEY_1}`)

interface CipherFixture {
  readonly cipher: KeyringCipher
  /** Returns the non-zero rejection counts by reason. */
  readonly counts: () => Partial<Record<TrafficRejectionReason, number>>
}

function createCipher(
  keyring = DEFAULT_KEYRING,
  mode: Mode = 'require',
  cluster = 'orders',
): CipherFixture {
  const scope = createTestScope()
  const rejections = new TrafficRejections(scope, () => undefined)
  cleanups.push(() => void scope.close())
  const counts = (): Partial<Record<TrafficRejectionReason, number>> => {
    const byReason: Partial<Record<TrafficRejectionReason, number>> = {}
    for (const reason of TRAFFIC_REJECTION_REASONS)
      if (rejections.count(reason) > 0) byReason[reason] = rejections.count(reason)
    return byReason
  }
  return { cipher: new KeyringCipher(cluster, keyring, mode, rejections), counts }
}

const TEXT = 'hello, this is gossip'
const HELLO = Buffer.from(TEXT)
const FROM = '127.0.0.1:1'

test('an encrypted datagram has 36 bytes of overhead and cannot be replayed', () => {
  const a = createCipher()
  const b = createCipher()
  const sealed = a.cipher.seal(HELLO)
  expect(sealed.length - HELLO.length).toBe(36)
  expect(Buffer.from(sealed).includes(HELLO.subarray(0, 5))).toBe(false)
  expect(b.cipher.open(sealed, FROM)).toEqual(HELLO)
  expect(b.cipher.open(sealed, FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ replayed: 1 })
})

test('a datagram from sealDetached is accepted however late it arrives', () => {
  const a = createCipher()
  const b = createCipher()
  const sealed = a.cipher.sealDetached(HELLO)
  for (let i = 0; i < 2000; i++) b.cipher.open(a.cipher.seal(HELLO), FROM)
  expect(b.cipher.open(sealed, FROM)).toEqual(HELLO)
})

test('datagrams from a released agent are decrypted', () => {
  const { cipher } = createCipher()
  const sent = [
    'e101cc2eb3a8b6eca4e4f86d57c1000000000000a138bfcd230be2ff4f36bcd35514d1c25cb9a3b019345303bf33badbf4f0962f4ba369dffe',
    'e101cc2eb3a8b6eca4e4f86d57c10000000000019de3c977137fc648e9ba677f52cca7e428f6255992226cec5d1504588cb8',
  ]
  const received = sent.map((hex) => cipher.open(Buffer.from(hex, 'hex'), FROM))
  expect(received.map(String)).toEqual([TEXT, 'and more of it'])
})

test.each<readonly [TrafficRejectionReason, (sealed: Buffer) => Uint8Array]>([
  ['plain', () => HELLO],
  ['truncated', (sealed) => sealed.subarray(0, 35)],
  ['damaged', (sealed) => sealed.subarray(0, -1)],
  ['unknownKey', () => createCipher(parseKeyring(`2 ${KEY_2}`)).cipher.seal(HELLO)],
  ['foreign', () => createCipher(parseKeyring(`1 ${KEY_2}`)).cipher.seal(HELLO)],
  ['foreign', () => createCipher(DEFAULT_KEYRING, 'require', 'other').cipher.seal(HELLO)],
  ['foreign', (sealed) => Buffer.concat([sealed.subarray(0, 2), randomBytes(80)])],
])('a datagram that is %s is dropped and counted', (reason, createDatagram) => {
  const a = createCipher()
  const b = createCipher()
  expect(b.cipher.open(createDatagram(Buffer.from(a.cipher.seal(HELLO))), FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ [reason]: 1 })
})

test('a datagram with any flipped bit is rejected', () => {
  const a = createCipher()
  const b = createCipher()
  b.cipher.open(a.cipher.seal(HELLO), FROM)
  const sealed = Buffer.from(a.cipher.seal(HELLO))
  for (let bit = 0; bit < sealed.length * 8; bit++) {
    const flipped = Buffer.from(sealed)
    flipped[bit >>> 3] = (flipped[bit >>> 3] ?? 0) ^ (1 << (bit & 7))
    expect(b.cipher.open(flipped, FROM)).toBeUndefined()
  }
  expect(b.cipher.open(sealed, FROM)).toEqual(HELLO)
})

test('a datagram reflected to its sender is rejected, also after a session change', () => {
  const { cipher, counts } = createCipher()
  const sealed = cipher.seal(HELLO)
  cipher.renewSession()
  expect(cipher.open(sealed, FROM)).toBeUndefined()
  expect(cipher.open(cipher.seal(HELLO), FROM)).toBeUndefined()
  expect(counts()).toEqual({ reflected: 2 })
})

test('datagrams may be reordered within the replay window, but not duplicated', () => {
  const a = createCipher()
  const b = createCipher()
  const sealed = Array.from({ length: 2 * REPLAY_WINDOW_SIZE }, (_, i) =>
    a.cipher.seal(Buffer.from([i & 255])),
  )
  const isAccepted = (i: number): boolean => b.cipher.open(sealed[i] ?? HELLO, FROM) !== undefined
  expect([5, 3, REPLAY_WINDOW_SIZE + 3].map(isAccepted)).toEqual([true, true, true])
  // 3 has left the window, 5 is a duplicate, and 4 is new.
  expect([3, 5, 4].map(isAccepted)).toEqual([false, false, true])
  expect(b.counts()).toEqual({ outdated: 1, replayed: 1 })
  expect(isAccepted(2 * REPLAY_WINDOW_SIZE - 1)).toBe(true)
  expect(
    [REPLAY_WINDOW_SIZE + 3, REPLAY_WINDOW_SIZE + 4, REPLAY_WINDOW_SIZE - 1].map(isAccepted),
  ).toEqual([false, true, false])
})

test('the same plaintext encrypts differently in each session', () => {
  const { cipher } = createCipher()
  const first = Buffer.from(cipher.seal(HELLO))
  cipher.renewSession()
  const second = Buffer.from(cipher.seal(HELLO))
  // The key ID and counter are equal, but the session ID differs.
  expect(second.subarray(14, 20)).toEqual(first.subarray(14, 20))
  expect(second.subarray(2, 14)).not.toEqual(first.subarray(2, 14))
  expect(second.subarray(20)).not.toEqual(first.subarray(20))
})

test('a clock jump starts a new session', () => {
  jest.useFakeTimers()
  const { cipher } = createCipher()
  const sessionAfter = (jumpMs: number): string => {
    jest.setSystemTime(Date.now() + jumpMs)
    return Buffer.from(cipher.seal(HELLO)).toString('hex', 2, 14)
  }
  const first = sessionAfter(0)
  expect(sessionAfter(1000)).toBe(first)
  const second = sessionAfter(6000)
  expect(second).not.toBe(first)
  expect(sessionAfter(-1)).not.toBe(second)
  jest.useRealTimers()
})

test('new sessions are rate-limited per second, and existing sessions continue', () => {
  // Freezes time, so that all sessions fall into one second on any machine.
  jest.useFakeTimers()
  const a = createCipher()
  const b = createCipher()
  expect(b.cipher.open(a.cipher.seal(HELLO), FROM)).toEqual(HELLO)
  const newSessions = createCipher()
  for (let i = 0; i < MAX_NEW_SESSIONS_PER_SECOND + 50; i++) {
    newSessions.cipher.renewSession()
    b.cipher.open(newSessions.cipher.seal(HELLO), FROM)
  }
  expect(b.counts()).toEqual({ crowded: 51 })
  expect(b.cipher.open(a.cipher.seal(HELLO), FROM)).toEqual(HELLO)
  jest.useRealTimers()
})

test.each<{ sender: Mode; receiver: Mode; isAccepted: boolean }>([
  { sender: 'off', receiver: 'off', isAccepted: true },
  { sender: 'off', receiver: 'accept', isAccepted: true },
  { sender: 'accept', receiver: 'off', isAccepted: true },
  { sender: 'accept', receiver: 'prefer', isAccepted: true },
  { sender: 'prefer', receiver: 'accept', isAccepted: true },
  { sender: 'prefer', receiver: 'require', isAccepted: true },
  { sender: 'require', receiver: 'prefer', isAccepted: true },
  { sender: 'accept', receiver: 'require', isAccepted: false },
])(
  'a sender in mode $sender is accepted by a receiver in mode $receiver: $isAccepted',
  ({ sender: from, receiver: to, isAccepted }) => {
    const a = createCipher(DEFAULT_KEYRING, from)
    const b = createCipher(DEFAULT_KEYRING, to)
    expect(b.cipher.open(a.cipher.seal(HELLO), FROM) !== undefined).toBe(isAccepted)
  },
)

test('key rotation drops no datagram, and a removed key is rejected', () => {
  const a = createCipher()
  const b = createCipher()
  const replayed = a.cipher.seal(HELLO)
  expect(b.cipher.open(replayed, FROM)).toEqual(HELLO)
  const steps = [
    parseKeyring(`1 ${KEY_1}`, `2 ${KEY_2}`),
    parseKeyring(`2 ${KEY_2}`, `1 ${KEY_1}`),
    parseKeyring(`2 ${KEY_2}`),
  ]
  for (const keyring of steps)
    for (const peer of [a, b]) {
      peer.cipher.setKeyring(keyring, 'require')
      expect(b.cipher.open(a.cipher.seal(HELLO), FROM)).toEqual(HELLO)
      expect(a.cipher.open(b.cipher.seal(HELLO), FROM)).toEqual(HELLO)
    }
  expect(b.cipher.open(replayed, FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ unknownKey: 1 })
})

interface Peer extends CipherFixture {
  readonly address: string
  readonly port: number
  readonly transport: AgentTransport
  readonly received: string[]
}

async function startPeer(keyring?: Keyring, mode?: Mode, cluster?: string): Promise<Peer> {
  const bound = await bindSockets('127.0.0.1', 0)
  const transport = new AgentTransport(bound)
  const fixture = createCipher(keyring, mode, cluster)
  transport.setCipher(fixture.cipher)
  const received: string[] = []
  transport.setReceiver({
    receive: (_, bytes, via) => received.push(`${via} ${Buffer.from(bytes).toString()}`),
    closed: (_, reason) => received.push(reason),
  })
  cleanups.push(() => transport.close())
  return {
    ...fixture,
    address: `127.0.0.1:${bound.port}`,
    port: bound.port,
    transport,
    received,
  }
}

test('encrypted datagrams and frames are delivered over real sockets', async () => {
  const a = await startPeer()
  const b = await startPeer()
  a.transport.datagrams.send(b.address, HELLO)
  a.transport.streams.send(b.address, HELLO)
  await until(() => b.received.length === 2)
  expect(b.received.sort()).toEqual([`datagram ${TEXT}`, `stream ${TEXT}`])
  a.transport.streams.send(b.address, Buffer.alloc(900_000, 'x'))
  await until(() => b.received.length === 3)
  expect(b.received[2]?.length).toBe(900_007)
  expect(a.transport.streams.opened).toBe(1)
})

test.each<readonly [string, Keyring, string, TrafficRejectionReason]>([
  ['an unknown key', parseKeyring(`2 ${KEY_2}`), 'orders', 'tunnel.unknownKey'],
  ['a different key with the same ID', parseKeyring(`1 ${KEY_2}`), 'orders', 'tunnel.foreign'],
  ['the name of another cluster', DEFAULT_KEYRING, 'other', 'tunnel.foreign'],
])('a connection with %s is rejected and delivers nothing', async (_, keyring, cluster, reason) => {
  const a = await startPeer(keyring, 'require', cluster)
  const b = await startPeer()
  a.transport.streams.send(b.address, HELLO)
  await until(() => a.received.length === 1)
  expect(a.received).toEqual(['lost'])
  expect(b.received).toEqual([])
  expect(b.counts()).toEqual({ [reason]: 1 })
  await until(() => a.counts()['tunnel.denied'] === 1)
})

/** Starts a TCP server, and returns its address. */
async function startTcpServer(onConnection: (socket: Socket) => void) {
  const server = createTcpServer((socket) => onConnection(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanups.push(() => server.close())
  const bound = server.address()
  return { host: '127.0.0.1', port: typeof bound === 'object' ? (bound?.port ?? 0) : 0 }
}

test.each(['destroy', 'resetAndDestroy'] as const)(
  'a handshake that the peer abandons with %s counts no rejection',
  async (abandon) => {
    const b = createCipher()
    let isClosed = false
    const to = await startTcpServer((socket) =>
      socket.once('data', (hello: Buffer) =>
        b.cipher.admit(socket, hello, (inner) => inner.on('close', () => (isClosed = true))),
      ),
    )
    // The relay passes on the first message of the handshake, and gives up when the reply arrives.
    const relay = await startTcpServer((client) => {
      const upstream = connect(to).on('error', () => undefined)
      client.once('data', (hello) => upstream.write(hello))
      upstream.once('data', () => [upstream[abandon](), client.destroy()])
    })
    await createCipher().cipher.probeKey(relay, 60_000)
    await until(() => isClosed)
    expect(b.counts()).toEqual({})
  },
)

test('a peer that does not respond to a handshake is told from one that has no keys', async () => {
  const paused = await startTcpServer((socket) => socket.resume())
  expect(await createCipher().cipher.probeKey(paused, 10)).toBe('silent')
})

test('an HTTP server is not taken for an agent with another key', async () => {
  const a = await startPeer()
  await withServer(
    (_, response) => response.end(),
    async (address) => {
      expect(await a.cipher.probeKey(assertDefined(splitAddress(address), address), 60_000)).toBe(
        'unknown',
      )
      a.transport.streams.send(address, HELLO)
      await until(() => a.received.length === 1)
      expect([a.counts(), await servesHttp(address)]).toEqual([{}, true])
    },
  )
})

test('the test for an HTTP port is negative on an encrypted port, which counts no rejection', async () => {
  const b = await startPeer()
  expect([await servesHttp(b.address), b.counts()]).toEqual([false, {}])
})

test('a plaintext connection is rejected in require mode and accepted in prefer mode', async () => {
  const b = await startPeer()
  const frame = Buffer.concat([encodeFrameHeader(HELLO.length), HELLO])
  const socket = connect(b.port, '127.0.0.1').on('error', () => undefined)
  socket.write(frame)
  await once(socket, 'close')
  expect([b.received, b.counts()]).toEqual([[], { 'tunnel.plain': 1 }])
  b.cipher.setKeyring(DEFAULT_KEYRING, 'prefer')
  const other = connect(b.port, '127.0.0.1').on('error', () => undefined)
  other.write(frame)
  await until(() => b.received.length === 1)
  // Switching to require closes existing plaintext connections.
  b.cipher.setKeyring(DEFAULT_KEYRING, 'require')
  await once(other, 'close')
})

test('a server with a certificate instead of the pre-shared key receives no data', async () => {
  const received: string[] = []
  const server = createServer({ cert: certificate, key: certificateKey }, (socket) => {
    socket.on('data', (bytes) => received.push(String(bytes)))
  })
  server.on('tlsClientError', () => undefined).listen(0, '127.0.0.1')
  cleanups.push(() => void server.close())
  await once(server, 'listening')
  const address = server.address()
  const a = await startPeer()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  a.transport.streams.send(`127.0.0.1:${port}`, HELLO)
  await until(() => a.received.length === 1)
  expect([a.received, received]).toEqual([['lost'], []])
})

test('removing a key closes the connections that use it', async () => {
  const a = await startPeer()
  const b = await startPeer()
  a.transport.streams.send(b.address, HELLO, 'own')
  await until(() => b.received.length === 1)
  b.cipher.setKeyring(parseKeyring(`2 ${KEY_2}`), 'require')
  await until(() => a.received.length === 1)
  expect(b.received.length).toBe(2)
})

test('removing a key closes a connection that is still in its handshake', async () => {
  const a = await startPeer()
  const b = await startPeer()
  const socket = a.cipher.connect({ host: '127.0.0.1', port: b.port })
  cleanups.push(() => void socket.destroy())
  // At this point the client's last handshake message is in flight to b.
  socket.once('secureConnect', () => b.cipher.setKeyring(parseKeyring(`2 ${KEY_2}`), 'require'))
  socket.write(Buffer.concat([encodeFrameHeader(HELLO.length), HELLO]))
  await until(() => socket.destroyed || b.received.length > 0)
  expect([socket.destroyed, b.received]).toEqual([true, []])
})

test('a datagram that fails decryption gets no response', async () => {
  const b = await startPeer()
  const socket = createSocket('udp4')
  cleanups.push(() => socket.close())
  let responseCount = 0
  socket.on('message', () => responseCount++)
  const invalid = [
    HELLO,
    randomBytes(80),
    createCipher(parseKeyring(`1 ${KEY_2}`)).cipher.seal(HELLO),
  ]
  for (const bytes of invalid) socket.send(bytes, b.port, '127.0.0.1')
  await until(() => Object.values(b.counts()).reduce((sum, count) => sum + count, 0) === 3)
  const validPeer = await startPeer()
  validPeer.transport.datagrams.send(b.address, HELLO)
  await until(() => b.received.length === 1)
  expect(responseCount).toBe(0)
})
