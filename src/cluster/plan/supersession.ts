/**
 * Detects stale requests. A request can be delayed for any length of time, because its agent is cut
 * off or because it waits for a dead node. Meanwhile the operator may repeat, revise or cancel it at
 * another agent, and the delayed request must not undo that.
 *
 * A request is superseded by a decision that its agent had not seen (one after its `base` epoch) if
 *
 * - the decided request has the same subject and a later timestamp, or
 * - the decided request is a later cancel of the same change, or
 * - it drops or alters a keyspace that was created since. This case risks data, so it holds whatever
 *   the timestamps say, unless the request was evidently queued behind that very creation.
 *
 * Timestamps only order concurrent requests: a request made after its agent saw a decision is never
 * superseded by that decision.
 */
import { encodeUtf8 } from '../../base/utf8.js'
import { describeReplication } from '../../ring/replication.js'
import { NOBODY_ASKED, type Intent, type RingChange } from '../intent.js'
import { digestHex } from '../record/digest.js'
import {
  memberOf,
  type Move,
  type RequestEffect,
  type RingRecord,
  type SettledIntent,
} from '../record/record.js'
import { judgeConfigure } from './configuring.js'
import { judgeAlter, judgeCreate, judgeDrop } from './keyspaces.js'

/**
 * The epoch of the decision that supersedes a request, if any.
 *
 * @param decisions decided requests; only those with an `effect` count
 */
export function findSupersedingEpoch(
  intent: Intent,
  record: RingRecord,
  decisions: readonly SettledIntent[],
): number | undefined {
  if (!isByOperator(intent)) return undefined
  const unseen = decisions.flatMap(({ epoch, effect }) =>
    effect !== undefined && epoch > intent.base ? [{ epoch, ...effect }] : [],
  )
  const epoch =
    findNewerKeyspace(intent, record, unseen) ?? findLaterRequest(intent, record, unseen)
  // A request that only repeats the later one ends as a no-op (`void`), which its client treats as
  // success.
  return epoch === undefined || isRedundant(intent, record) ? undefined : epoch
}

type Decision = RequestEffect & { readonly epoch: number }

function findLaterRequest(
  { stamp, wish }: Intent,
  record: RingRecord,
  unseen: readonly Decision[],
): number | undefined {
  const later = unseen.filter((decision) => decision.stamp > stamp)
  if (later.length === 0) return undefined
  const subjects = [getSubject(wish), getRequestedChange(wish, record)]
  return later.findLast(({ subject }) => subjects.includes(subject))?.epoch
}

/** The epoch that created the keyspace, if it is not the one that a drop or an alter was meant for. */
function findNewerKeyspace(
  { author, base, wish }: Intent,
  record: RingRecord,
  unseen: readonly Decision[],
): number | undefined {
  if (wish.kind !== 'drop' && wish.kind !== 'alter') return undefined
  const born = record.keyspaces.find(({ name }) => name === wish.name)?.born ?? 0
  if (born <= base) return undefined
  const subject = getSubject(wish)
  const history = unseen.filter((decision) => decision.subject === subject)
  const creation = history.find(({ kind, epoch }) => kind === 'create' && epoch === born)
  if (creation === undefined) return born
  // After a drop, the request may be meant for the dropped keyspace. Only the timestamps of a single
  // agent can show that it is not.
  const drops = history.filter(({ kind }) => kind === 'drop')
  const isFromOneAgent = [...drops, creation].every(({ agent }) => agent === hash(author))
  return drops.length === 0 || isFromOneAgent ? undefined : born
}

/** Whether a request asks for what a movement in progress already does. */
export function repeatsMove(wish: RingChange, move: Move, record: RingRecord): boolean {
  return getRequestedChange(wish, record) === getChange(move)
}

/** Whether the ring already is, or is becoming, what the request asks for. */
function isRedundant({ id, wish }: Intent, record: RingRecord): boolean {
  if (record.moves.some((move) => move.stage !== 'back' && repeatsMove(wish, move, record)))
    return true
  switch (wish.kind) {
    case 'create':
      return judgeCreate(record, wish.name, wish.replication).kind === 'void'
    case 'drop':
      return judgeDrop(record, wish.name).kind === 'void'
    case 'alter':
      return judgeAlter(record, id, wish.name, wish.replication).kind === 'void'
    case 'configure':
      return judgeConfigure(record, wish.name, wish.value).kind === 'void'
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
  intent: Intent,
  outcome: SettledIntent['outcome'],
  record: RingRecord,
): RequestEffect | undefined {
  if (outcome === 'refused' || !isByOperator(intent)) return undefined
  const { author, stamp, wish } = intent
  // Applications create their keyspace at every start. That does not revise an operator's request.
  if (outcome === 'void' && wish.kind === 'create') return undefined
  const cancelled = record.moves.find(({ id }) => wish.kind === 'cancel' && id === wish.move)
  const subject = cancelled === undefined ? getSubject(wish) : getChange(cancelled)
  if (subject === undefined) return undefined
  const changesIdentity = outcome === 'done' && (wish.kind === 'create' || wish.kind === 'drop')
  return { kind: changesIdentity ? wish.kind : 'other', subject, stamp, agent: hash(author) }
}

/** Appends a decision, and removes the earlier effects that it makes redundant to save space. */
export function appendDecision(
  decisions: readonly SettledIntent[],
  decision: SettledIntent,
): SettledIntent[] {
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
function isByOperator({ author, stamp }: Intent): boolean {
  return author !== NOBODY_ASKED && stamp > 0
}

// The strings that are hashed below end up in records, so they must not change.

/** Identifies the keyspace or the setting that a request changes. */
function getSubject(wish: RingChange): string | undefined {
  if (!('name' in wish)) return undefined
  return hash(`${wish.kind === 'configure' ? 'setting' : 'keyspace'} ${wish.name}`)
}

/** Identifies what a range movement does, regardless of which request started it. */
function getChange({ kind, nodes, alters }: Pick<Move, 'kind' | 'nodes' | 'alters'>): string {
  const target = alters === null ? [] : [alters.name, describeReplication(alters.replication)]
  return hash([kind, ...nodes, ...target].join(' '))
}

/** The result of `getChange` for the movement that a request would start. */
function getRequestedChange(wish: RingChange, record: RingRecord): string | undefined {
  switch (wish.kind) {
    case 'leave':
      return getChange({ kind: 'leave', nodes: [wish.hostId], alters: null })
    case 'remove': {
      const nodes = wish.hostIds.filter((hostId) => memberOf(record, hostId) !== undefined)
      return getChange({ kind: 'remove', nodes, alters: null })
    }
    case 'rebalance':
      return getChange({ kind: 'rebalance', nodes: [], alters: null })
    case 'alter':
      return getChange({ kind: 'alter', nodes: [], alters: { ...wish, born: 0 } })
    default:
      return undefined
  }
}

/** With 48 bits, the at most 256 decisions of a record practically never collide. */
const HASH_DIGITS = 12

function hash(text: string): string {
  return digestHex(encodeUtf8(text)).slice(0, HASH_DIGITS)
}
