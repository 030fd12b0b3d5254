/**
 * Wire format of the ring consensus messages, all sent over streams. The header names the sender,
 * its cluster and its latest persisted record. Any message therefore reveals a node that is behind,
 * and the node that is ahead replies with the missing records.
 *
 * - Paxos phase 1: `prepare`, answered by `promise` or `bound` (the nack).
 * - Validation: `accept` with inputs, answered by `refused` (an objection) or `bound`.
 * - Paxos phase 2: `accept` without inputs, answered by `accepted` or `bound`.
 * - Catching up and joining: `ask`, answered by `records`.
 * - History for watchers: `recall`, answered by `past`.
 * - Bootstrap: `pledge`, answered by `pledged` or `unpledged`.
 * - One-way: `holds` (acknowledgement for barriers) and `stale` (the receiver's disk is stale).
 */
import {
  blob,
  cut,
  headed,
  list,
  nullable,
  parse,
  struct,
  union,
  type Infer,
} from '../../base/codec.js'
import { Inputs } from '../plan/plan.js'
import { BYTES_MAX, count, digest, hostId, name, written } from '../record/fields.js'
import { COPIED_MAX } from '../ring-fact.js'

/** The first byte of every ring message. Gossip messages start with their version instead. */
const MARK = 0x52
const VERSION = 1
/** Limit on records per message. For large records, `BYTES_MAX` is the tighter limit. */
const RECORDS_MAX = 64
/** Longer rejection reasons, which may list very many nodes, are truncated. */
const REASON_MAX = 1024

/** Upper bound on the bytes of a proposal message other than its record and inputs. */
const BESIDE_MAX = 256

const records = list(blob(BYTES_MAX), RECORDS_MAX)

export const Ballot = struct({ round: count, by: hostId })
export type Ballot = Infer<typeof Ballot>

export const Accepted = struct({
  ballot: Ballot,
  /** An encoded ring record. */
  value: blob(BYTES_MAX),
})
export type Accepted = Infer<typeof Accepted>

const ChainHead = struct({
  sender: hostId,
  /** `NO_DIGEST` if the sender has no record yet. */
  clusterId: digest,
  /** 0 if the sender has no record yet. */
  epoch: count,
  digest,
  /** How many votes the sender has ever persisted. Used to detect a stale disk. */
  ballots: count,
})
export type ChainHead = Infer<typeof ChainHead>

const ChainBody = union({
  /** Requests the records after this one. A node without a record sends epoch 0 and `NO_DIGEST`. */
  ask: { epoch: count, digest },
  /** Response to `ask`, oldest first. Empty if there is nothing newer. */
  records: { records },
  prepare: { ballot: Ballot },
  promise: { ballot: Ballot, accepted: nullable(Accepted) },
  /**
   * With `inputs`, a validation request: the voter only checks the value for objections (see
   * `questionOf`). Without, the Paxos accept, for a value that a majority has validated in this or
   * an earlier ballot.
   */
  accept: { ballot: Ballot, value: blob(BYTES_MAX), inputs: nullable(Inputs) },
  accepted: { ballot: Ballot },
  /**
   * The nack: the voter has promised ballot `by` and accepts nothing lower. In reply to a
   * validation request, a `by` equal to the proposer's own ballot means that the voter has no
   * objection.
   */
  bound: { ballot: Ballot, by: Ballot },
  refused: { ballot: Ballot, reason: cut(REASON_MAX) },
  pledge: { value: blob(BYTES_MAX) },
  pledged: { digest },
  /** The sender has durably rejected this first record, and will never vote for it. */
  unpledged: { digest },
  /**
   * The receiver's disk is stale: the sender has seen it at this later epoch or higher vote count.
   */
  stale: { epoch: count, ballots: count },
  /**
   * Acknowledges the record in the header and the completed streams. Faster than waiting for
   * gossip.
   */
  holds: {
    /**
     * The sender's generation. What an earlier generation acknowledged may have been lost with its
     * disk.
     */
    generation: count,
    copied: list(name, COPIED_MAX),
  },
  /** Requests the records up to this epoch. */
  recall: { epoch: count },
  /**
   * Response to `recall`: the latest matching records, oldest first. Empty if none are retained.
   */
  past: { records },
})
export type ChainBody = Infer<typeof ChainBody>

const ChainMessage = headed([MARK, VERSION], struct({ head: ChainHead, body: ChainBody }))
export type ChainMessage = Infer<typeof ChainMessage>

export function isOfChain(bytes: Uint8Array): boolean {
  return bytes[0] === MARK
}

/** Returns undefined if the message does not fit in a frame. */
export function messageBytes(message: ChainMessage): Uint8Array | undefined {
  return written((out) => ChainMessage.write(out, message))
}

/**
 * Whether a proposal, which carries the planner's inputs as well as the record, fits in a frame.
 */
export function isSendable(value: Uint8Array, inputs: Inputs): boolean {
  const bytes = written((out) => Inputs.write(out, inputs))
  return bytes !== undefined && value.length + bytes.length <= BYTES_MAX - BESIDE_MAX
}

export function readMessage(bytes: Uint8Array): ChainMessage | undefined {
  return parse(ChainMessage, bytes)
}
