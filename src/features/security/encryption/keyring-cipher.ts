/**
 * The transport cipher of a cluster with a keyring: datagrams are encrypted, TCP connections use
 * TLS, and plaintext passes only if the mode allows it. Keys and mode can change at any time. The
 * side that opened a connection replaces it if its key is outdated, and a connection that is no
 * longer allowed is destroyed.
 */
import type { Socket } from 'node:net'
import type { KeyProbeResult } from '../../../agent/feature.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { formatPeerAddress, type HostAndPort } from '../../../agent/net/endpoints.ts'
import {
  ENCRYPTED_MAGIC,
  STALE_SOCKET_EVENT,
  PLAINTEXT_CIPHER,
  type TransportCipher,
} from '../../../agent/net/transport-cipher.ts'
import { errorCodes, errorMessage } from '../../../base/text/error-details.ts'
import { generateKey, type Key, type Keyring, type Mode } from '../../../agent/keys/keyring.ts'
import { DatagramOpener } from './datagram-opener.ts'
import type { TrafficRejections } from './traffic-rejections.ts'
import {
  ClusterKey,
  COUNTER_OFFSET,
  COUNTER_MAX,
  DATAGRAM_HEADER_BYTES,
  NONCE_OFFSET,
  SESSION_OFFSET,
  SESSION_END,
} from './session.ts'
import { isTlsHandshake, TunnelAcceptor, connectTunnel } from './tunnels.ts'
import { wallTime } from '../../../agent/system/clock.ts'
import { aeadSeal } from './cipher.ts'

/** How a connection is protected. A plaintext connection has no key. */
interface ConnectionProtection {
  readonly key: ClusterKey | undefined
  /** This agent opened the connection, and so can replace it. */
  readonly isOutgoing: boolean
}

type Keys = readonly [ClusterKey, ...ClusterKey[]]

type RejectionSink = Pick<TrafficRejections, 'add'>

export class KeyringCipher implements TransportCipher {
  private readonly cluster: string
  private readonly rejections: RejectionSink
  private mode: Mode
  private keys: Keys
  private readonly sealer: DatagramSealer
  private readonly opener: DatagramOpener
  /** A key that is not in use yet, and the callback to run when a peer first encrypts with it. */
  private pendingKey: { readonly key: ClusterKey; readonly onFirstUse: () => void } | undefined
  private readonly tunnels = new TunnelAcceptor(() => this.keys)
  /** Bounded by the connection limits of the components that own these sockets. */
  private readonly connections = new Map<Socket, ConnectionProtection>()

  constructor(cluster: string, keyring: Keyring, mode: Mode, rejections: RejectionSink) {
    this.cluster = cluster
    this.rejections = rejections
    this.mode = mode
    this.keys = toClusterKeys(keyring, cluster)
    this.sealer = new DatagramSealer(this.keys[0])
    this.opener = new DatagramOpener(this.keys, (session) => this.sealer.isOwnSession(session))
  }

  /**
   * Changes the keys and the mode. Outgoing connections with an outdated key emit
   * `STALE_SOCKET_EVENT`, so that their owners reconnect.
   */
  setKeyring(keyring: Keyring, mode: Mode): void {
    const [oldPrimary] = this.keys
    this.pendingKey = undefined
    this.mode = mode
    this.keys = toClusterKeys(keyring, this.cluster, this.keys)
    if (this.keys[0] !== oldPrimary) this.sealer.renewSession(this.keys[0])
    this.opener.setKeys(this.keys)
    for (const [socket, { key, isOutgoing }] of this.connections) {
      if (!this.isAllowed(key)) socket.destroy()
      else if (isOutgoing && key !== this.tunnelKey) socket.emit(STALE_SOCKET_EVENT)
    }
  }

  /** Calls `onFirstUse` when a datagram encrypted with this key arrives. */
  onFirstUseOfKey(key: Key, onFirstUse: () => void): void {
    this.pendingKey = { key: new ClusterKey(key, this.cluster), onFirstUse }
  }

