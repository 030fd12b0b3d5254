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
import { KeyedShield } from '../../../src/agent/encryption/keyed-shield.js'
import { readKeyring, type Keyring, type Mode } from '../../../src/agent/keys/keyring.js'
import { NEWCOMERS } from '../../../src/agent/encryption/opener.js'
import { REASONS, Refusals, type RefusedTraffic } from '../../../src/agent/encryption/refusals.js'
import { WINDOW } from '../../../src/agent/encryption/opener.js'
import { frameHeader } from '../../../src/agent/net/frames.js'
import { bindSockets } from '../../../src/agent/net/sockets.js'
import { Wires } from '../../../src/agent/net/wires.js'
import { until } from '../../until.js'
import { certificate, certificateKey } from './certificate.js'

const undo: (() => void)[] = []

afterEach(() => {
  for (const step of undo.splice(0)) step()
})

const [ONE, TWO] = ['1'.repeat(64), '2'.repeat(64)]
const ring = (...lines: string[]): Keyring => readKeyring(lines.join('\n'))
const OLD = ring(`1 ${ONE}`)

interface Shielded {
  readonly shield: KeyedShield
  /** Returns the non-zero rejection counts by reason. */
  readonly counts: () => Partial<Record<RefusedTraffic, number>>
}

function shielded(keyring = OLD, mode: Mode = 'require', cluster = 'orders'): Shielded {
  const refusals = new Refusals(() => undefined)
  undo.push(() => refusals.close())
  const counts = (): Partial<Record<RefusedTraffic, number>> => {
    const found: Partial<Record<RefusedTraffic, number>> = {}
    for (const why of REASONS) if (refusals.count(why) > 0) found[why] = refusals.count(why)
    return found
  }
  return { shield: new KeyedShield(cluster, keyring, mode, refusals), counts }
}

const TEXT = 'hello, this is gossip'
const HELLO = Buffer.from(TEXT)
const FROM = '127.0.0.1:1'

test('an encrypted datagram has 36 bytes of overhead and cannot be replayed', () => {
  const [a, b] = [shielded(), shielded()]
  const sealed = a.shield.seal(HELLO)
  expect(sealed.length - HELLO.length).toBe(36)
  expect(Buffer.from(sealed).includes(HELLO.subarray(0, 5))).toBe(false)
  expect(b.shield.open(sealed, FROM)).toEqual(HELLO)
  expect(b.shield.open(sealed, FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ replayed: 1 })
})

test('a datagram from sealAlone is accepted however late it arrives', () => {
  const [a, b] = [shielded(), shielded()]
  const sealed = a.shield.sealAlone(HELLO)
  for (let i = 0; i < 2000; i++) b.shield.open(a.shield.seal(HELLO), FROM)
  expect(b.shield.open(sealed, FROM)).toEqual(HELLO)
})

test('datagrams from a released agent are decrypted', () => {
  const { shield } = shielded()
  const sent = [
    'e101cc2eb3a8b6eca4e4f86d57c1000000000000a138bfcd230be2ff4f36bcd35514d1c25cb9a3b019345303bf33badbf4f0962f4ba369dffe',
    'e101cc2eb3a8b6eca4e4f86d57c10000000000019de3c977137fc648e9ba677f52cca7e428f6255992226cec5d1504588cb8',
  ]
  const heard = sent.map((hex) => shield.open(Buffer.from(hex, 'hex'), FROM))
  expect(heard.map(String)).toEqual([TEXT, 'and more of it'])
})

test.each<readonly [RefusedTraffic, (sealed: Buffer) => Uint8Array]>([
  ['plain', () => HELLO],
  ['truncated', (sealed) => sealed.subarray(0, 35)],
  ['damaged', (sealed) => sealed.subarray(0, -1)],
  ['unknownKey', () => shielded(ring(`2 ${TWO}`)).shield.seal(HELLO)],
  ['foreign', () => shielded(ring(`1 ${TWO}`)).shield.seal(HELLO)],
  ['foreign', () => shielded(OLD, 'require', 'other').shield.seal(HELLO)],
  ['foreign', (sealed) => Buffer.concat([sealed.subarray(0, 2), randomBytes(80)])],
])('a datagram that is %s is dropped and counted', (why, make) => {
  const [a, b] = [shielded(), shielded()]
  expect(b.shield.open(make(Buffer.from(a.shield.seal(HELLO))), FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ [why]: 1 })
})

