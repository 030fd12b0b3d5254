/** Moves ranges in stages. Each stage is an epoch, and a barrier guards the step to the next. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { ringAt, ringIn, announcersOf, stageOf, type Proposer, type Ring } from '../given/agreed.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { stages } from './stages.ts'

// ANCHOR: step
/** Returns the first stage of a move to `next`, or undefined if no move may start now. */
export function beginMove(ring: Ring, next: Ring): Ring | undefined {
  if (ring.stage === 'settled') return { ...next, old: ring.members, stage: 1 }
  // The old replicas still serve reads and have every write, so the move can be restarted.
  return stageOf(ring, stages).copies ? { ...next, old: ring.old, stage: 1 } : undefined
}

/** Returns the ring of the next stage, or undefined while the barrier is not satisfied. */
export function nextStage(ring: Ring, done: ReadonlySet<Address>): Ring | undefined {
  if (ring.stage === 'settled') return undefined
  const { copies } = stageOf(ring, stages)
  const missing = (copies ? ring.members : ring.old).filter(({ name }) => !done.has(name))
  if (missing.length > (copies ? 0 : 1)) return undefined
  const next = { ...ring, epoch: ring.epoch + 1, stage: ring.stage + 1 }
  return next.stage < stages.length - 1 ? next : { ...next, old: [], stage: 'settled' }
}
// ANCHOR_END: step

// ANCHOR: moving
export class Moving extends Part {
  private readonly random: Random
  protected readonly ballot: Proposer
  protected ring: Ring
  /** The last epoch for which this node has finished streaming. */
  private copied = 0
  /** The nodes that have completed the current stage. Only announcers receive these reports. */
  private readonly done = new Set<Address>()

  constructor(start: Start, ballot: Proposer) {
    super()
    this.random = start.random
    this.ballot = ballot
    this.ring = ringAt(start)
    this.wakeAt = start.now
  }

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

  override command([, epoch]: readonly string[]): void {
    this.copied = Number(epoch)
  }

  override due(now: Millis): void {
    const { ring } = this
    this.wakeAt = NEVER
    if (ring.stage === 'settled') return
    this.wakeAt = now + this.random.between(300, 900)
    if (this.hasCompletedStage())
      for (const to of announcersOf(ring)) this.send(to, 'done', ring.epoch)
    const next = nextStage(ring, this.done)
    if (next !== undefined) this.ballot.propose(next, now)
  }

  override receive(from: Address, [, epoch]: readonly string[], now: Millis): void {
    if (Number(epoch) === this.ring.epoch) this.done.add(from)
    if (Number(epoch) < this.ring.epoch) this.pass('ballot', ['show', from], now)
  }

  protected hasCompletedStage(): boolean {
    return !stageOf(this.ring, stages).copies || this.copied === this.ring.epoch
  }
}
// ANCHOR_END: moving
