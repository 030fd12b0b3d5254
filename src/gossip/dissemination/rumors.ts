/**
 * Dissemination (SWIM section 4.1). A rumor is a pending update about a member. Rumors are
 * piggybacked on every message, least-sent first, and each is retransmitted a number of times that
 * grows with log N. Probes alone would spread them too slowly, so while any are pending the node
 * also runs rate-limited gossip rounds to a few random members, as memberlist does.
 *
 * The queue stores only the member index and what changed. The rumor is encoded at send time
 * (`message-sender.ts`), so it is never outdated.
 */
import { assert } from '../../base/assert.js'
import type { Writer } from '../../base/bytes.js'
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import { log10 } from '../../base/math.js'
import type { Random } from '../../base/random.js'
import { choosePresent, type Members, NO_ROW, type RowNumber } from '../table/members.js'

/** Bit flags for the parts of a member's data that a rumor carries. */
export const NEWS = { introduction: 1, state: 2, facts: 4 } as const

export interface News {
  readonly row: RowNumber
  what: number
  /** The rumor carries the metadata entries after this version. */
  after: number
  sends: number
}

/** Encodes a rumor, or writes nothing. If the rumor does not fit, the writer is left full. */
type WriteNews = (out: Writer, news: News) => void

/**
 * Cap on a rumor's send count, above any retransmit limit that the settings allow. Received
 * duplicates count as sends and could otherwise exceed it.
 */
const SENDS_MAX = 4095

/**
 * A down report triggers this many fast rounds. A single round misses one or two nodes out of
 * thirty.
 */
const URGENT_ROUNDS = 2

/** A message counts as full after this many rumors have failed to fit. */
const MISFITS_MAX = 4

/** A bucket is compacted once its length exceeds twice the number of rumors by this much. */
const OUTDATED_MAX = 256

export class Rumors {
  private readonly retransmits: number
  /** At most one rumor per member; bounded by the member table. */
  private readonly news = new Map<RowNumber, News>()
  /**
   * Member indexes, bucketed by send count. Stale entries are skipped lazily. Bounded by
   * compaction.
   */
  private levels: RowNumber[][] = []

  /** The number of upcoming rounds that skip the normal gossip interval to spread a down report. */
  urgent = 0

  constructor(retransmits: number) {
    this.retransmits = retransmits
  }

  // ANCHOR: spread
  /**
   * Queues a rumor about a member, merging it with any pending one and resetting its send count.
   */
  spread(row: RowNumber, what: number, after = 0): void {
    const known = this.news.get(row)
    const facts = (known?.what ?? 0) & NEWS.facts
    const from = facts === 0 ? after : Math.min(known?.after ?? 0, after)
    const merged = { row, what: what | (known?.what ?? 0), after: from, sends: 0 }
    if ((what & NEWS.facts) === 0 && facts !== 0) merged.after = known?.after ?? 0
    this.news.set(row, merged)
    if (known?.sends !== 0) this.level(0).push(row)
  }
  // ANCHOR_END: spread

  /**
   * Queues a down report and requests fast gossip rounds, the first of which is scheduled at the
   * end of this step.
   */
  hurry(row: RowNumber): void {
    this.spread(row, NEWS.state)
    this.urgent = URGENT_ROUNDS
  }

  /**
   * Counts an introduction received from other nodes as if this node had sent it (feedback; Demers
   * et al., 1987). Otherwise, when a whole cluster starts at once, every node would gossip about
   * every other node.
   */
  echo(row: RowNumber, times = 1): void {
    const news = this.news.get(row)
    if (news?.what !== NEWS.introduction) return
    const sends = Math.min(SENDS_MAX, news.sends + times)
    if (sends === news.sends) return
    news.sends = sends
    this.level(sends).push(row)
  }

  forget(row: RowNumber): void {
    this.news.delete(row)
  }

  get size(): number {
    return this.news.size
  }

  get pending(): boolean {
    return this.news.size > 0
  }

  /**
   * Writes as many rumors as fit, least-sent first, and increments their send counts.
   * @returns the number of rumors written
   */
  fill(out: Writer, present: number, write: WriteNews): number {
    const limit = this.retransmits * Math.ceil(log10(present + 1))
    const sent: News[] = []
    let misfits = 0
    for (let sends = 0; sends < this.levels.length && misfits < MISFITS_MAX; sends++) {
      misfits += this.fillFrom(sends, { out, write, sent, misfits, limit })
    }
    for (const news of sent) {
      if (news.sends >= limit) this.news.delete(news.row)
      else this.level(news.sends).push(news.row)
    }
    this.trim()
    return sent.length
  }

  private fillFrom(
    sends: number,
    into: { out: Writer; write: WriteNews; sent: News[]; misfits: number; limit: number },
  ): number {
    const level = this.level(sends)
    const kept: RowNumber[] = []
    let misfits = 0
    let next = 0
    for (; next < level.length && into.misfits + misfits < MISFITS_MAX; next++) {
      const row = level[next] ?? 0
      const news = this.news.get(row)
      if (news?.sends !== sends) continue
      if (sends >= into.limit) {
        this.news.delete(row)
        continue
      }
      const mark = into.out.length
      into.write(into.out, news)
      if (into.out.full) {
        into.out.rewind(mark)
        misfits++
        kept.push(row)
        continue
      }
      news.sends++
      into.sent.push(news)
    }
    this.levels[sends] = kept.length === 0 ? level.slice(next) : [...kept, ...level.slice(next)]
    return misfits
  }

