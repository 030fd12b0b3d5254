/** Changes the ring in stages. A stage begins once the nodes that it relies on have completed the last. */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Ring } from '../given/ring.js'
import { Joining, nextRing, type Wishes } from './joining.js'
import { stages } from '../solution/stages.js'

/** Returns the first stage of a move. A move may restart while reads still go to the old replicas. */
export function beginMove(ring: Ring, next: Ring): Ring {
  if (ring.stage === -1) return { ...next, old: ring.members, stage: 1 }
  return stages[ring.stage]?.copies === true ? { ...next, old: ring.old, stage: 1 } : ring
}

/** Returns the next ring, given the nodes that have completed the stage; undefined to keep waiting. */
export function nextStep(
  ring: Ring,
  requests: Wishes,
  done: ReadonlySet<Address>,
): Ring | undefined {
  const isStreaming = stages.at(ring.stage)?.copies === true
  const next = ring.stage === -1 || isStreaming ? nextRing(ring, requests) : undefined
  if (next !== undefined) return beginMove(ring, next)
  if (ring.stage === -1) return undefined
  const missing = (isStreaming ? ring.members : ring.old).filter(({ name }) => !done.has(name))
  if (missing.length > (isStreaming ? 0 : 1)) return undefined
  const isLast = ring.stage + 2 === stages.length
  return isLast ? { ...ring, old: [], stage: -1 } : { ...ring, stage: ring.stage + 1 }
}

export class Moving extends Joining {
  /** The epoch for which this node has streamed all rows. */
  private copied = -1
  /** The nodes that have completed this stage. Only the speakers receive their reports. */
  private readonly done = new Set<Address>()

  override command(words: readonly string[], now: Millis): void {
    if (words[0] === 'copied') this.copied = Number(words[1])
    else super.command(words, now)
  }

  override due(now: Millis): void {
    const { epoch } = this.ring
    const isDone = stages.at(this.plan.stage)?.copies !== true || this.copied === epoch
    if (this.plan.stage !== -1 && isDone)
      for (const speaker of new Set(this.speakers)) this.send(speaker, 'done', epoch)
    super.due(now)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [word, epoch] = words
    if (word === 'done' && Number(epoch) === this.ring.epoch) this.done.add(from)
    else super.receive(from, words, now)
  }

  protected override next(): Ring | undefined {
    return nextStep(this.plan, this.wishes, this.done)
  }

  protected override toward(next: Ring): Ring {
    return beginMove(this.plan, next)
  }

  protected override adopt(epoch: number, members: string): void {
    if (epoch > this.ring.epoch) this.done.clear()
    super.adopt(epoch, members)
  }
}
