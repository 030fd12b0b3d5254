/**
 * Detects that this process was paused or overloaded, by comparing the time of each input with the
 * deadline that it had requested. `../timers.ts` then extends the deadlines of the other components,
 * so that a local pause is never taken for the failure of other members.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { Counters } from '../counters.ts'
import type { Outbox } from '../outbox.ts'
import type { LocalHealth } from '../probes/local-health.ts'
import { LONG_PAUSE_MS } from '../probes/pending-pings.ts'
import type { ProtocolSettings } from '../protocol-settings.ts'
import type { MemberTable } from '../table/members.ts'

/**
 * Lateness below this fraction of `pauseThreshold` is normal timer or garbage collection jitter,
 * and is ignored.
 */
const TOLERATED_LATENESS_FRACTION = 0.1

type PauseDetectorSettings = Pick<ProtocolSettings, 'pauseThreshold'> & BaselineSwitches

interface PauseDetectorDeps {
  readonly members: MemberTable
  readonly health: LocalHealth
  readonly counters: Counters
  readonly outbox: Outbox
}

export class PauseDetector {
  private readonly settings: PauseDetectorSettings
  private readonly deps: PauseDetectorDeps
  /**
   * The time against which lateness is measured: the last deadline given to the host, or the last
   * pause compensation.
   */
  private dueAt: Millis = NEVER

  constructor(settings: PauseDetectorSettings, deps: PauseDetectorDeps) {
    this.settings = settings
    this.deps = deps
  }

  /** Records the deadline given to the host. One in the past counts from when it first was due. */
  expectWakeAt(wakeAt: Millis, now: Millis): void {
    this.dueAt = wakeAt > now ? wakeAt : Math.min(this.dueAt, now)
  }

  /** Called when the timer has fired, after `checkLateness`. */
  clearDeadline(): void {
    this.dueAt = NEVER
  }

  /** Whether the deadline has passed by so much that the process must have been paused. */
  wasPaused(now: Millis): boolean {
    return now - this.dueAt >= this.settings.pauseThreshold
  }

  /**
   * Checks whether this node missed its own deadline. If so, it was paused or overloaded, and
   * timeouts during that period are no evidence against other members.
   * @returns the length of that period, or 0 if there was none
   */
  checkLateness(now: Millis): Millis {
    const { members, health, counters, outbox } = this.deps
    const lateness = now - this.dueAt
    const { pauseThreshold, noPauseDetection } = this.settings
    if (lateness < pauseThreshold * TOLERATED_LATENESS_FRACTION || noPauseDetection) return 0
    this.dueAt = now
    if (lateness < pauseThreshold) return lateness
    if (!members.isAlone) health.worsen(lateness > LONG_PAUSE_MS ? 2 : 1)
    counters.add('stalls')
    outbox.event({ kind: 'node.stalled', millis: lateness })
    return lateness
  }
}
