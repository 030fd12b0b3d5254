/**
 * Measures how long the host has been suspended, for systems whose monotonic clock stands still
 * meanwhile. Adding that time to the clock turns a suspend into a process pause, which leases and
 * the failure detector already allow for.
 *
 * A suspend moves both the wall clock and the host's uptime. Each can also jump alone: the wall clock
 * can be set, and in a container the uptime can change its source. So a jump of the uptime counts
 * if the wall clock steps with it, by any amount and in either direction. The uptime is too slow to
 * read for every message, so such a step also prompts its reading. Readings from different sources
 * cannot be compared, so between them no more counts than the wall clock shows.
 */
import type { Millis } from './machine.js'

/** The host's uptime, compared with its monotonic clock at the same instant. */
export interface UptimeReading {
  /** The uptime minus the monotonic time. Only a suspend makes it grow. */
  readonly lead: Millis
  /** Two readings without a suspend between them differ by no more than this. It identifies the source. */
  readonly resolution: Millis
}

/** The wall clock is read in whole milliseconds, and a little later than the monotonic clock. */
const MIN_WALL_STEP_MS: Millis = 10
/** How soon a jump of the uptime alone is seen, so that a later step does not make it a suspend. */
const READ_INTERVAL_MS: Millis = 1000

export class SuspendCounter {
  private readonly readUptime: () => UptimeReading
  private resolution: Millis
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
    const { lead, resolution } = readUptime()
    this.baseLead = lead
    this.resolution = resolution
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
    const step = offset - (this.wallOffset ??= offset)
    const hasStepped = Math.abs(step) >= MIN_WALL_STEP_MS
    if (hasStepped) this.wallOffset = offset
    else this.baseLead += this.loneJump
    this.loneJump = 0
    if (!hasStepped && now < this.nextReadAt) return this.suspendedMs
    this.nextReadAt = now + READ_INTERVAL_MS
    const { lead, resolution } = this.readUptime()
    const increase = lead - this.baseLead - this.suspendedMs
    const tolerance = 2 * (resolution + MIN_WALL_STEP_MS)
    if (resolution !== this.resolution) {
      if (hasStepped) this.suspendedMs += Math.max(0, Math.min(increase, step))
      this.baseLead = lead - this.suspendedMs
      this.resolution = resolution
    } else if (increase < -tolerance) this.baseLead += increase
    else if (hasStepped && increase > resolution) this.suspendedMs += increase
    else if (increase > tolerance) this.loneJump = increase
    return this.suspendedMs
  }
}
