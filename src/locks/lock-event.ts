/**
 * The commands with which a node's host uses locks, and the events that the node emits in response.
 *
 * The kinds and field names are part of the public API, so they cannot be renamed. A `claim` is the
 * ID of a request for a lock, and a `query` is the ID of any other request. A `token` is a fencing
 * token.
 */
import {
  roundedVarint,
  truncatedList,
  nullable,
  struct,
  varint,
  type Infer,
} from '../base/wire/codec.ts'
import type { Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import { hostId } from '../cluster/record/fields.ts'
import { Holder, MAX_LOCK_LIST_ITEMS, lockName, LockValue } from './lock.ts'

export interface AcquireRequest {
  /** The request ID, chosen by the host and unique within the lifetime of a node. */
  readonly claim: number
  /** 1 to `MAX_LOCK_NAME_BYTES` bytes without control characters. */
  readonly name: string
  /** A description of the requester, for display; at most `MAX_LOCK_NOTE_BYTES` bytes. */
  readonly note: string
  /** Whether the caller gives up at its first `lock.waiting`. */
  readonly isTry?: boolean | undefined
}

/** Operations on a value register. The resulting event carries the same `query` ID. */
export type ValueCommand =
  /**
   * Reads a register. With `waits`, this is a long poll that returns once the token differs from
   * `seen`, or after a few seconds.
   */
  | {
      readonly kind: 'lock.read'
      readonly query: number
      /** Begins with `VALUE_REGISTER_PREFIX`. */
      readonly name: string
      /** The token of the version that the caller already has, or 0 if it has none. */
      readonly seen: number
      readonly waits: boolean
    }
  /**
   * Compare-and-set: replaces the value if its current token is `after`, and otherwise does
   * nothing.
   */
  | {
      readonly kind: 'lock.write'
      readonly query: number
      readonly name: string
      readonly after: number
      readonly text: string
    }

export type LockCommand =
  | ValueCommand
  /** Requests for the same name are queued in the order given. */
  | { readonly kind: 'lock.acquire'; readonly claims: readonly AcquireRequest[] }
  /** Cancels requests by ID, and releases the locks of those that were granted. */
  | { readonly kind: 'lock.release'; readonly claims: readonly number[] }
  /** Lists up to `most` held locks whose names sort after `after` and begin with `prefix`. */
  | {
      readonly kind: 'lock.list'
      readonly query: number
      readonly after: string
      readonly prefix: string
      readonly most: number
    }
  /** Fetches each voter's state of one lock. */
  | { readonly kind: 'lock.look'; readonly query: number; readonly name: string }
  /** The agent's clock may have missed this much time. Its own lease ends that much earlier. */
  | { readonly kind: 'lock.shorten'; readonly by: Millis }
  /** The agent is shutting down: its locks are released at once, and it requests no more. */
  | { readonly kind: 'lock.end' }

/** A held lock in a listing. `waiting` is the number of agents that wait for it. */
export const ListedLock = struct({
  name: lockName,
  token: varint,
  holder: Holder,
  waiting: varint,
})
export type ListedLock = Infer<typeof ListedLock>

export const VoterLockReport = struct({
  voter: hostId,
  value: LockValue,
  /**
   * Milliseconds since the voter last received a renewal from the holder, or null if the lock is
   * free.
   */
  silence: nullable(roundedVarint),
  /** The first waiting agents, in order of arrival. */
  waiting: truncatedList(hostId, MAX_LOCK_LIST_ITEMS),
})
export type VoterLockReport = Infer<typeof VoterLockReport>

/**
 * Why a request is waiting. `held`: another caller holds the lock. `majority`: too few voters
 * respond. `ring`: there are no lock voters yet, because the cluster has no ring or has not
 * chosen any.
 */
export type AcquireWaitReason = 'held' | 'majority' | 'ring'

export type LockEvent =
  | {
      readonly kind: 'lock.granted'
      readonly claim: number
      readonly name: string
      readonly token: number
    }
  /**
   * The lock is not granted yet. Emitted again when the reason changes. A change of holder is
   * reported only to callers near the front of the queue.
   */
  | {
      readonly kind: 'lock.waiting'
      readonly claim: number
      readonly name: string
      readonly why: AcquireWaitReason
      readonly value: LockValue | null
    }
  /** A majority of the voters has accepted the release. */
  | { readonly kind: 'lock.released'; readonly claim: number }
  /**
   * The session has ended, so work protected by the lock must stop now. `silence`: the lease
   * expired. `anew`: the lock state was reset, or the agent stopped or rejoined.
   */
  | {
      readonly kind: 'lock.lost'
      readonly claim: number
      readonly name: string
      readonly token: number
      readonly why: 'silence' | 'anew'
    }
  /** The response to 'lock.list'. */
  | {
      readonly kind: 'lock.listed'
      readonly query: number
      readonly locks: readonly ListedLock[]
      /** The cursor (`after`) for the next page, or null on the last page. */
      readonly next: string | null
    }
  /** The response to 'lock.look'. */
  | {
      readonly kind: 'lock.seen'
      readonly query: number
      readonly name: string
      /** The value that a majority may agree on. Individual voters may have an outdated one. */
      readonly value: LockValue
      /** Each voter's report of the lock. */
      readonly sights: readonly VoterLockReport[]
      readonly voters: readonly HostId[]
    }
  /** The current value of a register, in response to 'lock.read' or 'lock.write'. */
  | {
      readonly kind: 'lock.text'
      readonly query: number
      readonly name: string
      /** Whether the requested write was applied. Later writes may have replaced it. */
      readonly made: boolean
      readonly token: number
      /** Null if the caller already has the current value. */
      readonly text: string | null
    }
  /** This node's disk is stale, so it has stopped voting on locks. */
  | { readonly kind: 'lock.muted' }
  /**
   * This voter started with empty registers, and grants nothing for a grace period of `left` ms. 0
   * means that the period has ended.
   */
  | { readonly kind: 'lock.resting'; readonly left: Millis }
  /** Too few voters responded to a query. */
  | { readonly kind: 'lock.unanswered'; readonly query: number; readonly why: AcquireWaitReason }

export function isLockCommand(command: { readonly kind: string }): command is LockCommand {
  return command.kind.startsWith('lock.')
}

export function isValueCommand(command: LockCommand): command is ValueCommand {
  return command.kind === 'lock.read' || command.kind === 'lock.write'
}

export function isLockEvent(event: { readonly kind: string }): event is LockEvent {
  return event.kind.startsWith('lock.')
}
