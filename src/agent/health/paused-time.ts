/**
 * Measures how much of the last minute this process could not run, by the lateness of a timer. The
 * result is a lower bound, because the part of a pause before the timer is due goes unnoticed. The
 * timer fires rarely until it meets a pause, and then often, so that a healthy agent pays almost nothing.
 */
import type { Millis } from '../../base/machine.ts'
import type { Scope } from '../system/scope.ts'

export const MEASURED_SPAN_MS: Millis = 60_000
/**
 * Shorter delays are ordinary work, or the wait for a share of the CPU. A container's CPU limit, for
 * example, stops a process for part of every 100 ms.
 */
const MIN_PAUSE_MS: Millis = 100
/** A pause counts for at most this long, so that a few long ones are not taken for slowness. */
const MAX_COUNTED_PAUSE_MS: Millis = 5000
const FAST_INTERVAL_MS: Millis = 25
/** The timer fires often for this long after a pause. */
const FAST_SPAN_MS: Millis = 5000
/** Otherwise it waits between one and two of these. */
const SLOW_INTERVAL_MS: Millis = 1000
/** Its multiples spread those waits evenly, so that the timer cannot fall into step with regular pauses. */
const GOLDEN_RATIO = 1.618034

export interface ProcessPause {
  /** When it ended. */
  readonly at: Millis
  readonly durationMs: Millis
}

export interface PausedTime {
  readonly pauses: readonly ProcessPause[]
  /** Their fraction of `MEASURED_SPAN_MS`. */
  readonly share: number
}

/**
 * @param onPause called after each pause
 * @returns a function that returns the current measurement
 */
export function measurePausedTime(scope: Scope, onPause: () => void): () => PausedTime {
  /** Bounded by `MEASURED_SPAN_MS` divided by `MIN_PAUSE_MS`. */
  let pauses: readonly ProcessPause[] = []
  let slowWaits = 0
  const getRecentPauses = () => pauses.filter(({ at }) => at > scope.now() - MEASURED_SPAN_MS)

  const wait = (): void => {
    const isFast = scope.now() - (pauses.at(-1)?.at ?? -Infinity) < FAST_SPAN_MS
    if (!isFast) pauses = getRecentPauses()
    const delayMs = isFast
      ? FAST_INTERVAL_MS
      : Math.round(SLOW_INTERVAL_MS * (1 + ((slowWaits++ * GOLDEN_RATIO) % 1)))
    const dueAt = scope.now() + delayMs
    scope.after(delayMs, () => {
      const at = scope.now()
      const isPause = at - dueAt >= MIN_PAUSE_MS
      if (isPause) pauses = [...getRecentPauses(), { at, durationMs: at - dueAt }]
      wait()
      if (isPause) onPause()
    })
  }
  wait()

  return () => {
    const from = scope.now() - MEASURED_SPAN_MS
    const recent = getRecentPauses()
    const pausedMs = recent.reduce(
      (sum, { at, durationMs }) => sum + Math.min(durationMs, at - from, MAX_COUNTED_PAUSE_MS),
      0,
    )
    return { pauses: recent, share: pausedMs / MEASURED_SPAN_MS }
  }
}
