/**
 * The active suspicions and their timers. `failure-detector.ts` decides when a suspicion starts and
 * ends; this file computes when its final pings and its timeout are due.
 *
 * A suspicion times out when the phi of the member's silence reaches the threshold
 * (`silence-estimate.ts`), but not within `phiAcceptablePause`. No timeout is stored: each step
 * uses the estimate of that moment.
 */
import { at } from '../../base/assert.ts'
import { NEVER, type Millis } from '../../base/machine.ts'
import type { AccuserSource } from '../dissemination/message-sender.ts'
import { saturatePhi } from '../probes/phi.ts'
import type { MemberIndex } from '../table/members.ts'
import type { ToleratedSilence } from '../view.ts'
import { MAX_ACCUSERS, type MemberUpdate } from '../wire/member-update.ts'
import { hasCrashProof, type Accusation } from '../accusation.ts'
import { computeSilencePhi, sumTerms, type SilenceTerms } from './silence-estimate.ts'
import { computeToleratedSilence, computeToleratedTotal } from './tolerated-silence.ts'
import type { ToleranceSettings } from './tolerated-silence.ts'

interface SuspicionSettings extends ToleranceSettings {
  /** The interval between the final pings. 0 disables them. */
  readonly verifyTimeout: Millis
}

/** See `silence-estimator.ts`. */
interface Estimator {
  estimate(index: MemberIndex, accusers: number, now: Millis): SilenceTerms
}

const FINAL_PINGS = 2

interface Suspicion {
  /** The start of the suspicion, or the member's latest ack that did not refute it. */
  silentSince: Millis
  /** Distinct accusers; bounded by `MAX_ACCUSERS`. */
  readonly accusers: Accusation[]
  finalPingsSent: number
  /** When the next final ping or the timeout is due, by the latest estimate. */
  nextActionAt: Millis
}

interface DueAction {
  readonly index: MemberIndex
  readonly action: 'final-ping' | 'timeout'
}

/**
 * Tracks the active suspicions with their accusers and timers, and related state of members
 * reported down.
 */
export class Suspicions implements AccuserSource {
  private readonly settings: SuspicionSettings
  private readonly estimator: Estimator
  /** Bounded by the present members. */
  private readonly active = new Map<MemberIndex, Suspicion>()
  private earliestActionAt: Millis = NEVER
  /**
   * Down reports from other nodes that this node is verifying with a ping; bounded by the present
   * members.
   */
  readonly verifying = new Map<MemberIndex, MemberUpdate>()
  /** The accusers of each down member; bounded by the down members. */
  readonly downAccusers = new Map<MemberIndex, readonly Accusation[]>()
  /**
   * Members that announced their shutdown directly to this node; bounded by the present members.
   */
  readonly announcedShutdown = new Set<MemberIndex>()

  constructor(settings: SuspicionSettings, estimator: Estimator) {
    this.settings = settings
    this.estimator = estimator
  }

  has(index: MemberIndex): boolean {
    return this.active.has(index)
  }

  get size(): number {
    return this.active.size
  }

  /** Returns the members that reported a suspected or down member, in order of arrival. */
  accusers(index: MemberIndex): readonly Accusation[] {
    return this.active.get(index)?.accusers ?? this.downAccusers.get(index) ?? []
  }

  /** When a suspect's silence began, or undefined if the member is not suspected. */
  silentSince(index: MemberIndex): Millis | undefined {
    return this.active.get(index)?.silentSince
  }

  /** The current estimate for a member. One that is not suspected lacks no confirmation. */
  estimate(index: MemberIndex, now: Millis): SilenceTerms {
    const accusers = this.active.get(index)?.accusers.length ?? MAX_ACCUSERS
    return this.estimator.estimate(index, accusers, now)
  }

  /** How long a member may be silent now, and why. */
  tolerance(index: MemberIndex, now: Millis): ToleratedSilence {
    return computeToleratedSilence(this.settings, this.estimate(index, now))
  }

  /** The phi of a suspect's silence, or undefined if the member is not suspected. */
  phi(index: MemberIndex, now: Millis): number | undefined {
    const silentSince = this.silentSince(index)
    if (silentSince === undefined) return undefined
    return saturatePhi(computeSilencePhi(now - silentSince, sumTerms(this.estimate(index, now))))
  }

  /** Returns another node's down report that is being forwarded while this node verifies it. */
  getUnverifiedReport(index: MemberIndex): MemberUpdate | undefined {
    return this.verifying.get(index)
  }

