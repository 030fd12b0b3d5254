/**
 * Estimates the cluster's wall clock time. Each node sends its clock with introductions and some
 * pings. Any node can therefore report a skewed clock, and a node whose own clock is skewed uses
 * the median instead.
 */
import type { Address, Millis } from '../../base/machine.js'
import { UNSET_BEFORE, type WallTime } from './wall-time.js'
import type { HostId, Identity } from '../identity.js'
import type { Message } from '../wire/message.js'
import type { Outbox } from '../outbox.js'
import type { ClockView } from '../view.js'

/**
 * Clocks further apart than this count as skewed. A message may be queued for seconds, whereas NTP
 * keeps clocks within milliseconds.
 */
export const CLOCK_DIFFERS: Millis = 60_000

export const FRESH: Millis = 900_000
/** The median uses the most recent samples, skewed or not, so that it is unbiased. */
const SAMPLE = 64
/** Leaves space for older skewed samples, which are only reported and do not affect the median. */
const CLOCKS_MAX = 2 * SAMPLE
/** Costs 11 bytes about every ten seconds. */
const TOLD_EVERY = 16
/**
 * After its clock jumps by at least `STEP`, a node includes its clock in every ping for this long.
 */
const TOLD_ANEW: Millis = 30_000
const STEP: Millis = 500
/** The time that a process needs after a pause to read its queued messages. */
const BACKLOG: Millis = 5000

interface Clock {
  readonly identity: Identity
  /**
   * The peer's wall clock minus the local monotonic time on arrival. Message delay makes this too
   * small, so the larger of the last two values is used.
   */
  readonly offset: number
  /** The offset from the most recent message alone. */
  readonly last: number
  /** The offset of the peer's own estimate of the cluster time. */
  readonly most: number
  /**
   * The amount added to the three offsets since the last message, because this machine seems to
   * have been suspended.
   */
  readonly presumed: Millis
  readonly at: Millis
  differs: boolean
}

function isAlike(one: number, other: number): boolean {
  return Math.abs(one - other) <= CLOCK_DIFFERS
}

export class Clocks {
  private readonly wall: WallTime
  private readonly outbox: Pick<Outbox, 'event'>
  /** By host ID, most recent last; bounded by `CLOCKS_MAX`. */
  private readonly clocks = new Map<HostId, Clock>()
  private now: Millis = 0
  /** How far the median clock is ahead of the local one, or 0 while they agree. */
  private correction: Millis = 0
  /** Until this time, every ping includes the local clock. */
  private anewUntil: Millis = 0
  /**
   * Until this time, received clocks are ignored: their messages may have been queued so long that
   * the senders would seem to be behind.
   */
  private staleUntil: Millis = -Infinity
  private ownDiffers = false
  /** Until this time, every ping requests the peer's clock. */
  private asksUntil: Millis = -Infinity
  /**
   * The size of a local clock jump that no newer sample has explained yet. Either the clock was set
   * wrongly or the machine was suspended. The monotonic clock stops during suspension, which makes
   * all older samples seem wrong by the same amount.
   */
  private doubted: Millis | undefined
  /** Samples since the jump that support the suspension theory, minus those that contradict it. */
  private lead = 0
  /**
   * Whether all samples agree with the local clock, so that another agreeing sample needs no
   * recomputation.
   */
  private allAgree = true

  constructor(wall: WallTime, outbox: Pick<Outbox, 'event'>) {
    this.wall = wall
    this.outbox = outbox
  }

  at(now: Millis): void {
    this.now = now
  }

  /** The local wall clock, in epoch milliseconds. */
  get shown(): number {
    return this.wall.at(this.now)
  }

  /** The cluster's median time, in epoch milliseconds. */
  get time(): number {
    return this.timeAt(this.now)
  }

  /**
   * The cluster time at a given monotonic time. Rounded to whole milliseconds because it is
   * persisted.
   */
  timeAt(now: Millis): number {
    return Math.round(this.wall.at(now) + this.correction)
  }

