/**
 * Predicts whether the voters would roll a movement back for a pending removal. Its request would
 * then be made again, so a start that the rollback disagrees with would repeat for ever. Both
 * therefore ask `findRequiredGoneNodes`, and the start asks it about each record that lies ahead.
 *
 * Why every movement ends. Suppose that from some time on no request arrives, and the voters agree on
 * which nodes are down.
 *
 * 1. The nodes with a pending removal then only become fewer.
 * 2. The planner is a pure function, so a movement that starts afterwards reaches only records like
 *    those of its look-ahead. The rollback's test fails in each, so the movement is not rolled back.
 * 3. The look-ahead ends where the movement does: at its completion, or at a barrier that waits for a
 *    node whose removal nobody has requested. The movement then waits without a further record.
 * 4. Other movements may advance in another order than in the look-ahead, or delay this one beyond
 *    its depth, and so cause a rollback. That takes a step of one of them, of which there are finitely many.
 *
 * The order of the queue plays no part in this.
 */
import type { HostId } from '../../../gossip/identity.ts'
import { getRemovedHosts, type ChangeRequest } from '../../change-request.ts'
import { findRequiredGoneNodes } from '../../plan/barriers.ts'
import { NO_ACKS, planWithAllAcks } from '../../plan/plan.ts'
import { isDecided } from '../../plan/record-draft.ts'
import { encodeRecord } from '../../record/record-codec.ts'
import type { Move, RingRecord } from '../../record/record.ts'
import type { HostPredicate } from '../../plan/step.ts'
import { listNewMoves } from './dry-run.ts'
import { findMembersPendingRemoval } from './removal-prediction.ts'

interface DoomedMove {
  readonly move: Move
  /** The nodes that it needs, and that are to be removed. */
  readonly missing: readonly HostId[]
}

/** A movement takes at most seven records: three stages, and two lock handovers of two each. */
const MAX_RECORDS_AHEAD = 16

/** The last result for each planned record. A proposer asks again after every message. */
const results = new WeakMap<RingRecord, { key: string; doomed: DoomedMove | undefined }>()

/**
 * Returns the first movement that `planned` starts, and that the voters would roll back. This costs
 * a few plans, but only while the removal of an absent member waits.
 */
export function findDoomedMove(
  parent: RingRecord,
  planned: RingRecord,
  pending: readonly ChangeRequest[],
  isAbsent: HostPredicate,
  isNonVoting: HostPredicate,
): DoomedMove | undefined {
  const started = listNewMoves(parent, planned)
  const removals = pending.filter(
    (request) => getRemovedHosts(request.change).some(isAbsent) && !isDecided(planned, request),
  )
  if (started.length === 0 || removals.length === 0) return undefined
  const hostIds = planned.members.map(({ hostId }) => hostId)
  const inputs = [
    removals.map(({ id }) => id),
    hostIds.filter(isAbsent),
    hostIds.filter(isNonVoting),
  ]
  const key = inputs.join(' ')
  const cached = results.get(planned)
  if (cached?.key === key) return cached.doomed
  const doomed = lookAhead(planned, started, removals, isAbsent, isNonVoting)
  results.set(planned, { key, doomed })
  return doomed
}

function lookAhead(
  record: RingRecord,
  started: readonly Move[],
  removals: readonly ChangeRequest[],
  isAbsent: HostPredicate,
  isNonVoting: HostPredicate,
  depth = 0,
): DoomedMove | undefined {
  const running = record.moves.filter((move) => started.some(({ id }) => id === move.id))
  if (running.length === 0 || depth >= MAX_RECORDS_AHEAD) return undefined
  const isDown: HostPredicate = (hostId) => isAbsent(hostId) || isNonVoting(hostId)
  const gone = findMembersPendingRemoval(record, removals, isAbsent, isDown)
  for (const move of running) {
    // The voters judge a record as soon as they have it, before any node has acknowledged it.
    const missing = findRequiredGoneNodes(record, move, gone, NO_ACKS, isDown)
    if (missing.length > 0) return { move, missing }
  }
  const encoded = encodeRecord(record)
  const plan = encoded && planWithAllAcks(encoded, isAbsent, isDown)
  return plan?.kind === 'next'
    ? lookAhead(plan.record, started, removals, isAbsent, isNonVoting, depth + 1)
    : undefined
}
