/**
 * The requests that coordinators send to replicas, and their responses. Users of the library pass
 * these objects between their transport and the data plane, so kinds and field names are public
 * API.
 */
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { HlcTime } from '../hybrid-clock.ts'
import type { Entry } from '../../../../base/storage.ts'
import type { FenceToken, RowGuard } from '../version.ts'

/** How long a coordinator waits for a replica: as long as the longest client operation. */
export const REPLICA_TIMEOUT_MS: Millis = 30_000

/** The operation that a coordinator requests from a replica. */
export type ReplicaCommand =
  /**
   * Store this version unless the replica has a newer one.
   *
   * `repairs` marks a version copied from another replica, which bypasses row fences. With
   * `follows`, the replica stores the write only if the write's lock already guards the row;
   * otherwise it records only the fencing token, as for a `bid`.
   */
  | {
      readonly kind: 'write'
      readonly entry: Entry
      readonly repairs?: true
      readonly follows?: true
    }
  /** Return the stored version. `key` is the storage key, as built by `encodeRowKey`. */
  | { readonly kind: 'read'; readonly key: Uint8Array }
  /**
   * Present a fencing token: reject lower tokens of the lock from now on, and return the stored
   * version.
   */
  | { readonly kind: 'bid'; readonly key: Uint8Array; readonly bid: FenceToken }
  /**
   * Return the latest timestamp of any row in the store. `key` only selects the replicas, and is
   * not sent to them.
   */
  | { readonly kind: 'moment'; readonly key: Uint8Array }

/** A command, together with the fields that the replica's epoch fence checks. */
export interface ReplicaRowRequest {
  /** The epoch of the ring record from which the coordinator chose the replicas. */
  readonly epoch: number
  /** The coordinator. */
  readonly by: HostId
  /** The intended replica. Another node may have taken over its address. */
  readonly to: HostId
  /** What the replica is to do. */
  readonly ask: ReplicaCommand
}

/** How a request is to be sent. */
export interface ReplicaCallOptions {
  /**
   * The response does not count towards the consistency level, so no client should wait until the
   * request can be sent.
   */
  readonly isBackground?: boolean
  /** For a read: a version that the coordinator has, and that the replica need not send. */
  readonly knownVersion?: Uint8Array | undefined
}

/** Instructs the local node to fetch the ring record of this epoch from the node `by`. */
export interface FetchRecordEffect {
  readonly kind: 'behind'
  readonly epoch: number
  readonly by: HostId
}

/** A request for one row, or for several. */
export interface ReplicaRequest extends ReplicaRowRequest {
  /** For several rows: their plain writes, or their reads. `ask` is the first of them. */
  readonly batch?: readonly ReplicaCommand[] | undefined
}

/**
 * A replica's result for each row of a batch. For a read it is the stored version, or null if there
 * is none; for a write, null once it is stored. It is undefined if the row needs a request of its
 * own.
 */
export type BatchResults = readonly (Uint8Array | null | undefined)[]

/** A replica's response to a command. */
export type ReplicaResponse =
  /**
   * The write, or a newer version of the row, is durable. `ahead` is that newer version's
   * timestamp, if it is too far ahead for clocks to follow; it is sent in the reply's `moment`
   * field.
   */
  | { readonly kind: 'written'; readonly ahead?: HlcTime }
  /** The stored version of the row; null if there is none, not even a tombstone. */
  | { readonly kind: 'row'; readonly value: Uint8Array | null }
  /** STALE_RING: the range has changed since the request's epoch. `epoch` is this replica's. */
  | { readonly kind: 'stale'; readonly epoch: number }
  | { readonly kind: 'refused'; readonly why: string }
  /**
   * A lock guards the row, and the client presented no fencing token, a lower one, or another
   * lock's.
   */
  | { readonly kind: 'guarded'; readonly guard: RowGuard }
  /**
   * The write's lock does not guard the row yet. The replica recorded only the token, and rejects
   * lower ones from now on.
   */
  | { readonly kind: 'open' }
  /**
   * At least as late as every timestamp that the replica has stored; `MAX_HLC_TIME` if that is
   * unknown.
   */
  | { readonly kind: 'moment'; readonly latest: HlcTime }
  /**
   * The write is at or below the replica's write barrier, `upTo`. It can be retried with a later
   * timestamp.
   */
  | { readonly kind: 'late'; readonly upTo: Millis }
  /**
   * A repair is rejected because all replicas had deleted the row and have since purged its
   * tombstone.
   */
  | { readonly kind: 'gone' }

/**
 * The reason with which a replica rejects a corrupt row. Coordinators of all versions compare this
 * exact text, so it is part of the wire format. `describeRejection` rewords it for users.
 */
export const ROW_CORRUPT_REASON = 'its copy of this row is damaged'

/** The reason with which a replica rejects requests on a full disk. Coordinators compare this text. */
export const DISK_FULL_REASON = 'disk is full'

/** Whether a replica has no disk space. Unlike other rejections, this holds for each row of a batch. */
export function isDiskFullRejection(response: ReplicaResponse | undefined): boolean {
  return response?.kind === 'refused' && response.why === DISK_FULL_REASON
}

/** The reason for a replica's rejection, as users read it. */
export function describeRejection(reason: string): string {
  return reason === ROW_CORRUPT_REASON ? 'the row is corrupt on its disk' : reason
}

/** A response together with the replica's clock time, for the coordinator's clock to follow. */
export interface ReplicaReply {
  readonly answer: ReplicaResponse
  /** The replica's clock time. */
  readonly moment: HlcTime
  /**
   * Set by a transport that sent the request more than once. A rejection then does not prove that
   * the replica stored nothing.
   */
  readonly isRepeated?: true
}

/** The reply to a `ReplicaRequest`. */
export interface BatchReply extends ReplicaReply {
  /** Set if the replica has served a batch. `answer` then says only that it has. */
  readonly results?: BatchResults | undefined
}

/** Returns the response with which a replica reports that it has served a batch. */
export function createBatchResponse({ ask }: ReplicaRequest): ReplicaResponse {
  return ask.kind === 'write' ? { kind: 'written' } : { kind: 'row', value: null }
}

/** Returns the storage key of the row that a command refers to. */
export function getCommandKey(command: ReplicaCommand): Uint8Array {
  return command.kind === 'write' ? command.entry.key : command.key
}

/** Returns the rows that the commands write. */
export function listEntries(commands: readonly ReplicaCommand[]): Entry[] {
  return commands.filter((command) => command.kind === 'write').map(({ entry }) => entry)
}
