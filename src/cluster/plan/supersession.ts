/**
 * Detects stale requests. A request can be delayed for any length of time, because its agent is cut
 * off or because it waits for a dead node. Meanwhile the operator may repeat, revise or cancel it
 * at another agent, and the delayed request must not undo that.
 *
 * A request is superseded by a decision that its agent had not seen (one after its `base` epoch) if
 *
 * - the decided request has the same subject and a later timestamp, or
 * - the decided request is a later cancel of the same change, or
 * - it drops or alters a keyspace that was created since. This case risks data, so it holds
 *   whatever the timestamps say, unless the request was evidently queued behind that very creation.
 *
 * Timestamps only order concurrent requests: a request made after its agent saw a decision is never
 * superseded by that decision.
 *
 * A request's `stamp` is its timestamp.
 */
import { encodeUtf8 } from '../../base/utf8.ts'
import { describeReplication } from '../../ring/replication.ts'
import { NO_AUTHOR, type ChangeRequest, type RingChange } from '../change-request.ts'
import { listMoveParts } from '../record/batch.ts'
import { digestHex } from '../record/digest.ts'
import {
  findRingMember,
  type Move,
  type RequestEffect,
  type RingRecord,
  type RecordedDecision,
} from '../record/record.ts'
import { planSettingChange } from './setting-changes.ts'
import { planAlterKeyspace, planCreateKeyspace, planDropKeyspace } from './keyspaces.ts'

/**
 * The epoch of the decision that supersedes a request, if any.
 *
 * @param decisions decided requests; only those with an `effect` count
 */
export function findSupersedingEpoch(
  request: ChangeRequest,
  record: RingRecord,
  decisions: readonly RecordedDecision[],
): number | undefined {
  if (!isByOperator(request)) return undefined
  const unseen = decisions.flatMap(({ epoch, effect }) =>
    effect !== undefined && epoch > request.base ? [{ epoch, ...effect }] : [],
  )
  const epoch =
    findNewerKeyspace(request, record, unseen) ?? findLaterRequest(request, record, unseen)
  // A request that only repeats the later one ends as a no-op (`void`), which its client treats as
  // success.
  return epoch === undefined || isRedundant(request, record) ? undefined : epoch
}

type DatedEffect = RequestEffect & { readonly epoch: number }

function findLaterRequest(
  { stamp, change }: ChangeRequest,
  record: RingRecord,
  unseen: readonly DatedEffect[],
): number | undefined {
  const later = unseen.filter((decision) => decision.stamp > stamp)
  if (later.length === 0) return undefined
  const subjects = [hashSubject(change), hashRequestedChange(change, record)]
  return later.findLast(({ subject }) => subjects.includes(subject))?.epoch
}

/**
 * The epoch that created the keyspace, if it is not the one that a drop or an alter was meant for.
 */
function findNewerKeyspace(
  { author, base, change }: ChangeRequest,
  record: RingRecord,
  unseen: readonly DatedEffect[],
): number | undefined {
  if (change.kind !== 'drop' && change.kind !== 'alter') return undefined
  const createdEpoch = record.keyspaces.find(({ name }) => name === change.name)?.born ?? 0
  if (createdEpoch <= base) return undefined
  const subject = hashSubject(change)
  const history = unseen.filter((decision) => decision.subject === subject)
  const creation = history.find(({ kind, epoch }) => kind === 'create' && epoch === createdEpoch)
  if (creation === undefined) return createdEpoch
  // After a drop, the request may be meant for the dropped keyspace. Only the timestamps of a
  // single agent can show that it is not.
  const drops = history.filter(({ kind }) => kind === 'drop')
  const isFromOneAgent = [...drops, creation].every(({ agent }) => agent === hash(author))
  return drops.length === 0 || isFromOneAgent ? undefined : createdEpoch
}

/** Whether a request asks for what a movement in progress already does. */
export function repeatsMove(change: RingChange, move: Move, record: RingRecord): boolean {
  return hashRequestedChange(change, record) === hashMoveChange(move)
}

/** Whether two movements do the same, regardless of which requests started them. */
export function isSameMovement(a: Move, b: Move): boolean {
  return a.by === b.by && hashMoveChange(a) === hashMoveChange(b)
}

/** Whether the record has decided an operator's cancellation of a movement, since this epoch. */
export function wasCancelledSince({ settled }: RingRecord, move: Move, since: number): boolean {
  const subject = hashMoveChange(move)
  return settled.some(({ epoch, effect }) => epoch >= since && effect?.subject === subject)
}

/** Returns the epochs of the drops of keyspaces with this name, as far as the record lists them. */
export function listDropEpochs({ settled }: RingRecord, name: string): number[] {
  const subject = hashSubject({ kind: 'drop', name })
  return settled.flatMap(({ epoch, effect }) =>
    effect?.kind === 'drop' && effect.subject === subject ? epoch : [],
  )
}

