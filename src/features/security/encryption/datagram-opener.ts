/**
 * Decrypts incoming datagrams and rejects replays. Faults are returned as codes instead of thrown,
 * and the cheapest checks run first. An invalid datagram never gets a response.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import { aeadOpen, TAG_BYTES } from './cipher.ts'
import {
  COUNTER_OFFSET,
  DATAGRAM_HEADER_BYTES,
  NONCE_OFFSET,
  SESSION_OFFSET,
  SESSION_END,
  type ClusterKey,
} from './session.ts'

/** The reasons to drop an encrypted datagram, for metrics and documentation. */
export const DATAGRAM_FAULTS = {
  truncated: 'too short to be an encrypted message',
  unknownKey: 'encrypted with a key that is not in the keyring',
  foreign: 'wrong key or cluster name, or forged',
  reflected: 'sent by this agent itself',
  replayed: 'duplicate of an earlier message',
  outdated: 'older than the replay window of 1,024 messages',
  crowded: 'too many new sessions per second',
  damaged: 'corrupted in transit, or forged',
} as const
export type DatagramFault = keyof typeof DATAGRAM_FAULTS

interface PeerSession {
  readonly clusterKey: ClusterKey
  readonly key: Buffer
  readonly window: ReplayWindow
}

/** More sessions than a 1,000-node cluster starts in an hour. */
const MAX_SESSIONS = 4096
/** Accepting a session costs about 40 µs, and an attacker can replay recorded ones at any rate. */
export const MAX_NEW_SESSIONS_PER_SECOND = 500
const SECOND_MS = 1000

export class DatagramOpener {
  /** Bounded by the keyring. */
  private keys: readonly ClusterKey[]
  private readonly isOwnSession: (session: Uint8Array) => boolean
  /** An LRU cache keyed by key ID and session ID. Bounded by `MAX_SESSIONS`. */
  private readonly sessions = new BoundedMap<string, PeerSession>(MAX_SESSIONS)
  /** The start of the current one-second rate limit window. */
  private rateWindowStart = monotonic()
  private newSessionCount = 0

  constructor(keys: readonly ClusterKey[], isOwnSession: (session: Uint8Array) => boolean) {
    this.keys = keys
    this.isOwnSession = isOwnSession
  }

  /**
   * Switches to another keyring. Sessions of retained keys keep their replay windows, so a key
   * change enables no replay.
   */
  setKeys(keys: readonly ClusterKey[]): void {
    this.keys = keys
    for (const [cacheKey, { clusterKey }] of this.sessions)
      if (!keys.includes(clusterKey)) this.sessions.delete(cacheKey)
  }

  open(bytes: Uint8Array): Uint8Array | DatagramFault {
    if (bytes.length < DATAGRAM_HEADER_BYTES + TAG_BYTES) return 'truncated'
    const header = Buffer.from(bytes.subarray(0, DATAGRAM_HEADER_BYTES))
    const cacheKey = header.toString('latin1', 1, SESSION_END)
    const session = this.sessions.get(cacheKey) ?? this.acceptSession(cacheKey, header)
    if (typeof session === 'string') return session
    const counter = header.readUInt32BE(COUNTER_OFFSET)
    const freshness = session.window.classify(counter)
    if (freshness !== 'new') return freshness
    const content = aeadOpen(
      session.key,
      header.subarray(NONCE_OFFSET),
      DATAGRAM_HEADER_BYTES,
      bytes,
    )
    if (content === undefined) return 'damaged'
    session.window.markSeen(counter)
    this.sessions.delete(cacheKey)
    this.sessions.set(cacheKey, session)
    return content
  }

  private acceptSession(cacheKey: string, header: Buffer): PeerSession | DatagramFault {
    const key = this.keys.find(({ id }) => id === header[1])
    if (key === undefined) return 'unknownKey'
    const id = header.subarray(SESSION_OFFSET, SESSION_END)
    if (this.isOwnSession(id)) return 'reflected'
    if (!key.verifySessionId(id)) return 'foreign'
    if (!this.tryCountNewSession()) return 'crowded'
    const session = { clusterKey: key, key: key.deriveSessionKey(id), window: new ReplayWindow() }
    this.sessions.set(cacheKey, session)
    return session
  }

  /** @returns false if the rate limit for new sessions is exceeded */
  private tryCountNewSession(): boolean {
    const now = monotonic()
    if (now - this.rateWindowStart >= SECOND_MS) {
      this.rateWindowStart = now
      this.newSessionCount = 0
    }
    return ++this.newSessionCount <= MAX_NEW_SESSIONS_PER_SECOND
  }
}

/**
 * How far out of order a datagram may arrive. It is measured in the sender's counter, which is
 * shared by all destinations.
 */
export const REPLAY_WINDOW_SIZE = 1024
/** The window is stored in 32-bit blocks, so shifts of a counter select its block and bit. */
const BLOCK_BITS = 32
const BLOCK_SHIFT = 5
/** One extra block, because the window's ends are rarely aligned to blocks. */
const BLOCK_COUNT = REPLAY_WINDOW_SIZE / BLOCK_BITS + 1

/**
 * A sliding bitmap of the counters received in a session, which advances by whole blocks as in RFC
 * 6479. Counters older than the window are rejected.
 */
class ReplayWindow {
  private highest = 0
  /** A ring buffer of blocks, with one bit per counter. */
  private readonly seen = new Uint32Array(BLOCK_COUNT)

  classify(counter: number): 'new' | 'replayed' | 'outdated' {
    if (counter > this.highest) return 'new'
    if (this.highest - counter >= REPLAY_WINDOW_SIZE) return 'outdated'
    const block = this.seen[(counter >>> BLOCK_SHIFT) % BLOCK_COUNT] ?? 0
    return (block & (1 << counter)) === 0 ? 'new' : 'replayed'
  }

  /** Call only after authenticating the datagram, so that a forgery cannot advance the window. */
  markSeen(counter: number): void {
    const { seen, highest } = this
    const block = counter >>> BLOCK_SHIFT
    if (counter > highest) {
      let passed = highest >>> BLOCK_SHIFT
      if (block - passed > BLOCK_COUNT) passed = block - BLOCK_COUNT
      while (passed < block) seen[++passed % BLOCK_COUNT] = 0
      this.highest = counter
    }
    seen[block % BLOCK_COUNT] = (seen[block % BLOCK_COUNT] ?? 0) | (1 << counter)
  }
}