  /**
   * Starts a new session, so that no nonce is reused if the process was restored from a snapshot.
   */
  renewSession(): void {
    this.sealer.renewSession()
  }

  seal(bytes: Uint8Array): Uint8Array {
    return this.encryptsOutgoing ? this.sealer.seal(bytes) : bytes
  }

  /**
   * Encrypts in a one-off session, for a datagram that is sent much later and would fall outside
   * the receiver's replay window.
   */
  sealDetached(bytes: Uint8Array): Uint8Array {
    return this.encryptsOutgoing ? new DatagramSealer(this.keys[0]).seal(bytes) : bytes
  }

  open(bytes: Uint8Array, from: Address): Uint8Array | undefined {
    if (this.mode === 'off') return bytes
    if (bytes[0] !== ENCRYPTED_MAGIC) {
      if (this.mode !== 'require') return bytes
      this.rejections.add('plain', from)
      return undefined
    }
    const opened = this.opener.open(bytes)
    if (typeof opened !== 'string') return opened
    const { key, onFirstUse } = this.pendingKey ?? {}
    if (key?.verifySessionId(Buffer.from(bytes.subarray(SESSION_OFFSET, SESSION_END))) === true)
      onFirstUse?.()
    this.rejections.add(opened, from, bytes[1])
    return undefined
  }

  connect(to: HostAndPort): Socket {
    const key = this.tunnelKey
    const socket = key === undefined ? PLAINTEXT_CIPHER.connect(to) : connectTunnel(to, key)
    this.trackConnection(socket, { key, isOutgoing: true })
    socket.on('error', (error) => {
      if (key !== undefined && isKeyRejection(error))
        this.rejections.add('tunnel.denied', formatPeerAddress(to.host, to.port), key.id)
    })
    return socket
  }

  /**
   * Tests with a handshake whether the agent at `to` has this agent's key. `unknown` if this agent
   * sends plaintext.
   */
  probeKey(to: HostAndPort, timeoutMs: Millis): Promise<KeyProbeResult> {
    if (this.tunnelKey === undefined) return Promise.resolve('unknown')
    const socket = this.connect(to)
    return new Promise((resolve) => {
      const finish = (result: KeyProbeResult): void => {
        socket.destroy()
        resolve(result)
      }
      socket.setTimeout(timeoutMs, () => finish('silent'))
      socket.once('secureConnect', () => finish('accepted'))
      socket.once('error', (error) => finish(isKeyRejection(error) ? 'rejected' : 'unknown'))
      socket.once('close', () => finish('unknown'))
    })
  }

  admit(socket: Socket, firstBytes: Buffer, accept: (innerSocket: Socket) => void): void {
    const from = formatPeerAddress(socket.remoteAddress ?? '', socket.remotePort ?? 0)
    if (this.mode !== 'off' && isTlsHandshake(firstBytes)) {
      this.tunnels.accept(socket, firstBytes, {
        onStarted: accept,
        onAuthenticated: (innerSocket, usedKey) => {
          // The key may have been removed during the handshake.
          if (this.isAllowed(usedKey))
            this.trackConnection(innerSocket, { key: usedKey, isOutgoing: false })
          else innerSocket.destroy()
        },
        onFailed: (why, key) => this.rejections.add(`tunnel.${why}`, from, key),
      })
    } else if (this.mode === 'require') {
      this.rejections.add('tunnel.plain', from)
      socket.destroy()
    } else {
      this.trackConnection(socket, { key: undefined, isOutgoing: false })
      accept(socket)
    }
  }

  private get encryptsOutgoing(): boolean {
    return this.mode === 'prefer' || this.mode === 'require'
  }

  /** The key for outgoing connections, or undefined if they are plaintext. */
  private get tunnelKey(): ClusterKey | undefined {
    return this.encryptsOutgoing ? this.keys[0] : undefined
  }

  private isAllowed(usedKey: ClusterKey | undefined): boolean {
    return usedKey === undefined ? this.mode !== 'require' : this.keys.includes(usedKey)
  }

