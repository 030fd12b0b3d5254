/**
 * The transport cipher of a cluster with a keyring: datagrams are encrypted, TCP connections use
 * TLS, and plaintext passes only if the mode allows it. Keys and mode can change at any time. The
 * side that opened a connection replaces it if its key is outdated, and a connection that is no
 * longer allowed is destroyed.
 */
import type { Socket } from 'node:net'
import type { Address, Millis } from '../../base/machine.js'
import { addressFrom, type HostAndPort } from '../net/endpoints.js'
import { STALE, unshielded, type Shield } from '../net/shield.js'
import { errorCodes } from '../../base/thrown.js'
import { newKey, type Key, type Keyring, type Mode } from '../keys/keyring.js'
import { Opener } from './opener.js'
import { Refusals } from './refusals.js'
import {
  ClusterKey,
  COUNTER_AT,
  COUNTER_MAX,
  HEAD_BYTES,
  NONCE_AT,
  SEALED,
  SESSION_AT,
  SESSION_END,
} from './session.js'
import { isHandshake, Tunnels, tunnelTo } from './tunnels.js'
import { wallTime } from '../system/clock.js'
import { seal } from './cipher.js'

/** How a connection is protected. A plaintext connection has no key. */
interface Protection {
  readonly by: ClusterKey | undefined
  /** This agent opened the connection, and so can replace it. */
  readonly own: boolean
}

type Keys = readonly [ClusterKey, ...ClusterKey[]]

export class KeyedShield implements Shield {
  private readonly cluster: string
  private readonly refusals: Refusals
  private mode: Mode
  private keys: Keys
  private readonly sealer: Sealer
  private readonly opener: Opener
  /** A key that is not in use yet, and the callback to run when a peer first encrypts with it. */
  private awaited: { readonly key: ClusterKey; readonly then: () => void } | undefined
  private readonly tunnels = new Tunnels(() => this.keys)
  /** Bounded by the connection limits of the components that own these sockets. */
  private readonly connections = new Map<Socket, Protection>()

  constructor(cluster: string, keyring: Keyring, mode: Mode, refusals: Refusals) {
    this.cluster = cluster
    this.refusals = refusals
    this.mode = mode
    this.keys = keysOf(keyring, cluster)
    this.sealer = new Sealer(this.keys[0])
    this.opener = new Opener(this.keys, (session) => this.sealer.isOwn(session))
  }

  /**
   * Changes the keys and the mode. Outgoing connections with an outdated key emit `STALE`, so that
   * their owners reconnect.
   */
  use(keyring: Keyring, mode: Mode): void {
    const [sealing] = this.keys
    this.awaited = undefined
    this.mode = mode
    this.keys = keysOf(keyring, this.cluster, this.keys)
    if (this.keys[0] !== sealing) this.sealer.renew(this.keys[0])
    this.opener.use(this.keys)
    for (const [socket, { by, own }] of this.connections) {
      if (!this.allows(by)) socket.destroy()
      else if (own && by !== this.tunnelKey) socket.emit(STALE)
    }
  }

  /** Calls `then` when a datagram encrypted with this key arrives. */
  await(key: Key, then: () => void): void {
    this.awaited = { key: new ClusterKey(key, this.cluster), then }
  }

  /**
   * Starts a new session, so that no nonce is reused if the process was restored from a snapshot.
   */
  renew(): void {
    this.sealer.renew()
  }

  seal(bytes: Uint8Array): Uint8Array {
    return this.seals ? this.sealer.seal(bytes) : bytes
  }

  /**
   * Encrypts in a one-off session, for a datagram that is sent much later and would fall outside
   * the receiver's replay window.
   */
  sealAlone(bytes: Uint8Array): Uint8Array {
    return this.seals ? new Sealer(this.keys[0]).seal(bytes) : bytes
  }

  open(bytes: Uint8Array, from: Address): Uint8Array | undefined {
    if (this.mode === 'off') return bytes
    if (bytes[0] !== SEALED) {
      if (this.mode !== 'require') return bytes
      this.refusals.add('plain', from)
      return undefined
    }
    const opened = this.opener.open(bytes)
    if (typeof opened !== 'string') return opened
    const { key, then } = this.awaited ?? {}
    if (key?.made(Buffer.from(bytes.subarray(SESSION_AT, SESSION_END))) === true) then?.()
    this.refusals.add(opened, from, bytes[1])
    return undefined
  }

  connect(to: HostAndPort): Socket {
    const key = this.tunnelKey
    const socket = key === undefined ? unshielded.connect(to) : tunnelTo(to, key)
    this.keep(socket, { by: key, own: true })
    socket.on('error', (error) => {
      if (key !== undefined && isDenial(error))
        this.refusals.add('tunnel.denied', addressFrom(to.host, to.port), key.id)
    })
    return socket
  }

