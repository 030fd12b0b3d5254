/**
 * The suspicion of a member, and its end (SWIM section 4.2). A failed probe, or a silence that phi
 * finds improbable, makes this node suspect a member. That spreads as a rumor. The member refutes it
 * with a higher incarnation. If it does not, two last pings go out just before the time is up; if
 * neither is answered by then, the member is down.
 *
 * The time is Lifeguard's (section IV-B): it starts at a maximum and shrinks with each independent
 * accuser towards a minimum that grows with log N. It counts from the first accusation, and an accuser
 * that repeats itself neither restarts nor shortens it.
 *
 * What others say is enough to raise a suspicion, and to end one. A verdict of others is believed only
 * after a ping of this node went unanswered, and only a member's own answer brings it back from down.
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

/** With so many present members or fewer the longest time is at most SMALL_RANGE times the shortest. */
const SMALL = 4
const SMALL_RANGE = 3

/** After a stall, or an answer that did not refute, at least so long passes before a verdict. */
const RESPITE: Millis = 1000

// ANCHOR: suspicion-time
/**
 * Milliseconds from the first accusation to the verdict.
 * @param present live and suspected members, this node included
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

/** Further accusers that count: beside this node and the accused there are N - 2. */
export function confirmationsWanted(settings: SuspicionSettings, present: number): number {
  return Math.max(0, Math.min(settings.confirmations, present - 2))
}

interface Suspicion {
  readonly startedAt: Millis
  /** Bounded: ACCUSERS_MAX, different ones. */
  readonly accusers: Accusation[]
  /** Last checks sent: 0, 1 or 2. */
  checks: number
  /** The deadline as long as no further accuser comes. */
  deadline: Millis
  /** The end of the last respite, before which no deadline is set. */
  notBefore: Millis
  /** What is to be done next, and when. */
  due: Millis
}

interface Due {
  readonly row: RowNumber
  readonly act: 'check' | 'verdict'
}

interface SuspicionLimits extends SuspicionSettings {
  readonly checkGap: Millis
}

export class Suspicions implements Accusers {
  private readonly settings: SuspicionLimits
  private readonly trips: Pick<RoundTrips, 'lag'>
  /** Bounded by the present members. */
  private readonly held = new Map<RowNumber, Suspicion>()
  private earliest: Millis = NEVER
  /** Verdicts of others under verification; bounded by the present members. */
  readonly verifying = new Map<RowNumber, Claim>()
  /**
   * Members held down that were pinged and have time to answer; bounded by the members that are down. Each
   * rumor of their refutation would cost them another ping, and those that are behind with their answers
   * would fall further behind.
   */
  readonly inquiring = new Set<RowNumber>()
  /** Accusers of those held down; bounded by the members that are down. */
  readonly downBy = new Map<RowNumber, readonly Accusation[]>()
  /** Those that told this node themselves that they go down; bounded by the present members. */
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

  /** A verdict of others that is passed on before it is verified. */
  passed(row: RowNumber): Claim | undefined {
    return this.verifying.get(row)
  }

  start(row: RowNumber, now: Millis): void {
    this.downBy.delete(row)
    const times = { startedAt: now, notBefore: now, deadline: NEVER, due: NEVER }
    this.held.set(row, { ...times, accusers: [], checks: 0 })
  }

  /**
   * Adds an accuser, or the proof of one that had none.
   * @returns false where nothing is new: it accuses already, or ACCUSERS_MAX others do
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
   * Sets the deadline anew, after an accuser, or a change of the cluster's size or of one's own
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
   * What is due: a last check, or the verdict. Each is given once; `postpone` or `end` follows a
   * verdict.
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
   * The member answered, though it did not refute: no verdict for a while, and then only after new
   * last pings.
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

  /** The member is down, and these accused it. */
  condemn(row: RowNumber, accusers: readonly Accusation[]): void {
    this.clear(row)
    this.downBy.set(row, accusers)
  }

  /** The member is alive, or gone for good: nothing is held against it any more. */
  clear(row: RowNumber): void {
    this.held.delete(row)
    this.verifying.delete(row)
    this.inquiring.delete(row)
    this.stopping.delete(row)
    this.downBy.delete(row)
  }

  /** This process stood still: every suspicion lasts that much longer. */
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

