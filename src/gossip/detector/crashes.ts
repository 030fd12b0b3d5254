/**
 * Detects an exited process faster than a suspicion timeout can. All four signs are required:
 *
 * 1. The member's operating system closes this node's liveness connection to it.
 * 2. Two new connections, `crashWait` apart, are refused.
 * 3. The member acks no ping in between.
 * 4. A relay or another observer also fails to reach it.
 *
 * Each sign rules out a false positive. A paused or busy process neither closes nor refuses
 * connections. A firewall only refuses new ones. A process behind a restarting proxy still acks
 * pings. If this node's own network is at fault, no other node agrees. The normal suspicion runs
 * until all four signs are present.
 */
import { NEVER, type Address, type Ending, type Millis } from '../../base/machine.js'
import type { Counters } from '../counters.js'
import type { MessageSender } from '../dissemination/message-sender.js'
import type { Tag } from '../identity.js'
import type { Roster } from '../membership/roster.js'
import type { Edges } from '../probes/edges.js'
import type { Isolation } from '../probes/health.js'
import type { Lines } from '../probes/lines.js'
import { PHI_PROVED } from '../probes/phi.js'
import type { Prober } from '../probes/prober.js'
import { NO_ROW, SELF, type Members, type RowNumber } from '../table/members.js'
import type { Accusation } from '../wire/claim.js'
import type { FailureDetector, Suspicions } from './failure-detector.js'

export interface CrashSettings {
  readonly crashWait: Millis
}

export interface CrashParts {
  readonly members: Members
  readonly edges: Edges
  readonly lines: Lines
  readonly prober: Prober
  readonly isolation: Isolation
  readonly post: MessageSender
  readonly suspicions: Suspicions
  readonly detector: FailureDetector
  readonly roster: Roster
  readonly counters: Counters
}

/**
 * Evidence expires this long after the connection closed, or after twice `crashWait` if that is
 * longer.
 */
const LAPSES: Millis = 5000

/** Pings sent between the two connection attempts. More than one, because packets can be lost. */
const ASKED = 4

/** What was observed about a member since its liveness connection closed. */
interface Trail {
  readonly tag: Tag
  since: Millis
  askAt: Millis
  knockAt: Millis
  /** When the first connection attempt was refused, or NEVER if none was. */
  refusedAt: Millis
  refusedTwice: boolean
  /** Whether this node has raised its suspicion after the second refusal. */
  accused: boolean
  /** Whether a relay reported that it could not reach the member either. */
  nacked: boolean
}

export class Crashes {
  /** Minimum time between the two refused connections. 0 disables crash detection. */
  private readonly wait: Millis
  private readonly lapses: Millis
  private readonly parts: CrashParts
  /** Bounded by the members whose liveness connection closed within the evidence TTL. */
  private readonly trails = new Map<RowNumber, Trail>()

  constructor({ crashWait }: CrashSettings, parts: CrashParts) {
    this.wait = crashWait
    this.lapses = Math.max(LAPSES, 2 * crashWait)
    this.parts = parts
  }

  /** Keeps one liveness connection to each currently monitored peer. */
  follow(now: Millis): void {
    if (this.wait > 0) this.parts.lines.follow(this.parts.edges.subjects, now)
  }

  closed(peer: Address, why: Ending, now: Millis): void {
    const { lines, prober, isolation } = this.parts
    const row = lines.broken(peer, now)
    if (why === 'ended') return row === NO_ROW ? undefined : this.begin(row, now)
    if (why === 'lost') return
    isolation.proved(now)
    prober.refused(peer)
    for (const [accused, trail] of this.trails) {
      if (!this.concerns(accused, trail)) continue
      if (this.parts.members.identity(accused).address === peer) this.refused(trail, now)
    }
  }

  /**
   * A message from the member discards the evidence against it, unless it arrives so soon after the
   * connection closed that it may have been sent earlier.
   */
  heard(row: RowNumber, now: Millis): void {
    const trail = this.trails.size > 0 ? this.trails.get(row) : undefined
    if (trail !== undefined && now - trail.since >= this.wait / ASKED) this.trails.delete(row)
  }

  nacked(row: RowNumber): void {
    const trail = this.trails.get(row)
    if (trail !== undefined) trail.nacked = true
  }