  /** Starts a suspicion. Its timer runs once the caller has added an accuser and called `schedule`. */
  start(index: MemberIndex, now: Millis): void {
    this.downAccusers.delete(index)
    this.active.set(index, {
      silentSince: now,
      accusers: [],
      finalPingsSent: 0,
      nextActionAt: NEVER,
    })
  }

  /**
   * Adds an accuser, or upgrades an existing accusation to one with crash proof.
   * @returns false if nothing changed, because the accuser is already listed or the list is full
   */
  addAccuser(index: MemberIndex, accusation: Accusation): boolean {
    const accusers = this.active.get(index)?.accusers
    if (accusers === undefined) return false
    const position = accusers.findIndex(({ by }) => by === accusation.by)
    if (position >= 0) {
      const addsProof = hasCrashProof(accusation) && !hasCrashProof(at(accusers, position))
      if (addsProof) accusers[position] = accusation
      return addsProof
    }
    if (accusers.length >= MAX_ACCUSERS) return false
    accusers.push(accusation)
    return true
  }

  /** Sets a suspicion's timer by the current estimate. Final pings that have begun keep their pace. */
  schedule(index: MemberIndex, now: Millis): void {
    const suspicion = this.active.get(index)
    if (suspicion?.finalPingsSent !== 0) return
    const finalPingsTime = FINAL_PINGS * this.settings.verifyTimeout
    suspicion.nextActionAt = this.computeDeadline(index, suspicion, now) - finalPingsTime
    this.earliestActionAt = Math.min(this.earliestActionAt, suspicion.nextActionAt)
  }

  scheduleAll(now: Millis): void {
    for (const index of this.active.keys()) this.schedule(index, now)
  }

  /**
   * Returns the final pings and timeouts that are due, each only once. After a timeout the caller
   * must end the suspicion.
   */
  takeDueActions(now: Millis): DueAction[] {
    if (now < this.earliestActionAt) return []
    const due: DueAction[] = []
    this.earliestActionAt = NEVER
    for (const [index, suspicion] of this.active) {
      const action = suspicion.nextActionAt <= now ? this.advance(index, suspicion, now) : undefined
      if (action !== undefined) due.push({ index, action })
      this.earliestActionAt = Math.min(this.earliestActionAt, suspicion.nextActionAt)
    }
    return due
  }

  /** Records an ack that did not refute the suspicion. It ends the silence, and a new one begins. */
  restartSilence(index: MemberIndex, now: Millis): void {
    const suspicion = this.active.get(index)
    if (suspicion === undefined) return
    suspicion.silentSince = now
    suspicion.finalPingsSent = 0
    this.schedule(index, now)
  }

  end(index: MemberIndex): void {
    this.active.delete(index)
  }

  /** Ends the suspicion of a member that was marked down, and remembers its accusers. */
  recordDown(index: MemberIndex, accusers: readonly Accusation[]): void {
    this.clear(index)
    this.downAccusers.set(index, accusers)
  }

  /** Drops all suspicion state of a member that is alive or permanently gone. */
  clear(index: MemberIndex): void {
    this.active.delete(index)
    this.verifying.delete(index)
    this.announcedShutdown.delete(index)
    this.downAccusers.delete(index)
  }

  /** Discounts a pause of this process, which is no member's silence. */
  compensateForPause(duration: Millis): void {
    for (const suspicion of this.active.values()) {
      suspicion.silentSince += duration
      suspicion.nextActionAt += duration
    }
    this.earliestActionAt += duration
  }

  get wakeAt(): Millis {
    return this.earliestActionAt
  }

  private computeDeadline(index: MemberIndex, { silentSince }: Suspicion, now: Millis): Millis {
    return silentSince + computeToleratedTotal(this.settings, this.estimate(index, now))
  }

  /** @returns undefined if the estimate has grown since the timer was set, so that nothing is due */
  private advance(
    index: MemberIndex,
    suspicion: Suspicion,
    now: Millis,
  ): DueAction['action'] | undefined {
    const { verifyTimeout } = this.settings
    const deadline = this.computeDeadline(index, suspicion, now)
    // The pings are only final if they come just before the deadline.
    if (now < deadline - FINAL_PINGS * verifyTimeout) suspicion.finalPingsSent = 0
    const remainingPings = verifyTimeout === 0 ? 0 : FINAL_PINGS - suspicion.finalPingsSent
    suspicion.nextActionAt = deadline - remainingPings * verifyTimeout
    if (now < suspicion.nextActionAt) return undefined
    suspicion.nextActionAt = remainingPings === 0 ? NEVER : now + verifyTimeout
    if (remainingPings === 0) return 'timeout'
    suspicion.finalPingsSent++
    return 'final-ping'
  }
}
