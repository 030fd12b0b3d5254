/** The JSON messages between stores. The Go library uses the same format. */
import * as v from 'valibot'

const Token = v.pipe(
  v.string(),
  v.regex(/^-?\d{1,19}$/),
  v.transform((text) => BigInt(text)),
)
const Value = v.pipe(
  v.string(),
  v.transform((text): Uint8Array => Buffer.from(text, 'base64')),
)
const Rows = v.array(
  v.object({ token: Token, key: v.string(), version: v.string(), value: v.nullable(Value) }),
)

const header = { to: v.string(), epoch: v.number(), keyspace: v.string() }
const Request = v.variant('kind', [
  v.object({ ...header, kind: v.literal('read'), token: Token, key: v.string() }),
  v.object({ ...header, kind: v.literal('write'), rows: Rows }),
  v.object({ ...header, kind: v.literal('scan'), first: Token, last: Token }),
  v.object({ ...header, kind: v.literal('handover'), rows: Rows }),
])
const Reply = v.object({
  /** Why the request was rejected or failed. */
  error: v.optional(v.string()),
  rows: v.optional(Rows, []),
  next: v.optional(v.nullable(Token), null),
})

type WithReadonlyRows<T> = T extends { rows: (infer Row)[] }
  ? Omit<T, 'rows'> & { rows: readonly Row[] }
  : T
export type PeerRequest = WithReadonlyRows<v.InferOutput<typeof Request>>
export type PeerReply = WithReadonlyRows<v.InferOutput<typeof Reply>>

export function encodeMessage(message: PeerRequest | Partial<PeerReply>): string {
  const rows = ('rows' in message ? message.rows : undefined)?.map(
    ({ token, key, version, value }) => ({
      token,
      key,
      version,
      value: value && Buffer.from(value).toString('base64'),
    }),
  )
  return JSON.stringify({ ...message, rows }, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  )
}

export function decodeRequest(message: string): PeerRequest {
  return v.parse(Request, JSON.parse(message))
}

export function decodeReply(message: string): PeerReply {
  return v.parse(Reply, JSON.parse(message))
}
