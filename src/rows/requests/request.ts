/** The requests of coordinators to replicas, and the answers. */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Moment } from '../hybrid-clock.js'
import type { Entry } from '../storage.js'
import type { FenceToken, Guard } from '../version.js'

/** What a replica is to do with a row. */
export type Ask =
  /**
   * To keep the newer of this version and its own.
   *
   * @param repairs a copy of what another replica holds, which no lock keeps out
   * @param follows the replica takes the write only where the lock whose token it shows guards the row already.
   *   Elsewhere it keeps the token, as of a `bid`
   */
  | {
      readonly kind: 'write'
      readonly entry: Entry
      readonly repairs?: true
      readonly follows?: true
    }
  /** To return its version. @param key the storage key, as `rowKey` makes it */
  | { readonly kind: 'read'; readonly key: Uint8Array }
  /** To refuse lower tokens of the lock from now on, and return its version. */
  | { readonly kind: 'bid'; readonly key: Uint8Array; readonly bid: FenceToken }
  /**
   * To say how late the stamps are that it has taken, of all rows.
   *
   * @param key the row for which the coordinator asks; replicas are not told
   */
  | { readonly kind: 'moment'; readonly key: Uint8Array }

/** An `Ask` with what the fence of the replica needs to judge it. */
export interface Request {
  /** The epoch of the record by which the coordinator chose the replicas. */
  readonly epoch: number
  /** The coordinator. */
  readonly by: HostId
  /** The replica that is meant: another node may live at its address by now. */
  readonly to: HostId
  readonly ask: Ask
}

/** The node beside the data plane is to fetch the record of this epoch, which `by` holds. */
export interface Behind {
  readonly kind: 'behind'
  readonly epoch: number
  readonly by: HostId
}

/** Many rows for one replica to write. The other fields are those of `Request`. */
export interface Batch extends Omit<Request, 'ask'> {
  readonly entries: readonly Entry[]
}

export interface BatchReply {
  /** As that of `Reply`. */
  readonly moment: Moment
  /** The places of the rows that the replica has not taken. */
  readonly refused: ReadonlySet<number>
}

/** What a replica answers to a request. */
export type Answer =
  /**
   * The write, or a newer version of the row, is on the disk.
   *
   * @param ahead the stamp of that newer version, if it is too far ahead for clocks to follow. It
   *   travels as the moment of the reply
   */
  | { readonly kind: 'written'; readonly ahead?: Moment }
  /** The stored version of the row; null: there is none, not even a tombstone. */
  | { readonly kind: 'row'; readonly value: Uint8Array | null }
  /**
   * STALE_RING: the range has changed since the epoch of the request; this replica is at `epoch`.
   */
  | { readonly kind: 'stale'; readonly epoch: number }
  | { readonly kind: 'refused'; readonly why: string }
  /** A lock guards the row; the client showed no token, a lower one, or that of another lock. */
  | { readonly kind: 'guarded'; readonly guard: Guard }
  /** The lock that the write was to follow does not guard the row yet: the replica refuses lower tokens from now on. */
  | { readonly kind: 'open' }
  /** No stamp that the replica has taken is later; LAST_MOMENT where it does not know. */
  | { readonly kind: 'moment'; readonly latest: Moment }
  /** The replica has promised to take no new write stamped up to then, and takes a later one. */
  | { readonly kind: 'late'; readonly upTo: Millis }
  /** A copy is refused: all replicas had deleted the row, and have dropped its tombstone since. */
  | { readonly kind: 'gone' }

/**
 * The reason with which a replica rejects a corrupt row. Coordinators of all versions compare this
 * exact text, so it is part of the wire format. `describeRejection` rewords it for users.
 */
export const DAMAGED = 'its copy of this row is damaged'

/** The reason for a replica's rejection, as users read it. */
export function describeRejection(why: string): string {
  return why === DAMAGED ? 'the row is corrupt on its disk' : why
}

/**
 * An answer with the latest stamp that the replica has seen, for the coordinator's clock to follow.
 */
export interface Reply {
  readonly answer: Answer
  readonly moment: Moment
}

/** The storage key of the row that is asked for. */
export function keyOf(ask: Ask): Uint8Array {
  return ask.kind === 'write' ? ask.entry.key : ask.key
}
