/** Types and helpers shared by the automatic rules in `rules.ts` and `join-rule.ts`. */
import type { Millis } from '../../base/machine.js'
import { intentOf, NOBODY_ASKED, type Intent, type RingChange } from '../intent.js'
import type { Peers } from '../peers.js'
import type { Blocked } from '../plan/plan.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import type { RingRecord } from '../record/record.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { Own } from './acks.js'
import { isSame, type Requests } from './requests.js'

export interface RuleParts {
  readonly outbox: RingOutbox
  readonly peers: Peers
  readonly requests: Requests
}

/** The local state that the rules evaluate, in addition to gossip. */
export interface Sight {
  readonly current: EncodedRecord
  readonly record: RingRecord
  readonly own: Own
  /** Whether the disk works and is not stale, so that this node could be a voter. */
  readonly votes: boolean
  /**
   * Whether the disk is stale. Set only once the node has the latest record, because an earlier
   * record may not show that it has joined.
   */
  readonly isOldCopy: boolean
  readonly blocked: readonly Blocked[]
  /** Whether another ring uses the same cluster name. */
  readonly isBeside: boolean
  readonly now: Millis
}

/** Returns the pending request for this change by this author, or creates a new one. */
export function requestFor(
  requests: Requests,
  wish: RingChange,
  { record, now }: Sight,
  author = NOBODY_ASKED,
  stamp = 0,
): Intent {
  const all = [...requests.mine, ...requests.pending(record, now)]
  const isIt = (each: Intent): boolean => each.author === author && isSame(each.wish, wish)
  return all.find(isIt) ?? intentOf(author, record.epoch, stamp, wish)
}
