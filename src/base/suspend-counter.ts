/**
 * Measures how long the host has been suspended, for systems whose monotonic clock stands still
 * meanwhile. Adding that time to the clock turns a suspend into a process pause, which leases and
 * the failure detector already allow for.
 *
 * A suspend moves both the wall clock and the host's uptime. Each can also jump alone: the wall clock
 * can be set, and in a container the uptime can change its source. So a jump of the uptime counts
 * if the wall clock steps with it, by any amount and in either direction. The uptime is too slow to
 * read for every message, so such a step also prompts its reading. Each source is compared only with
 * itself.
 */
import { getOrCompute } from './cache.ts'
import type { Millis } from './machine.ts'

/** The host's uptime, compared with its monotonic clock at the same instant. */
export interface UptimeReading {
  /** The uptime minus the monotonic time. Only a suspend makes it grow. */
  readonly lead: Millis
  /** Two readings without a suspend between them differ by no more than this. */
  readonly resolution: Millis
  readonly source: string
}

/** What a source would show without any suspend. */
interface Baseline {
  lead: Millis
  /** The finest so far: a fine clock looks coarse whenever it shows a round number. */
  resolution: Millis
}

/** The wall clock is read in whole milliseconds, and a little later than the monotonic clock. */
const MIN_WALL_STEP_MS: Millis = 10
/** How soon a jump of the uptime alone is seen, so that a later step does not make it a suspend. */
const READ_INTERVAL_MS: Millis = 1000

export class SuspendCounter {
  private readonly readUptime: () => UptimeReading
  /** By source, of which a system has two. */
  private readonly baselines = new Map<string, Baseline>()
  /** That of the last reading. */
  private baseline: Baseline
  /** The wall clock minus the monotonic clock after its last step. */
  private wallOffset: Millis | undefined
  private nextReadAt: Millis = 0
  /** A jump of the uptime at the last call. A suspend may have begun after that call's wall clock. */
  private loneJump: Millis = 0
  private suspendedMs: Millis = 0

  constructor(readUptime: () => UptimeReading) {
    this.readUptime = readUptime
    const { lead, resolution, source } = readUptime()
    this.baseline = { lead, resolution }
    this.baselines.set(source, this.baseline)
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
    else this.baseline.lead += this.loneJump
    this.loneJump = 0
    if (!hasStepped && now < this.nextReadAt) return this.suspendedMs
    this.nextReadAt = now + READ_INTERVAL_MS
    const { lead, resolution, source } = this.readUptime()
    const baseline = getOrCompute(this.baselines, source, () => {
      // A new source may have any origin, so it can confirm no more than the step.
      const jump = lead - this.baseline.lead - this.suspendedMs
      return { lead: lead - this.suspendedMs - Math.max(0, Math.min(jump, step)), resolution }
    })
    this.baseline = baseline
    baseline.resolution = Math.min(baseline.resolution, resolution)
    const increase = lead - baseline.lead - this.suspendedMs
    const tolerance = 2 * (resolution + MIN_WALL_STEP_MS)
    if (increase < -tolerance) baseline.lead += increase
    else if (hasStepped && increase > baseline.resolution) this.suspendedMs += increase
    else if (increase > tolerance) this.loneJump = increase
    return this.suspendedMs
  }
}
