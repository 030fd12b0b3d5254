/**
 * Suspicion and refutation (SWIM section 4.2). This node suspects a member after a failed probe or
 * when phi exceeds the threshold, and gossips the suspicion. The member refutes it with a higher
 * incarnation. Otherwise two final pings are sent just before the timeout, and the member is marked
 * down if neither is acked.
 *
 * The timeout follows Lifeguard (section IV-B). It starts at a maximum and shrinks with each
 * independent confirmation, towards a minimum that grows with log N. It counts from the first
 * suspicion; repeats from the same accuser neither restart nor shorten it.
 *
 * Gossip alone can raise or clear a suspicion. Unlike in SWIM, it cannot mark a member down or
 * bring it back up. For example, if B gossips that C is down, A forwards the report but marks C
 * down only after its own ping to C fails. A marks C up again only after a response from C itself.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import { ln, log10 } from '../../base/math.js'
import type { Counters } from '../counters.js'
import type { Accusers } from '../dissemination/message-sender.js'
import { NEWS, type Rumors } from '../dissemination/rumors.js'
import type { Identity, Incarnation } from '../identity.js'
import type { Roster } from '../membership/roster.js'
import { isBanned, isGone, isPresent, supersedes } from '../precedence.js'
import type { Edges } from '../probes/edges.js'
import type { Health, Isolation } from '../probes/health.js'
import { PHI_PROVED } from '../probes/phi.js'
import type { Probe, Prober } from '../probes/prober.js'
import type { RoundTrips } from '../probes/round-trip.js'
import { precedes } from '../table/generation.js'
import { NO_ROW, SELF, type Members, type RowNumber } from '../table/members.js'
import type { Missing } from '../table/missing.js'
import type { Strangers } from '../table/strangers.js'
import type { Tombstones } from '../table/tombstones.js'
import {
  ACCUSERS_MAX,
  type Accusation,
  type Claim,
  type MemberIntroduction,
} from '../wire/claim.js'

interface SuspicionSettings {
  readonly suspicionFactor: number
  readonly suspicionRange: number
  readonly confirmations: number
}

/**
 * In clusters up to this size, the maximum suspicion timeout is capped at `SMALL_RANGE` times the
 * minimum.
 */
const SMALL = 4
const SMALL_RANGE = 3

/**
 * Minimum delay before marking a suspect down after a local pause, or after an ack that did not
 * refute the suspicion.
 */
const RESPITE: Millis = 1000

// ANCHOR: suspicion-time
/**
 * The time from the first suspicion until the member is marked down.
 * @param present alive and suspected members, including this node
 * @param accusers independent accusers so far, at least 1
 */
export function suspicionTime(
  settings: SuspicionSettings,
  present: number,
  accusers: number,
): Millis {
  const least = settings.suspicionFactor * Math.max(1, log10(Math.max(1, present))) * 1000
  const range =
    present <= SMALL ? Math.min(SMALL_RANGE, settings.suspicionRange) : settings.suspicionRange
  const wanted = confirmationsWanted(settings, present)
  if (wanted === 0) return least
  const confirmed = Math.min(wanted, Math.max(0, accusers - 1))
  const share = ln(confirmed + 1) / ln(wanted + 1)
  return least * (range - (range - 1) * share)
}
// ANCHOR_END: suspicion-time

/**
 * How many confirmations reduce the timeout to its minimum. Only N - 2 members can confirm,
 * excluding this node and the suspect.
 */
export function confirmationsWanted(settings: SuspicionSettings, present: number): number {
  return Math.max(0, Math.min(settings.confirmations, present - 2))
}

interface Suspicion {
  readonly startedAt: Millis
  /** Distinct accusers; bounded by `ACCUSERS_MAX`. */
  readonly accusers: Accusation[]
  /** 0, 1 or 2. */
  checks: number
  /** When the suspicion times out, unless more confirmations arrive. */
  deadline: Millis
  /** The end of the latest grace period. The deadline is never set earlier than this. */
  notBefore: Millis
  /** When the next final ping or the timeout is due. */
  due: Millis
}

interface Due {
  readonly row: RowNumber
  readonly act: 'check' | 'verdict'
}

interface SuspicionLimits extends SuspicionSettings {
  readonly checkGap: Millis
}

