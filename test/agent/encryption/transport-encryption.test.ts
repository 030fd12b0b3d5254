/**
 * Tests encryption of datagrams and TCP connections. Rejected traffic is counted by reason and
 * never gets a response.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import { createServer } from 'node:tls'
import { KeyringCipher } from '../../../src/features/security/encryption/keyring-cipher.js'
import {
  parseKeyring as readKeyring,
  type Keyring,
  type Mode,
} from '../../../src/agent/keys/keyring.js'
import { MAX_NEW_SESSIONS_PER_SECOND } from '../../../src/features/security/encryption/datagram-opener.js'
import {
  TRAFFIC_REJECTION_REASONS,
  TrafficRejections,
  type TrafficRejectionReason,
} from '../../../src/features/security/encryption/traffic-rejections.js'
import { REPLAY_WINDOW_SIZE } from '../../../src/features/security/encryption/datagram-opener.js'
import { encodeFrameHeader } from '../../../src/agent/net/frames.js'
import { bindSockets } from '../../../src/agent/net/sockets.js'
import { AgentTransport } from '../../../src/agent/net/transport.js'
import { until } from '../../until.js'
import { certificate, certificateKey } from './certificate.js'
import { createTestScope } from '../test-scope.js'

const cleanups: (() => void)[] = []

afterEach(() => {
  for (const step of cleanups.splice(0)) step()
})

const [KEY_1, KEY_2] = ['1'.repeat(64), '2'.repeat(64)]
const parseKeyring = (...lines: string[]): Keyring => readKeyring(lines.join('\n'))
const DEFAULT_KEYRING = parseKeyring(`1 ${KEY_1}`)

interface CipherFixture {
  readonly shield: KeyringCipher
  /** Returns the non-zero rejection counts by reason. */
  readonly counts: () => Partial<Record<TrafficRejectionReason, number>>
}

function createCipher(
  keyring = DEFAULT_KEYRING,
  mode: Mode = 'require',
  cluster = 'orders',
): CipherFixture {
  const scope = createTestScope()
  const refusals = new TrafficRejections(scope, () => undefined)
  cleanups.push(() => void scope.close())
  const counts = (): Partial<Record<TrafficRejectionReason, number>> => {
    const found: Partial<Record<TrafficRejectionReason, number>> = {}
    for (const why of TRAFFIC_REJECTION_REASONS)
      if (refusals.count(why) > 0) found[why] = refusals.count(why)
    return found
  }
  return { shield: new KeyringCipher(cluster, keyring, mode, refusals), counts }
}

const TEXT = 'hello, this is gossip'
const HELLO = Buffer.from(TEXT)
const FROM = '127.0.0.1:1'

test('an encrypted datagram has 36 bytes of overhead and cannot be replayed', () => {
  const [a, b] = [createCipher(), createCipher()]
  const sealed = a.shield.seal(HELLO)
  expect(sealed.length - HELLO.length).toBe(36)
  expect(Buffer.from(sealed).includes(HELLO.subarray(0, 5))).toBe(false)
  expect(b.shield.open(sealed, FROM)).toEqual(HELLO)
  expect(b.shield.open(sealed, FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ replayed: 1 })
})

test('a datagram from sealDetached is accepted however late it arrives', () => {
  const [a, b] = [createCipher(), createCipher()]
  const sealed = a.shield.sealDetached(HELLO)
  for (let i = 0; i < 2000; i++) b.shield.open(a.shield.seal(HELLO), FROM)
  expect(b.shield.open(sealed, FROM)).toEqual(HELLO)
})

test('datagrams from a released agent are decrypted', () => {
  const { shield } = createCipher()
  const sent = [
    'e101cc2eb3a8b6eca4e4f86d57c1000000000000a138bfcd230be2ff4f36bcd35514d1c25cb9a3b019345303bf33badbf4f0962f4ba369dffe',
    'e101cc2eb3a8b6eca4e4f86d57c10000000000019de3c977137fc648e9ba677f52cca7e428f6255992226cec5d1504588cb8',
  ]
  const received = sent.map((hex) => shield.open(Buffer.from(hex, 'hex'), FROM))
  expect(received.map(String)).toEqual([TEXT, 'and more of it'])
})

