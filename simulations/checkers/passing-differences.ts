/**
 * Under lasting loss, running members are suspected and refute for ever, so the end of a run
 * may fall into such an episode. A difference between tables is then no violation if it arose after
 * the last fault and shortly before the end. A wrong entry that a fault left behind, or that persists,
 * still is. Digests do not tell which entry differs, so any recent change excuses unequal ones.
 */
import type { Millis } from '../../src/base/machine.ts'
import { isGone } from '../../src/gossip/precedence.ts'
import { SELF, type MemberIndex, type ReadonlyMemberTable } from '../../src/gossip/table/members.ts'
import { findLastingLoss, getFaultPhaseEnd } from '../engine/scenario.ts'
import type { MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

/** One entry of one node's member table. */
interface TableEntry {
  readonly observer: string
  readonly table: ReadonlyMemberTable
  readonly index: MemberIndex
}

/** Up to this loss, only suspicions may arise, and no verdicts. The swarm's links lose no more. */
const MAX_LIGHT_LOSS = 0.05
/** A difference that is older should have been repaired, despite the loss. */
const MAX_PASSING_MS: Millis = 15_000

export class PassingDifferences {
  private readonly context: CheckContext
  /** Earlier changes are not recorded; Infinity if the scenario has no lasting loss. */
  private readonly recordsAfter: Millis
  private readonly isLossHeavy: boolean
  /** When an entry last ceased to be `alive`, by observer and member; bounded by their pairs. */
  private readonly suspectedAt = new Map<string, Millis>()
  /** When a node replaced a version of its metadata, by node and version; bounded by the run. */
  private readonly supersededAt = new Map<string, Millis>()
  private lastChangeAt: Millis | undefined

  constructor(context: CheckContext) {
    const { scenario } = context
    this.context = context
    const loss = findLastingLoss(scenario)
    this.recordsAfter = loss > 0 ? getFaultPhaseEnd(scenario) : Infinity
    this.isLossHeavy = loss > MAX_LIGHT_LOSS
  }

  record({ host, change: { row, before, after }, now }: MemberChange): void {
    if (now <= this.recordsAfter || before === null || after === null) return
    if (!this.isLossHeavy && after.state !== 'suspect') return
    this.lastChangeAt = now
    if (row === SELF && after.version !== before.version)
      this.supersededAt.set(`${before.identity.tag} ${before.version}`, now)
    if (before.state === 'alive' && after.state !== 'alive')
      this.suspectedAt.set(`${host.name} ${after.identity.tag}`, now)
  }

  /**
   * Whether all that is wrong with an entry for a running member is recent.
   * @param ownTable the table of that member
   */
  excusesEntry(
    { observer, table, index }: TableEntry,
    ownTable: ReadonlyMemberTable,
    now: Millis,
  ): boolean {
    const { tag } = table.identity(index)
    const state = table.state(index)
    const version = table.metadataVersion(index)
    if (isGone(state) || tag !== ownTable.identity(SELF).tag) return false
    if (state === 'down' && !this.isLossHeavy) return false
    const wrongSince = [
      ...(state === 'alive' ? [] : [this.suspectedAt.get(`${observer} ${tag}`)]),
      ...(version === ownTable.metadataVersion(SELF)
        ? []
        : [this.supersededAt.get(`${tag} ${version}`)]),
    ]
    return (
      wrongSince.length > 0 &&
      wrongSince.every((since) => isRecent(since, now)) &&
      this.context.exemptions.allow('passing difference under lasting loss')
    )
  }

  /** Whether correct tables may differ, because a refutation may still be spreading. */
  excusesDigests(now: Millis): boolean {
    return (
      isRecent(this.lastChangeAt, now) &&
      this.context.exemptions.allow('passing difference under lasting loss')
    )
  }
}

function isRecent(time: Millis | undefined, now: Millis): boolean {
  return time !== undefined && now - time <= MAX_PASSING_MS
}
