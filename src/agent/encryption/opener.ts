/**
 * Decrypts incoming datagrams and rejects replays. Faults are returned as codes instead of thrown,
 * and the cheapest checks run first. An invalid datagram never gets a response.
 */
import { monotonic } from '../system/clock.js'
import { open, TAG_BYTES } from './cipher.js'
import {
  COUNTER_AT,
  HEAD_BYTES,
  NONCE_AT,
  SESSION_AT,
  SESSION_END,
  type ClusterKey,
} from './session.js'

/** The reasons to drop an encrypted datagram, for metrics and documentation. */
export const FAULTS = {
  truncated: 'too short to be an encrypted message',
  unknownKey: 'encrypted with a key that is not in the keyring',
  foreign: 'wrong key or cluster name, or forged',
  reflected: 'sent by this agent itself',
  replayed: 'duplicate of an earlier message',
  outdated: 'older than the replay window of 1,024 messages',
  crowded: 'too many new sessions per second',
  damaged: 'corrupted in transit, or forged',
} as const
export type DatagramFault = keyof typeof FAULTS

interface Session {
  readonly by: ClusterKey
  readonly key: Buffer
  readonly window: ReplayWindow
}

/** More sessions than a 1,000-node cluster starts in an hour. */
const SESSIONS = 4096
/** Accepting a session costs about 40 µs, and an attacker can replay recorded ones at any rate. */
export const NEWCOMERS = 500
const SECOND = 1000

export class Opener {
  /** Bounded by the keyring. */
  private keys: readonly ClusterKey[]
  private readonly isOwn: (session: Uint8Array) => boolean
  /** An LRU cache keyed by key ID and session ID. Bounded by `SESSIONS`. */
  private readonly sessions = new Map<string, Session>()
  /** The start of the current one-second rate limit window. */
  private countedFrom = monotonic()
  private newcomers = 0

  constructor(keys: readonly ClusterKey[], isOwn: (session: Uint8Array) => boolean) {
    this.keys = keys
    this.isOwn = isOwn
  }

  /**
   * Switches to another keyring. Sessions of retained keys keep their replay windows, so a key
   * change enables no replay.
   */
  use(keys: readonly ClusterKey[]): void {
    this.keys = keys
    for (const [name, { by }] of this.sessions) if (!keys.includes(by)) this.sessions.delete(name)
  }

  open(bytes: Uint8Array): Uint8Array | DatagramFault {
    if (bytes.length < HEAD_BYTES + TAG_BYTES) return 'truncated'
    const head = Buffer.from(bytes.subarray(0, HEAD_BYTES))
    const name = head.toString('latin1', 1, SESSION_END)
    const session = this.sessions.get(name) ?? this.begin(name, head)
    if (typeof session === 'string') return session
    const counter = head.readUInt32BE(COUNTER_AT)
    const verdict = session.window.judge(counter)
    if (verdict !== 'new') return verdict
    const content = open(session.key, head.subarray(NONCE_AT), HEAD_BYTES, bytes)
    if (content === undefined) return 'damaged'
    session.window.take(counter)
    this.sessions.delete(name)
    this.sessions.set(name, session)
    return content
  }

  private begin(name: string, head: Buffer): Session | DatagramFault {
    const key = this.keys.find(({ id }) => id === head[1])
    if (key === undefined) return 'unknownKey'
    const id = head.subarray(SESSION_AT, SESSION_END)
    if (this.isOwn(id)) return 'reflected'
    if (!key.made(id)) return 'foreign'
    if (!this.countNewcomer()) return 'crowded'
    const session = { by: key, key: key.of(id), window: new ReplayWindow() }
    const [oldest] = this.sessions.keys()
    if (oldest !== undefined && this.sessions.size >= SESSIONS) this.sessions.delete(oldest)
    this.sessions.set(name, session)
    return session
  }

  /** @returns false if the rate limit for new sessions is exceeded */
  private countNewcomer(): boolean {
    const now = monotonic()
    if (now - this.countedFrom >= SECOND) {
      this.countedFrom = now
      this.newcomers = 0
    }
    return ++this.newcomers <= NEWCOMERS
  }
}

/**
 * How far out of order a datagram may arrive. It is measured in the sender's counter, which is
 * shared by all destinations.
 */
export const WINDOW = 1024
/** The window is stored in 32-bit blocks, so shifts of a counter select its block and bit. */
const BLOCK = 32
const SHIFT = 5
/** One extra block, because the window's ends are rarely aligned to blocks. */
const BLOCKS = WINDOW / BLOCK + 1

/**
 * A sliding bitmap of the counters received in a session, which advances by whole blocks as in RFC
 * 6479. Counters older than the window are rejected.
 */
class ReplayWindow {
  private highest = 0
  /** A ring buffer of blocks, with one bit per counter. */
  private readonly seen = new Uint32Array(BLOCKS)

  judge(counter: number): 'new' | 'replayed' | 'outdated' {
    if (counter > this.highest) return 'new'
    if (this.highest - counter >= WINDOW) return 'outdated'
    const block = this.seen[(counter >>> SHIFT) % BLOCKS] ?? 0
    return (block & (1 << counter)) === 0 ? 'new' : 'replayed'
  }

  /** Call only after authenticating the datagram, so that a forgery cannot advance the window. */
  take(counter: number): void {
    const { seen, highest } = this
    const block = counter >>> SHIFT
    if (counter > highest) {
      let passed = highest >>> SHIFT
      if (block - passed > BLOCKS) passed = block - BLOCKS
      while (passed < block) seen[++passed % BLOCKS] = 0
      this.highest = counter
    }
    seen[block % BLOCKS] = (seen[block % BLOCKS] ?? 0) | (1 << counter)
  }
}