  private trackConnection(socket: Socket, protection: ConnectionProtection): void {
    this.connections.set(socket, protection)
    socket.once('close', () => this.connections.delete(socket))
  }
}

/**
 * Tests whether an agent with any keyring listens at `to`, by offering a random key that it must
 * reject.
 */
export async function isPeerEncrypted(
  to: HostAndPort,
  cluster: string,
  timeoutMs: Millis,
): Promise<boolean> {
  const rejections = { add: () => undefined }
  const keyring = { keys: [generateKey([])], mode: undefined } as const
  const randomKeyCipher = new KeyringCipher(cluster, keyring, 'require', rejections)
  return (await randomKeyCipher.probeKey(to, timeoutMs)) === 'rejected'
}

/**
 * @param previous unchanged keys reuse these objects, because sessions and connections compare keys
 *   by identity
 */
function toClusterKeys(
  { keys: [primary, ...others] }: Keyring,
  cluster: string,
  previous: readonly ClusterKey[] = [],
): Keys {
  const convert = (key: Key): ClusterKey =>
    previous.find((existing) => existing.equals(key)) ?? new ClusterKey(key, cluster)
  return [convert(primary), ...others.map(convert)]
}

/**
 * Detects a TLS alert from a peer that lacks the key. An agent without encryption just closes the
 * connection, and other TLS errors mean that the peer is no agent: it does not speak TLS, or has a
 * certificate. If a write was pending, the code is EPROTO, and only the message names the alert.
 */
function isKeyRejection(error: unknown): boolean {
  return errorCodes(error).some((code) =>
    code === 'EPROTO' ? /\balert\b/.test(errorMessage(error)) : /^ERR_SSL_.*_ALERT_/.test(code),
  )
}

/**
 * A VM that is resumed from a snapshot would reuse nonces. A jump of the wall clock reveals that,
 * and starts a new session. The monotonic clock would add nothing, because the system derives both
 * clocks from the same source.
 */
const CLOCK_JUMP_MS: Millis = 5000
/** How many of its own session IDs the sender remembers, to detect reflected datagrams. */
const MAX_REMEMBERED_SESSIONS = 8

/**
 * Encrypts outgoing datagrams. Starts a new session if the counter runs out or the process may have
 * been restored from a snapshot.
 */
class DatagramSealer {
  private key: ClusterKey
  private header = Buffer.alloc(DATAGRAM_HEADER_BYTES)
  private sessionKey: Buffer
  private counter = 0
  private lastAt = wallTime()
  /** The current session is last. Bounded by `MAX_REMEMBERED_SESSIONS`. */
  private sessions: Buffer[] = []

  constructor(key: ClusterKey) {
    this.key = key
    this.sessionKey = this.startSession()
  }

  seal(bytes: Uint8Array): Uint8Array {
    const now = wallTime()
    const jumped = now < this.lastAt || now - this.lastAt > CLOCK_JUMP_MS
    this.lastAt = now
    if (jumped || this.counter > COUNTER_MAX) this.renewSession()
    const { header } = this
    header.writeUInt32BE(this.counter++, COUNTER_OFFSET)
    return aeadSeal(this.sessionKey, header.subarray(NONCE_OFFSET), header, bytes)
  }

  /** Starts a new session, optionally with another key. */
  renewSession(key = this.key): void {
    this.key = key
    this.sessionKey = this.startSession()
  }

  isOwnSession(session: Uint8Array): boolean {
    return this.sessions.some((own) => own.equals(session))
  }

  private startSession(): Buffer {
    const session = this.key.createSessionId()
    this.sessions = [...this.sessions, session].slice(-MAX_REMEMBERED_SESSIONS)
    this.counter = 0
    this.header = Buffer.alloc(DATAGRAM_HEADER_BYTES)
    this.header[0] = ENCRYPTED_MAGIC
    this.header[1] = this.key.id
    this.header.set(session, SESSION_OFFSET)
    return this.key.deriveSessionKey(session)
  }
}