test('a datagram with any flipped bit is rejected', () => {
  const [a, b] = [shielded(), shielded()]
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
  const { shield, counts } = shielded()
  const sealed = shield.seal(HELLO)
  shield.renew()
  expect(shield.open(sealed, FROM)).toBeUndefined()
  expect(shield.open(shield.seal(HELLO), FROM)).toBeUndefined()
  expect(counts()).toEqual({ reflected: 2 })
})

test('datagrams may be reordered within the replay window, but not duplicated', () => {
  const [a, b] = [shielded(), shielded()]
  const sealed = Array.from({ length: 2 * WINDOW }, (_, i) => a.shield.seal(Buffer.from([i & 255])))
  const taken = (i: number): boolean => b.shield.open(sealed[i] ?? HELLO, FROM) !== undefined
  expect([5, 3, WINDOW + 3].map(taken)).toEqual([true, true, true])
  // 3 has left the window, 5 is a duplicate, and 4 is new.
  expect([3, 5, 4].map(taken)).toEqual([false, false, true])
  expect(b.counts()).toEqual({ outdated: 1, replayed: 1 })
  expect(taken(2 * WINDOW - 1)).toBe(true)
  expect([WINDOW + 3, WINDOW + 4, WINDOW - 1].map(taken)).toEqual([false, true, false])
})

test('the same plaintext encrypts differently in each session', () => {
  const { shield } = shielded()
  const first = Buffer.from(shield.seal(HELLO))
  shield.renew()
  const again = Buffer.from(shield.seal(HELLO))
  // The key ID and counter are equal, but the session ID differs.
  expect(again.subarray(14, 20)).toEqual(first.subarray(14, 20))
  expect(again.subarray(2, 14)).not.toEqual(first.subarray(2, 14))
  expect(again.subarray(20)).not.toEqual(first.subarray(20))
})

