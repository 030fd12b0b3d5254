/**
 * The JSON messages between stores, as src/store/README.md describes them. The Go library uses the
 * same format.
 */
import * as v from 'valibot'
import { errorMessage } from '../base/text/error-details.ts'
import type { KeyVersion } from './pages.ts'
import type { StoreRow } from './row-storage.ts'

const Token = v.pipe(
  v.string(),
  v.regex(/^-?\d{1,19}$/),
  v.transform((text) => BigInt(text)),
)
const Bytes = v.pipe(
  v.string(),
  v.transform((text): Uint8Array => Buffer.from(text, 'base64')),
)
const Rows = v.pipe(
  v.array(
    v.object({ token: Token, key: v.string(), version: v.string(), value: v.nullable(Bytes) }),
  ),
  v.transform((rows): readonly StoreRow[] => rows),
)
const Indexes = v.pipe(v.array(v.number()), v.readonly())
const Versions = v.pipe(
  v.array(v.tuple([v.string(), v.string()])),
  v.transform((versions): readonly KeyVersion[] => versions),
)
const interval = { first: Token, last: Token }

const header = { to: v.string(), epoch: v.number(), keyspace: v.string() }
/** What the sender has in an interval: first as digests, then as the versions in some buckets. */
const summary = { digests: v.optional(Bytes), versions: v.optional(Versions) }
const Request = v.variant('kind', [
  v.object({ ...header, kind: v.literal('read'), token: Token, key: v.string() }),
  v.object({ ...header, kind: v.literal('write'), rows: Rows }),
  v.object({
    ...{ ...header, kind: v.literal('scan'), ...interval, ...summary },
    buckets: v.optional(Indexes),
    round: v.optional(v.string()),
  }),
  v.object({
    ...{ ...header, kind: v.literal('handover'), rows: Rows, ...summary },
    ...{ first: v.optional(Token), last: v.optional(Token) },
  }),
  v.object({ ...header, kind: v.literal('missed'), intervals: v.array(v.object(interval)) }),
  v.object({ ...header, kind: v.literal('echo'), text: v.string() }),
])
const Reply = v.object({
  /** Why the request was rejected or failed. */
  error: v.optional(v.string()),
  rows: v.optional(Rows),
  /** The token from which to repeat the request, because the reply covers only those before it. */
  next: v.nullish(Token),
  /** The buckets whose digests differ. */
  differing: v.optional(Indexes),
  /** The indexes of the offered versions that the receiver has, or has superseded. */
  present: v.optional(Indexes),
  /** How long to wait before the next page, so that the receiver keeps to its throughput. */
  pauseMs: v.optional(v.number()),
  /** The text of an `echo`, and its length in UTF-8 as it arrived. */
  text: v.optional(v.string()),
  textBytes: v.optional(v.number()),
})

export type PeerRequest = v.InferOutput<typeof Request>
export type PeerReply = v.InferOutput<typeof Reply>

/** Sends a request to the store that it names, and rejects unless it was served. */
export type PeerCall = (request: PeerRequest, signal: AbortSignal) => Promise<PeerReply>

/** A store received a request, and replied with an error. */
export class PeerRejection extends Error {}

/** A request to another store failed. The message names that store's node. */
export class PeerError extends Error {}

export function describeFailure(error: unknown): string {
  return error instanceof PeerError ? error.message : errorMessage(error)
}

export function encodeMessage(message: PeerRequest | PeerReply): string {
  const rows = ('rows' in message ? message.rows : undefined)?.map(
    ({ token, key, version, value }) => ({ token, key, version, value: value && toBase64(value) }),
  )
  const digests = 'digests' in message ? message.digests && toBase64(message.digests) : undefined
  return JSON.stringify({ ...message, rows, digests }, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  )
}

export function decodeRequest(message: string): PeerRequest {
  return v.parse(Request, JSON.parse(message))
}

export function decodeReply(message: string): PeerReply {
  return v.parse(Reply, JSON.parse(message))
}

function toBase64({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('base64')
}