test.each<readonly [TrafficRejectionReason, (sealed: Buffer) => Uint8Array]>([
  ['plain', () => HELLO],
  ['truncated', (sealed) => sealed.subarray(0, 35)],
  ['damaged', (sealed) => sealed.subarray(0, -1)],
  ['unknownKey', () => createCipher(parseKeyring(`2 ${KEY_2}`)).shield.seal(HELLO)],
  ['foreign', () => createCipher(parseKeyring(`1 ${KEY_2}`)).shield.seal(HELLO)],
  ['foreign', () => createCipher(DEFAULT_KEYRING, 'require', 'other').shield.seal(HELLO)],
  ['foreign', (sealed) => Buffer.concat([sealed.subarray(0, 2), randomBytes(80)])],
])('a datagram that is %s is dropped and counted', (why, make) => {
  const [a, b] = [createCipher(), createCipher()]
  expect(b.shield.open(make(Buffer.from(a.shield.seal(HELLO))), FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ [why]: 1 })
})

test('a datagram with any flipped bit is rejected', () => {
  const [a, b] = [createCipher(), createCipher()]
  b.shield.open(a.shield.seal(HELLO), FROM)
  const sealed = Buffer.from(a.shield.seal(HELLO))
  for (let bit = 0; bit < sealed.length * 8; bit++) {
    const flipped = Buffer.from(sealed)
    flipped[bit >>> 3] = (flipped[bit >>> 3] ?? 0) ^ (1 << (bit & 7))
    expect(b.shield.open(flipped, FROM)).toBeUndefined()
  }
  expect(b.shield.open(sealed, FROM)).toEqual(HELLO)
})

test('a datagram reflected to its sender is rejected, also after a session change', () => {
  const { shield, counts } = createCipher()
  const sealed = shield.seal(HELLO)
  shield.renewSession()
  expect(shield.open(sealed, FROM)).toBeUndefined()
  expect(shield.open(shield.seal(HELLO), FROM)).toBeUndefined()
  expect(counts()).toEqual({ reflected: 2 })
})

test('datagrams may be reordered within the replay window, but not duplicated', () => {
  const [a, b] = [createCipher(), createCipher()]
  const sealed = Array.from({ length: 2 * REPLAY_WINDOW_SIZE }, (_, i) =>
    a.shield.seal(Buffer.from([i & 255])),
  )
  const isAccepted = (i: number): boolean => b.shield.open(sealed[i] ?? HELLO, FROM) !== undefined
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
  const { shield } = createCipher()
  const first = Buffer.from(shield.seal(HELLO))
  shield.renewSession()
  const again = Buffer.from(shield.seal(HELLO))
  // The key ID and counter are equal, but the session ID differs.
  expect(again.subarray(14, 20)).toEqual(first.subarray(14, 20))
  expect(again.subarray(2, 14)).not.toEqual(first.subarray(2, 14))
  expect(again.subarray(20)).not.toEqual(first.subarray(20))
})

