/**
 * Measures how long the host has been suspended, for systems whose monotonic clock stands still
 * meanwhile. Adding that time to the clock turns a suspend into a process pause, which leases and
 * the failure detector already allow for.
 *
 * A suspend moves both the wall clock and the host's uptime. Each can also jump alone: the wall clock
 * can be set, and in a container the uptime can change its source. So a jump of the uptime counts
 * if the wall clock steps with it, by any amount and in either direction. The uptime is too slow to
 * read for every message, so such a step also prompts its reading.
 */
import type { Millis } from './machine.js'

/** The host's uptime, compared with its monotonic clock at the same instant. */
export interface UptimeReading {
  /** The uptime minus the monotonic time. Only a suspend makes it grow. */
  readonly lead: Millis
  /** Two readings without a suspend between them differ by no more than this. */
  readonly resolution: Millis
}

/** The wall clock is read in whole milliseconds, and a little later than the monotonic clock. */
const MIN_WALL_STEP_MS: Millis = 10
/** How soon a jump of the uptime alone is seen, so that a later step does not make it a suspend. */
const READ_INTERVAL_MS: Millis = 1000

export class SuspendCounter {
  private readonly readUptime: () => UptimeReading
  private readonly first: UptimeReading
  /** The lead without any suspend. */
  private baseLead: Millis
  /** The wall clock minus the monotonic clock after its last step. */
  private wallOffset: Millis | undefined
  private nextReadAt: Millis = 0
  /** A jump of the uptime at the last call. A suspend may have begun after that call's wall clock. */
  private loneJump: Millis = 0
  private suspendedMs: Millis = 0

  constructor(readUptime: () => UptimeReading) {
    this.readUptime = readUptime
    this.first = readUptime()
    this.baseLead = this.first.lead
  }

  /**
   * Returns the total time of all suspends so far, which never decreases. Its error is that of the
   * uptime, however many suspends there were.
   *
   * @param now the monotonic clock that stands still
   * @param wall epoch milliseconds
   */
  count(now: Millis, wall: number): Millis {
    const offset = wall - now
    const hasStepped = Math.abs(offset - (this.wallOffset ??= offset)) >= MIN_WALL_STEP_MS
    if (hasStepped) this.wallOffset = offset
    else this.baseLead += this.loneJump
    this.loneJump = 0
    if (!hasStepped && now < this.nextReadAt) return this.suspendedMs
    this.nextReadAt = now + READ_INTERVAL_MS
    const { lead, resolution } = this.readUptime()
    const increase = lead - this.baseLead - this.suspendedMs
    const tolerance = 2 * (Math.max(resolution, this.first.resolution) + MIN_WALL_STEP_MS)
    if (increase < -tolerance) this.baseLead += increase
    if (!hasStepped) {
      if (increase > tolerance) this.loneJump = increase
      return this.suspendedMs
    }
    const total = lead - this.baseLead
    // A fine clock looks coarse whenever it shows a round number, so the finer resolution applies.
    if (total - this.suspendedMs > Math.min(resolution, this.first.resolution))
      this.suspendedMs = total
    return this.suspendedMs
  }
}
