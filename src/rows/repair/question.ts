/**
 * Types and wire formats of the requests that a repair leader sends to replicas, and of their
 * responses.
 */
import {
  blob,
  checked,
  list,
  parse,
  raw,
  struct,
  text,
  u48,
  union,
  varint,
  type Codec,
  type Infer,
} from '../../base/codec.js'
import { entry } from '../requests/request-bytes.js'
import { KEY_BYTES } from '../storage.js'
import { BYTES_MAX, hostId, range, token, written } from '../../cluster/record/fields.js'
import { NO_ROWS, type Sketch } from './sketch.js'

/** Stops a malformed message from declaring a huge list. */
const LIST_MAX = 65_536

const key = blob(KEY_BYTES)
const entries = list(entry, LIST_MAX)
const ranges = list(range, LIST_MAX)
/**
 * The requested number of buckets or filter cells: at least one, and no more than fit in a
 * response.
 */
const amount = checked(varint, (read) => read > 0 && read <= LIST_MAX)

/** The operation that the leader requests from a replica. */
const RepairRequest = union({
  /**
   * Raise the write barrier to the round's `promise` time, then return a sketch for each of `parts`
   * buckets of the segment.
   */
  promise: { parts: amount },
  /** Return an invertible Bloom filter of the rows in these ranges. */
  filter: { cells: amount, ranges },
  /** Return a summary of each row in these ranges. */
  outline: { ranges },
  /** Return these rows, as many as fit in one response. */
  fetch: { keys: list(key, LIST_MAX) },
  /** Merge these rows from other replicas. */
  give: { entries },
  /**
   * Raise the purge watermark to the write barrier, because all replicas are identical up to that
   * time.
   */
  raise: {},
  /**
   * Reset the purge watermark. The replica lacks rows that a majority has, so its disk has lost
   * them.
   */
  doubt: {},
})
export type RepairRequest = Infer<typeof RepairRequest>

const Question = struct({
  /** The epoch of the ring record that determines the replicas. */
  epoch: varint,
  /** The leader. */
  by: hostId,
  /** The replica. */
  to: hostId,
  /**
   * The session ID from the replica's first response in this round, or 0 before that. A replica
   * that has since restarted must drop out: see `objectionToRound`.
   */
  life: varint,
  /** The label of the keyspace in the record. */
  keyspace: text(128),
  range,
  /**
   * The write barrier that all replicas adopt, and the new purge watermark if the round succeeds.
   * At most `upTo`.
   */
  promise: u48,
  /** Rows with later timestamps are not compared, because their writes may still be in flight. */
  upTo: u48,
  /** The leader's purge watermark. Tombstones at or below it are not compared. */
  floor: u48,
  request: RepairRequest,
})
export type Question = Infer<typeof Question>

/** The fields shared by all requests of a round. */
export type Round = Omit<Question, 'to' | 'life' | 'request'>

/** An empty bucket takes one byte, because most buckets are empty on a replica with few rows. */
const sketch: Codec<Sketch> = {
  write: (out, { entries: rows, hash }) => {
    out.varint(rows)
    if (rows > 0) token.write(out, hash)
  },
  read: (from) => {
    const rows = from.varint()
    return rows > 0 ? { entries: rows, hash: token.read(from) } : NO_ROWS
  },
}

/** A replica's response. The variants are in the same order as the operations. */
const RepairAnswer = union({
  sketches: { life: varint, sketches: list(sketch, LIST_MAX) },
  filter: { filter: blob(BYTES_MAX) },
  outlines: { outlines: list(struct({ key, rank: blob(32), hash: raw(8) }), LIST_MAX) },
  rows: { entries },
  /** `gone` lists the keys that the replica rejected because it knows those rows to be deleted. */
  taken: { gone: list(key, LIST_MAX) },
  raised: {},
  doubted: {},
})
export type RepairAnswer = Infer<typeof RepairAnswer>

/** Returns undefined if the request is too large for one message. */
export function questionBytes(question: Question): Uint8Array | undefined {
  return written((out) => Question.write(out, question))
}

export function readQuestion(bytes: Uint8Array): Question | undefined {
  return parse(Question, bytes)
}

/** Returns undefined if the response is too large for one message. */
export function repairAnswerBytes(said: RepairAnswer): Uint8Array | undefined {
  return written((out) => RepairAnswer.write(out, said))
}

export function readRepairAnswer(bytes: Uint8Array): RepairAnswer | undefined {
  return parse(RepairAnswer, bytes)
}
