/**
 * Size checks for the ring record. A record and the inputs of its proposal share one size limit.
 * `docs/limits.md` lists how many members fit.
 */
import { DEFAULT_TOKENS } from '../../ring/weight.ts'
import { MAX_RECORD_BYTES, TOKEN_BYTES } from '../record/fields.ts'
import { measureRecord } from '../record/record-codec.ts'
import { findOversizedList, type MemberTokens, type RingRecord } from '../record/record.ts'
import { rejectWithReason, type PlannerRejection } from './step.ts'
import { command as commandText, msg, setting, type MessageText } from '../../base/text/message.ts'

/**
 * Reserved for the inputs that a proposal carries next to the record, and for the record's reasons.
 */
const RESERVED_BYTES = 8 * 1024

/**
 * Encoded size of an acknowledgement in a proposal: a host ID with an epoch, or with a movement ID.
 */
const EPOCH_ACK_BYTES = 20
const STREAM_ACK_BYTES = 33
/** Encoded size of an entry in a proposal's list of members that are down. */
const DOWN_MEMBER_BYTES = 21
/** Allowance in a proposal for a cancellation request and for reasons. */
const PROPOSAL_OVERHEAD_BYTES = 1024

/**
 * Returns the bytes that a record and the acknowledgements in its proposal may take together. It
 * leaves space to list every member as down, so that no outage can make a proposal too large.
 */
function getUsableBytes({ members }: RingRecord): number {
  return MAX_RECORD_BYTES - members.length * DOWN_MEMBER_BYTES
}

/** Whether a proposal has space for a record and this many epoch and streaming acknowledgements. */
export function hasSpaceForAcks(
  record: RingRecord,
  recordBytes: number,
  epochAcks: number,
  streamAcks: number,
): boolean {
  const ackBytes = epochAcks * EPOCH_ACK_BYTES + streamAcks * STREAM_ACK_BYTES
  return recordBytes + ackBytes + PROPOSAL_OVERHEAD_BYTES <= getUsableBytes(record)
}

export const FEWER_TOKENS_ADVICE = msg`Start new nodes with a lower ${setting('tokens')}; the default is ${DEFAULT_TOKENS}.`

export const RESET_SETTINGS_ADVICE = msg`Remove unused settings with ${commandText('config reset NAME')}.`

/**
 * Returns a rejection if the record has no space for more tokens. Called before the slow token
 * allocation.
 */
export function checkTokensFit(
  record: RingRecord,
  addedTokens: number,
): PlannerRejection | undefined {
  if (hasSpaceInRecord(record, addedTokens * TOKEN_BYTES)) return undefined
  const { members } = record
  const tokens = members.reduce((sum, member) => sum + member.tokens.length, addedTokens)
  return rejectWithReason(
    { code: 'record.full-for-tokens', nodes: members.length, tokens },
    FEWER_TOKENS_ADVICE,
  )
}

/**
 * Returns a rejection if the record has no space for a rebalance. While data moves, the record
 * holds both the old and the new tokens of the affected members.
 */
export function checkRebalanceFits(
  record: RingRecord,
  changedTokens: readonly MemberTokens[],
): PlannerRejection | undefined {
  // Without keyspaces no data moves, so the new tokens replace the old ones immediately.
  if (record.keyspaces.length === 0) return undefined
  const tokens = changedTokens.reduce((sum, member) => sum + member.tokens.length, 0)
  if (hasSpaceInRecord(record, tokens * TOKEN_BYTES)) return undefined
  return rejectWithReason(
    { code: 'record.full-for-rebalance', nodes: changedTokens.length, tokens },
    FEWER_TOKENS_ADVICE,
  )
}

/**
 * Returns a rejection if a movement could never complete, because its acknowledgements would not
 * fit in a proposal.
 *
 * @param record the record including the movement
 * @param participants how many nodes are involved
 * @param targets how many of them stream data
 */
export function checkAcksFit(
  record: RingRecord,
  participants: number,
  targets: number,
): PlannerRejection | undefined {
  if (hasSpaceForAcks(record, measureRecord(record), participants, targets)) return undefined
  return rejectWithReason(
    { code: 'record.full-for-acks', nodes: participants },
    'Reduce the number of nodes or tokens first',
    FEWER_TOKENS_ADVICE,
  )
}

/** Advice for each list of the record that can reach its limit. */
const FULL_LIST_ADVICE: Partial<Record<keyof RingRecord, MessageText>> = {
  config: RESET_SETTINGS_ADVICE,
  keyspaces: 'Drop unused keyspaces.',
}

/**
 * Returns a rejection if a list in the record exceeds its limit, so that no node could decode it.
 */
export function checkListLimits(record: RingRecord): PlannerRejection | undefined {
  const fullList = findOversizedList(record)
  if (fullList === undefined) return undefined
  return rejectWithReason(
    { code: 'record.list-full', list: fullList },
    FULL_LIST_ADVICE[fullList] ?? FEWER_TOKENS_ADVICE,
  )
}

export function hasSpaceInRecord(record: RingRecord, addedBytes: number): boolean {
  return measureRecord(record) + addedBytes <= getUsableBytes(record) - RESERVED_BYTES
}
