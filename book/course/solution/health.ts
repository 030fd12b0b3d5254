/**
 * Local health for any failure detector that uses timeouts. While this node has received nothing
 * for an improbably long time, the detector's clock stops, so that it suspects no other node.
 */
import type { Address, Millis } from '../../../src/base/machine.js'
import { Part, type Start } from '../given/node.js'

/** The threshold: a silence that occurs by chance once in 10^PHI times counts as isolation. */
const PHI = 3
/** The mean interval between messages is a moving average over about this many samples. */
const AVERAGE_SAMPLES = 30
/** The longest time for which the clock stops. After that, the other nodes are presumed dead. */
const MAX_ISOLATION_MS = 20_000
/** How long the clock stays stopped after a silence, so that refutations can arrive. */
const REFUTATION_GRACE_MS = 3000

// ANCHOR: timeout
/**
 * Returns the length of silence at which phi reaches PHI. With random arrivals at a mean interval
 * of `gap`, a silence longer than t has the probability e^(-t / gap).
 */
function silenceTimeout(gap: Millis): Millis {
  return PHI * Math.LN10 * gap
}
// ANCHOR_END: timeout

// ANCHOR: health
export class LocalHealth extends Part {
  protected readonly inner: Part
  /** The total time for which the inner module's clock has been stopped. */
  protected stoppedTime = 0
  /** The inner module's clock, which never goes back. */
  private time: Millis
  private lastMessageAt: Millis
  private gap = 500

  constructor({ now }: Start, inner: Part) {
    super()
    this.inner = inner
    this.time = this.lastMessageAt = now
    this.wakeAt = inner.wakeAt
    inner.send = (...message) => this.send(...message)
    inner.tell = (told) => this.tell(told)
    inner.save = (...text) => this.save(...text)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const isolated = this.isolatedTime(now)
    if (isolated > 0) this.stoppedTime += isolated + REFUTATION_GRACE_MS
    else this.gap += (now - this.lastMessageAt - this.gap) / AVERAGE_SAMPLES
    this.lastMessageAt = now
    this.inner.receive(from, words, this.advanceClock(now))
    this.schedule()
  }

  override due(now: Millis): void {
    // Rounding must not put the time before the inner deadline, or it would be due forever.
    this.inner.due(Math.max(this.inner.wakeAt, this.advanceClock(now)))
    this.schedule()
  }

  private advanceClock(now: Millis): Millis {
    return (this.time = Math.max(this.time, now - this.stoppedTime - this.isolatedTime(now)))
  }

  // ANCHOR: isolated
  /** How much of the current silence is attributed to this node's own isolation. */
  protected isolatedTime(now: Millis): Millis {
    return Math.min(
      MAX_ISOLATION_MS,
      Math.max(0, now - this.lastMessageAt - silenceTimeout(this.gap)),
    )
  }
  // ANCHOR_END: isolated

  /** Converts the inner module's deadline to real time. */
  protected schedule(): void {
    const deadline = this.inner.wakeAt + this.stoppedTime
    this.wakeAt = this.isolatedTime(deadline) === 0 ? deadline : deadline + MAX_ISOLATION_MS
  }
}
// ANCHOR_END: health