  private level(sends: number): RowNumber[] {
    assert(sends >= 0 && sends <= SENDS_MAX, "a rumor's send count is within its cap")
    while (this.levels.length <= sends) this.levels.push([])
    return this.levels[sends] ?? []
  }

  /**
   * Removes stale entries. While there are more rumors than fit in a message, `fill` never reaches
   * the higher buckets to clean them.
   */
  private trim(): void {
    if (this.news.size === 0) this.levels = []
    for (const [sends, level] of this.levels.entries()) {
      if (level.length <= 2 * this.news.size + OUTDATED_MAX) continue
      this.levels[sends] = [...new Set(level)].filter((row) => this.news.get(row)?.sends === sends)
    }
  }
}

/** Short, but long enough to batch several down reports. */
const URGENT: Millis = 20

/**
 * A round is never postponed further than this after the previous one, so a permanently overloaded
 * node still gossips.
 */
const PUT_OFF_MAX: Millis = 2000

/** Sends a message with as many piggybacked rumors as fit. */
interface Sender {
  /** @returns the message size in bytes */
  send(
    body: { readonly kind: 'gossip' },
    to: { readonly to: Address; readonly via: 'datagram'; readonly row: RowNumber },
  ): number
}

interface RoundSettings {
  readonly gossipPeriod: Millis
  readonly gossipFanout: number
  readonly skipSuspects: boolean
  readonly bandwidth: number
}

/** A byte rate limiter that allows bursts of up to one second's worth. */
export class Allowance {
  private readonly rate: number
  private left: number
  private at: Millis

  /** @param rate bytes per second */
  constructor(rate: number, now: Millis) {
    this.rate = rate
    this.left = rate
    this.at = now
  }

  /**
   * Refills the bucket.
   * @returns whether sending is allowed now
   */
  open(now: Millis): boolean {
    this.left = Math.min(this.rate, this.left + ((now - this.at) * this.rate) / 1000)
    this.at = now
    return this.left > 0
  }

  spend(bytes: number): void {
    this.left -= bytes
  }
}

/**
 * Sends pending rumors to a few random members in each gossip period, subject to the bandwidth
 * limit.
 */
export class GossipRounds {
  private readonly settings: RoundSettings
  private readonly members: Members
  private readonly rumors: Rumors
  private readonly post: Sender
  private readonly allowance: Allowance
  private readonly random: Random
  private lastAt: Millis
  private nextAt: Millis = NEVER
  private notBefore: Millis = -Infinity

  constructor(
    settings: RoundSettings,
    parts: { readonly members: Members; readonly rumors: Rumors; readonly post: Sender },
    random: Random,
    now: Millis,
  ) {
    this.settings = settings
    this.members = parts.members
    this.rumors = parts.rumors
    this.post = parts.post
    this.allowance = new Allowance(settings.bandwidth, now)
    this.random = random
    this.lastAt = now - settings.gossipPeriod
  }

  /** Schedules a round if rumors are pending and there is another member to send them to. */
  arm(now: Millis): void {
    const urgent = this.rumors.urgent > 0
    if ((this.nextAt !== NEVER && !urgent) || !this.rumors.pending) return
    if (this.members.presentOthers === 0) return
    const { gossipPeriod } = this.settings
    const gap = urgent ? Math.min(URGENT, gossipPeriod) : gossipPeriod
    const soonest = Math.max(now, this.lastAt + gap, this.notBefore)
    this.nextAt = Math.min(this.nextAt, soonest)
  }

  wake(now: Millis): void {
    if (now < this.nextAt) return
    this.nextAt = NEVER
    this.lastAt = now
    this.rumors.urgent = Math.max(0, this.rumors.urgent - 1)
    if (!this.rumors.pending || !this.allowance.open(now)) return
    const { gossipFanout, skipSuspects } = this.settings
    const rows = choosePresent(this.members, this.random, gossipFanout, NO_ROW, !skipSuspects)
    for (const row of rows) this.tell(row)
  }

  /**
   * Delays the next round until the given time, but by at most `PUT_OFF_MAX` after the previous
   * round.
   */
  putOff(until: Millis): void {
    this.notBefore = Math.min(until, this.lastAt + PUT_OFF_MAX)
    if (this.nextAt !== NEVER) this.nextAt = Math.max(this.nextAt, this.notBefore)
  }

  get wakeAt(): Millis {
    return this.nextAt
  }

  private tell(row: RowNumber): void {
    if (!this.rumors.pending) return
    const to = this.members.identity(row).address
    this.allowance.spend(this.post.send({ kind: 'gossip' }, { to, via: 'datagram', row }))
  }
}