/** Whether the record lists a drop of a keyspace with this name after this epoch. */
export function wasDroppedAfter(record: RingRecord, name: string, after: number): boolean {
  return listDropEpochs(record, name).some((epoch) => epoch > after)
}

/** Whether the ring already is, or is becoming, what the request asks for. */
function isRedundant({ id, change }: ChangeRequest, record: RingRecord): boolean {
  const parts = listMoveParts(record)
  if (parts.some((move) => move.stage !== 'back' && repeatsMove(change, move, record))) return true
  switch (change.kind) {
    case 'create':
      return planCreateKeyspace(record, change.name, change.replication).kind === 'void'
    case 'drop':
      return planDropKeyspace(record, change.name).kind === 'void'
    case 'alter':
      return planAlterKeyspace(record, id, change.name, change.replication).kind === 'void'
    case 'reweight':
      return (
        findRingMember(record, change.hostId)?.weight === change.weight &&
        parts.every(({ reweights }) => reweights?.hostId !== change.hostId)
      )
    case 'configure':
      return planSettingChange(record, change.name, change.value).kind === 'void'
    default:
      return false
  }
}

/**
 * Returns the data by which a decided request supersedes older ones, or undefined if it supersedes
 * none.
 *
 * @param record the record under which it was decided
 */
export function computeEffect(
  request: ChangeRequest,
  outcome: RecordedDecision['outcome'],
  record: RingRecord,
): RequestEffect | undefined {
  if (outcome === 'refused' || !isByOperator(request)) return undefined
  const { author, stamp, change } = request
  // Applications create their keyspace at every start. That does not revise an operator's request.
  if (outcome === 'void' && change.kind === 'create') return undefined
  const cancelled = listMoveParts(record).find(
    ({ id }) => change.kind === 'cancel' && id === change.move,
  )
  const subject = cancelled === undefined ? hashSubject(change) : hashMoveChange(cancelled)
  if (subject === undefined) return undefined
  const changesIdentity = outcome === 'done' && (change.kind === 'create' || change.kind === 'drop')
  return { kind: changesIdentity ? change.kind : 'other', subject, stamp, agent: hash(author) }
}

/** Appends a decision, and removes the earlier effects that it makes redundant to save space. */
export function appendDecision(
  decisions: readonly RecordedDecision[],
  decision: RecordedDecision,
): RecordedDecision[] {
  const latest = decision.effect
  const earlier = decisions.map((each) => {
    const { id, epoch, outcome, effect } = each
    if (effect?.kind !== 'other' || latest === undefined) return each
    const isCovered = effect.subject === latest.subject && effect.stamp <= latest.stamp
    return isCovered ? { id, epoch, outcome } : each
  })
  return [...earlier, decision]
}

/** Automatic requests do not count, because their rules withdraw them when they become stale. */
function isByOperator({ author, stamp }: ChangeRequest): boolean {
  return author !== NO_AUTHOR && stamp > 0
}

// The strings that are hashed below end up in records, so they must not change.

/** Identifies the keyspace, the setting or the weight that a request changes. */
function hashSubject(change: RingChange): string | undefined {
  if (change.kind === 'reweight') return hash(`weight ${change.hostId}`)
  if (!('name' in change)) return undefined
  return hash(`${change.kind === 'configure' ? 'setting' : 'keyspace'} ${change.name}`)
}

/** Identifies what a range movement does, regardless of which request started it. */
function hashMoveChange(move: Pick<Move, 'kind' | 'nodes' | 'alters' | 'reweights'>): string {
  const { kind, nodes, alters, reweights } = move
  if (reweights !== undefined) return hash(`reweight ${reweights.hostId} ${reweights.weight}`)
  const target = alters === null ? [] : [alters.name, describeReplication(alters.replication)]
  return hash([kind, ...nodes, ...target].join(' '))
}

/** The result of `hashMoveChange` for the movement that a request would start. */
function hashRequestedChange(change: RingChange, record: RingRecord): string | undefined {
  switch (change.kind) {
    case 'leave':
      return hashMoveChange({ kind: 'leave', nodes: [change.hostId], alters: null })
    case 'remove': {
      const nodes = change.hostIds.filter((hostId) => findRingMember(record, hostId) !== undefined)
      return hashMoveChange({ kind: 'remove', nodes, alters: null })
    }
    case 'rebalance':
      return hashMoveChange({ kind: 'rebalance', nodes: [], alters: null })
    case 'reweight':
      return hashMoveChange({ kind: 'rebalance', nodes: [], alters: null, reweights: change })
    case 'alter':
      return hashMoveChange({ kind: 'alter', nodes: [], alters: { ...change, born: 0 } })
    default:
      return undefined
  }
}

/** With 48 bits, the at most 256 decisions of a record practically never collide. */
const HASH_DIGITS = 12

function hash(text: string): string {
  return digestHex(encodeUtf8(text)).slice(0, HASH_DIGITS)
}
