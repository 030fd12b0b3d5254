/**
 * The clock that dates an agent's entries: its wall clock, unless that differs from the median of
 * the cluster's. An entry is then right when it is written. A reader could not correct it later,
 * because it knows only how wrong the clock is today.
 */
import type { Millis, MonotonicMillis, WallMillis } from '../../../base/machine.ts'
import { parseEntry } from './entry.ts'

/** Peers' clocks are sampled from messages, whose delay can explain a smaller difference. */
const MIN_SKEW_MS: Millis = 2000
/** A smaller change of the wall clock hardly disorders a timeline. */
const MIN_STEP_MS: Millis = 1000

export interface ClockReading {
  readonly wall: WallMillis
  readonly now: MonotonicMillis
}

/** A change of the wall clock. */
interface WallClockStep {
  readonly millis: Millis
  /** Whether the history's clock ran on evenly. It cannot without a majority of right clocks. */
  readonly isCompensated: boolean
}

export class HistoryClock {
  /** This clock, and the wall clock, minus the monotonic clock. */
  private offset: Millis
  private wallOffset: Millis
  /** Whether no peer's clock differed from the wall clock at the last update. */
  isUndisputed = true

  constructor({ wall, now }: ClockReading) {
    this.offset = wall - now
    this.wallOffset = wall - now
  }

  at(now: MonotonicMillis): WallMillis {
    return Math.round(now + this.offset)
  }

  /** How far this clock is ahead of the wall clock. */
  get correction(): Millis {
    return this.offset - this.wallOffset
  }

  /**
   * @param peerOffsets the peers' wall clocks minus the monotonic clock
   * @returns the step of the wall clock since the last update, if any
   */
  update({ wall, now }: ClockReading, peerOffsets: readonly Millis[]): WallClockStep | undefined {
    const wallOffset = wall - now
    const leads = peerOffsets.map((offset) => offset - wallOffset)
    const median = findMedianLead(leads)
    // A clock near the limit would otherwise jump back and forth.
    const isSkewed = Math.abs(median) >= (this.correction === 0 ? MIN_SKEW_MS : MIN_SKEW_MS / 2)
    const offset = wallOffset + (isSkewed ? median : 0)
    const millis = wallOffset - this.wallOffset
    const isCompensated = Math.abs(offset - this.offset) < Math.abs(offset - this.offset - millis)
    this.isUndisputed = leads.every((lead) => Math.abs(lead) < MIN_SKEW_MS)
    this.wallOffset = wallOffset
    this.offset = offset
    return Math.abs(millis) >= MIN_STEP_MS ? { millis, isCompensated } : undefined
  }
}

/** The local clock counts too, and wins a tie. */
function findMedianLead(leads: readonly Millis[]): Millis {
  const sorted = [0, ...leads].sort((a, b) => a - b)
  const low = sorted[(sorted.length - 1) >> 1] ?? 0
  const high = sorted[sorted.length >> 1] ?? 0
  return Math.max(low, Math.min(0, high))
}

/** Whether a stored line is a step after which the times of earlier entries may be wrong. */
export function isUncompensatedStep(line: string): boolean {
  const entry = line.includes(',"clock.stepped",') ? parseEntry(line) : undefined
  return entry?.event === 'clock.stepped' && entry.detail !== 'compensated'
}
