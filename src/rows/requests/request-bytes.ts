/**
 * Wire formats of the requests from coordinators to replicas, and of their replies. Decoders return
 * undefined for malformed input.
 */
import {
  as,
  blob,
  cut,
  encoded,
  headed,
  list,
  parse,
  rest,
  struct,
  u16,
  u48,
  union,
  varint,
} from '../../base/codec.js'
import { hostId } from '../../cluster/record/fields.js'
import type { Answer, Ask, Batch, BatchReply, Reply, Request } from './request.js'
import { KEY_BYTES, sizeOf, VALUE_BYTES } from '../storage.js'
import { FenceToken, Guard } from '../version.js'

/** The first byte of every request and reply. */
const VERSION = 2
/**
 * Initial buffer space for the epoch, timestamps and two host IDs, in addition to the key and
 * value.
 */
const HEAD_BYTES = 64
/** A longer rejection reason is truncated. */
const WHY_BYTES = 1024
/** Initial buffer space for a fencing token, whose lock name has up to 255 bytes. */
const BID_BYTES = 512

const key = blob(KEY_BYTES)
const NO_KEY = new Uint8Array()
export const entry = struct({ key, value: blob(VALUE_BYTES) })

/**
 * Agents at feature level 1 know only `write` and `read`. Agents below level 4 do not know `follow`
 * and `moment`.
 */
const asks = union(
  {
    write: { entry },
    read: { key },
    repair: { entry },
    bid: { key, bid: FenceToken },
    follow: { entry },
    moment: {},
  },
  1,
)
const ask = as(
  asks,
  (value: Ask) => {
    if (value.kind !== 'write') return value
    const { entry: row, repairs, follows } = value
    if (repairs === true) return { kind: 'repair', entry: row } as const
    return follows === true ? ({ kind: 'follow', entry: row } as const) : value
  },
  (held): Ask => {
    if (held.kind === 'repair') return { kind: 'write', entry: held.entry, repairs: true }
    if (held.kind === 'follow') return { kind: 'write', entry: held.entry, follows: true }
    return held.kind === 'moment' ? { kind: 'moment', key: NO_KEY } : held
  },
)
const Asked = headed([VERSION], struct({ epoch: varint, by: hostId, to: hostId, ask }))

/**
 * Agents at feature level 1 know only the variants before `guarded`, and agents below level 4 only
 * those before `open`.
 */
const answers = union(
  {
    written: {},
    row: { value: rest },
    none: {},
    stale: { epoch: varint },
    refused: { why: cut(WHY_BYTES) },
    guarded: { guard: Guard },
    late: { upTo: u48 },
    gone: {},
    open: {},
    moment: { latest: struct({ millis: u48, counter: u16 }) },
  },
  1,
)
const answer = as(
  answers,
  (said: Answer) => {
    if (said.kind !== 'row') return said
    return said.value === null
      ? ({ kind: 'none' } as const)
      : { kind: said.kind, value: said.value }
  },
  (held): Answer => (held.kind === 'none' ? { kind: 'row', value: null } : held),
)
const Replied = headed([VERSION], struct({ moment: struct({ millis: u48, counter: u16 }), answer }))

export const ROWS_MAX = 4096
/** The two length prefixes of a key and a value together. */
const LENGTHS = 8

const Batched = headed(
  [VERSION],
  struct({ epoch: varint, by: hostId, to: hostId, entries: list(entry, ROWS_MAX) }),
)
const BatchReplied = headed(
  [VERSION],
  struct({
    moment: struct({ millis: u48, counter: u16 }),
    refused: as(
      list(varint, ROWS_MAX),
      (places: ReadonlySet<number>) => [...places],
      (held) => new Set(held),
    ),
  }),
)

/** Encodes a coordinator's request to a replica. */
export function requestBytes(request: Request): Uint8Array {
  return encoded(Asked, request, HEAD_BYTES + roomFor(request.ask))
}

/** Decodes a request. Returns undefined if it is malformed. */
export function readRequest(bytes: Uint8Array): Request | undefined {
  return parse(Asked, bytes)
}

/** Encodes a replica's reply. */
export function replyBytes(reply: Reply): Uint8Array {
  const { answer: said } = reply
  const value = said.kind === 'row' ? (said.value?.length ?? 0) : WHY_BYTES
  return encoded(Replied, reply, HEAD_BYTES + value)
}

/** Decodes a reply. Returns undefined if it is malformed. */
export function readReply(bytes: Uint8Array): Reply | undefined {
  return parse(Replied, bytes)
}

export function batchBytes(batch: Batch): Uint8Array {
  const rows = sizeOf(batch.entries) + batch.entries.length * LENGTHS
  return encoded(Batched, batch, HEAD_BYTES + rows)
}

export function readBatch(bytes: Uint8Array): Batch | undefined {
  return parse(Batched, bytes)
}

export function batchReplyBytes(reply: BatchReply): Uint8Array {
  return encoded(BatchReplied, reply, HEAD_BYTES + reply.refused.size * LENGTHS)
}

export function readBatchReply(bytes: Uint8Array): BatchReply | undefined {
  return parse(BatchReplied, bytes)
}

function roomFor(given: Ask): number {
  if (given.kind === 'write') return given.entry.key.length + given.entry.value.length
  return given.key.length + (given.kind === 'bid' ? BID_BYTES : 0)
}
