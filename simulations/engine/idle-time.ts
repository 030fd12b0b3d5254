/**
 * Jumps over stretches in which a cluster only probes and retries, so that a run can last for weeks.
 *
 * A jump advances all clocks, so everything ages that the skipped probes would not have renewed. The
 * nodes leave out those probes, and see no pause. A timer that falls within a jump fires at its
 * end. The jumps therefore start small and grow, and the nodes run in between: no timer fires later
 * than at four times its distance from the start of the stretch, and periodic work runs once per jump.
 */
import { assert } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'

/** The nodes run for this long after the start of a stretch, to react to what began it. */
const REACTION_MS: Millis = 30_000
/** The nodes run for this long after each jump. */
const RUN_AFTER_JUMP_MS: Millis = 5000
/** A jump is at most this many times as long as the stretch has lasted. */
const MAX_GROWTH = 3
/** Shorter jumps would save little. */
const MIN_JUMP_MS: Millis = 30_000
/** No probe period is a multiple of this, so the polls do not keep meeting a probe in flight. */
const POLL_INTERVAL_MS: Millis = 137
/** A cluster that finds no idle moment within this time works without a cause. */
const MAX_BUSY_MS: Millis = 1_800_000

interface SkippingWorld {
  readonly now: Millis
  /** Whether a jump would now skip only periodic work. */
  readonly isIdle: boolean
  after(delay: Millis, callback: () => void): void
  skip(duration: Millis): void
}

/**
 * Schedules the jumps of a stretch in which a scenario does nothing. A call of `Kernel.run` may then
 * return later than it was asked to, but not beyond `end`.
 *
 * @param getMaxJump returns the longest time by which the next jump may delay periodic work
 * @param onJump is called after each jump
 * @param mustBecomeIdle false for a user's scenario, whose links may be too poor for an idle moment
 */
export function skipIdleTime(
  world: SkippingWorld,
  start: Millis,
  end: Millis,
  getMaxJump = (): Millis => Infinity,
  onJump?: (duration: Millis) => void,
  mustBecomeIdle = true,
): void {
  const jumpWhenIdle = (waitedMs: Millis): void => {
    const { now } = world
    const duration = Math.floor(
      Math.min(MAX_GROWTH * (now - start), end - RUN_AFTER_JUMP_MS - now, getMaxJump()),
    )
    if (duration < MIN_JUMP_MS) return
    assert(!mustBecomeIdle || waitedMs < MAX_BUSY_MS, 'an undisturbed cluster becomes idle')
    if (!world.isIdle)
      return world.after(POLL_INTERVAL_MS, () => jumpWhenIdle(waitedMs + POLL_INTERVAL_MS))
    world.skip(duration)
    onJump?.(duration)
    world.after(RUN_AFTER_JUMP_MS, () => jumpWhenIdle(0))
  }
  world.after(start + REACTION_MS - world.now, () => jumpWhenIdle(0))
}
