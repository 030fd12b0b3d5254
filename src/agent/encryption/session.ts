/**
 * The format of an encrypted datagram, and the derivation of session keys:
 *
 *     0xE1 | key id 1 | session 12 | 0 0 | counter 4 | ciphertext | tag 16
 *
 * Each start of an agent is a new session with its own key, so restarting the counter never repeats
 * a nonce, which would break the cipher (RFC 8439, 4). The cluster name is part of every
 * derivation, so another cluster with the same keyring can decrypt nothing.
 */
import { createHmac, createSecretKey, randomBytes, timingSafeEqual } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import { derived, type Key } from '../keys/keyring.js'

/** Plaintext datagrams begin with their version instead, which is 0 or 1. */
export const SEALED = 0xe1
export const SESSION_AT = 2
/** The end of the session ID in the header. Two zero bytes follow, to pad the nonce. */
export const SESSION_END = 14
/**
 * The nonce is the last 12 bytes of the header: part of the session ID, two zeros and the counter.
 */
export const NONCE_AT = 8
export const COUNTER_AT = 16
export const HEAD_BYTES = 20
/** After this counter value, the sender starts a new session. */
export const COUNTER_MAX = 2 ** 32 - 1

const RANDOM_BYTES = 8
const PROOF_BYTES = 4

/** A keyring key together with the subkeys derived from it for one cluster. */
export class ClusterKey {
  readonly id: number
  readonly mark: string
  /** The pre-shared key of connections (TLS 1.3). */
  readonly tunnel: Buffer
  private readonly root: Buffer
  private readonly prover: KeyObject
  private readonly purpose: string

  constructor({ id, mark, bytes }: Key, cluster: string) {
    this.id = id
    this.mark = mark
    this.root = bytes
    this.purpose = `murmur datagram 1 ${cluster}`
    this.tunnel = derived(bytes, `murmur stream 1 ${cluster}`)
    this.prover = createSecretKey(derived(bytes, `murmur session 1 ${cluster}`))
  }

  is({ id, bytes }: Key): boolean {
    return id === this.id && timingSafeEqual(bytes, this.root)
  }

  /**
   * A session ID is random bytes plus a short MAC. One cheap hash then distinguishes garbage from a
   * newly started peer, as in WireGuard's first message.
   */
  newSession(): Buffer {
    const random = randomBytes(RANDOM_BYTES)
    return Buffer.concat([random, this.proof(random)])
  }

  /** Whether the session ID was created by a node that has this key. */
  made(session: Buffer): boolean {
    return this.proof(session.subarray(0, RANDOM_BYTES)).equals(session.subarray(RANDOM_BYTES))
  }

  /** Derives the key that encrypts a session's datagrams. */
  of(session: Buffer): Buffer {
    return derived(this.root, this.purpose, session)
  }

  private proof(random: Buffer): Buffer {
    return createHmac('sha256', this.prover).update(random).digest().subarray(0, PROOF_BYTES)
  }
}
