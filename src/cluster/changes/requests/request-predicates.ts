/**
 * Pure predicates on change requests: their status in a record, and how they relate.
 *
 * A record's `settled` lists its recent
 * decisions, back to the epoch `horizon`.
 */
import { memoize } from '../../../base/collections/cache.ts'
import {
  createChangeRequest,
  getRemovedHosts,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import { findMoveParts, listMoveParts } from '../../record/batch.ts'
import { findBannedNode, type RingRecord } from '../../record/record.ts'
import { isCancelled, isVoterRollback } from './cancel-requests.ts'

/**
 * Whether a request is decided, cancelled, older than the record's `horizon`, an orphaned removal,
 * or a cancellation with nothing left to cancel.
 */
export function isFinished(request: ChangeRequest, record: RingRecord): boolean {
  const { base, change } = request
  if (base < record.horizon || isDecided(request, record) || isCancelled(request, record))
    return true
  if (isOrphanedRemoval(request, record)) return true
  // The target of the cancellation was decided and has no movement in progress.
  return (
    change.kind === 'cancel' &&
    record.settled.some(({ id }) => id === change.move) &&
    findMoveParts(record, change.move).length === 0
  )
}

/**
 * Whether the agent that accepted a removal has since been decommissioned. Only that agent would have
 * withdrawn the request if its target returned.
 */
export function isOrphanedRemoval(
  { author, base, change }: ChangeRequest,
  record: RingRecord,
): boolean {
  const ban = getRemovedHosts(change).length > 0 ? findBannedNode(record, author) : undefined
  return ban?.as === 'left' && base < ban.epoch
}

/**
 * Whether the record lists the request as decided. Decisions older than its `horizon` are no longer
 * listed.
 */
export function isDecided(request: ChangeRequest, record: RingRecord): boolean {
  return getDecidedIds(record).has(request.id)
}

/** Cached, because each gossiped request is looked up whenever any of them changes. */
const getDecidedIds = memoize(
  (record: RingRecord): ReadonlySet<string> =>
    new Set([...record.settled, ...listMoveParts(record)].map(({ id }) => id)),
)

export function wasApplied(id: string, { settled }: RingRecord): boolean {
  return settled.some((each) => each.id === id && each.outcome === 'done')
}

export function containsRequest(
  all: readonly { readonly id: string }[],
  { id }: ChangeRequest,
): boolean {
  return all.some((each) => each.id === id)
}

export function isSameChange(a: RingChange, b: RingChange): boolean {
  return a.kind === b.kind && hashChange(a) === hashChange(b)
}

/** Cached, because the rules compare their changes with the pending ones at each evaluation. */
const hashChange = memoize((change: RingChange) => createChangeRequest(NO_AUTHOR, 0, 0, change).id)

/** Whether two changes concern the same setting, keyspace or weight. */
export function hasSameSubject(a: RingChange, b: RingChange): boolean {
  if (a.kind === 'reweight' && b.kind === 'reweight') return a.hostId === b.hostId
  const isAlike = (a.kind === 'configure') === (b.kind === 'configure')
  return isAlike && 'name' in a && 'name' in b && a.name === b.name
}

/**
 * Whether the change `later` assigns the same setting, weight or keyspace's replication as the
 * earlier change.
 */
export function isOverwrittenBy(change: RingChange, later: RingChange): boolean {
  const isValue = ['configure', 'alter', 'reweight'].includes(change.kind)
  return isValue && change.kind === later.kind && hasSameSubject(change, later)
}

/**
 * Whether a request was created by an automatic rule (`rules/rules.ts`), which repeats it if it
 * is still needed.
 */
export function isAutomatic({ id, author, stamp: timestamp, change }: ChangeRequest): boolean {
  switch (change.kind) {
    case 'join':
      return change.who.hostId === author
    case 'replace':
      return change.by.hostId === author
    case 'cancel':
      return isVoterRollback(id, change.move)
    case 'understand':
      return true
    case 'remove':
      // A voter removes dead ephemeral members under its own host ID. Unlike an operator's request,
      // that one has no timestamp.
      return author === NO_AUTHOR || timestamp === 0
    default:
      return author === NO_AUTHOR
  }
}
