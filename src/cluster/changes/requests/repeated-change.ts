/**
 * Tells whether a change repeats an earlier one: whether the ring already is as requested, or the
 * same change is waiting or running.
 */
import type { HostId } from '../../../gossip/identity.ts'
import { tokenMapKey } from '../../../ring/token.ts'
import {
  describeChange,
  getJoiningNode,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import { computeRebalancePass, listChangedMemberTokens } from '../../plan/rebalancing.ts'
import { repeatsMove } from '../../plan/supersession.ts'
import { getJoiningHosts, listMoveParts, type MovePart } from '../../record/batch.ts'
import type { ReasonCode } from '../../record/reason.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import {
  findBannedNode,
  getNodeName,
  type MemberTokens,
  type Move,
  type RingRecord,
} from '../../record/record.ts'
import { previewChange } from '../preview/preview.ts'
import { hasSameSubject, isSameChange } from './request-predicates.ts'

export type Repetition =
  /** The ring is as requested, and nothing is about to undo that. */
  | { readonly kind: 'holds'; readonly why: string; readonly code?: ReasonCode }
  | { readonly kind: 'waiting' | 'running'; readonly why: string; readonly id: string }
  /** The change can be neither confirmed nor requested. */
  | { readonly kind: 'conflict'; readonly why: string }
  /** The change must be requested, and may then be rejected like any other. */
  | { readonly kind: 'new' }

/**
 * The reasons of a `void` decision which mean that the ring is as requested. With any other, a
 * request has no effect although it is not fulfilled, such as the decommission of a lost node.
 */
export const FULFILLED_REASONS: ReadonlySet<ReasonCode> = new Set([
  'keyspace.exists',
  'keyspace.unchanged',
  'keyspace.not-found',
  'setting.unchanged',
  'app-setting.unchanged',
  'app-setting.not-set',
  'level.unchanged',
  'reweight.unchanged',
  'rebalance.within-target',
  'rebalance.no-improvement',
  'rebalance.no-moves',
  'remove.no-members',
])

/**
 * @param change names only nodes that are still members
 * @param pending the pending requests of all agents
 */
export function findRepetition(
  change: RingChange,
  current: EncodedRecord,
  pending: readonly ChangeRequest[],
): Repetition {
  const { record } = current
  const what = describeChange(change, record)
  // Of the requests about one keyspace, setting or weight, the latest decides the final state.
  const [latest] = pending
    .filter((other) => hasSameSubject(other.change, change))
    .sort((a, b) => b.stamp - a.stamp)
  if (latest !== undefined && !isSameChange(latest.change, change))
    return change.kind === 'create'
      ? { kind: 'conflict', why: `${describeChange(latest.change, record)} is waiting` }
      : { kind: 'new' }
  const rival = record.moves.find((move) => isContradictedBy(change, move))
  if (rival !== undefined)
    return { kind: 'conflict', why: `${what} conflicts with the running movement ${rival.id}` }

  const move = listMoveParts(record).find((part) => isCarriedOutBy(change, part, record))
  if (move !== undefined && latest === undefined)
    return isRollingBack(move, pending)
      ? { kind: 'conflict', why: `${what} is being rolled back` }
      : { kind: 'running', why: `${what} is already running`, id: move.id }
  const request = latest ?? pending.find((other) => isCoveredBy(change, other.change))
  if (request !== undefined)
    return { kind: 'waiting', why: `${what} is already waiting`, id: request.id }

  // A member cannot be gone already, so the planner need not run.
  if (isDeparture(change)) return { kind: 'new' }
  const preview = previewChange(current, change, NO_AUTHOR)
  return preview.kind === 'void' && FULFILLED_REASONS.has(preview.reason.code)
    ? { kind: 'holds', why: preview.why, code: preview.reason.code }
    : { kind: 'new' }
}

/**
 * Finds the replacement of a node that died while it joined. That is requested as two changes: the
 * cancellation of its join, and the successor's own entry into the ring (see `expandChange`).
 */
