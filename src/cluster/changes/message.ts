/**
 * Wire format of the ring consensus messages, all sent over streams. The header names the sender,
 * its cluster and its latest persisted record. Any message therefore reveals a node that is behind,
 * and the node that is ahead replies with the missing records.
 *
 * - Paxos phase 1: `prepare`, answered by `promise` or `nack`.
 * - Validation: `accept` with inputs, answered by `objection` or `nack`.
 * - Paxos phase 2: `accept` without inputs, answered by `accepted` or `nack`.
 * - Catching up and joining: `fetchRecords`, answered by `records`.
 * - History for watchers: `fetchHistory`, answered by `history`.
 * - Bootstrap: `bootstrapRequest`, answered by `bootstrapVote` or `bootstrapRejection`.
 * - One-way: `ack` (acknowledgement for barriers) and `stale` (the receiver's disk is stale).
 */
import {
  blob,
  textTruncatedToBytes,
  withHeader,
  list,
  nullable,
  decodeBytes,
  struct,
  union,
  type Infer,
} from '../../base/codec.js'
import { PlannerInputs } from '../plan/plan.js'
import { MAX_RING_MESSAGE_BYTES, count, digest, hostId, name, tryEncode } from '../record/fields.js'
import { MAX_STREAMED_MOVES } from '../ring-metadata.js'

/** The first byte of every ring message. Gossip messages start with their version instead. */
const RING_MAGIC_BYTE = 0x52
const WIRE_VERSION = 1
/**
 * Limit on records per message. For large records, `MAX_RING_MESSAGE_BYTES` is the tighter limit.
 */
const MAX_MESSAGE_RECORDS = 64
/** Longer rejection reasons, which may list very many nodes, are truncated. */
const MAX_REASON_BYTES = 1024

/** Upper bound on the bytes of a proposal message other than its record and inputs. */
const MAX_OVERHEAD_BYTES = 256

const records = list(blob(MAX_RING_MESSAGE_BYTES), MAX_MESSAGE_RECORDS)

export const Ballot = struct({ round: count, proposer: hostId })
export type Ballot = Infer<typeof Ballot>

export const AcceptedRecord = struct({
  ballot: Ballot,
  /** An encoded ring record. */
  value: blob(MAX_RING_MESSAGE_BYTES),
})
export type AcceptedRecord = Infer<typeof AcceptedRecord>

const RingMessageHeader = struct({
  sender: hostId,
  /** `NO_DIGEST` if the sender has no record yet. */
  clusterId: digest,
  /** 0 if the sender has no record yet. */
  epoch: count,
  digest,
  /** How many votes the sender has ever persisted. Used to detect a stale disk. */
  voteCount: count,
})
export type RingMessageHeader = Infer<typeof RingMessageHeader>

const RingMessageBody = union({
  /** Requests the records after this one. A node without a record sends epoch 0 and `NO_DIGEST`. */
  fetchRecords: { epoch: count, digest },
  /** Response to `fetchRecords`, oldest first. Empty if there is nothing newer. */
  records: { records },
  prepare: { ballot: Ballot },
  promise: { ballot: Ballot, accepted: nullable(AcceptedRecord) },
  /**
   * With `inputs`, a validation request: the voter only checks the value for objections (see
   * `toValidationBallot`). Without, the Paxos accept, for a value that a majority has validated in
   * this or an earlier ballot.
   */
  accept: { ballot: Ballot, value: blob(MAX_RING_MESSAGE_BYTES), inputs: nullable(PlannerInputs) },
  accepted: { ballot: Ballot },
  /**
   * The voter has promised the ballot `promised` and accepts nothing lower. In reply to a
   * validation request, a `promised` equal to the proposer's own ballot means that the voter has no
   * objection.
   */
  nack: { ballot: Ballot, promised: Ballot },
  objection: { ballot: Ballot, reason: textTruncatedToBytes(MAX_REASON_BYTES) },
  bootstrapRequest: { value: blob(MAX_RING_MESSAGE_BYTES) },
  bootstrapVote: { digest },
  /** The sender has durably rejected this first record, and will never vote for it. */
  bootstrapRejection: { digest },
  /**
   * The receiver's disk is stale: the sender has seen it at this later epoch or higher vote count.
   */
  stale: { epoch: count, voteCount: count },
  /**
   * Acknowledges the record in the header and the completed streams. Faster than waiting for
   * gossip.
   */
  ack: {
    /**
     * The sender's generation. What an earlier generation acknowledged may have been lost with its
     * disk.
     */
    generation: count,
    streamedMoves: list(name, MAX_STREAMED_MOVES),
  },
  /** Requests the records up to this epoch. */
  fetchHistory: { epoch: count },
  /**
   * Response to `fetchHistory`: the latest matching records, oldest first. Empty if none are
   * retained.
   */
  history: { records },
})
export type RingMessageBody = Infer<typeof RingMessageBody>

const RingMessage = withHeader(
  [RING_MAGIC_BYTE, WIRE_VERSION],
  struct({ head: RingMessageHeader, body: RingMessageBody }),
)
export type RingMessage = Infer<typeof RingMessage>

export function isRingMessage(bytes: Uint8Array): boolean {
  return bytes[0] === RING_MAGIC_BYTE
}

/** Returns undefined if the message does not fit in a frame. */
export function encodeRingMessage(message: RingMessage): Uint8Array | undefined {
  return tryEncode((out) => RingMessage.write(out, message))
}

/**
 * Whether a proposal, which carries the planner's inputs as well as the record, fits in a frame.
 */
export function proposalFitsInFrame(value: Uint8Array, inputs: PlannerInputs): boolean {
  const bytes = tryEncode((out) => PlannerInputs.write(out, inputs))
  return (
    bytes !== undefined &&
    value.length + bytes.length <= MAX_RING_MESSAGE_BYTES - MAX_OVERHEAD_BYTES
  )
}

export function decodeRingMessage(bytes: Uint8Array): RingMessage | undefined {
  return decodeBytes(RingMessage, bytes)
}