/**
 * Tracks the active suspicions with their accusers and timers, and related state of members
 * reported down.
 */
export class Suspicions implements Accusers {
  private readonly settings: SuspicionLimits
  private readonly trips: Pick<RoundTrips, 'lag'>
  /** Bounded by the present members. */
  private readonly held = new Map<RowNumber, Suspicion>()
  private earliest: Millis = NEVER
  /**
   * Down reports from other nodes that this node is verifying with a ping; bounded by the present
   * members.
   */
  readonly verifying = new Map<RowNumber, Claim>()
  /**
   * Down members with a revival ping in flight; bounded by the down members. Without this set,
   * every gossiped refutation would trigger another ping and further overload a slow member.
   */
  readonly inquiring = new Set<RowNumber>()
  /** The accusers of each down member; bounded by the down members. */
  readonly downBy = new Map<RowNumber, readonly Accusation[]>()
  /**
   * Members that announced their shutdown directly to this node; bounded by the present members.
   */
  readonly stopping = new Set<RowNumber>()

  constructor(settings: SuspicionLimits, trips: Pick<RoundTrips, 'lag'>) {
    this.settings = settings
    this.trips = trips
  }

  has(row: RowNumber): boolean {
    return this.held.has(row)
  }

  get size(): number {
    return this.held.size
  }

  accusers(row: RowNumber): readonly Accusation[] {
    return this.held.get(row)?.accusers ?? this.downBy.get(row) ?? []
  }

  /** Returns another node's down report that is being forwarded while this node verifies it. */
  passed(row: RowNumber): Claim | undefined {
    return this.verifying.get(row)
  }

  start(row: RowNumber, now: Millis): void {
    this.downBy.delete(row)
    const times = { startedAt: now, notBefore: now, deadline: NEVER, due: NEVER }
    this.held.set(row, { ...times, accusers: [], checks: 0 })
  }

  /**
   * Adds an accuser, or upgrades an existing accusation to one with crash proof.
   * @returns false if nothing changed, because the accuser is already listed or the list is full
   */
  accuse(row: RowNumber, accusation: Accusation): boolean {
    const accusers = this.held.get(row)?.accusers
    if (accusers === undefined) return false
    const place = accusers.findIndex(({ by }) => by === accusation.by)
    if (place >= 0) {
      const proves = accusation.phi === PHI_PROVED && accusers[place]?.phi !== PHI_PROVED
      if (proves) accusers[place] = accusation
      return proves
    }
    if (accusers.length >= ACCUSERS_MAX) return false
    accusers.push(accusation)
    return true
  }

  /**
   * Recomputes the deadline after a confirmation, or after a change in cluster size or local
   * health.
   */
  setDeadline(row: RowNumber, present: number, stretch: number): void {
    const suspicion = this.held.get(row)
    if (suspicion === undefined) return
    const time = suspicionTime(this.settings, present, suspicion.accusers.length) * stretch
    const span = time + this.trips.lag(row)
    suspicion.deadline = Math.max(suspicion.startedAt + span, suspicion.notBefore)
    if (suspicion.checks === 0) this.plan(suspicion)
  }

  setDeadlines(present: number, stretch: number): void {
    for (const row of this.held.keys()) this.setDeadline(row, present, stretch)
  }

  /**
   * Returns the final pings and timeouts that are due, each only once. After a timeout the caller
   * must postpone or end the suspicion.
   */
  take(now: Millis): Due[] {
    if (now < this.earliest) return []
    const due: Due[] = []
    this.earliest = NEVER
    for (const [row, suspicion] of this.held) {
      if (suspicion.due <= now) due.push({ row, act: this.advance(suspicion, now) })
      this.earliest = Math.min(this.earliest, suspicion.due)
    }
    return due
  }

  /**
   * Extends a suspicion by a grace period, for example after an ack that did not refute it. The
   * final pings are sent again.
   */
  postpone(row: RowNumber, now: Millis, by: Millis = RESPITE): void {
    const suspicion = this.held.get(row)
    if (suspicion === undefined) return
    suspicion.checks = 0
    suspicion.notBefore = Math.max(suspicion.notBefore, now + by)
    suspicion.deadline = Math.max(suspicion.deadline, now + by)
    this.plan(suspicion)
  }

  end(row: RowNumber): void {
    this.held.delete(row)
  }