export function findJoinerReplacement(
  joiner: HostId,
  isSuccessor: (hostId: HostId) => boolean,
  record: RingRecord,
  pending: readonly ChangeRequest[],
): Repetition | undefined {
  const parts = listMoveParts(record)
  const join = parts.find((part) => getJoiningHosts(part).includes(joiner))
  const isCancelled = join
    ? isRollingBack(join, pending)
    : findBannedNode(record, joiner)?.as === 'cancelled'
  if (!isCancelled) return undefined
  const why = `the successor of ${getNodeName(record, joiner)} is already joining`
  const move = parts.find(
    (part) => getJoiningHosts(part).some(isSuccessor) && !isRollingBack(part, pending),
  )
  if (move !== undefined) return { kind: 'running', why, id: move.id }
  const request = pending.find(({ change }) => isSuccessor(getJoiningNode(change)?.hostId ?? ''))
  return request && { kind: 'waiting', why, id: request.id }
}

/** The planner reports neither of these conflicts before the movement has ended. */
function isContradictedBy(change: RingChange, { kind, nodes, by, alters }: Move): boolean {
  if (change.kind === 'create') return alters?.name === change.name
  if (change.kind !== 'replace' || kind !== 'replace') return false
  return nodes.includes(change.hostId) && by !== change.by.hostId
}

function isDeparture({ kind }: RingChange): boolean {
  return kind === 'leave' || kind === 'remove' || kind === 'replace'
}

/**
 * Whether a pending change does all that `change` asks for. One that accepts fewer risks does not,
 * because it may be blocked or rejected for that very reason.
 */
function isCoveredBy(change: RingChange, other: RingChange): boolean {
  if (change.kind === 'leave' && other.kind === 'leave')
    return (
      change.hostId === other.hostId &&
      (change.to === undefined || change.to.hostId === other.to?.hostId) &&
      (other.force || !change.force)
    )
  if (change.kind === 'remove' && other.kind === 'remove')
    return (
      change.hostIds.every((hostId) => other.hostIds.includes(hostId)) &&
      (other.loseData || !change.loseData)
    )
  if (change.kind === 'replace' && other.kind === 'replace')
    return (
      change.hostId === other.hostId &&
      change.by.hostId === other.by.hostId &&
      (other.loseData || !change.loseData)
    )
  return isSameChange(change, other)
}

/** Whether a movement does all that `change` asks for. */
export function isCarriedOutBy(change: RingChange, move: MovePart, record: RingRecord): boolean {
  switch (change.kind) {
    case 'leave':
      return (
        repeatsMove(change, move, record) &&
        (change.to === undefined || change.to.hostId === move.by)
      )
    case 'remove':
      return (
        move.kind === 'remove' &&
        isCoveredBy(change, { ...change, hostIds: move.nodes, loseData: move.loseData })
      )
    case 'replace':
      return (
        move.by === change.by.hostId &&
        move.nodes.includes(change.hostId) &&
        (move.loseData || !change.loseData)
      )
    case 'rebalance':
      // A movement does not store its target, but the same target gives the same tokens.
      return (
        repeatsMove(change, move, record) &&
        formatTokens(move.tokens) ===
          formatTokens(listChangedMemberTokens(computeRebalancePass(record, change.bar)))
      )
    default:
      return repeatsMove(change, move, record)
  }
}

function formatTokens(members: readonly MemberTokens[]): string {
  return members.flatMap(({ hostId, tokens }) => [hostId, ...tokens.map(tokenMapKey)]).join()
}

/** Whether the rollback of a movement has begun or is requested. */
function isRollingBack({ id, whole, stage }: MovePart, pending: readonly ChangeRequest[]): boolean {
  return (
    stage === 'back' ||
    pending.some(({ change }) => change.kind === 'cancel' && [id, whole.id].includes(change.move))
  )
}