  /** Whether the ping with this sequence number should include the local clock. */
  isTold(sequence: number): boolean {
    return sequence % TOLD_EVERY === 0 || this.now < this.anewUntil
  }

  /**
   * Whether pings should request the peers' clocks, after a large jump of the local one. One sample
   * is not enough, because that peer's clock may have been set equally wrong.
   */
  get asks(): boolean {
    return this.now < this.asksUntil
  }

  heard(
    identity: Identity,
    { clock, time }: Pick<Message, 'clock' | 'time'>,
    self: Identity,
  ): void {
    const { now, clocks } = this
    if (identity.hostId === self.hostId || now < this.staleUntil) return
    const known = clocks.get(identity.hostId)
    if (known?.identity.address !== identity.address) this.dropAt(identity.address)
    // A restart may have changed the clock.
    const isSame = known?.identity.tag === identity.tag
    const last = clock - now
    if (isSame) this.decide(known, last)
    const before = isSame ? clocks.get(identity.hostId) : undefined
    const offset = before === undefined ? last : Math.max(last, before.last)
    const most = time > 0 ? time - now : offset
    const differs = known?.differs ?? false
    clocks.delete(identity.hostId)
    clocks.set(identity.hostId, { identity, offset, last, most, presumed: 0, at: now, differs })
    if (clocks.size > SAMPLE) this.dropEarlier()
    if (!this.allAgree || !this.isNear(offset) || !this.isNear(most)) this.compare(self)
  }

  /**
   * Drops a departed member's sample if it is skewed. Otherwise one host that starts node after
   * node could outvote all others. An agreeing sample is kept, because the local clock may be the
   * wrong one.
   */
  gone(hostId: HostId): void {
    if (this.clocks.get(hostId)?.differs === true) this.clocks.delete(hostId)
  }

  /**
   * Expires old samples when the cluster has no other members, since no new sample will trigger
   * that. A node that is merely partitioned keeps its estimate.
   */
  alone(self: Identity): void {
    if (!this.allAgree) this.compare(self)
  }

  /** After a long pause of this process, ignores the clocks in the queued messages. */
  shift(by: Millis): void {
    this.staleUntil = by > CLOCK_DIFFERS / 2 ? this.now + BACKLOG : this.staleUntil + by
  }

  /** Handles a change of the local wall clock. */
  set(wall: number, self: Identity): void {
    const step = wall - this.shown
    const until = this.now + TOLD_ANEW
    if (Math.abs(step) >= STEP) this.anewUntil = until
    this.wall.set(wall, this.now)
    if (Math.abs(step) > CLOCK_DIFFERS) {
      this.doubted = this.isNearMost ? undefined : step
      this.asksUntil = this.doubted === undefined ? -Infinity : until
    }
    this.compare(self)
  }

  /**
   * Whether the local clock agrees with at least half of the samples, in which case a preceding
   * jump was a correction.
   */
  private get isNearMost(): boolean {
    const near = [...this.clocks.values()].filter(({ last }) => this.isNear(last))
    return 2 * near.length >= this.clocks.size
  }

  /**
   * Explains a local clock jump using a peer sampled both before and after it. If the peer's offset
   * moved by the same amount, this machine was suspended, and the older samples are adjusted to
   * match.
   * @param last the peer's new offset
   */
  private decide(before: Clock, last: number): void {
    const step = this.doubted
    if (step === undefined) return this.recount(before, last)
    if (this.isNear(before.last)) return
    this.doubted = undefined
    if (!isAlike(last, before.last + step)) return
    this.lead = 1
    for (const clock of this.clocks.values()) if (!this.isNear(clock.last)) this.move(clock, step)
  }