  /** Ends the suspicion of a member that was marked down, and remembers its accusers. */
  condemn(row: RowNumber, accusers: readonly Accusation[]): void {
    this.clear(row)
    this.downBy.set(row, accusers)
  }

  /** Drops all suspicion state of a member that is alive or permanently gone. */
  clear(row: RowNumber): void {
    this.held.delete(row)
    this.verifying.delete(row)
    this.inquiring.delete(row)
    this.stopping.delete(row)
    this.downBy.delete(row)
  }

  /** Extends every suspicion by the length of a pause of this process. */
  shift(by: Millis): void {
    for (const [row, { startedAt, notBefore, deadline, due, ...rest }] of this.held)
      this.held.set(row, {
        ...rest,
        startedAt: startedAt + by,
        notBefore: notBefore + by,
        deadline: deadline + by,
        due: due + by,
      })
    this.earliest += by
  }

  /** Postpones all timeouts after a local pause, so that queued packets are read first. */
  respite(now: Millis): void {
    for (const row of this.held.keys()) this.postpone(row, now)
  }

  get wakeAt(): Millis {
    return this.earliest
  }

  private plan(suspicion: Suspicion): void {
    suspicion.due = suspicion.deadline - 2 * this.settings.checkGap
    this.earliest = Math.min(this.earliest, suspicion.due)
  }

  private advance(suspicion: Suspicion, now: Millis): Due['act'] {
    if (this.settings.checkGap === 0 || suspicion.checks === 2) {
      suspicion.due = NEVER
      return 'verdict'
    }
    suspicion.checks++
    suspicion.due = now + this.settings.checkGap
    return 'check'
  }
}

interface FailureDetectorSettings {
  readonly checkGap: Millis
  readonly probePeriod: Millis
  readonly relayWait: Millis
  readonly tombstoneFloor: Millis
  readonly phiThreshold: number
  readonly phiAccuses: boolean
  readonly nacks: boolean
  readonly lifeProof: boolean
  readonly secondChance: boolean
}

interface FailureDetectorParts {
  readonly members: Members
  readonly roster: Roster
  readonly rumors: Rumors
  readonly suspicions: Suspicions
  readonly prober: Prober
  readonly strangers: Strangers
  readonly missing: Missing
  readonly tombstones: Pick<Tombstones, 'expect'>
  readonly edges: Edges
  readonly trips: RoundTrips
  readonly health: Health
  readonly isolation: Isolation
  readonly clocks: { timeAt(now: Millis): number }
  readonly counters: Counters
}

/** If a suspicion times out while this node seems isolated, it is rechecked after this delay. */
const ISOLATED_WAIT: Millis = 500

/**
 * A node that joins a large cluster would fill its messages with members that all others already
 * know. So during its first minute it gossips about older members only while its table is small,
 * which helps small clusters form. Members discovered later are gossiped normally, for example when
 * clusters merge.
 */
const [ELDERS_TOLD, NEW_FOR] = [128, 60_000]

/**
 * Nodes may disagree this much on a tombstone's age, because ages are sent in whole seconds and
 * messages take time.
 */
const AGES_APART: Millis = 10_000

export class FailureDetector {
  private readonly settings: FailureDetectorSettings
  private readonly parts: FailureDetectorParts
  private readonly members: Members
  /** Cached from the dependencies, like `suspicions`, because every ack uses both. */
  private readonly edges: Edges
  private readonly suspicions: Suspicions

  constructor(settings: FailureDetectorSettings, parts: FailureDetectorParts) {
    this.settings = settings
    this.parts = parts
    this.members = parts.members
    this.edges = parts.edges
    this.suspicions = parts.suspicions
  }

  // Local detection of unresponsive members.

  /** Handles a probe that was acked neither directly nor through a relay. */
  failed(probe: Probe, now: Millis): void {
    const { health, counters, isolation } = this.parts
    counters.add('probes.failed')
    if (!this.concerns(probe)) return
    if (probe.refused) return this.accuse(probe.row, this.phiOf(probe, now), now)
    if (isolation.explains(probe.startedAt, now, this.members.present)) {
      counters.add('probes.void')
      return health.worsen(1)
    }
    health.worsen(this.settings.nacks ? this.owing(probe) : 1)
    if (this.isDoubtful && !probe.again) return this.parts.prober.probe(probe.row, now, true)
    this.accuse(probe.row, this.phiOf(probe, now), now)
  }

