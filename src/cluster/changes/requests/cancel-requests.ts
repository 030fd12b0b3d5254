/**
 * The five requests that are encoded as a change of kind `cancel`.
 *
 * | name         | made by     | effect                                              |
 * | ------------ | ----------- | --------------------------------------------------- |
 * | abort        | an operator | rolls back a movement for good                      |
 * | cancellation | any agent   | ends a request that no record has decided yet       |
 * | rollback     | the voters  | rolls back a movement, whose request is resubmitted |
 * | postponement | the voters  | a rollback without a ban: see `plan/join-retry.ts`  |
 * | exemption    | an operator | keeps autoReplace from removing a down node         |
 *
 * A record's `settled` lists its recent
 * decisions, back to the epoch `horizon`.
 */
import { memoize } from '../../../base/collections/cache.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  ANY_EPOCH,
  createChangeRequest,
  NO_AUTHOR,
  type ChangeRequest,
} from '../../change-request.ts'
import { createVoterPostponement } from '../../plan/join-retry.ts'
import type { RingRecord } from '../../record/record.ts'

// ---- Abort ----

/** Creates an operator's request to roll back a movement for good. */
export function createMoveAbort(
  author: HostId,
  base: number,
  time: number,
  move: string,
): ChangeRequest {
  return createChangeRequest(author, base, time, { kind: 'cancel', move })
}

/**
 * Whether a request aborts the given movement. The cancellation of the request that started the
 * movement counts too, unless that request had no author.
 */
export function isMoveAbort({ author, change }: ChangeRequest, move: string): boolean {
  return author !== NO_AUTHOR && change.kind === 'cancel' && change.move === move
}

// ---- Cancellation ----

/**
 * Creates the cancellation of an undecided request. It carries the original author, so every agent
 * derives the same one. Planners of every version decide it as a cancellation without a movement,
 * and that entry in the record shows all nodes that the request has ended. If the movement has
 * started meanwhile, it is rolled back.
 */
export const createRequestCancellation = memoize(
  ({ id, author, base }: ChangeRequest): ChangeRequest =>
    createChangeRequest(author, base, 0, { kind: 'cancel', move: id }),
)

/** Whether the record lists the request's cancellation as decided. */
export function isCancelled(request: ChangeRequest, { settled }: RingRecord): boolean {
  if (settled.length === 0) return false
  const { id } = createRequestCancellation(request)
  return settled.some((decision) => decision.id === id)
}

// ---- Rollback ----

/**
 * Creates the request by which the voters roll back a movement that could never complete. Every
 * voter derives the same one.
 */
export function createVoterRollback(move: string): ChangeRequest {
  return createChangeRequest(NO_AUTHOR, ANY_EPOCH, 0, { kind: 'cancel', move })
}

/** Whether this is the ID of the voters' rollback or postponement of a movement. */
export function isVoterRollback(id: string, move: string): boolean {
  return id === createVoterRollback(move).id || id === createVoterPostponement(move).id
}

/** Whether the record lists the voters' rollback or postponement of a movement as applied. */
export function isRolledBackByVoters({ settled }: RingRecord, move: string): boolean {
  const ids = [createVoterRollback(move).id, createVoterPostponement(move).id]
  return settled.some(({ id, outcome }) => ids.includes(id) && outcome === 'done')
}

// ---- Exemption ----

/**
 * Creates a request that exempts a down node from autoReplace, until the node restarts or the
 * record drops the entry 256 decisions later. It is encoded as the cancellation of a nonexistent
 * movement, so planners of every version can decide it.
 */
export function createAutoReplaceExemption(hostId: HostId, generation: number): ChangeRequest {
  return buildExemptionRequest(ANY_EPOCH, hostId, generation)
}

/** Whether an operator has exempted this generation of a down node from autoReplace. */
export function isExemptFromAutoReplace(
  record: RingRecord,
  hostId: HostId,
  generation: number,
): boolean {
  if (record.settled.length === 0) return false
  const known = getKnownExemptions(record)
  const cached = known.get(hostId)
  if (cached?.generation === generation) return cached.isExempt
  // Exemptions stored below level 3 use the `horizon` at their creation, which is 0 for the first
  // 256 requests.
  const bases = [ANY_EPOCH, record.horizon, 0]
  const ids = bases.map((base) => buildExemptionRequest(base, hostId, generation).id)
  const isExempt = record.settled.some(({ id }) => ids.includes(id))
  known.set(hostId, { generation, isExempt })
  return isExempt
}

/**
 * The last result for each member of a record. Cached, because it takes three digests, and the rules
 * ask for every member that is down at each evaluation.
 */
const getKnownExemptions = memoize(
  (_: RingRecord) => new Map<HostId, { readonly generation: number; readonly isExempt: boolean }>(),
)

function buildExemptionRequest(base: number, hostId: HostId, generation: number): ChangeRequest {
  // The text is part of the request's ID, so it must not be reworded.
  const change = { kind: 'cancel', move: `of ${hostId} by autoReplace` } as const
  return createChangeRequest(NO_AUTHOR, base, generation, change)
}
