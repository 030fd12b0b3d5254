/** The state of a proposer's attempt to acquire or release one lock. */
import { assert } from '../base/assert.ts'
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority } from '../cluster/record/record.ts'
import type { HolderCheck } from './holder-check.ts'
import type { LockReply } from './lock-message.ts'
import type { LockValue, SessionId } from './lock.ts'

export type PrepareReply = Extract<LockReply, { readonly kind: 'promise' }>

export type RemoteGrant = LockValue & { readonly holder: NonNullable<LockValue['holder']> }

type AttemptGoal =
  | { readonly kind: 'acquire' }
  /** Releases the grant with this token, along with all earlier grants of this agent. */
  | { readonly kind: 'release'; readonly token: number }

type AttemptPhase =
  /** The next ballot starts at `retryAt`. */
  | 'scheduled'
  | 'prepare'
  | 'accept'
  /**
   * Waiting for another agent's grant to end or, in a release that has found nothing to release,
   * for more replies.
   */
  | 'wait'
  /** The agent has no valid session to hold the lock under. */
  | 'paused'

/** A sequence of ballots on one register, retried until one succeeds. */
export interface Attempt {
  readonly name: string
  readonly goal: AttemptGoal
  /** The caller's note, if the attempt acquires the lock. */
  note: string
  /**
   * Whether a ballot was restarted to change the note. That is done only once, because callers may
   * cancel faster than disks write.
   */
  hasRestartedForNote: boolean
  phase: AttemptPhase
  /** The latest ballot. */
  ballot: number
  /**
   * Whether the lock is known to be free, so that voters must promise even if they still see a
   * holder.
   */
  force: boolean
  /**
   * Replies to `prepare`, at most one per voter. The next two sets hold the replies to `accept`.
   */
  readonly prepareReplies: Map<HostId, PrepareReply>
  readonly accepted: Set<HostId>
  readonly nacked: Set<HostId>
  /** The grant of another agent that this attempt is waiting on. */
  blockingGrant: RemoteGrant | null
  holderCheck: HolderCheck | null
  proposed: LockValue | null
  /** A lease that a majority of the current acceptors had revoked before this ballot began. */
  revoked: SessionId | null
  /** Consecutive failed ballots. */
  failures: number
  /** Consecutive ballots to which too few voters replied. */
  consecutiveTimeouts: number
  /** All ballots of this attempt that timed out in the current configuration. */
  totalTimeouts: number
  retryAt: Millis
}

export function createAttempt(name: string, goal: AttemptGoal, note: string): Attempt {
  return {
    name,
    goal,
    note,
    hasRestartedForNote: false,
    phase: 'scheduled',
    ballot: 0,
    force: false,
    prepareReplies: new Map(),
    accepted: new Set(),
    nacked: new Set(),
    blockingGrant: null,
    holderCheck: null,
    proposed: null,
    revoked: null,
    failures: 0,
    consecutiveTimeouts: 0,
    totalTimeouts: 0,
    retryAt: NEVER,
  }
}

/** Suspends an attempt until the agent has a valid session. */
export function pauseAttempt(attempt: Attempt): void {
  attempt.phase = 'paused'
  attempt.retryAt = NEVER
}

/** Returns the reply to `prepare` that has the highest accepted ballot. */
export function findLatestAccepted({ prepareReplies }: Attempt): PrepareReply {
  assert(prepareReplies.size > 0, 'a register is read from at least one reply')
  return [...prepareReplies.values()].reduce((best, each) =>
    each.acceptedBallot > best.acceptedBallot ? each : best,
  )
}

export function countReplies(
  { prepareReplies }: Attempt,
  matches: (reply: PrepareReply) => boolean,
): number {
  return [...prepareReplies.values()].filter(matches).length
}

/** Counts the voters that report the grant with this token, and have revoked its session. */
export function countRevocations(attempt: Attempt, token: number): number {
  return countReplies(attempt, (reply) => reply.isHolderRevoked && reply.value.token === token)
}

/**
 * Whether replies beyond the first majority can change the result: the latest value is not on a
 * majority, and some voter has not replied. Voters may have missed the releases of different
 * grants, and the waiter and the agent asked to release must then settle on the same grant.
 */
export function mayLearnMore(attempt: Attempt, voterCount: number): boolean {
  const { acceptedBallot } = findLatestAccepted(attempt)
  const agreeing = countReplies(attempt, (reply) => reply.acceptedBallot === acceptedBallot)
  return agreeing < majority(voterCount) && attempt.prepareReplies.size < voterCount
}
