/**
 * Whether a ring fits into its record, which goes from node to node in one frame: some 120 nodes of
 * 1,024 tokens do, and thousands of 16.
 */
import type { AdvisedStep } from '../../base/advice.js'
import { DEFAULT_TOKENS } from '../../ring/allocate.js'
import { BYTES_MAX, TOKEN_BYTES } from '../record/fields.js'
import { sizeOf } from '../record/record-bytes.js'
import { excessIn, type RecordHolding, type RingRecord } from '../record/record.js'
import { command, reject, type Rejection } from './step.js'
import { command as commandText, msg, setting, type MessageText } from '../../base/message.js'

/** Bytes kept free for the inputs that a proposal carries beside the record, and for its reasons. */
const SPARE = 8 * 1024

/** Bytes of an acknowledgement in a proposal: a host id with an epoch, or with the id of a movement. */
const APPLIED_BYTES = 20
const COPIED_BYTES = 33
/** Bytes of a proposal beside the record and its acknowledgements: a request to cancel, and reasons. */
const BESIDE_BYTES = 1024

/** How many bytes a proposal takes beside the record, with so many acknowledgements. */
export function acksSize(applied: number, copied: number): number {
  return applied * APPLIED_BYTES + copied * COPIED_BYTES + BESIDE_BYTES
}

const FEWER = msg`Start new nodes with a lower ${setting('tokens')}; the default is ${DEFAULT_TOKENS}.`

export const RESET_SETTINGS = msg`Remove unused settings with ${commandText('config reset NAME')}.`

/**
 * Why a record has no room for more tokens, if so. Asked before tokens are placed, which takes long.
 *
 * @param more how many tokens are to be added
 */
export function crowded(record: RingRecord, more: number): Rejection | undefined {
  if (hasRoom(record, more * TOKEN_BYTES)) return undefined
  const { members } = record
  const tokens = members.reduce((sum, member) => sum + member.tokens.length, more)
  return reject({ code: 'record.full-for-tokens', nodes: members.length, tokens }, FEWER)
}

/**
 * Why a record has no room for a rebalance, if so. While data moves, the record holds the old and the
 * new tokens of these members.
 */
export function crowdedBy(
  record: RingRecord,
  levelled: readonly RecordHolding[],
): Rejection | undefined {
  // No data moves: the new tokens take the place of the old ones at once.
  if (record.keyspaces.length === 0) return undefined
  const tokens = levelled.reduce((sum, holding) => sum + holding.tokens.length, 0)
  if (hasRoom(record, tokens * TOKEN_BYTES)) return undefined
  return reject({ code: 'record.full-for-rebalance', nodes: levelled.length, tokens }, FEWER)
}

/**
 * Why a movement could not end, if so: a proposal to end it carries what its nodes have acknowledged.
 *
 * @param record with the movement
 * @param parties how many nodes take part, `targets` how many of them copy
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

/** What to do about a list that is full. */
const LESS: Partial<Record<keyof RingRecord, AdvisedStep | MessageText>> = {
  config: RESET_SETTINGS,
  banned: command('to let the ring prune its oldest former members', 'config', 'upgrade'),
  keyspaces: 'Drop unused keyspaces.',
}

/** Why no node could read a record, if so. */
export function overfull(record: RingRecord): Rejection | undefined {
  const full = excessIn(record)
  if (full === undefined) return undefined
  return reject({ code: 'record.list-full', list: full }, LESS[full] ?? FEWER)
}

/** @param more how many bytes are to be added */
export function hasRoom(record: RingRecord, more: number): boolean {
  return sizeOf(record) + more <= BYTES_MAX - SPARE
}
