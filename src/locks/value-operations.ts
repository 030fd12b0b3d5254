/** The state of an agent's pending reads and writes of value registers. */
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockReply, LockBodyByKind } from './lock-message.ts'
import type { LockValue } from './lock.ts'
import { MAX_TRACKED_WRITERS, FREE_LOCK, isSameId, type RegisterChange } from './lock.ts'

type ReplyByKind<Kind extends LockReply['kind']> = Extract<LockReply, { readonly kind: Kind }>

export interface PendingRead {
  readonly query: number
  /**
   * The ID sent to the voters. It differs from `query` because one query may cause two reads with
   * different known tokens, and a reply to the first would be wrong for the second.
   */
  readonly requestId: number
  readonly name: string
  /** The token of the version that the caller already has. */
  readonly knownToken: number
  readonly beganAt: Millis
  /** Until this time, voters reply only if they have a newer version. */
  longPollEnd: Millis
  /**
   * The ballot of the reply that ended the long poll. A result from an earlier ballot is outdated.
   */
  minBallot: number
  /** Whether a voter has ended the long poll by reporting a newer version. */
  wasWoken: boolean
  /** At most one per voter. */
  readonly replies: Map<HostId, LockBodyByKind<'readResult'>>
  rereads: number
  /** Number of times that too few voters replied in time. */
  timeouts: number
  /** When the read fails for lack of replies. */
  deadline: Millis
  retryAt: Millis
}

export interface PendingWrite {
  readonly query: number
  readonly name: string
  /**
   * The token of the version to replace. Null if the ballot only makes the voters agree on the
   * current value.
   */
  readonly after: number | null
  readonly text: string
  readonly change: RegisterChange
  phase: 'queued' | 'prepare' | 'accept'
  ballot: number
  /**
   * Whether it is this agent's turn, so that voters must promise even if another writer is ahead in
   * their queue.
   */
  force: boolean
  /** Whether the proposed value includes this write. */
  isApplied: boolean
  proposed: LockValue
  proposedAt: Millis
  /**
   * Set once the write has been proposed and so may have succeeded unnoticed: the write IDs listed
   * by the version that it replaces, newest first.
   */
  priorChanges: readonly RegisterChange[] | undefined
  /** The last ballot that proposed this write, or 0 if none has. */
  lastProposedBallot: number
  /** At most one reply per voter, as in the next two collections. */
  readonly prepareReplies: Map<HostId, ReplyByKind<'promise'>>
  readonly accepted: Map<HostId, ReplyByKind<'accepted'>>
  /** Voters that sent a nack, because another agent has the turn or a higher ballot. */
  readonly nacked: Set<HostId>
  failures: number
  readonly deadline: Millis
  retryAt: Millis
}

export type ReadOptions = Pick<
  PendingRead,
  'query' | 'name' | 'knownToken' | 'minBallot' | 'longPollEnd'
>
export type WriteOptions = Pick<PendingWrite, 'query' | 'name' | 'after' | 'text'>

export function createRead(
  options: ReadOptions,
  requestId: number,
  deadline: Millis,
  now: Millis,
): PendingRead {
  return {
    ...options,
    requestId,
    beganAt: now,
    wasWoken: false,
    replies: new Map(),
    rereads: 0,
    timeouts: 0,
    deadline,
    retryAt: now,
  }
}

export function createWrite(
  { query, name, after, text }: WriteOptions,
  change: RegisterChange,
  deadline: Millis,
): PendingWrite {
  return {
    query,
    name,
    after,
    text,
    change,
    phase: 'queued',
    ballot: 0,
    force: false,
    isApplied: false,
    proposed: FREE_LOCK,
    proposedAt: NEVER,
    priorChanges: undefined,
    lastProposedBallot: 0,
    prepareReplies: new Map(),
    accepted: new Map(),
    nacked: new Set(),
    failures: 0,
    deadline,
    retryAt: NEVER,
  }
}

/** Returns a reply whose value a quorum of the replying voters has accepted in the same ballot. */
export function findChosenReply(
  { replies, knownToken }: PendingRead,
  quorumSize: number,
): LockBodyByKind<'readResult'> | undefined {
  // A value with ballot 0 was inherited through state transfer and may not be chosen, so it does
  // not count.
  const decidedReplies = [...replies.values()].filter(
    ({ acceptedBallot, value }) => acceptedBallot > 0 || (value?.token ?? knownToken) === 0,
  )
  return decidedReplies.find(
    ({ acceptedBallot }) =>
      decidedReplies.filter((each) => each.acceptedBallot === acceptedBallot).length >= quorumSize,
  )
}

/**
 * Determines whether a write was applied, given the value chosen in `acceptedBallot`. The outcome
 * is 'undecided' while that value predates the proposal, because a voter may still have the
 * proposal and another agent may complete it.
 */
export function determineWriteOutcome(
  { change, priorChanges, lastProposedBallot }: PendingWrite,
  acceptedBallot: number,
  value: LockValue | null,
): 'applied' | 'undecided' | 'unknown' | 'not-applied' {
  const changes = value?.kept?.changes ?? []
  if (changes.some((each) => isSameId(each, change))) return 'applied'
  if (priorChanges === undefined) return 'not-applied'
  // After writes by `MAX_TRACKED_WRITERS` other agents, this write may have been applied and
  // evicted from the list. It cannot have been evicted while the list still has an older write.
  const hasOlderWrite = changes.some((each) =>
    priorChanges.some((earlier) => isSameId(each, earlier)),
  )
  if (!hasOlderWrite && changes.length === MAX_TRACKED_WRITERS) return 'unknown'
  // Voters do not persist an agreement on an empty register, so only another value rules the write
  // out.
  return acceptedBallot > lastProposedBallot && value !== null ? 'not-applied' : 'undecided'
}
