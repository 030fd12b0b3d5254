/**
 * Dissemination (SWIM section 4.1). What is new of a member is a rumor. Rumors ride on every message:
 * the least often sent first, each a number of times that grows with log N. While there are any, a
 * node also sends them to a few random members in each gossip round, within a budget of bytes a
 * second, since probes alone would spread them too slowly (memberlist does the same).
 *
 * A rumor is only the name of a table row and what is new about it; the text is made when it is
 * sent (`message-sender.ts`), so nothing outdated goes out.
 */
import { assert } from '../../base/assert.js'
import type { Writer } from '../../base/bytes.js'
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import { log10 } from '../../base/math.js'
import type { Random } from '../../base/random.js'
import { choosePresent, type Members, NO_ROW, type RowNumber } from '../table/members.js'

/** What about a member is news; any of them may be joined. */
export const NEWS = { introduction: 1, state: 2, facts: 4 } as const

export interface News {
  readonly row: RowNumber
  what: number
  /** Facts after this version are news. */
  after: number
  /** How often it was sent. */
  sends: number
}

/** Writes a rumor, or nothing; what did not fit leaves the writer full. */
type WriteNews = (out: Writer, news: News) => void

/**
 * Bound on the sends counted of one rumor, above any limit that the settings allow. What others
 * told counts as sent, and could pass it.
 */
const SENDS_MAX = 4095

/** A verdict is told in so many quick rounds: one alone leaves out one or two of thirty. */
const URGENT_ROUNDS = 2

/** Rumors that may fail to fit before a datagram counts as full. */
const MISFITS_MAX = 4

/** Entries that a level may have beyond twice the rumors, before those that moved on are taken out. */
const OUTDATED_MAX = 256

export class Rumors {
  private readonly retransmits: number
  /** Bounded by the rows of the member table: one each. */
  private readonly news = new Map<RowNumber, News>()
  /**
   * Rows by how often they were sent; entries that moved on are skipped. Bounded with the rumors.
   */
  private levels: RowNumber[][] = []

  /** Rounds to come that do not wait for the gossip period, because a verdict is to be told. */
  urgent = 0

  constructor(retransmits: number) {
    this.retransmits = retransmits
  }

  // ANCHOR: spread
  /** Something about a member is news (again): it is told from the start. */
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

  /** A verdict about a member is news, and cannot wait: `Rounds.arm` plans a round at the end of this step. */
  hurry(row: RowNumber): void {
    this.spread(row, NEWS.state)
    this.urgent = URGENT_ROUNDS
  }

  /**
   * Others tell of the newcomer too, or told of it before it was met: each time counts as one
   * telling of ours, since in a cluster that starts at once everybody would tell everybody of
   * everybody (feedback; Demers et al., 1987).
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
   * Fills the writer, least-sent first, and counts what was sent. @returns how many rumors went in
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
    assert(sends >= 0 && sends <= SENDS_MAX, 'sends are few')
    while (this.levels.length <= sends) this.levels.push([])
    return this.levels[sends] ?? []
  }

  /** While there is more news than room, `fill` never comes to the higher levels, nor to what is outdated there. */
  private trim(): void {
    if (this.news.size === 0) this.levels = []
    for (const [sends, level] of this.levels.entries()) {
      if (level.length <= 2 * this.news.size + OUTDATED_MAX) continue
      this.levels[sends] = [...new Set(level)].filter((row) => this.news.get(row)?.sends === sends)
    }
  }
}

/** Gap between urgent rounds: short, yet long enough for several verdicts to go together. */
const URGENT: Millis = 20

/**
 * Longest that rounds can be put off after the last one: a node that is always late gossips
 * nevertheless.
 */
const PUT_OFF_MAX: Millis = 2000

/** Sends a message, with the rumors that have room in it. */
interface Sender {
  /** @returns its size in bytes */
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

/** Bytes that may be sent: refilled steadily, at most one second's worth saved up. */
export class Allowance {
  private readonly rate: number
  private left: number
  private at: Millis

  /** @param rate bytes a second */
  constructor(rate: number, now: Millis) {
    this.rate = rate
    this.left = rate
    this.at = now
  }

  /** Whether anything may be sent now. */
  open(now: Millis): boolean {
    this.left = Math.min(this.rate, this.left + ((now - this.at) * this.rate) / 1000)
    this.at = now
    return this.left > 0
  }

  spend(bytes: number): void {
    this.left -= bytes
  }
}

/** Sends pending rumors to a few random members in each gossip period, within the allowance. */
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

  /** Plans a round when there is something to tell and somebody to be told. */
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

  /** No round comes before `until`, or PUT_OFF_MAX after the last one if that is earlier. */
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
