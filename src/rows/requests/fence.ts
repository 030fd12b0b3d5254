/**
 * The fence: a replica refuses a request whose coordinator chose the replicas by an outdated ring
 * record. Otherwise coordinators with the old replicas and coordinators with the new ones could
 * both gather quorums that do not overlap.
 *
 * A request is outdated if its range has changed since the epoch that it carries. A change
 * elsewhere on the ring refuses nothing, so it holds up no client. There is no grace for the epoch
 * just before: test/cluster/model.test.ts shows how that would lose writes.
 */
import type { HostId } from '../../gossip/identity.js'
import { bannedIn, type RingRecord } from '../../cluster/record/record.js'
import {
  keeps,
  placesOf,
  samePlaces,
  type Places,
  type RowPlace,
} from '../../cluster/plan/places.js'
import { rowPlace } from '../row.js'
import { keyOf, type Request } from './request.js'

export type Ruling =
  | { readonly kind: 'serve' }
  /** The range has changed since the epoch of the request; `epoch` is that of this replica. */
  | { readonly kind: 'stale'; readonly epoch: number }
  /** The request goes by a newer record, which this replica must fetch before it can judge. */
  | { readonly kind: 'behind' }
  | { readonly kind: 'refuse'; readonly why: string }

// ANCHOR: fence
/**
 * @param self the replica that is asked
 * @param history the records that the replica holds, the newest last, without a gap
 */
export function rule(request: Request, self: HostId, history: readonly RingRecord[]): Ruling {
  // A node at the address of a former one would else answer for both, and count twice in a quorum.
  if (request.to !== self)
    return { kind: 'refuse', why: `the request is addressed to another node (${request.to})` }
  const newest = history.at(-1)
  if (newest === undefined || request.epoch > newest.epoch) return { kind: 'behind' }
  const banned = bannedIn(newest, request.by)
  if (banned !== undefined)
    return { kind: 'refuse', why: `the coordinator is no longer a member (${banned.as})` }
  // The question names no row, so any newer record may have changed its replicas.
  if (request.ask.kind === 'moment')
    return request.epoch < newest.epoch ? { kind: 'stale', epoch: newest.epoch } : { kind: 'serve' }
  const place = rowPlace(keyOf(request.ask))
  if (place === undefined) return { kind: 'refuse', why: 'the row key is malformed' }
  if (changedSince(history, place, request.epoch)) return { kind: 'stale', epoch: newest.epoch }
  return isAsked(request, placesOf(newest, place), self)
    ? { kind: 'serve' }
    : { kind: 'refuse', why: `this node is not a replica of the key at epoch ${newest.epoch}` }
}
// ANCHOR_END: fence

/**
 * Whether the replicas of a token, or which of them are read from, have changed since an epoch. A
 * history that does not reach back to that epoch counts as a change.
 */
export function changedSince(
  history: readonly RingRecord[],
  place: RowPlace,
  epoch: number,
): boolean {
  const last = history.findLastIndex((record) => record.epoch <= epoch)
  const then = history[last]
  if (then === undefined) return true
  const hasMoved = (later: RingRecord): boolean =>
    !samePlaces(placesOf(later, place), placesOf(then, place))
  return history.slice(last + 1).some(hasMoved)
}

/** Whether a coordinator that goes by the newest record would ask this replica too. */
function isAsked({ ask }: Request, places: Places | undefined, self: HostId): boolean {
  if (places === undefined) return false
  if (ask.kind === 'read') return keeps(places.reads, self)
  return places.writes.some((copies) => keeps(copies, self))
}
