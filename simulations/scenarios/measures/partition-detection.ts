/**
 * Times the detection of a partition. A node of the largest side has detected it once it has marked
 * down every node of the other sides.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Fault } from '../../engine/fault.ts'
import { PropagationTracker } from './propagation.ts'

export type Partition = Extract<Fault, { kind: 'partition' }>

export class PartitionDetection {
  readonly tracker: PropagationTracker
  private readonly healsAt: Millis
  /** The cut-off nodes that each observer still considers up; bounded by the pairs of nodes. */
  private readonly unnoticed = new Map<string, Set<string>>()

  /** @param running the names of the running nodes */
  constructor(
    { sides, span }: Partition,
    running: readonly string[],
    considersUp: (observer: string, member: string) => boolean,
    now: Millis,
  ) {
    const observers = findLargestSide(sides, running)
    const cutOff = running.filter((name) => !observers.has(name))
    for (const observer of observers) {
      const members = cutOff.filter((member) => considersUp(observer, member))
      if (members.length > 0) this.unnoticed.set(observer, new Set(members))
    }
    const audience = [...this.unnoticed.keys()]
    this.tracker = new PropagationTracker('partition', cutOff[0] ?? '', now, audience)
    this.healsAt = now + span
  }

  /** Records that `observer` marked `member` down. */
  recordDown(observer: string, member: string, now: Millis): void {
    this.endIfHealed(now)
    const members = this.unnoticed.get(observer)
    if (members?.delete(member) === true && members.size === 0)
      this.tracker.recordReceipt(observer, now, undefined)
  }

  /** The nodes that have not detected the partition when it heals count as never reached. */
  endIfHealed(now: Millis): void {
    if (now <= this.healsAt) return
    this.tracker.supersede()
    this.unnoticed.clear()
  }
}

/** Among equal sides, the unlisted nodes come first. */
function findLargestSide(sides: Partition['sides'], running: readonly string[]): Set<string> {
  const listed = new Set(sides.flat())
  const isRunning = new Set(running)
  const candidates = [
    running.filter((name) => !listed.has(name)),
    ...sides.map((side) => side.filter((name) => isRunning.has(name))),
  ]
  return new Set(candidates.reduce((best, side) => (side.length > best.length ? side : best)))
}
