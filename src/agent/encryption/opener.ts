/**
 * Opens the datagrams of others, each once. Whatever is wrong with one is a word and no exception,
 * found in the order of its cost; nothing is ever answered to it.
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

/** Why a sealed datagram is dropped, for counters and docs. */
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

/** Most sessions that are remembered: more than a cluster of 1,000 begins in an hour. */
const SESSIONS = 4096
/** New ones taken in a second: each costs some 40 µs, and recorded ones come at any pace. */
export const NEWCOMERS = 500
const SECOND = 1000

export class Opener {
  /** Bounded by the keyring. */
  private keys: readonly ClusterKey[]
  private readonly isOwn: (session: Uint8Array) => boolean
  /** By key id and session, in the order of their last datagrams; at most SESSIONS. */
  private readonly sessions = new Map<string, Session>()
  /** When the second began in which `newcomers` are counted. */
  private countedFrom = monotonic()
  private newcomers = 0

  constructor(keys: readonly ClusterKey[], isOwn: (session: Uint8Array) => boolean) {
    this.keys = keys
    this.isOwn = isOwn
  }

  /**
   * Opens by another keyring from now on. Sessions of keys that are still in it go on, with the datagrams
   * that came already: a change of keys lets nobody replay any.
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

  /** Counts a new session. @returns whether there is room for it in this second */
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
 * How far a datagram may be overtaken before it is dropped, in datagrams of its sender. These go to all nodes
 * under one counter.
 */
export const WINDOW = 1024
/** Counters have as many bits as the words of the window, so shifts tell word and bit. */
const BLOCK = 32
const SHIFT = 5
/** One more than the window needs: its two ends mostly lie within a block. */
const BLOCKS = WINDOW / BLOCK + 1

/**
 * Which datagrams of a session came already. Of those older than the window nobody knows, so none
 * of them is taken. The bits move on by whole blocks, as in RFC 6479.
 */
class ReplayWindow {
  private highest = 0
  /** One bit for each counter, its blocks in a ring. */
  private readonly seen = new Uint32Array(BLOCKS)

  judge(counter: number): 'new' | 'replayed' | 'outdated' {
    if (counter > this.highest) return 'new'
    if (this.highest - counter >= WINDOW) return 'outdated'
    const block = this.seen[(counter >>> SHIFT) % BLOCKS] ?? 0
    return (block & (1 << counter)) === 0 ? 'new' : 'replayed'
  }

  /** Notes a datagram whose tag was checked: a forged one must not move the window. */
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