  /** After a stall: no verdict before the packets are read that came meanwhile. */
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

/** A verdict that is due while nobody answers this node is looked at again after so long. */
const ISOLATED_WAIT: Millis = 500

/**
 * A newcomer among thousands would fill its greetings with members that everybody knows. So of those that started before it,
 * it tells only so many, which helps a small cluster to form, for so many ms. One met later is news, as when clusters merge.
 */
const [ELDERS_TOLD, NEW_FOR] = [128, 60_000]

/** Two nodes may differ by so much on the age of a tombstone: it is told in whole seconds, and messages take time. */
const AGES_APART: Millis = 10_000

export class FailureDetector {
  private readonly settings: FailureDetectorSettings
  private readonly parts: FailureDetectorParts
  private readonly members: Members
  /** Taken out of `parts`, as the suspicions are, because every answer asks both. */
  private readonly edges: Edges
  private readonly suspicions: Suspicions

  constructor(settings: FailureDetectorSettings, parts: FailureDetectorParts) {
    this.settings = settings
    this.parts = parts
    this.members = parts.members
    this.edges = parts.edges
    this.suspicions = parts.suspicions
  }

  // This node finds that a member does not answer.

  /** A probe got no answer by any way. */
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
   * Whether the fault may be this node's: then only a member that failed two probes in a row is
   * accused.
   */
  private get isDoubtful(): boolean {
    return this.parts.health.score > 0 && this.settings.secondChance
  }

  /**
   * How many relays said neither ack nor nack. Of a relay found down meanwhile no answer was to be
   * expected.
   */
  private owing({ unheard }: Probe): number {
    return unheard.filter((relay) => this.members.isPresent(relay)).length
  }

  /**
   * Another instance answered at the address of the member, so the member is not there, whatever
   * the health of this node.
   */
  displaced(probe: Probe, now: Millis): void {
    if (!this.concerns(probe)) return
    this.parts.counters.add('probes.displaced')
    this.accuse(probe.row, this.phiOf(probe, now), now)
  }

  /** Whether the instance that was probed is still a present member. */
  private concerns({ row, tag }: Probe): boolean {
    return this.members.isPresent(row) && this.members.tag(row) === tag
  }

  /**
   * Accuses the subjects whose silence became too improbable, though no single probe failed. Where
   * nobody else was heard either since the heartbeat was due, this node was cut off: the silence
   * then begins anew, or the first answer after it would accuse everybody else.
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

  /** How improbable the silence is: by the edge where there is one, and by the round trips. */
  private phiOf(probe: Probe, now: Millis): number {
    const edge = this.edges.of(probe.row)?.phi(now) ?? 0
    return Math.max(edge, this.parts.trips.phi(probe.row, now - probe.startedAt))
  }

  // The suspicion, and its end.

  accuse(row: RowNumber, phi: number, now: Millis): void {
    const by = { by: this.members.ownTag, phi }
    if (this.members.state(row) === 'suspect') this.confirm(row, [by], now)
    else this.begin(row, this.members.incarnation(row), by, now)
  }

  /** Begins a suspicion. A verdict of others that is being verified goes on being verified. */
  private begin(row: RowNumber, incarnation: Incarnation, by: Accusation, now: Millis): void {
    this.suspicions.start(row, now)
    this.suspicions.accuse(row, by)
    this.parts.roster.suspect(row, incarnation, by, now)
    this.parts.counters.add('suspicions')
    this.setDeadline(row)
  }

  /** Each further accuser shortens the time that is left (Lifeguard section IV-B). */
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

  /** This node's health or the cluster's size changed: deadlines follow. */
  setDeadlines(): void {
    const { present } = this.members
    this.suspicions.setDeadlines(present, this.parts.health.suspicionStretch(present))
  }

  /** Suspicions whose last checks or verdicts are due. */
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

  /** Over this span somebody would have answered, were we not alone. */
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

  // The member shows that it lives.

  /** The member answered one of our pings: it lives, whatever was said. */
  answered(row: RowNumber, now: Millis): void {
    this.edges.of(row)?.touch(now)
    this.suspicions.verifying.delete(row)
    if (this.settings.lifeProof) this.suspicions.postpone(row, now)
  }

  /** A message came from the member itself. */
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

  // What others say of it.

  /** What others say of an instance that is known here. */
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
   * Others say that the member refuted. That ends a suspicion; a member held down has to answer
   * this node itself.
   */
  private hearRefutation(row: RowNumber, incarnation: Incarnation, now: Millis): void {
    if (this.isDown(row)) return this.inquire(row, now)
    this.revive(row, incarnation, now, `refuted, incarnation ${incarnation}`)
  }

