/**
 * TCP inside TLS 1.3, with a key of the keyring as pre-shared key (RFC 8446, 2.2) and no
 * certificates. The first byte tells it from plain frames, so both share a port.
 *
 * Pinned are the one version and one suite: with PSK, OpenSSL has others that keep no secrecy once
 * the key is stolen. X25519 alone: the key itself protects what is recorded today from computers
 * that will break the curve.
 */
import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import { connect, createSecureContext, TLSSocket } from 'node:tls'
import type { TLSSocketOptions, TlsOptions } from 'node:tls'
import type { HostAndPort } from '../net/endpoints.js'
import type { ClusterKey } from './session.js'

/** The first byte of a TLS connection; a frame of gossip begins with a zero, the data Rpc with M. */
const HANDSHAKE = 0x16

/**
 * Whoever resumed by a ticket would get in after its key was removed. With TLS 1.3 SSL_OP_NO_TICKET
 * does not end them, but makes each the mere name of a session that this side would have to keep: it
 * keeps none. No authorities: whoever shows a certificate instead of knowing the key is nobody.
 */
const secureContext = createSecureContext({
  ciphers: 'TLS_AES_128_GCM_SHA256:PSK',
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ecdhCurve: 'X25519',
  secureOptions: constants.SSL_OP_NO_TICKET,
  ca: [],
})

export type Keys = () => readonly ClusterKey[]

export function isHandshake(first: Uint8Array): boolean {
  return first[0] === HANDSHAKE
}

/** Begins to connect; what is written waits until both have proved that they know the key. */
export function tunnelTo(to: HostAndPort, { id, tunnel }: ClusterKey): TLSSocket {
  const socket = connect({
    ...to,
    secureContext,
    pskCallback: () => ({ psk: tunnel, identity: String(id) }),
    // Only asked where a certificate came, which is no proof here.
    checkServerIdentity: () =>
      new Error('the peer presented a certificate instead of a pre-shared key'),
  })
  return socket.setNoDelay(true)
}

/**
 * Why a peer was kept out. unknownKey: it named no key of this keyring. foreign: it named one and did not
 * prove it, so it has another key of that id, or belongs to a cluster of another name.
 */
export type TunnelFault = 'unknownKey' | 'foreign'

export interface TunnelArrival {
  /** It has not proved anything yet: nothing is heard from it before it has. */
  begun(inner: TLSSocket): void
  /** It knows this key. */
  proved(inner: TLSSocket, key: ClusterKey): void
  /** @param key the id that it named */
  failed(why: TunnelFault, key: number | undefined): void
}

/** The answering side, a few at a time: a handshake takes more than a millisecond. */
export class Tunnels {
  private readonly keys: Keys
  private readonly turns = new HandshakeTurns()

  constructor(keys: Keys) {
    this.keys = keys
  }

  /** @param first what was read of it already */
  answer(socket: Socket, first: Buffer, arrival: TunnelArrival): void {
    socket.pause()
    socket.unshift(first)
    this.turns.take(() => {
      if (!socket.destroyed) this.begin(socket, arrival)
    })
  }

  private begin(socket: Socket, arrival: TunnelArrival): void {
    let named: ClusterKey | undefined
    let id: number | undefined
    // Node takes it for a socket as for a server; its types know it for a server alone.
    const options: TLSSocketOptions & Pick<TlsOptions, 'pskCallback'> = {
      isServer: true,
      secureContext,
      pskCallback: (_, identity) => {
        id = idIn(identity)
        named = this.keys().find((key) => key.id === id)
        return named?.tunnel ?? null
      },
    }
    const inner = new TLSSocket(socket, options)
    let isSecure = false
    inner.once('secure', () => {
      isSecure = true
      if (named !== undefined) arrival.proved(inner, named)
    })
    inner.on('error', () => {
      if (!isSecure) arrival.failed(named === undefined ? 'unknownKey' : 'foreign', id)
    })
    arrival.begun(inner)
  }
}

function idIn(identity: string): number | undefined {
  return /^\d{1,3}$/.test(identity) ? Number(identity) : undefined
}

/** Handshakes in one turn: together they hold up datagrams for some milliseconds. */
const AT_ONCE = 4

/**
 * Does costly things a few in each turn of the event loop, so that datagrams and deadlines come between them: when a
 * thousand peers return at once, all of them connect.
 */
export class HandshakeTurns {
  /** Bounded by the connections that an agent takes. */
  private readonly waiting: (() => void)[] = []
  private isDue = false

  take(work: () => void): void {
    this.waiting.push(work)
    this.plan()
  }

  private plan(): void {
    if (this.isDue || this.waiting.length === 0) return
    this.isDue = true
    setImmediate(() => {
      for (const work of this.waiting.splice(0, AT_ONCE)) work()
      this.isDue = false
      this.plan()
    })
  }
}
