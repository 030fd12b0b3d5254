/**
 * The layer between an agent and its sockets: either a pass-through, or encryption with the
 * cluster's keys (`src/features/security`). The node, recordings and the data plane see plaintext
 * in both cases.
 */
import { connect, type Socket } from 'node:net'
import type { Address } from '../../base/machine.ts'
import type { HostAndPort } from './endpoints.ts'

export interface TransportCipher {
  /** Encodes a datagram for sending. */
  seal(bytes: Uint8Array): Uint8Array
  /** Encodes a datagram that will be sent much later, possibly by another process. */
  sealDetached(bytes: Uint8Array): Uint8Array
  /** Returns the plaintext of a received datagram, or undefined if it must be dropped. */
  open(bytes: Uint8Array, from: Address): Uint8Array | undefined
  /**
   * Starts connecting. The socket emits `STALE_SOCKET_EVENT` if the keys or mode change so that
   * peers will soon reject it. Its owner should then reconnect.
   */
  connect(to: HostAndPort): Socket
  /**
   * Accepts an incoming connection whose first bytes have been read.
   *
   * @param onAdmitted receives the socket itself, or a decrypting wrapper that has not emitted
   *   data yet. Not called if the connection is rejected.
   */
  admit(socket: Socket, first: Buffer, onAdmitted: (inner: Socket) => void): void
}

/** The first byte of an encrypted datagram. A plaintext one begins with its version, 0 or 1. */
export const ENCRYPTED_MAGIC = 0xe1

/** Emitted by a socket that should be replaced. See `TransportCipher.connect`. */
export const STALE_SOCKET_EVENT = 'murmur.stale'

export const PLAINTEXT_CIPHER: TransportCipher = {
  seal: (bytes) => bytes,
  sealDetached: (bytes) => bytes,
  open: (bytes) => bytes,
  connect: (to) => connect({ ...to, noDelay: true }),
  admit: (socket, _first, onAdmitted) => onAdmitted(socket),
}