  /**
   * Pings a member that is held down and seems to have been alive after that: only its own answer
   * revives it.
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

  /** The ping to a member that is held down is over, answered or not. */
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
   * How long the ping may take that verifies a verdict. All members ping the accused at once, so it
   * gets the time that its answers usually take; not where an accuser has proof, or the member
   * itself announced going down. A verdict without accusers proves nothing: it may come from the
   * disk of a node that was partitioned before it restarted.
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
   * The ping that was to verify a verdict of others went unanswered. Meanwhile the verdict may have
   * been settled in another way.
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

  /** The member announced leaving, or was banned. @param since when that happened */
  bury(row: RowNumber, state: 'left' | 'removed' | 'replaced', now: Millis, since = now): void {
    this.suspicions.clear(row)
    this.parts.prober.forget(row)
    this.parts.roster.bury(row, state, since, now)
    if (state === 'left') this.retire(row, since, now)
  }

  /** A tombstone past its age takes no part in comparisons. */
  private retire(row: RowNumber, since: Millis, now: Millis): void {
    if (now - since >= this.settings.tombstoneFloor) this.members.retire(row)
    else this.parts.tombstones.expect(since, now)
  }

  // Who a member is, as told by itself or by others.

  meet(told: MemberIntroduction, firstHand: boolean, now: Millis): void {
    const { identity, state, incarnation } = told
    const row = this.members.rowOf(identity)
    if (row === SELF) return
    if (row === NO_ROW) return this.meetNew(told, firstHand, now)
    const held = this.members.identity(row)
    if (isBanned(state)) return this.ban(row, told, state, now)
    if (isBanned(this.members.state(row))) return
    const earlier = precedes(identity, held, this.parts.clocks.timeAt(now))
    // Retired tombstones are not compared: only a rumor tells the nodes that hold an earlier generation.
    if (earlier && this.members.isRetired(row)) this.parts.rumors.spread(row, NEWS.introduction)
    if (earlier) return
    if (identity.generation !== held.generation) return this.meetNew(told, firstHand, now)
    if (!firstHand) this.parts.rumors.echo(row)
    if (firstHand && isPresent(state)) return this.heardFrom(row, incarnation, now)
    if (firstHand && state === 'down' && this.members.isPresent(row))
      this.suspicions.stopping.add(row)
    if (state === 'left' && !isGone(this.members.state(row))) {
      this.bury(row, state, now, now - told.age * 1000)
      return this.parts.rumors.spread(row, NEWS.introduction) // The age goes along.
    }
    if (state === 'left' && this.members.isRetired(row)) return this.hearAge(row, told.age, now)
    this.hear({ kind: 'claim', about: held.tag, state, incarnation, accusers: [] }, now)
  }

  /**
   * Another node tells the age of a tombstone that is retired here. If it is younger there, a clock was wrong, and the
   * two tables would differ until it is retired there too. The lower age counts, for that drops nothing early.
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
    // An expired tombstone still counts for a member that is missing, or held in an earlier generation.
    const isKnown =
      this.members.rowOf(identity) !== NO_ROW || this.parts.missing.has(identity.hostId)
    if (expired && !isKnown) return this.parts.counters.add('tombstones.expired')
    // Nodes differ on the age of a tombstone: an old one may have been dropped here, and come back from a node that is later.
    const isOld = state === 'left' && age * 1000 >= this.settings.tombstoneFloor / 2
    this.forgetInstance(identity)
    const since = now - age * 1000
    const member = { identity, state, incarnation }
    const row = this.parts.roster.record(member, since, now, isKnown || !isOld)
    if (row === NO_ROW || state !== 'left') return
    this.parts.counters.add('tombstones.made')
    this.retire(row, since, now)
    if (expired) this.parts.rumors.forget(row) // Nobody else need hear of it.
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
   * A ban covers every generation. All nodes keep the latest generation that they were told, or
   * their tables would never be equal.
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

  /** What was held against an earlier generation does not concern the new one. */
  private forgetInstance(identity: Identity): void {
    const row = this.members.rowOf(identity)
    if (row === NO_ROW) return
    this.suspicions.clear(row)
    this.parts.prober.forget(row)
  }
}