  /**
   * Tests with a handshake whether the agent at `to` has this agent's key. Undefined if it does not
   * respond, or if this agent sends plaintext.
   */
  isKnownTo(to: HostAndPort, patience: Millis): Promise<boolean | undefined> {
    if (this.tunnelKey === undefined) return Promise.resolve(undefined)
    const socket = this.connect(to)
    return new Promise((resolve) => {
      const end = (answer: boolean | undefined): void => {
        socket.destroy()
        resolve(answer)
      }
      socket.setTimeout(patience, () => end(undefined))
      socket.once('secureConnect', () => end(true))
      socket.once('error', (error) => end(isDenial(error) ? false : undefined))
      socket.once('close', () => end(undefined))
    })
  }

  admit(socket: Socket, first: Buffer, enter: (inner: Socket) => void): void {
    const from = addressFrom(socket.remoteAddress ?? '', socket.remotePort ?? 0)
    if (this.mode !== 'off' && isHandshake(first)) {
      this.tunnels.answer(socket, first, {
        begun: enter,
        proved: (inner, by) => {
          // The key may have been removed during the handshake.
          if (this.allows(by)) this.keep(inner, { by, own: false })
          else inner.destroy()
        },
        failed: (why, key) => this.refusals.add(`tunnel.${why}`, from, key),
      })
    } else if (this.mode === 'require') {
      this.refusals.add('tunnel.plain', from)
      socket.destroy()
    } else {
      this.keep(socket, { by: undefined, own: false })
      enter(socket)
    }
  }

  private get seals(): boolean {
    return this.mode === 'prefer' || this.mode === 'require'
  }

  /** The key for outgoing connections, or undefined if they are plaintext. */
  private get tunnelKey(): ClusterKey | undefined {
    return this.seals ? this.keys[0] : undefined
  }

  private allows(by: ClusterKey | undefined): boolean {
    return by === undefined ? this.mode !== 'require' : this.keys.includes(by)
  }

  private keep(socket: Socket, protection: Protection): void {
    this.connections.set(socket, protection)
    socket.once('close', () => this.connections.delete(socket))
  }
}

/**
 * Tests whether an agent with any keyring listens at `to`, by offering a random key that it must
 * reject.
 */
export async function isSealed(
  to: HostAndPort,
  cluster: string,
  patience: Millis,
): Promise<boolean> {
  const refusals = new Refusals(() => undefined)
  const keyring = { keys: [newKey([])], mode: undefined } as const
  const stranger = new KeyedShield(cluster, keyring, 'require', refusals)
  const known = await stranger.isKnownTo(to, patience)
  refusals.close()
  return known === false
}

/**
 * @param former unchanged keys reuse these objects, because sessions and connections compare keys
 *   by identity
 */
function keysOf({ keys }: Keyring, cluster: string, former: readonly ClusterKey[] = []): Keys {
  const [first, ...others] = keys.map(
    (key) => former.find((one) => one.is(key)) ?? new ClusterKey(key, cluster),
  )
  if (first === undefined) throw new RangeError('the keyring contains no keys')
  return [first, ...others]
}

/**
 * Detects a TLS alert from a peer that lacks the key. An agent without encryption just closes the
 * connection.
 */
function isDenial(error: unknown): boolean {
  return errorCodes(error).some((code) => code === 'EPROTO' || code.startsWith('ERR_SSL_'))
}

/**
 * A VM that is resumed from a snapshot would reuse nonces. A jump of the wall clock reveals that,
 * and starts a new session. The monotonic clock would add nothing, because the system derives both
 * clocks from the same source.
 */
const STALL: Millis = 5000
/** How many of its own session IDs the sender remembers, to detect reflected datagrams. */
const FORMER = 8

/**
 * Encrypts outgoing datagrams. Starts a new session if the counter runs out or the process may have
 * been restored from a snapshot.
 */
class Sealer {
  private key: ClusterKey
  private head = Buffer.alloc(HEAD_BYTES)
  private sealing: Buffer
  private counter = 0
  private lastAt = wallTime()
  /** The current session is last. Bounded by `FORMER`. */
  private sessions: Buffer[] = []

  constructor(key: ClusterKey) {
    this.key = key
    this.sealing = this.begin()
  }

  seal(bytes: Uint8Array): Uint8Array {
    const now = wallTime()
    const jumped = now < this.lastAt || now - this.lastAt > STALL
    this.lastAt = now
    if (jumped || this.counter > COUNTER_MAX) this.renew()
    const { head } = this
    head.writeUInt32BE(this.counter++, COUNTER_AT)
    return seal(this.sealing, head.subarray(NONCE_AT), head, bytes)
  }

  /** Starts a new session, optionally with another key. */
  renew(key = this.key): void {
    this.key = key
    this.sealing = this.begin()
  }

  isOwn(session: Uint8Array): boolean {
    return this.sessions.some((own) => own.equals(session))
  }

  private begin(): Buffer {
    const session = this.key.newSession()
    this.sessions = [...this.sessions, session].slice(-FORMER)
    this.counter = 0
    this.head = Buffer.alloc(HEAD_BYTES)
    this.head[0] = SEALED
    this.head[1] = this.key.id
    this.head.set(session, SESSION_AT)
    return this.key.of(session)
  }
}