test('a clock jump starts a new session', () => {
  jest.useFakeTimers()
  const { shield } = createCipher()
  const sessionAfter = (passed: number): string => {
    jest.setSystemTime(Date.now() + passed)
    return Buffer.from(shield.seal(HELLO)).toString('hex', 2, 14)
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
  const [a, b] = [createCipher(), createCipher()]
  expect(b.shield.open(a.shield.seal(HELLO), FROM)).toEqual(HELLO)
  const newSessions = createCipher()
  for (let i = 0; i < MAX_NEW_SESSIONS_PER_SECOND + 50; i++) {
    newSessions.shield.renewSession()
    b.shield.open(newSessions.shield.seal(HELLO), FROM)
  }
  expect(b.counts()).toEqual({ crowded: 51 })
  expect(b.shield.open(a.shield.seal(HELLO), FROM)).toEqual(HELLO)
  jest.useRealTimers()
})

test.each<readonly [Mode, Mode, boolean]>([
  ['off', 'off', true],
  ['off', 'accept', true],
  ['accept', 'off', true],
  ['accept', 'prefer', true],
  ['prefer', 'accept', true],
  ['prefer', 'require', true],
  ['require', 'prefer', true],
  ['accept', 'require', false],
])('a sender in mode %s is accepted by a receiver in mode %s: %s', (from, to, isAccepted) => {
  const [a, b] = [createCipher(DEFAULT_KEYRING, from), createCipher(DEFAULT_KEYRING, to)]
  expect(b.shield.open(a.shield.seal(HELLO), FROM) !== undefined).toBe(isAccepted)
})

test('key rotation drops no datagram, and a removed key is rejected', () => {
  const [a, b] = [createCipher(), createCipher()]
  const replayed = a.shield.seal(HELLO)
  expect(b.shield.open(replayed, FROM)).toEqual(HELLO)
  const steps = [
    parseKeyring(`1 ${KEY_1}`, `2 ${KEY_2}`),
    parseKeyring(`2 ${KEY_2}`, `1 ${KEY_1}`),
    parseKeyring(`2 ${KEY_2}`),
  ]
  for (const keyring of steps)
    for (const one of [a, b]) {
      one.shield.setKeyring(keyring, 'require')
      expect(b.shield.open(a.shield.seal(HELLO), FROM)).toEqual(HELLO)
      expect(a.shield.open(b.shield.seal(HELLO), FROM)).toEqual(HELLO)
    }
  expect(b.shield.open(replayed, FROM)).toBeUndefined()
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
  const wires = new AgentTransport(bound)
  const one = createCipher(keyring, mode, cluster)
  wires.setCipher(one.shield)
  const received: string[] = []
  wires.setReceiver({
    receive: (_, bytes, via) => received.push(`${via} ${Buffer.from(bytes).toString()}`),
    closed: (_, why) => received.push(why),
  })
  cleanups.push(() => wires.close())
  return {
    ...one,
    address: `127.0.0.1:${bound.port}`,
    port: bound.port,
    transport: wires,
    received,
  }
}

test('encrypted datagrams and frames are delivered over real sockets', async () => {
  const [a, b] = [await startPeer(), await startPeer()]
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
  ['another key of the id', parseKeyring(`1 ${KEY_2}`), 'orders', 'tunnel.foreign'],
  ['the name of another cluster', DEFAULT_KEYRING, 'other', 'tunnel.foreign'],
])('a connection with %s is rejected and delivers nothing', async (_, keyring, cluster, why) => {
  const [a, b] = [await startPeer(keyring, 'require', cluster), await startPeer()]
  a.transport.streams.send(b.address, HELLO)
  await until(() => a.received.length === 1)
  expect(a.received).toEqual(['lost'])
  expect(b.received).toEqual([])
  expect(b.counts()).toEqual({ [why]: 1 })
  await until(() => a.counts()['tunnel.denied'] === 1)
})

test('a plaintext connection is rejected in require mode and accepted in prefer mode', async () => {
  const b = await startPeer()
  const frame = Buffer.concat([encodeFrameHeader(HELLO.length), HELLO])
  const socket = connect(b.port, '127.0.0.1').on('error', () => undefined)
  socket.write(frame)
  await once(socket, 'close')
  expect([b.received, b.counts()]).toEqual([[], { 'tunnel.plain': 1 }])
  b.shield.setKeyring(DEFAULT_KEYRING, 'prefer')
  const other = connect(b.port, '127.0.0.1').on('error', () => undefined)
  other.write(frame)
  await until(() => b.received.length === 1)
  // Switching to require closes existing plaintext connections.
  b.shield.setKeyring(DEFAULT_KEYRING, 'require')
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
  const [a, b] = [await startPeer(), await startPeer()]
  a.transport.streams.send(b.address, HELLO, 'own')
  await until(() => b.received.length === 1)
  b.shield.setKeyring(parseKeyring(`2 ${KEY_2}`), 'require')
  await until(() => a.received.length === 1)
  expect(b.received.length).toBe(2)
})

test('removing a key closes a connection that is still in its handshake', async () => {
  const [a, b] = [await startPeer(), await startPeer()]
  const socket = a.shield.connect({ host: '127.0.0.1', port: b.port })
  cleanups.push(() => void socket.destroy())
  // At this point the client's last handshake message is in flight to b.
  socket.once('secureConnect', () => b.shield.setKeyring(parseKeyring(`2 ${KEY_2}`), 'require'))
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
    createCipher(parseKeyring(`1 ${KEY_2}`)).shield.seal(HELLO),
  ]
  for (const bytes of invalid) socket.send(bytes, b.port, '127.0.0.1')
  await until(() => Object.values(b.counts()).reduce((sum, count) => sum + count, 0) === 3)
  const friend = await startPeer()
  friend.transport.datagrams.send(b.address, HELLO)
  await until(() => b.received.length === 1)
  expect(responseCount).toBe(0)
})