  /**
   * Sends due keepalives and checks, then re-evaluates the evidence. Another member's failure may
   * have left only two members, in which case no corroboration is needed.
   */
  wake(now: Millis): void {
    const { lines, prober } = this.parts
    for (const row of lines.take(now)) prober.pingByStream(row, now, 'held')
    for (const [row, trail] of this.trails) {
      if (now - trail.since > this.lapses || !this.concerns(row, trail)) this.trails.delete(row)
      else this.ask(row, trail, now)
    }
    this.settle(now)
  }

  /**
   * Suspects each member that refused two connections, and marks it down once another node
   * corroborates.
   */
  settle(now: Millis): void {
    if (this.trails.size === 0) return
    for (const [row, trail] of this.trails) {
      if (!trail.refusedTwice || !this.concerns(row, trail)) continue
      if (!trail.accused) this.accuse(row, trail, now)
      if (this.isAgreed(row, trail)) this.declare(row, now)
    }
  }

  /**
   * Postpones all deadlines after a pause of this process, since packets from that period may still
   * be unread.
   */
  shift(by: Millis): void {
    for (const trail of this.trails.values()) {
      trail.since += by
      trail.askAt += by
      trail.knockAt += by
      trail.refusedAt += by
    }
  }

  get wakeAt(): Millis {
    let least = this.parts.lines.wakeAt
    for (const { askAt, knockAt } of this.trails.values()) least = Math.min(least, askAt, knockAt)
    return least
  }

  get size(): number {
    return this.trails.size
  }

  /** Starts collecting evidence after the member's liveness connection closed. */
  private begin(row: RowNumber, now: Millis): void {
    const { members, counters, prober } = this.parts
    if (!members.isPresent(row)) return
    counters.add('lines.ended')
    const held = this.trails.get(row)
    if (held !== undefined && this.concerns(row, held)) return
    const [tag, askAt] = [members.tag(row), now + this.wait / ASKED]
    const times = { since: now, askAt, knockAt: NEVER, refusedAt: NEVER }
    const seen = { refusedTwice: false, accused: false, nacked: false }
    this.trails.set(row, { tag, ...times, ...seen })
    prober.probe(row, now)
    prober.pingByStream(row, now, 'new')
  }

  private ask(row: RowNumber, trail: Trail, now: Millis): void {
    const { prober } = this.parts
    if (trail.askAt <= now) {
      const asks = !trail.refusedTwice && now - trail.since < 2 * this.wait
      trail.askAt = asks ? now + this.wait / ASKED : trail.since + this.lapses + 1
      if (asks) prober.pingOnce(row, { kind: 'check', row }, now, this.wait)
    }
    if (trail.knockAt > now) return
    trail.knockAt = NEVER
    prober.pingByStream(row, now, 'new')
  }

  private refused(trail: Trail, now: Millis): void {
    if (trail.refusedAt === NEVER) {
      trail.refusedAt = now
      trail.knockAt = now + this.wait
    }
    if (trail.refusedTwice || now - trail.refusedAt < this.wait) return
    trail.refusedTwice = true
    this.settle(now)
  }

  /**
   * Suspects the member and immediately gossips to its other observers, which may be waiting for
   * corroboration.
   */
  private accuse(row: RowNumber, trail: Trail, now: Millis): void {
    const { detector, edges, members, post } = this.parts
    trail.accused = true
    detector.accuse(row, PHI_PROVED, now)
    for (const observer of edges.observersOf(row)) {
      if (observer === SELF) continue
      const to = members.identity(observer).address
      post.send({ kind: 'gossip' }, { to, via: 'datagram', row: observer })
    }
  }

  private declare(row: RowNumber, now: Millis): void {
    const { members, suspicions, detector, roster, counters } = this.parts
    const accusers = suspicions.accusers(row)
    this.trails.delete(row)
    counters.add('verdicts.proved')
    detector.down(row, members.incarnation(row), accusers, now, roster.reason(accusers))
  }

  private concerns(row: RowNumber, { tag }: Trail): boolean {
    const { members } = this.parts
    return members.has(row) && members.tag(row) === tag && members.isPresent(row)
  }

  /**
   * Whether a relay or another observer confirms the crash. Not required if only two members are
   * left.
   */
  private isAgreed(row: RowNumber, trail: Trail): boolean {
    const { members, suspicions } = this.parts
    const proves = ({ by, phi }: Accusation): boolean => by !== members.ownTag && phi === PHI_PROVED
    return trail.nacked || members.present <= 2 || suspicions.accusers(row).some(proves)
  }
}