  /**
   * Whether this node's local health is degraded. If so, a member is suspected only after two
   * consecutive failed probes.
   */
  private get isDoubtful(): boolean {
    return this.parts.health.score > 0 && this.settings.secondChance
  }

  /**
   * Counts the relays that sent neither ack nor nack, excluding relays that were marked down in the
   * meantime.
   */
  private owing({ unheard }: Probe): number {
    return unheard.filter((relay) => this.members.isPresent(relay)).length
  }

  /**
   * Handles a probe that was answered by a different instance at the member's address. The member
   * is suspected regardless of local health.
   */
  displaced(probe: Probe, now: Millis): void {
    if (!this.concerns(probe)) return
    this.parts.counters.add('probes.displaced')
    this.accuse(probe.row, this.phiOf(probe, now), now)
  }

  /** Whether the probed instance is still a present member. */
  private concerns({ row, tag }: Probe): boolean {
    return this.members.isPresent(row) && this.members.tag(row) === tag
  }

  /**
   * Suspects monitored peers whose phi exceeds the threshold, even if no probe has failed. If no
   * member at all has responded since the heartbeat was due, this node was isolated and the peer's
   * silence is reset. Otherwise the first ack after the isolation would make this node suspect all
   * other peers.
   */
  silent(now: Millis): void {
    if (!this.settings.phiAccuses) return
    const { edges, isolation, counters } = this.parts
    for (const { row, phi, since } of edges.silent(now, this.settings.phiThreshold)) {
      if (!this.members.isPresent(row) || this.accuses(row)) continue
      if (isolation.explains(since, now, this.members.present)) {
        edges.forgive(row, now)
        continue
      }
      if (this.isDoubtful) {
        this.parts.prober.probe(row, now)
        continue
      }
      counters.add('suspicions.phi')
      this.accuse(row, phi, now)
    }
  }

  private accuses(row: RowNumber): boolean {
    const own = this.members.ownTag
    return this.suspicions.accusers(row).some(({ by }) => by === own)
  }

  /**
   * The higher of the heartbeat phi (for monitored peers) and the phi based on round-trip times.
   */
  private phiOf(probe: Probe, now: Millis): number {
    const edge = this.edges.of(probe.row)?.phi(now) ?? 0
    return Math.max(edge, this.parts.trips.phi(probe.row, now - probe.startedAt))
  }

  // Starts a suspicion with this node as the accuser, or confirms an existing one.

  accuse(row: RowNumber, phi: number, now: Millis): void {
    const by = { by: this.members.ownTag, phi }
    if (this.members.state(row) === 'suspect') this.confirm(row, [by], now)
    else this.begin(row, this.members.incarnation(row), by, now)
  }

  /** Starts a suspicion. Any verification of another node's down report continues. */
  private begin(row: RowNumber, incarnation: Incarnation, by: Accusation, now: Millis): void {
    this.suspicions.start(row, now)
    this.suspicions.accuse(row, by)
    this.parts.roster.suspect(row, incarnation, by, now)
    this.parts.counters.add('suspicions')
    this.setDeadline(row)
  }

  /** Each additional accuser shortens the remaining timeout (Lifeguard section IV-B). */
  private confirm(row: RowNumber, accusers: readonly Accusation[], now: Millis): void {
    for (const accusation of accusers) {
      if (!this.suspicions.accuse(row, accusation)) continue
      this.parts.roster.accused(row, accusation, 'confirm', now)
      this.setDeadline(row)
    }
  }

  private setDeadline(row: RowNumber): void {
    const { present } = this.members
    this.suspicions.setDeadline(row, present, this.parts.health.suspicionStretch(present))
  }

  /** Recomputes all suspicion deadlines after a change in local health or cluster size. */
  setDeadlines(): void {
    const { present } = this.members
    this.suspicions.setDeadlines(present, this.parts.health.suspicionStretch(present))
  }

  /** Sends the final pings and handles the suspicion timeouts that are due. */
  wake(now: Millis): void {
    for (const { row, act } of this.suspicions.take(now)) {
      if (act === 'check') {
        this.parts.prober.pingOnce(row, { kind: 'check', row }, now, this.settings.checkGap)
      } else this.decide(row, now)
    }
  }

