/** Types shared by the automatic rules in `rules.ts` and `join-rule.ts`. */
import type { RingDeps } from '../state/ring-deps.ts'
import type { Millis } from '../../../base/machine.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { RingRecord } from '../../record/record.ts'
import type { LocalAcks } from '../streaming/acks.ts'
import type { ChangeRequests } from '../requests/requests.ts'

export interface RuleDeps extends RingDeps {
  readonly requests: ChangeRequests
}

/** The local state that the rules evaluate, in addition to gossip. */
export interface RuleContext {
  readonly current: EncodedRecord
  readonly record: RingRecord
  readonly localAcks: LocalAcks
  /** Whether the disk works and is not stale, so that this node could be a voter. */
  readonly canVote: boolean
  /**
   * Whether the disk is stale. Set only once the node has the latest record, because an earlier
   * record may not show that it has joined.
   */
  readonly isDiskStale: boolean
  readonly blocked: readonly BlockedChange[]
  /** Whether another ring uses the same cluster name. */
  readonly hasForeignRing: boolean
  readonly now: Millis
}
