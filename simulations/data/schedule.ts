/** The timers of a simulated node. They are discarded when it crashes. */
import { NEVER, type Effect, type Millis } from '../../src/base/machine.js'
import { partitionPoint } from '../../src/base/binary-search.js'
import type { NodeEvent } from '../../src/cluster/node.js'

/** The effects of one step of a node. Timer callbacks append to them. */
export type NodeEffects = Effect<NodeEvent>[]
type Act = (step: NodeEffects, now: Millis) => void

interface Due {
  readonly at: Millis
  readonly act: Act
}

export class Schedule {
  /** Sorted in reverse firing order; bounded by the operations in flight. */
  private readonly waiting: Due[] = []
  /** The time at which the next timer fires. */
  next: Millis = NEVER

  /** @returns a function that cancels the timer */
  add(time: Millis, act: Act): () => void {
    const { waiting } = this
    const due = { at: time, act }
    const place = partitionPoint(waiting, (other) => other.at > time)
    waiting.splice(place, 0, due)
    this.next = Math.min(this.next, time)
    return () => this.remove(due)
  }

  /**
   * Removes the timers that are due.
   * @returns their callbacks, earliest first
   */
  take(now: Millis): Act[] {
    if (now < this.next) return []
    const { waiting } = this
    const left = waiting.findLastIndex((due) => due.at > now) + 1
    const due = waiting.splice(left)
    this.next = waiting.at(-1)?.at ?? NEVER
    return due.reverse().map(({ act }) => act)
  }

  private remove(due: Due): void {
    const { waiting } = this
    const place = waiting.lastIndexOf(due)
    if (place >= 0) waiting.splice(place, 1)
    this.next = waiting.at(-1)?.at ?? NEVER
  }
}