test('a clock jump starts a new session', () => {
  jest.useFakeTimers()
  const { shield } = shielded()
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
  const [a, b] = [shielded(), shielded()]
  expect(b.shield.open(a.shield.seal(HELLO), FROM)).toEqual(HELLO)
  const crowd = shielded()
  for (let i = 0; i < NEWCOMERS + 50; i++) {
    crowd.shield.renew()
    b.shield.open(crowd.shield.seal(HELLO), FROM)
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
])('a sender in mode %s is accepted by a receiver in mode %s: %s', (from, to, isHeard) => {
  const [a, b] = [shielded(OLD, from), shielded(OLD, to)]
  expect(b.shield.open(a.shield.seal(HELLO), FROM) !== undefined).toBe(isHeard)
})

test('key rotation drops no datagram, and a removed key is rejected', () => {
  const [a, b] = [shielded(), shielded()]
  const replayed = a.shield.seal(HELLO)
  expect(b.shield.open(replayed, FROM)).toEqual(HELLO)
  const steps = [ring(`1 ${ONE}`, `2 ${TWO}`), ring(`2 ${TWO}`, `1 ${ONE}`), ring(`2 ${TWO}`)]
  for (const keyring of steps)
    for (const one of [a, b]) {
      one.shield.use(keyring, 'require')
      expect(b.shield.open(a.shield.seal(HELLO), FROM)).toEqual(HELLO)
      expect(a.shield.open(b.shield.seal(HELLO), FROM)).toEqual(HELLO)
    }
  expect(b.shield.open(replayed, FROM)).toBeUndefined()
  expect(b.counts()).toEqual({ unknownKey: 1 })
})

interface Peer extends Shielded {
  readonly address: string
  readonly port: number
  readonly wires: Wires
  readonly heard: string[]
}

async function peer(keyring?: Keyring, mode?: Mode, cluster?: string): Promise<Peer> {
  const bound = await bindSockets('127.0.0.1', 0)
  const wires = new Wires(bound)
  const one = shielded(keyring, mode, cluster)
  wires.guard(one.shield)
  const heard: string[] = []
  wires.connect({
    receive: (_, bytes, via) => heard.push(`${via} ${Buffer.from(bytes).toString()}`),
    closed: (_, why) => heard.push(why),
  })
  undo.push(() => wires.close())
  return { ...one, address: `127.0.0.1:${bound.port}`, port: bound.port, wires, heard }
}

test('encrypted datagrams and frames are delivered over real sockets', async () => {
  const [a, b] = [await peer(), await peer()]
  a.wires.datagrams.send(b.address, HELLO)
  a.wires.streams.send(b.address, HELLO)
  await until(() => b.heard.length === 2)
  expect(b.heard.sort()).toEqual([`datagram ${TEXT}`, `stream ${TEXT}`])
  a.wires.streams.send(b.address, Buffer.alloc(900_000, 'x'))
  await until(() => b.heard.length === 3)
  expect(b.heard[2]?.length).toBe(900_007)
  expect(a.wires.streams.opened).toBe(1)
})

test.each<readonly [string, Keyring, string, RefusedTraffic]>([
  ['an unknown key', ring(`2 ${TWO}`), 'orders', 'tunnel.unknownKey'],
  ['another key of the id', ring(`1 ${TWO}`), 'orders', 'tunnel.foreign'],
  ['the name of another cluster', OLD, 'other', 'tunnel.foreign'],
])('a connection with %s is rejected and delivers nothing', async (_, keyring, cluster, why) => {
  const [a, b] = [await peer(keyring, 'require', cluster), await peer()]
  a.wires.streams.send(b.address, HELLO)
  await until(() => a.heard.length === 1)
  expect(a.heard).toEqual(['lost'])
  expect(b.heard).toEqual([])
  expect(b.counts()).toEqual({ [why]: 1 })
  await until(() => a.counts()['tunnel.denied'] === 1)
})

test('a plaintext connection is rejected in require mode and accepted in prefer mode', async () => {
  const b = await peer()
  const frame = Buffer.concat([frameHeader(HELLO.length), HELLO])
  const socket = connect(b.port, '127.0.0.1').on('error', () => undefined)
  socket.write(frame)
  await once(socket, 'close')
  expect([b.heard, b.counts()]).toEqual([[], { 'tunnel.plain': 1 }])
  b.shield.use(OLD, 'prefer')
  const other = connect(b.port, '127.0.0.1').on('error', () => undefined)
  other.write(frame)
  await until(() => b.heard.length === 1)
  // Switching to require closes existing plaintext connections.
  b.shield.use(OLD, 'require')
  await once(other, 'close')
})

test('a server with a certificate instead of the pre-shared key receives no data', async () => {
  const heard: string[] = []
  const server = createServer({ cert: certificate, key: certificateKey }, (socket) => {
    socket.on('data', (bytes) => heard.push(String(bytes)))
  })
  server.on('tlsClientError', () => undefined).listen(0, '127.0.0.1')
  undo.push(() => void server.close())
  await once(server, 'listening')
  const place = server.address()
  const a = await peer()
  const port = typeof place === 'object' && place !== null ? place.port : 0
  a.wires.streams.send(`127.0.0.1:${port}`, HELLO)
  await until(() => a.heard.length === 1)
  expect([a.heard, heard]).toEqual([['lost'], []])
})

test('removing a key closes the connections that use it', async () => {
  const [a, b] = [await peer(), await peer()]
  a.wires.streams.send(b.address, HELLO, 'own')
  await until(() => b.heard.length === 1)
  b.shield.use(ring(`2 ${TWO}`), 'require')
  await until(() => a.heard.length === 1)
  expect(b.heard.length).toBe(2)
})

test('removing a key closes a connection that is still in its handshake', async () => {
  const [a, b] = [await peer(), await peer()]
  const socket = a.shield.connect({ host: '127.0.0.1', port: b.port })
  undo.push(() => void socket.destroy())
  // At this point the client's last handshake message is in flight to b.
  socket.once('secureConnect', () => b.shield.use(ring(`2 ${TWO}`), 'require'))
  socket.write(Buffer.concat([frameHeader(HELLO.length), HELLO]))
  await until(() => socket.destroyed || b.heard.length > 0)
  expect([socket.destroyed, b.heard]).toEqual([true, []])
})

test('a datagram that fails decryption gets no response', async () => {
  const b = await peer()
  const socket = createSocket('udp4')
  undo.push(() => socket.close())
  let answers = 0
  socket.on('message', () => answers++)
  const junk = [HELLO, randomBytes(80), shielded(ring(`1 ${TWO}`)).shield.seal(HELLO)]
  for (const bytes of junk) socket.send(bytes, b.port, '127.0.0.1')
  await until(() => Object.values(b.counts()).reduce((sum, count) => sum + count, 0) === 3)
  const friend = await peer()
  friend.wires.datagrams.send(b.address, HELLO)
  await until(() => b.heard.length === 1)
  expect(answers).toBe(0)
})
