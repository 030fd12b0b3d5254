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
 * - Recovery without a quorum: `recovery`, in both directions.
 * - Between two rings of ephemeral nodes: `rivalRing`, in both directions, and `dissolved` within one.
 * - One-way: `ack` (acknowledgement for barriers) and `stale` (the receiver's disk is stale).
 * - One-way, in large rings: `memberProgress`, `groupProgress` and `voterState`.
 *
 * Records travel as deltas (`paxos/delta-messages.ts`), and a message that
 * exceeds a frame travels in chunks (`paxos/chunked-messages.ts`).
 */
import { address } from '../../../base/address.ts'
import {
  blob,
  flag,
  checked,
  textTruncatedToBytes,
  withHeader,
  list,
  nullable,
  decodeBytes,
  struct,
  u32,
  union,
  type Infer,
} from '../../../base/wire/codec.ts'
import type { Address } from '../../../base/machine.ts'
import { PlannerInputs } from '../../plan/plan.ts'
import { ProgressRuns } from './progress-summary.ts'
import { RecordDelta } from '../../record/delta.ts'
import {
  MAX_RECORD_BYTES,
  MAX_RING_MESSAGE_BYTES,
  count,
  digest,
  hostId,
  name,
  tryEncode,
} from '../../record/fields.ts'
import { MAX_RECORD_MEMBERS } from '../../record/record.ts'
import { MAX_STREAMED_MOVES } from './ring-metadata.ts'

/** The first byte of every ring message. Gossip messages start with their version instead. */
const RING_MAGIC_BYTE = 0x52
const WIRE_VERSION = 1
export const MAX_MESSAGE_RECORDS = 64
/** Longer rejection reasons, which may list very many nodes, are truncated. */
const MAX_REASON_BYTES = 1024

/** Upper bound on the bytes of a proposal message other than its record and inputs. */
const MAX_OVERHEAD_BYTES = 256

/** Size limit of a chunked message: the largest record, with space for the other fields. */
export const MAX_BODY_BYTES = MAX_RECORD_BYTES + MAX_RING_MESSAGE_BYTES
/** Small enough that a chunk arrives before the fetch times out, even between datacenters. */
export const CHUNK_BYTES = 256 * 1024

const records = list(blob(MAX_RECORD_BYTES), MAX_MESSAGE_RECORDS)

export const Ballot = struct({ round: count, proposer: hostId })
export type Ballot = Infer<typeof Ballot>

/**
 * A ballot that its receiver may have to outbid. The receiver stores its own, higher round, so this
 * one is far below the largest `count`.
 */
const CompetingBallot = checked(Ballot, ({ round }) => round < 2 ** 47)

export const AcceptedRecord = struct({
  ballot: Ballot,
  /** An encoded ring record. */
  value: blob(MAX_RECORD_BYTES),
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
  prepare: { ballot: CompetingBallot },
  promise: { ballot: Ballot, accepted: nullable(AcceptedRecord) },
  /**
   * With `inputs`, a validation request: the voter only checks the value for objections (see
   * `toValidationBallot`). Without, the Paxos accept, for a value that a majority has validated in
   * this or an earlier ballot.
   */
  accept: {
    ballot: CompetingBallot,
    value: blob(MAX_RECORD_BYTES),
    inputs: nullable(PlannerInputs),
  },
  accepted: { ballot: Ballot },
  /**
   * The voter has promised the ballot `promised` and accepts nothing lower. In reply to a
   * validation request, a `promised` equal to the proposer's own ballot means that the voter has no
   * objection.
   */
  nack: { ballot: Ballot, promised: CompetingBallot },
  objection: { ballot: Ballot, reason: textTruncatedToBytes(MAX_REASON_BYTES) },
  bootstrapRequest: { value: blob(MAX_RECORD_BYTES) },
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
  /** `records`, each as a delta against the previous one, and the first against `base`. */
  recordDeltas: { base: digest, deltas: list(RecordDelta, MAX_MESSAGE_RECORDS) },
  /** `accept`, with the value as a delta against the record in the header. */
  acceptDelta: { ballot: CompetingBallot, delta: RecordDelta, inputs: nullable(PlannerInputs) },
  /** `promise`, with the accepted value as a delta against the record in the header. */
  promiseDelta: { ballot: Ballot, acceptedBallot: Ballot, delta: RecordDelta },
  /** Stands for a body with this digest and size, which the receiver fetches in chunks. */
  chunkedMessage: { digest, size: checked(count, (size) => size <= MAX_BODY_BYTES) },
  fetchChunk: { digest, offset: count },
  /** Response to `fetchChunk`. */
  chunk: { digest, offset: count, bytes: blob(CHUNK_BYTES) },
  /** The state of a survivor; see `recovery/online-recovery.ts`. */
  recovery: {
    /** The members that the sender is fenced against; empty once it has the recovered record. */
    lost: list(hostId, MAX_RECORD_MEMBERS),
    /** The sender's record, if the receiver lacks it. */
    record: nullable(blob(MAX_RECORD_BYTES)),
    isReply: flag,
  },
  /** From a member to its relay: its progress with the record in the header. */
  memberProgress: { runs: ProgressRuns },
  /** From a relay to the collector: the progress of its group with the record in the header. */
  groupProgress: { runs: ProgressRuns },
  /** From a voter to the other voters, in place of gossip: the hash of its pending requests. */
  voterState: { generation: count, requestsHash: u32 },
  /** The state of the sender's ring; see `dissolution.ts`. Times are in epoch milliseconds. */
  rivalRing: {
    bootstrappedAt: count,
    hasLiveMajority: flag,
    /** The ring's fencing tokens are below the clock ballot of this time. 0 if it has granted none. */
    latestTokenTime: count,
    cutoff: count,
    /** The sender's clock. */
    time: count,
    /** How strongly the receiver's address suggests that both rings belong to one cluster. */
    evidence: count,
    /** The ring that the sender knows to belong to its cluster, or `NO_DIGEST`. */
    relatedRing: digest,
    isReply: flag,
  },
  /** The sender has left its ring for this older one, which has a node at the address. */
  dissolved: { clusterId: digest, address },
})
export type RingMessageBody = Infer<typeof RingMessageBody>
export type RingMessageOf<Kind> = Extract<RingMessageBody, { kind: Kind }>

const RingMessage = withHeader(
  [RING_MAGIC_BYTE, WIRE_VERSION],
  struct({ head: RingMessageHeader, body: RingMessageBody }),
)
export type RingMessage = Infer<typeof RingMessage>

export interface ReceivedMessage {
  readonly message: RingMessage
  readonly from: Address
}

export function isRingMessage(bytes: Uint8Array): boolean {
  return bytes[0] === RING_MAGIC_BYTE
}

/** Returns undefined if the message does not fit in a frame. */
export function encodeRingMessage(message: RingMessage): Uint8Array | undefined {
  return tryEncode((out) => RingMessage.write(out, message))
}

/**
 * Encodes the body of a chunked message. Returns undefined if it exceeds `MAX_BODY_BYTES`.
 * @param sizeHint the expected size in bytes
 */
export function encodeRingMessageBody(
  body: RingMessageBody,
  sizeHint = MAX_BODY_BYTES,
): Uint8Array | undefined {
  return tryEncode((out) => RingMessageBody.write(out, body), sizeHint, MAX_BODY_BYTES)
}

export function decodeRingMessageBody(bytes: Uint8Array): RingMessageBody | undefined {
  return decodeBytes(RingMessageBody, bytes)
}

/** Whether a proposal, which carries the planner's inputs as well as the record, fits its limit. */
export function isProposalWithinLimit(value: Uint8Array, inputs: PlannerInputs): boolean {
  const bytes = tryEncode((out) => PlannerInputs.write(out, inputs), 0, MAX_RECORD_BYTES)
  return bytes !== undefined && value.length + bytes.length <= MAX_RECORD_BYTES - MAX_OVERHEAD_BYTES
}

export function decodeRingMessage(bytes: Uint8Array): RingMessage | undefined {
  return decodeBytes(RingMessage, bytes)
}
