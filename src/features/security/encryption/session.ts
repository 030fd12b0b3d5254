/**
 * The format of an encrypted datagram, and the derivation of session keys:
 *
 *     0xE1 | key id 1 | session 12 | 0 0 | counter 4 | ciphertext | tag 16
 *
 * Each start of an agent is a new session with its own key, so restarting the counter never repeats
 * a nonce, which would break the cipher (RFC 8439, 4). The cluster name is part of every
 * derivation, so another cluster with the same keyring can decrypt nothing. The loopback key is the
 * exception: its agents trust each other, and can thus report a mistyped cluster name.
 */
import { createHmac, createSecretKey, randomBytes, timingSafeEqual } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { deriveKey, type Key } from '../../../agent/keys/keyring.ts'
import { LOOPBACK_KEY_ID } from '../../../reports/metadata/encryption-metadata.ts'

export const SESSION_OFFSET = 2
/** The end of the session ID in the header. Two zero bytes follow, to pad the nonce. */
export const SESSION_END = 14
/**
 * The nonce is the last 12 bytes of the header: part of the session ID, two zeros and the counter.
 */
export const NONCE_OFFSET = 8
export const COUNTER_OFFSET = 16
export const DATAGRAM_HEADER_BYTES = 20
/** After this counter value, the sender starts a new session. */
export const COUNTER_MAX = 2 ** 32 - 1

const RANDOM_BYTES = 8
const MAC_BYTES = 4

/** A keyring key together with the subkeys derived from it for one cluster. */
export class ClusterKey {
  readonly id: number
  readonly fingerprint: string
  /** The pre-shared key of connections (TLS 1.3). */
  readonly tlsPsk: Buffer
  private readonly rootKey: Buffer
  private readonly sessionMacKey: KeyObject
  private readonly datagramKeyInfo: string

  constructor({ id, mark, bytes }: Key, clusterName: string) {
    const cluster = id === LOOPBACK_KEY_ID ? '' : clusterName
    this.id = id
    this.fingerprint = mark
    this.rootKey = bytes
    this.datagramKeyInfo = `murmur datagram 1 ${cluster}`
    this.tlsPsk = deriveKey(bytes, `murmur stream 1 ${cluster}`)
    this.sessionMacKey = createSecretKey(deriveKey(bytes, `murmur session 1 ${cluster}`))
  }

  equals({ id, bytes }: Key): boolean {
    return id === this.id && timingSafeEqual(bytes, this.rootKey)
  }

  /**
   * A session ID is random bytes plus a short MAC. One cheap hash then distinguishes garbage from a
   * newly started peer, as in WireGuard's first message.
   */
  createSessionId(): Buffer {
    const random = randomBytes(RANDOM_BYTES)
    return Buffer.concat([random, this.computeMac(random)])
  }

  /** Whether the session ID was created by a node that has this key. */
  verifySessionId(session: Buffer): boolean {
    return this.computeMac(session.subarray(0, RANDOM_BYTES)).equals(session.subarray(RANDOM_BYTES))
  }

  /** Derives the key that encrypts a session's datagrams. */
  deriveSessionKey(session: Buffer): Buffer {
    return deriveKey(this.rootKey, this.datagramKeyInfo, session)
  }

  private computeMac(random: Buffer): Buffer {
    return createHmac('sha256', this.sessionMacKey).update(random).digest().subarray(0, MAC_BYTES)
  }
}
