/**
 * Size checks for the ring record, which is sent between nodes in a single frame. It fits about 120
 * nodes with 1,024 tokens each, or thousands with 16.
 */
import type { AdvisedStep } from '../../base/advice.js'
import { DEFAULT_TOKENS } from '../../ring/allocate.js'
import { BYTES_MAX, TOKEN_BYTES } from '../record/fields.js'
import { sizeOf } from '../record/record-bytes.js'
import { excessIn, type RecordHolding, type RingRecord } from '../record/record.js'
import { command, reject, type Rejection } from './step.js'
import { command as commandText, msg, setting, type MessageText } from '../../base/message.js'

/**
 * Reserved for the inputs that a proposal carries next to the record, and for the record's reasons.
 */
const SPARE = 8 * 1024

/**
 * Encoded size of an acknowledgement in a proposal: a host ID with an epoch, or with a movement ID.
 */
const APPLIED_BYTES = 20
const COPIED_BYTES = 33
/** Allowance in a proposal for a cancellation request and for reasons. */
const BESIDE_BYTES = 1024

/**
 * Returns the bytes that a proposal needs besides the record, given the number of epoch and
 * streaming acknowledgements.
 */
export function acksSize(applied: number, copied: number): number {
  return applied * APPLIED_BYTES + copied * COPIED_BYTES + BESIDE_BYTES
}

const FEWER = msg`Start new nodes with a lower ${setting('tokens')}; the default is ${DEFAULT_TOKENS}.`

export const RESET_SETTINGS = msg`Remove unused settings with ${commandText('config reset NAME')}.`

/**
 * Returns a rejection if the record has no space for more tokens. Called before the slow token
 * allocation.
 */
export function crowded(record: RingRecord, more: number): Rejection | undefined {
  if (hasRoom(record, more * TOKEN_BYTES)) return undefined
  const { members } = record
  const tokens = members.reduce((sum, member) => sum + member.tokens.length, more)
  return reject({ code: 'record.full-for-tokens', nodes: members.length, tokens }, FEWER)
}

/**
 * Returns a rejection if the record has no space for a rebalance. While data moves, the record
 * holds both the old and the new tokens of the affected members.
 */
export function crowdedBy(
  record: RingRecord,
  levelled: readonly RecordHolding[],
): Rejection | undefined {
  // Without keyspaces no data moves, so the new tokens replace the old ones immediately.
  if (record.keyspaces.length === 0) return undefined
  const tokens = levelled.reduce((sum, holding) => sum + holding.tokens.length, 0)
  if (hasRoom(record, tokens * TOKEN_BYTES)) return undefined
  return reject({ code: 'record.full-for-rebalance', nodes: levelled.length, tokens }, FEWER)
}

/**
 * Returns a rejection if a movement could never complete, because its acknowledgements would not
 * fit in a proposal.
 *
 * @param record the record including the movement
 * @param parties how many nodes are involved
 * @param targets how many of them stream data
 */
export function crowdedByAcks(
  record: RingRecord,
  parties: number,
  targets: number,
): Rejection | undefined {
  if (sizeOf(record) + acksSize(parties, targets) <= BYTES_MAX) return undefined
  return reject(
    { code: 'record.full-for-acks', nodes: parties },
    'Reduce the number of nodes or tokens first',
    FEWER,
  )
}

/** Advice for each list of the record that can reach its limit. */
const LESS: Partial<Record<keyof RingRecord, AdvisedStep | MessageText>> = {
  config: RESET_SETTINGS,
  banned: command('to let the ring prune its oldest former members', 'config', 'upgrade'),
  keyspaces: 'Drop unused keyspaces.',
}

/**
 * Returns a rejection if a list in the record exceeds its limit, so that no node could decode it.
 */
export function overfull(record: RingRecord): Rejection | undefined {
  const full = excessIn(record)
  if (full === undefined) return undefined
  return reject({ code: 'record.list-full', list: full }, LESS[full] ?? FEWER)
}

export function hasRoom(record: RingRecord, more: number): boolean {
  return sizeOf(record) + more <= BYTES_MAX - SPARE
}
