/** The timers of a simulated node. They are discarded when it crashes. */
import { NEVER, type Effect, type Millis } from '../../../../src/base/machine.js'
import { partitionPoint } from '../../../../src/base/binary-search.js'
import type { NodeEvent } from '../../../../src/node/node.js'

/** The effects of one step of a node. Timer callbacks append to them. */
export type NodeEffects = Effect<NodeEvent>[]
type TimerCallback = (step: NodeEffects, now: Millis) => void

interface Timer {
  readonly at: Millis
  readonly callback: TimerCallback
}

export class TimerQueue {
  /** Sorted in reverse firing order; bounded by the operations in flight. */
  private readonly timers: Timer[] = []
  /** The time at which the next timer fires. */
  next: Millis = NEVER

  /** @returns a function that cancels the timer */
  add(time: Millis, callback: TimerCallback): () => void {
    const { timers } = this
    const due = { at: time, callback }
    const index = partitionPoint(timers, (other) => other.at > time)
    timers.splice(index, 0, due)
    this.next = Math.min(this.next, time)
    return () => this.remove(due)
  }

  /**
   * Removes the timers that are due.
   * @returns their callbacks, earliest first
   */
  takeDue(now: Millis): TimerCallback[] {
    if (now < this.next) return []
    const { timers } = this
    const left = timers.findLastIndex((due) => due.at > now) + 1
    const due = timers.splice(left)
    this.next = timers.at(-1)?.at ?? NEVER
    return due.reverse().map(({ callback }) => callback)
  }

  private remove(due: Timer): void {
    const { timers } = this
    const index = timers.lastIndexOf(due)
    if (index >= 0) timers.splice(index, 1)
    this.next = timers.at(-1)?.at ?? NEVER
  }
}
