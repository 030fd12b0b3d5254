/**
 * TLS 1.3 for TCP connections, with a keyring key as the pre-shared key (RFC 8446, 2.2) and no
 * certificates. The first byte distinguishes TLS from plaintext frames, so both share a port.
 *
 * The version and cipher suite are pinned, because OpenSSL has other PSK suites without forward
 * secrecy. X25519 alone suffices: the pre-shared key protects recorded traffic even if the curve is
 * broken later.
 */
import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import { connect, createSecureContext, TLSSocket } from 'node:tls'
import type { TLSSocketOptions, TlsOptions } from 'node:tls'
import type { HostAndPort } from '../../../agent/net/endpoints.ts'
import { errorCodes } from '../../../base/text/error-details.ts'
import type { ClusterKey } from './session.ts'

/** The first byte of a TLS connection. A gossip frame begins with 0, and data RPC with `M`. */
const TLS_HANDSHAKE_BYTE = 0x16

/**
 * Session resumption would let a peer in after its key was removed. In TLS 1.3, SSL_OP_NO_TICKET
 * turns tickets into references to server-side sessions, and this side stores none. The CA list is
 * empty, so no certificate can substitute for the key.
 */
const secureContext = createSecureContext({
  ciphers: 'TLS_AES_128_GCM_SHA256:PSK',
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ecdhCurve: 'X25519',
  secureOptions: constants.SSL_OP_NO_TICKET,
  ca: [],
})

export type KeyProvider = () => readonly ClusterKey[]

export function isTlsHandshake(firstBytes: Uint8Array): boolean {
  return firstBytes[0] === TLS_HANDSHAKE_BYTE
}

/** Starts connecting. Writes are buffered until both sides have proved that they have the key. */
export function connectTunnel(to: HostAndPort, { id, tlsPsk }: ClusterKey): TLSSocket {
  const socket = connect({
    ...to,
    secureContext,
    pskCallback: () => ({ psk: tlsPsk, identity: String(id) }),
    // Called only if the peer presented a certificate, which is never accepted.
    checkServerIdentity: () =>
      new Error('the peer presented a certificate instead of a pre-shared key'),
  })
  return socket.setNoDelay(true)
}

/**
 * Why a handshake failed. `unknownKey`: the peer's key ID is not in this keyring. `foreign`: the ID
 * is known, but the peer has a different key or cluster name.
 */
export type TunnelFault = 'unknownKey' | 'foreign'

export interface HandshakeCallbacks {
  /** The peer is not authenticated yet. The socket yields no data until it is. */
  onStarted(tlsSocket: TLSSocket): void
  /** The peer has proved that it has the key. */
  onAuthenticated(tlsSocket: TLSSocket, key: ClusterKey): void
  /** @param key the key ID that the peer sent, if any */
  onFailed(fault: TunnelFault, key: number | undefined): void
}

/** The server side of TLS connections. */
export class TunnelAcceptor {
  private readonly keys: KeyProvider

  constructor(keys: KeyProvider) {
    this.keys = keys
  }

  /** @param firstBytes the bytes already read from the socket */
  accept(socket: Socket, firstBytes: Buffer, callbacks: HandshakeCallbacks): void {
    socket.pause()
    socket.unshift(firstBytes)
    let requestedKey: ClusterKey | undefined
    let id: number | undefined
    // Node supports `pskCallback` on a server-side socket, but its types declare it only for
    // servers.
    const options: TLSSocketOptions & Pick<TlsOptions, 'pskCallback'> = {
      isServer: true,
      secureContext,
      pskCallback: (_, identity) => {
        id = parseKeyId(identity)
        requestedKey = this.keys().find((key) => key.id === id)
        return requestedKey?.tlsPsk ?? null
      },
    }
    const tlsSocket = new TLSSocket(socket, options)
    let isSecure = false
    tlsSocket.once('secure', () => {
      isSecure = true
      if (requestedKey !== undefined) callbacks.onAuthenticated(tlsSocket, requestedKey)
    })
    tlsSocket.on('error', (error) => {
      if (isSecure || !isProtocolError(error)) return
      callbacks.onFailed(requestedKey === undefined ? 'unknownKey' : 'foreign', id)
    })
    callbacks.onStarted(tlsSocket)
  }
}

/** A connection that was reset or ended, as by a peer that has timed out, says nothing about keys. */
function isProtocolError(error: unknown): boolean {
  return errorCodes(error).some((code) => code.startsWith('ERR_SSL_') && !code.includes('_EOF_'))
}

function parseKeyId(identity: string): number | undefined {
  return /^\d{1,3}$/.test(identity) ? Number(identity) : undefined
}