  private decide(row: RowNumber, now: Millis): void {
    const { isolation, suspicions, counters } = this.parts
    const { state, incarnation } = this.members.member(row)
    if (state !== 'suspect') return suspicions.end(row)
    if (isolation.explains(now - this.silenceSpan(), now, this.members.present)) {
      counters.add('verdicts.postponed')
      return suspicions.postpone(row, now, ISOLATED_WAIT)
    }
    const detail = 'the suspicion was not refuted, and two final pings went unanswered'
    this.down(row, incarnation, suspicions.accusers(row), now, detail)
  }

  /** The period within which some member would have responded unless this node is isolated. */
  private silenceSpan(): Millis {
    return 2 * this.settings.probePeriod * this.parts.health.stretch
  }

  down(
    row: RowNumber,
    incarnation: Incarnation,
    accusers: readonly Accusation[],
    now: Millis,
    detail: string,
  ): void {
    this.suspicions.condemn(row, accusers)
    this.parts.prober.forget(row)
    this.parts.counters.add('verdicts.down')
    this.parts.roster.down(row, incarnation, accusers, now, detail)
    this.setDeadlines()
  }

  // Direct evidence that a member is alive.

  /**
   * Handles an ack to one of this node's pings, which overrides gossip about the member's failure.
   */
  answered(row: RowNumber, now: Millis): void {
    this.edges.of(row)?.touch(now)
    this.suspicions.verifying.delete(row)
    if (this.settings.lifeProof) this.suspicions.postpone(row, now)
  }

  /**
   * Handles the incarnation in a message from the member itself. A higher one can refute a
   * suspicion or bring the member back up.
   */
  heardFrom(row: RowNumber, incarnation: Incarnation, now: Millis): void {
    if (incarnation <= this.members.incarnation(row)) return
    const state = this.members.state(row)
    if (isGone(state)) return
    if (state === 'alive') return this.members.set(row, 'alive', incarnation, now)
    if (state === 'suspect' && !this.settings.lifeProof) return
    this.revive(row, incarnation, now, `responded directly, incarnation ${incarnation}`)
  }

  private revive(row: RowNumber, incarnation: Incarnation, now: Millis, detail: string): void {
    if (this.members.state(row) !== 'alive') this.parts.counters.add('revived')
    this.edges.of(row)?.touch(now)
    this.suspicions.clear(row)
    this.parts.roster.revive(row, incarnation, now, detail)
  }

  // Gossip about other members.

  /** Handles a gossiped state of a member. Updates about unknown instances are ignored. */
  hear(claim: Claim, now: Millis): void {
    const row = this.members.rowOfTag(claim.about)
    if (row === NO_ROW || row === SELF) return this.parts.counters.add('rumors.unknown')
    const held = this.members.member(row)
    const same = claim.state === held.state && claim.incarnation === held.incarnation
    if (same && held.state === 'suspect') return this.confirm(row, claim.accusers, now)
    if (supersedes(claim, held)) this.accept(row, claim, now)
  }

  private accept(row: RowNumber, claim: Claim, now: Millis): void {
    const { state, incarnation } = claim
    switch (state) {
      case 'alive':
        return this.hearRefutation(row, incarnation, now)
      case 'suspect':
        return this.isDown(row) ? this.inquire(row, now) : this.hearSuspicion(row, claim, now)
      case 'down':
        if (this.isDown(row)) return this.parts.roster.restate(row, incarnation, now)
        return this.verify(row, claim, now)
      case 'left':
      case 'removed':
      case 'replaced':
        return this.bury(row, state, now)
    }
  }

  private hearSuspicion(row: RowNumber, claim: Claim, now: Millis): void {
    const first = claim.accusers[0]
    if (first === undefined) return
    this.begin(row, claim.incarnation, first, now)
    this.confirm(row, claim.accusers, now)
    if (this.edges.observes(row)) this.parts.prober.probe(row, now)
  }

  /**
   * A gossiped refutation clears a suspicion. A member that is marked down must respond to this
   * node directly.
   */
  private hearRefutation(row: RowNumber, incarnation: Incarnation, now: Millis): void {
    if (this.isDown(row)) return this.inquire(row, now)
    this.revive(row, incarnation, now, `refuted, incarnation ${incarnation}`)
  }

