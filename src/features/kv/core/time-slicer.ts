/**
 * Runs CPU-bound background work, such as comparing rows, in short time slices. All users of a slicer
 * share its time, and while clients are being served they get most of the CPU.
 */
import { at } from '../../../base/assert.ts'
import type { WorkerClock } from '../../../base/timers.ts'

/** Short enough that clients do not notice. */
const TIME_SLICE_MS = 1
/**
 * While clients are being served, each time slice is followed by a pause this many times as long.
 */
const PAUSE_TO_WORK_RATIO = 9
/** A slice that seems to take longer includes a pause of the process, which is not work. */
const MAX_COUNTED_WORK_MS = 1000

export class TimeSlicer {
  /** Work time since the last pause. */
  private workedMs = 0
  private pausedUntil = 0
  private readonly isBusy: () => boolean
  private readonly time: WorkerClock

  /** @param isBusy whether clients are being served */
  constructor(time: WorkerClock, isBusy: () => boolean = () => false) {
    this.isBusy = isBusy
    this.time = time
  }

  /** Calls `callback` for each element, in short time slices with pauses in between. */
  async forEach<T>(items: readonly T[], callback: (item: T) => void): Promise<void> {
    for (let next = 0; next < items.length;) {
      const from = this.time.now()
      let now = from
      for (; next < items.length && now - from < TIME_SLICE_MS; now = this.time.now())
        callback(at(items, next++))
      this.workedMs += Math.min(now - from, MAX_COUNTED_WORK_MS)
      if (this.workedMs >= TIME_SLICE_MS) await this.pause()
    }
  }

  private async pause(): Promise<void> {
    const now = this.time.now()
    const pauseMs = this.isBusy() ? this.workedMs * PAUSE_TO_WORK_RATIO : 0
    this.workedMs = 0
    this.pausedUntil = Math.max(this.pausedUntil, now) + pauseMs
    await this.time.sleep(this.pausedUntil - now)
  }
}
