/** Moves ranges in stages. Each stage is an epoch, and a barrier guards the step to the next. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { ringAt, ringIn, type Proposer, type Ring } from '../given/agreed.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'

// ANCHOR: step
/** Returns the first stage of a move to `next`, or undefined if no move may start now. */
export function beginMove(_ring: Ring, _next: Ring): Ring | undefined {
  // 1. Start a move from a settled ring.
  // 2. Restart a move that is still streaming.
  return undefined
}

/** Returns the ring of the next stage, or undefined while the barrier is not satisfied. */
export function nextStage(_ring: Ring, _done: ReadonlySet<Address>): Ring | undefined {
  // 3. Find the nodes that the barrier still waits for.
  // 4. Advance the epoch and the stage.
  return undefined
}
// ANCHOR_END: step

// ANCHOR: moving
export class Moving extends Part {
  protected readonly random: Random
  protected readonly ballot: Proposer
  protected ring: Ring
  /** The last epoch for which this node has finished streaming. */
  protected copied = 0
  /** The nodes that have completed the current stage. */
  protected readonly done = new Set<Address>()

  constructor(start: Start, ballot: Proposer) {
    super()
    this.random = start.random
    this.ballot = ballot
    this.ring = ringAt(start)
    this.wakeAt = start.now
  }

  /** Receives the target ring from `Joining`, and proposes the first stage of the move to it. */
  propose(next: Ring, now: Millis): void {
    const first = beginMove(this.ring, next)
    if (first !== undefined) this.ballot.propose(first, now)
  }

  override noticed(event: NodeEvent): void {
    const ring = ringIn(event)
    if (ring === undefined) return
    this.ring = ring
    this.done.clear()
    this.wakeAt = 0
  }

  /** `copied EPOCH`: the module of chapter 26 has finished streaming. */
  override command([, epoch]: readonly string[]): void {
    this.copied = Number(epoch)
  }

  override due(now: Millis): void {
    this.wakeAt = NEVER
    if (this.ring.stage === 'settled') return
    this.wakeAt = now + this.random.between(300, 900)
    // 5. If this node has completed the stage, report that to the announcers.
    // 7. Propose the next stage if the barrier is satisfied.
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 6. As an announcer: record which nodes have completed the stage.
  }
}
// ANCHOR_END: moving