  /**
   * Pings a down member that gossip suggests is alive again. Only its own ack brings it back up.
   */
  private inquire(row: RowNumber, now: Millis): void {
    const { suspicions, prober, trips } = this.parts
    if (suspicions.inquiring.has(row)) return
    const asked = prober.pingOnce(
      row,
      { kind: 'revive', row },
      now,
      trips.patience(row) + trips.lag(row),
    )
    if (asked) suspicions.inquiring.add(row)
  }

  /** Called when a revival ping to a down member is acked or times out. */
  inquired(row: RowNumber): void {
    this.parts.suspicions.inquiring.delete(row)
  }

  private isDown(row: RowNumber): boolean {
    return this.members.state(row) === 'down'
  }

  private verify(row: RowNumber, claim: Claim, now: Millis): void {
    const { suspicions, rumors, prober, counters } = this.parts
    if (suspicions.verifying.has(row)) return
    counters.add('verdicts.heard')
    suspicions.verifying.set(row, claim)
    rumors.hurry(row)
    if (this.settings.checkGap === 0) return this.believe(row, claim, now)
    const purpose = { kind: 'verify', row, claim } as const
    const asked = prober.pingOnce(row, purpose, now, this.patience(row, claim))
    if (!asked) suspicions.verifying.delete(row)
  }

  /**
   * The timeout of the ping that verifies a down report. All members ping the accused at once, so
   * it is allowed its usual response time, unless an accuser has crash proof or the member
   * announced its shutdown. A report without accusers is no proof: it may come from the disk of a
   * node that was partitioned before it restarted.
   */
  private patience(row: RowNumber, { accusers }: Claim): Millis {
    const { checkGap } = this.settings
    const isProved =
      this.suspicions.stopping.has(row) || accusers.some(({ phi }) => phi === PHI_PROVED)
    if (isProved) return checkGap
    const { trips, health } = this.parts
    return Math.max(checkGap, trips.patience(row) * health.stretch + trips.lag(row))
  }

  /**
   * Marks the member down after the verification ping failed, unless the report was resolved in the
   * meantime.
   */
  believe(row: RowNumber, claim: Claim, now: Millis): void {
    if (this.suspicions.verifying.get(row) !== claim) return
    this.suspicions.verifying.delete(row)
    const held = this.members.member(row)
    if (!isPresent(held.state) || !supersedes(claim, held)) return
    const { roster } = this.parts
    if (held.state === 'alive')
      for (const by of claim.accusers) roster.noteAccuser(row, by, 'suspect', now)
    const isAnnounced = this.suspicions.stopping.has(row)
    const detail = isAnnounced ? 'it announced its shutdown' : roster.reason(claim.accusers)
    this.down(row, claim.incarnation, claim.accusers, now, detail)
  }

  /**
   * Turns a member that left or was banned into a tombstone.
   * @param since when it left or was banned
   */
  bury(row: RowNumber, state: 'left' | 'removed' | 'replaced', now: Millis, since = now): void {
    this.suspicions.clear(row)
    this.parts.prober.forget(row)
    this.parts.roster.bury(row, state, since, now)
    if (state === 'left') this.retire(row, since, now)
  }

  /**
   * Excludes a tombstone from anti-entropy if it has reached the minimum age, and otherwise
   * schedules that.
   */
  private retire(row: RowNumber, since: Millis, now: Millis): void {
    if (now - since >= this.settings.tombstoneFloor) this.members.retire(row)
    else this.parts.tombstones.expect(since, now)
  }

  // Handles a member's full identity and state.
  // @param firstHand whether the member itself sent the message

