/** What the automatic rules of `rules.ts` and `join-rule.ts` work with. */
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

/** What the rules go by, beside what gossip says. */
export interface Sight {
  readonly current: EncodedRecord
  readonly record: RingRecord
  readonly own: Own
  /** Whether the disk works and is no old copy, so that this node could be a voter. */
  readonly votes: boolean
  /** Whether the disk is an old copy, and has the newest record by now: an earlier one may not know that this node has joined. */
  readonly isOldCopy: boolean
  readonly blocked: readonly Blocked[]
  /** Whether another ring has the name of this cluster. */
  readonly isBeside: boolean
  readonly now: Millis
}

/** The request for a change, as it is pending or as it would be made now. */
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
