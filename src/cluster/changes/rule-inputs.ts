/** Types and helpers shared by the automatic rules in `rules.ts` and `join-rule.ts`. */
import type { Millis } from '../../base/machine.js'
import {
  createChangeRequest,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../change-request.js'
import type { Peers } from '../peers.js'
import type { BlockedChange } from '../plan/plan.js'
import type { EncodedRecord } from '../record/record-codec.js'
import type { RingRecord } from '../record/record.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { LocalAcks } from './acks.js'
import { isSameChange } from './request-predicates.js'
import type { ChangeRequests } from './requests.js'

export interface RuleDeps {
  readonly outbox: RingOutbox
  readonly peers: Peers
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

/** Returns the pending request for this change by this author, or creates a new one. */
export function findOrCreateRequest(
  requests: ChangeRequests,
  change: RingChange,
  { record, now }: RuleContext,
  author = NO_AUTHOR,
  timestamp = 0,
): ChangeRequest {
  const all = [...requests.localPending, ...requests.refreshPending(record, now)]
  const isMatch = (each: ChangeRequest): boolean =>
    each.author === author && isSameChange(each.wish, change)
  return all.find(isMatch) ?? createChangeRequest(author, record.epoch, timestamp, change)
}