  meet(told: MemberIntroduction, firstHand: boolean, now: Millis): void {
    const { identity, state, incarnation } = told
    const row = this.members.rowOf(identity)
    if (row === SELF) return
    if (row === NO_ROW) return this.meetNew(told, firstHand, now)
    const held = this.members.identity(row)
    if (isBanned(state)) return this.ban(row, told, state, now)
    if (isBanned(this.members.state(row))) return
    const earlier = precedes(identity, held, this.parts.clocks.timeAt(now))
    // Anti-entropy skips retired tombstones, so only a rumor can update nodes that still have an
    // older generation.
    if (earlier && this.members.isRetired(row)) this.parts.rumors.spread(row, NEWS.introduction)
    if (earlier) return
    if (identity.generation !== held.generation) return this.meetNew(told, firstHand, now)
    if (!firstHand) this.parts.rumors.echo(row)
    if (firstHand && isPresent(state)) return this.heardFrom(row, incarnation, now)
    if (firstHand && state === 'down' && this.members.isPresent(row))
      this.suspicions.stopping.add(row)
    if (state === 'left' && !isGone(this.members.state(row))) {
      this.bury(row, state, now, now - told.age * 1000)
      return this.parts.rumors.spread(row, NEWS.introduction) // Includes the tombstone's age.
    }
    if (state === 'left' && this.members.isRetired(row)) return this.hearAge(row, told.age, now)
    this.hear({ kind: 'claim', about: held.tag, state, incarnation, accusers: [] }, now)
  }

  /**
   * Handles a peer's age for a tombstone that is retired locally. If the peer's is younger, some
   * clock was wrong, and the tables would differ until the peer retires it too. The lower age wins,
   * because that never drops a tombstone early.
   * @param age in seconds
   */
  private hearAge(row: RowNumber, age: number, now: Millis): void {
    if (age * 1000 + AGES_APART >= this.settings.tombstoneFloor) return
    const since = now - age * 1000
    this.parts.roster.redate(row, since, now)
    this.parts.tombstones.expect(since, now)
  }

  private meetNew(told: MemberIntroduction, firstHand: boolean, now: Millis): void {
    const { identity, state, incarnation, age } = told
    if (isPresent(state) && firstHand) return this.admit(told, now)
    if (isPresent(state)) {
      this.parts.missing.told(identity, incarnation)
      return this.parts.strangers.hear(identity, incarnation)
    }
    const expired = state === 'left' && age * 1000 >= this.settings.tombstoneFloor
    // An expired tombstone still matters if the member is missing or is in the table with an older
    // generation.
    const isKnown =
      this.members.rowOf(identity) !== NO_ROW || this.parts.missing.has(identity.hostId)
    if (expired && !isKnown) return this.parts.counters.add('tombstones.expired')
    // Nodes disagree on tombstone ages, so an old tombstone dropped here may come back from a peer.
    // It gets no second event.
    const isOld = state === 'left' && age * 1000 >= this.settings.tombstoneFloor / 2
    this.forgetInstance(identity)
    const since = now - age * 1000
    const member = { identity, state, incarnation }
    const row = this.parts.roster.record(member, since, now, isKnown || !isOld)
    if (row === NO_ROW || state !== 'left') return
    this.parts.counters.add('tombstones.made')
    this.retire(row, since, now)
    if (expired) this.parts.rumors.forget(row) // Do not gossip an expired tombstone.
  }

  private admit(told: MemberIntroduction, now: Millis): void {
    this.forgetInstance(told.identity)
    const times = this.parts.strangers.met(told.identity.tag)
    const row = this.parts.roster.admit(told.identity, told.incarnation, now)
    const isElder = told.identity.generation < this.members.identity(SELF).generation
    const isNew = now - this.members.since(SELF) < NEW_FOR
    if (isNew && isElder && this.members.present > ELDERS_TOLD) this.parts.rumors.forget(row)
    else this.parts.rumors.echo(row, times)
    this.setDeadlines()
  }

  /**
   * A ban covers all generations of a host. Every node keeps the highest generation that it has
   * seen, so that the tables converge.
   */
  private ban(
    row: RowNumber,
    told: MemberIntroduction,
    as: 'removed' | 'replaced',
    now: Millis,
  ): void {
    const { identity, incarnation, age } = told
    const held = this.members.member(row)
    const outranks = supersedes({ state: as, incarnation }, held)
    if (identity.generation <= held.identity.generation) {
      return outranks ? this.bury(row, as, now) : undefined
    }
    this.forgetInstance(identity)
    const state = outranks ? as : held.state
    this.parts.roster.record({ identity, state, incarnation }, now - age * 1000, now)
  }

  /**
   * Drops suspicions and probes of a host's previous generation, which do not apply to the new one.
   */
  private forgetInstance(identity: Identity): void {
    const row = this.members.rowOf(identity)
    if (row === NO_ROW) return
    this.suspicions.clear(row)
    this.parts.prober.forget(row)
  }
}
