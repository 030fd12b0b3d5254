/**
 * Converts between messages that contain whole records and their equivalents with deltas. Paxos
 * and the learner see whole records only.
 */
import { applyDelta, computeDelta, type RecordDelta } from '../../record/delta.ts'
import type { RecordDigest } from '../../record/digest.ts'
import { MAX_RECORD_BYTES } from '../../record/fields.ts'
import { decodeRecord, findDecodedRecord, type EncodedRecord } from '../../record/record-codec.ts'
import type { RecordLog } from '../state/log.ts'
import { MAX_MESSAGE_RECORDS, type RingMessageBody } from '../wire/message.ts'

/** The last delta computed for each target, since a record is sent to many nodes. */
const deltaCache = new WeakMap<
  Uint8Array,
  { readonly base: RecordDigest; readonly delta: RecordDelta }
>()

function getDelta(base: EncodedRecord, target: Uint8Array): RecordDelta {
  const cached = deltaCache.get(target)
  if (cached?.base === base.digest) return cached.delta
  const delta = computeDelta(base.bytes, target)
  deltaCache.set(target, { base: base.digest, delta })
  return delta
}

/**
 * Replaces the value in a Paxos message by a delta, and returns any other message unchanged.
 * @param current the record that the message's header names
 */
export function compressPaxosMessage(
  body: RingMessageBody,
  current: EncodedRecord | undefined,
): RingMessageBody {
  if (current === undefined) return body
  if (body.kind === 'accept') {
    const { ballot, value, inputs } = body
    return { kind: 'acceptDelta', ballot, delta: getDelta(current, value), inputs }
  }
  if (body.kind !== 'promise' || body.accepted === null) return body
  const { ballot: acceptedBallot, value } = body.accepted
  const delta = getDelta(current, value)
  return { kind: 'promiseDelta', ballot: body.ballot, acceptedBallot, delta }
}

/**
 * The inverse of `compressPaxosMessage`.
 * @returns undefined if the delta does not apply, in which case the message counts as lost
 */
export function expandPaxosMessage(
  body: RingMessageBody,
  current: EncodedRecord,
): RingMessageBody | undefined {
  if (body.kind !== 'acceptDelta' && body.kind !== 'promiseDelta') return body
  const { ballot } = body
  const value = applyDelta(current.bytes, body.delta)
  if (value === undefined) return undefined
  return body.kind === 'acceptDelta'
    ? { kind: 'accept', ballot, value, inputs: body.inputs }
    : { kind: 'promise', ballot, accepted: { ballot: body.acceptedBallot, value } }
}

/**
 * Returns the records that follow `base` as deltas. Undefined if there are none, or if the log no
 * longer has `base`.
 *
 * The records total at most `MAX_RECORD_BYTES`, because the receiver queues them all for its disk
 * at once. That also keeps their deltas within the size limit of a chunked message.
 */
export function createDeltasAfter(log: RecordLog, base: RecordDigest): RingMessageBody | undefined {
  const { history } = log
  const index = history.findIndex(({ digest }) => digest === base)
  let parent = history[index]
  if (parent === undefined) return undefined
  const deltas: RecordDelta[] = []
  let expandedBytes = 0
  for (const encoded of history.slice(index + 1, index + 1 + MAX_MESSAGE_RECORDS)) {
    expandedBytes += encoded.bytes.length
    if (expandedBytes > MAX_RECORD_BYTES) break
    deltas.push(getDelta(parent, encoded.bytes))
    parent = encoded
  }
  return deltas.length === 0 ? undefined : { kind: 'recordDeltas', base, deltas }
}

/**
 * Applies each delta to the result of the previous one.
 * @returns the records, or undefined if a delta does not result in a valid record
 */
export function expandRecordDeltas(
  base: EncodedRecord,
  deltas: readonly RecordDelta[],
): EncodedRecord[] | undefined {
  const records: EncodedRecord[] = []
  for (const delta of deltas) {
    // The same record often arrives from several nodes, and is then rebuilt only once.
    const next = findDecodedRecord(delta.digest) ?? rebuildRecord(records.at(-1) ?? base, delta)
    if (next === undefined) return undefined
    records.push(next)
  }
  return records
}

function rebuildRecord(base: EncodedRecord, delta: RecordDelta): EncodedRecord | undefined {
  const bytes = applyDelta(base.bytes, delta)
  return bytes && decodeRecord(bytes)
}
