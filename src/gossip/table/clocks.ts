/**
 * The wall clocks of all members. Each node sends its own with introductions and some pings, so any
 * node can name a wrong clock, and a node whose own clock is wrong uses the median of the others.
 */
import type { Address, Millis } from '../../base/machine.js'
import { UNSET_BEFORE, type WallTime } from './wall-time.js'
import type { HostId, Identity } from '../identity.js'
import type { Message } from '../wire/message.js'
import type { Outbox } from '../outbox.js'
import type { ClockView } from '../view.js'

/**
 * Clocks that are further apart than this differ. A message may have waited for seconds in a queue,
 * and clocks that are kept by NTP are within milliseconds.
 */
export const CLOCK_DIFFERS: Millis = 60_000

/** What a clock showed counts for so long. */
export const FRESH: Millis = 900_000
/** So many clocks vote on the time: those heard last, right or wrong, so that they are a fair sample. */
const SAMPLE = 64
/** Most clocks remembered: the sample, and earlier ones that differ, which are only named. */
const CLOCKS_MAX = 2 * SAMPLE
/** One of so many pings tells the time: 11 bytes in about ten seconds. */
const TOLD_EVERY = 16
/** After its clock was set by STEP or more a node tells the time with every ping, for so long. */
const TOLD_ANEW: Millis = 30_000
const STEP: Millis = 500
/** A process that stood still has read the messages that waited for it after so long. */
const BACKLOG: Millis = 5000

interface Clock {
  readonly identity: Identity
  /**
   * What the clock showed, less the monotonic time at which that arrived here. A message that was late
   * makes this too small, so of the last two the larger one counts.
   */
  readonly offset: number
  /** The same of the last message alone. */
  readonly last: number
  /** The same of the time that this member takes from most clocks. */
  readonly most: number
  /** What was added to these three since the member was heard, because this machine seemed to have slept. */
  readonly presumed: Millis
  /** When the member was heard last. */
  readonly at: Millis
  differs: boolean
}

function isAlike(one: number, other: number): boolean {
  return Math.abs(one - other) <= CLOCK_DIFFERS
}

export class Clocks {
  private readonly wall: WallTime
  private readonly outbox: Pick<Outbox, 'event'>
  /** By host id, the one heard last at the end; bounded: CLOCKS_MAX. */
  private readonly clocks = new Map<HostId, Clock>()
  private now: Millis = 0
  /** How far most clocks are ahead of the own one; 0 while they agree with it. */
  private correction: Millis = 0
  /** Until then every ping tells the time. */
  private anewUntil: Millis = 0
  /** Until then a message may have waited for so long that the clock of its sender seems to be behind. */
  private staleUntil: Millis = -Infinity
  private ownDiffers = false
  /** Until then every ping asks for the time. */
  private asksUntil: Millis = -Infinity
  /**
   * The own clock was set by so much, and not yet compared with one that was heard since: either it was set wrong, or the
   * machine slept. A monotonic clock stands still then, and what others showed before seems to be just as wrong.
   */
  private doubted: Millis | undefined
  /** How many more of the clocks heard since then speak for a sleep than against it. */
  private lead = 0
  /** No clock differs from the own one: one more that agrees changes nothing. */
  private allAgree = true

  constructor(wall: WallTime, outbox: Pick<Outbox, 'event'>) {
    this.wall = wall
    this.outbox = outbox
  }

  at(now: Millis): void {
    this.now = now
  }

  /** Epoch milliseconds by the own clock. */
  get shown(): number {
    return this.wall.at(this.now)
  }

  /** Epoch milliseconds by most clocks. */
  get time(): number {
    return this.timeAt(this.now)
  }

  /**
   * Epoch milliseconds by most clocks at a given time. Whole, because it is stored, while monotonic
   * time has fractions.
   */
  timeAt(now: Millis): number {
    return Math.round(this.wall.at(now) + this.correction)
  }

  /** Whether a ping of this number says what the own clock shows. */
  isTold(sequence: number): boolean {
    return sequence % TOLD_EVERY === 0 || this.now < this.anewUntil
  }

  /**
   * Whether others are to be asked for the time: the own clock made a long step. One answer is not enough, for that clock
   * may have been set just as wrong.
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
   * A member takes part no more. A wrong clock loses its vote, or one host on which node after node begins would outvote
   * all others. A right one keeps it: the own clock may be the wrong one.
   */
  gone(hostId: HostId): void {
    if (this.clocks.get(hostId)?.differs === true) this.clocks.delete(hostId)
  }

  /**
   * The cluster has no other member any more, so no clock is heard by which those of before would lose their votes. A node
   * that is only cut off keeps the time that it had from them.
   */
  alone(self: Identity): void {
    if (!this.allAgree) this.compare(self)
  }

  /** This process stood still: after a long time, the messages that came meanwhile do not tell the time. */
  shift(by: Millis): void {
    this.staleUntil = by > CLOCK_DIFFERS / 2 ? this.now + BACKLOG : this.staleUntil + by
  }

  /** The own clock was set. */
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

  /** Whether the own clock agrees with half of those heard, or more: a step that led here has set it right. */
  private get isNearMost(): boolean {
    const near = [...this.clocks.values()].filter(({ last }) => this.isNear(last))
    return 2 * near.length >= this.clocks.size
  }

  /**
   * Ends the doubt by a clock that was heard before the step, and now again. If it has made the same step, this machine
   * slept, and so all clocks have.
   * @param last its offset now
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

  /** Takes the sleep back once as many clocks have not made the step as have: those were only set just as wrong. */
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

  /** The clocks that differ from most, this node's own included. */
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
    // Nobody is named for a clock before one was heard again.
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
   * How far most clocks are ahead of the own one, 0 within CLOCK_DIFFERS. Of two clocks in the
   * middle the nearer counts: two alone cannot tell which is wrong.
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

  /** An address has one vote, however many nodes begin there one after another, and whether or not they are taken in. */
  private dropAt(address: Address): void {
    for (const [hostId, { identity }] of this.clocks)
      if (identity.address === address) this.clocks.delete(hostId)
  }

  /** Forgets the clocks from before the sample, but for the latest that differ. */
  private dropEarlier(): void {
    const { clocks } = this
    for (const { identity, differs } of [...clocks.values()].slice(0, -SAMPLE))
      if (!differs) clocks.delete(identity.hostId)
    const [oldest] = clocks.keys()
    if (clocks.size > CLOCKS_MAX && oldest !== undefined) clocks.delete(oldest)
  }
}
