/**
 * Measures how long the host has been suspended, for systems whose monotonic clock stands still
 * meanwhile. Adding that time to the clock turns a suspend into a process pause, which leases and
 * the failure detector already allow for.
 *
 * The host's uptime counts a suspend, and nobody can set it. But it is coarse, and too slow to read
 * for every message. The wall clock is cheap and counts a suspend too, but it can be set. So a step
 * of the wall clock only prompts a reading of the uptime, and the uptime decides, up to the size of
 * that step.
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

export class SuspendCounter {
  private readonly readUptime: () => UptimeReading
  private readonly first: UptimeReading
  /** The lead without any suspend. */
  private baseLead: Millis
  /** The wall clock minus the monotonic clock when the uptime was last read. */
  private wallOffset: Millis | undefined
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
    if (this.wallOffset !== undefined && Math.abs(offset - this.wallOffset) < MIN_WALL_STEP_MS)
      return this.suspendedMs
    const step = Math.max(0, offset - (this.wallOffset ?? offset))
    this.wallOffset = offset
    const { lead, resolution } = this.readUptime()
    const increase = lead - this.baseLead - this.suspendedMs
    const tolerance = 2 * (Math.max(resolution, this.first.resolution) + MIN_WALL_STEP_MS)
    // No suspend explains this, so the uptime has changed its source, as it can in a container.
    if (increase > step + tolerance) this.baseLead += increase - step
    else if (increase < -tolerance) this.baseLead += increase
    const total = lead - this.baseLead
    // A fine clock looks coarse whenever it shows a round number, so the finer resolution applies.
    if (total - this.suspendedMs > Math.min(resolution, this.first.resolution))
      this.suspendedMs = total
    return this.suspendedMs
  }
}
