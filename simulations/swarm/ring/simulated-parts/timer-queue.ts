/** The timers of a simulated node. They are discarded when it crashes. */
import { NEVER, type Effect, type Millis } from '../../../../src/base/machine.ts'
import { assertDefined, at } from '../../../../src/base/assert.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'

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
    // Most timers are due soon, so they belong near the end.
    let index = timers.push(due) - 1
    for (; index > 0 && at(timers, index - 1).at <= time; index--)
      timers[index] = at(timers, index - 1)
    timers[index] = due
    this.next = Math.min(this.next, time)
    return () => this.remove(due)
  }

  /**
   * Removes the timers that are due.
   * @returns their callbacks, earliest first
   */
  takeDue(now: Millis): TimerCallback[] {
    const { timers } = this
    const callbacks: TimerCallback[] = []
    while (this.next <= now) {
      callbacks.push(assertDefined(timers.pop(), 'the next timer').callback)
      this.next = timers.at(-1)?.at ?? NEVER
    }
    return callbacks
  }

  private remove(due: Timer): void {
    const { timers } = this
    const index = timers.lastIndexOf(due)
    if (index >= 0) timers.splice(index, 1)
    this.next = timers.at(-1)?.at ?? NEVER
  }
}