  /**
   * Undoes the suspension adjustment once as many peers contradict it as support it. The
   * supporters' clocks were then just set equally wrong.
   */
  private recount(before: Clock, last: number): void {
    if (before.presumed === 0) return
    if (isAlike(last, before.last)) this.lead++
    else if (isAlike(last, before.last - before.presumed)) {
      this.lead--
      this.move(before, -before.presumed)
    }
    if (this.lead > 0) return
    for (const clock of this.clocks.values()) this.move(clock, -clock.presumed)
  }

  private move(clock: Clock, by: Millis): void {
    const { identity, offset, last, most, presumed } = clock
    const moved = { offset: offset + by, last: last + by, most: most + by, presumed: presumed + by }
    this.clocks.set(identity.hostId, { ...clock, ...moved })
  }

  /** Returns the skewed clocks, including the local one. */
  views(self: Identity): ClockView[] {
    const views: ClockView[] = []
    const view = ({ hostId, name }: Identity, ahead: Millis): void => {
      views.push({ hostId, name, ahead: Math.round(ahead), refused: false })
    }
    if (this.ownDiffers) view(self, -this.correction)
    for (const clock of this.clocks.values())
      if (clock.differs && this.now - clock.at <= FRESH) view(clock.identity, this.ahead(clock))
    return views
  }

  private ahead({ offset }: Clock): Millis {
    return offset + this.now - this.time
  }

  private isNear(offset: number): boolean {
    return Math.abs(offset + this.now - this.shown) <= CLOCK_DIFFERS
  }

  private compare(self: Identity): void {
    for (const [hostId, { at }] of this.clocks)
      if (this.now - at > FRESH) this.clocks.delete(hostId)
    this.correction = this.median()
    // After an unexplained jump, report no skew until a peer has been sampled again.
    if (this.doubted !== undefined && this.asks) {
      this.allAgree = false
      return
    }
    const own = this.correction !== 0
    this.allAgree = !own
    if (own !== this.ownDiffers) this.say(self, -this.correction, own)
    this.ownDiffers = own
    for (const clock of this.clocks.values()) {
      const ahead = this.ahead(clock)
      const differs = Math.abs(ahead) > CLOCK_DIFFERS
      if (differs !== clock.differs) this.say(clock.identity, ahead, differs)
      clock.differs = differs
      if (differs || !this.isNear(clock.most)) this.allAgree = false
    }
  }

  /**
   * How far the median clock is ahead of the local one, or 0 if within the tolerated skew. With an
   * even count, the middle value closer to the local clock wins, because two nodes alone cannot
   * determine which is wrong.
   */
  private median(): Millis {
    const own = this.shown
    const all = [...this.clocks.values()].slice(-SAMPLE).map(({ most }) => most + this.now - own)
    if (own >= UNSET_BEFORE || all.length === 0) all.push(0)
    all.sort((a, b) => a - b)
    const low = all[(all.length - 1) >> 1] ?? 0
    const high = all[all.length >> 1] ?? 0
    const median = Math.abs(low) < Math.abs(high) ? low : high
    return Math.abs(median) > CLOCK_DIFFERS ? median : 0
  }

  private say(member: Identity, ahead: Millis, differs: boolean): void {
    this.outbox.event(
      differs
        ? { kind: 'clock.differs', member, ahead: Math.round(ahead) }
        : { kind: 'clock.agrees', member },
    )
  }

  /**
   * Keeps one sample per address, however many nodes start there in succession and whether or not
   * they are admitted.
   */
  private dropAt(address: Address): void {
    for (const [hostId, { identity }] of this.clocks)
      if (identity.address === address) this.clocks.delete(hostId)
  }

  /** Drops samples that are too old for the median, except for the most recent skewed ones. */
  private dropEarlier(): void {
    const { clocks } = this
    for (const { identity, differs } of [...clocks.values()].slice(0, -SAMPLE))
      if (!differs) clocks.delete(identity.hostId)
    const [oldest] = clocks.keys()
    if (clocks.size > CLOCKS_MAX && oldest !== undefined) clocks.delete(oldest)
  }
}
