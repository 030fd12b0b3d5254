/**
 * `/v1/kv`: the built-in key-value store. PUT, GET and DELETE access one row, and POST a batch.
 * Each response includes the row's timestamp. A client that passes the latest timestamp it has seen
 * to its next write is guaranteed a later one.
 */
import { say } from '../../base/advice.js'
import { isUtf8 } from 'node:buffer'
import { setImmediate as turn } from 'node:timers/promises'
import * as v from 'valibot'
import { grouped } from '../../base/grouped.js'
import { known } from '../../base/assert.js'
import { parsedJson } from '../../base/json.js'
import { LEVELS, type Level } from '../../base/level.js'
import { command, msg, setting } from '../../base/message.js'
import { shellWord } from '../../base/shell-word.js'
import { utf8Length } from '../../base/utf8.js'
import type { Route } from '../../client/routes.js'
import { BATCH_MAX, wishes } from '../../client/wishes.js'
import type { Failure, Outcome } from '../../rows/requests/coordinator.js'
import { isWritten, levelWithFence } from '../../rows/store/guard.js'
import { following, NO_MOMENT, type Moment } from '../../rows/hybrid-clock.js'
import { isHostId } from '../../gossip/identity.js'
import { describeRejection, type Answer } from '../../rows/requests/request.js'
import { ROW_KEY_BYTES, ROW_VALUE_BYTES, stampIn } from '../../rows/row.js'
import { compareVersions, readVersion } from '../../rows/version.js'
import type { Fence, Stamp, Version } from '../../rows/version.js'
import { LOCK_NAME_BYTES } from '../../cluster/locks/lock.js'
import { FEATURE_LEVELS } from '../../cluster/record/features.js'
import { nameIn, type RingRecord } from '../../cluster/record/record.js'
import { after } from '../system/clock.js'
import { within } from '../system/deferred.js'
import type { KeyValue, Wrote } from '../../rows/requests/key-value.js'
import { Room, type Rooms } from '../../base/room.js'
import { HttpAnswer } from './answer.js'
import type { Asked, Handlers } from './asked.js'
import { FACT_BODY, readBody, readText } from './body.js'
import { errorBody, refuse, ringless, type ErrorBody } from './refusal.js'
import type { ApiSources } from './sources.js'
import type { Kind, Throughput } from './throughput.js'
import { strangeField } from './understood.js'

/** The parameters of a read or write request. */
export interface RowQuery {
  readonly keyspace: string
  readonly level: Level
  readonly patience: number
  /** The latest timestamp that the client has seen. A write gets a later one. */
  readonly seen: Moment
  /** The lock and fencing token that the client holds. */
  readonly fence?: Fence
  /** For a retry, the timestamp of the earlier attempt. */
  readonly again?: Stamp
}

const PATIENCE = 2000
const PATIENCE_MAX = 30_000

/** Maximum concurrent row reads per batch. */
export const READ_AHEAD = 16
/**
 * Approximate limit on the total size of those reads, so that fewer large rows are read at once.
 */
export const AHEAD_BYTES = 1024 * 1024
/** Memory reserved for a row before it is read and its size is known. Most rows are smaller. */
const ROW: number = 64 * 1024
/** Chunk size of a streamed response. */
export const PIECE: number = 64 * 1024

/** A space is sent if no chunk is ready within this time. Clients time out after twice as long. */
const QUIET = 5000

/** Limit on the total size of the rows being read or written for clients. */
export const ROWS_BYTES = 32 * 1024 * 1024
/** Limit on the total size of batch results that clients have not consumed yet. */
export const UNTAKEN_BYTES = 128 * 1024 * 1024

const ROW_TOO_LONG = refuse(
  413,
  'kv.too-long',
  `The row is too large: the limit is ${ROW_KEY_BYTES} bytes for ` +
    `a key and ${ROW_VALUE_BYTES} bytes for a value.`,
  'Use a shorter key, or split the value over several rows.',
)
const BATCH_TOO_LONG = refuse(
  413,
  'kv.too-long',
  `The batch exceeds the limit of ${FACT_BODY} bytes.`,
  'Split it into smaller batches.',
)
const HALF_CHARACTER = refuse(
  400,
  'request.encoding',
  'The key contains a lone surrogate, and collides with ' +
    'another key of this batch when encoded as UTF-8.',
  'This row was not written. Use well-formed Unicode keys.',
)
const BUSY = refuse(
  503,
  'kv.busy',
  'This node has too many requests in flight.',
  'Retry with lower concurrency.',
)

const utf8 = new TextEncoder()

/** Placeholder for an unknown coordinator in a timestamp. */
const NO_HOST = '00000000-0000-0000-0000-000000000000'

type Put = Parameters<KeyValue['put']>[0]
type OfRow = Extract<Route, `${string} /v1/kv/:keyspace/:key`>

export function rowHandlers(sources: ApiSources, throughput: Throughput) {
  // Separate budgets, so that clients that stop reading cannot block other requests.
  const rooms = { work: new Room(ROWS_BYTES, after), untaken: new Room(UNTAKEN_BYTES, after) }

  let hasWarned = false
  const halved = (): void => {
    if (hasWarned) return
    hasWarned = true
    sources.log.say(
      'warn',
      'A client is writing keys that contain lone surrogates. Keys that differ only ' +
        'in those overwrite each other. Use well-formed Unicode keys.',
    )
  }

  /** @param answer returns undefined if the memory budget is exhausted */
  const asking = async (
    { names, query }: Pick<Asked<'POST /v1/kv/:keyspace'>, 'names' | 'query'>,
    answer: (kv: KeyValue, asked: RowQuery) => Promise<HttpAnswer | undefined>,
  ): Promise<HttpAnswer> => {
    if (sources.kv === undefined) return withoutRows()
    const asked = readRowQuery(names.keyspace, query)
    return asked instanceof HttpAnswer ? asked : ((await answer(sources.kv, asked)) ?? BUSY)
  }

  const ofRow = async (given: Asked<OfRow>): Promise<HttpAnswer> => {
    const from = performance.now()
    const { names, request, response } = given
    const isRead = request.method === 'GET' || request.method === 'HEAD'
    const body = request.method === 'PUT' ? await readBody(request, response, ROW_TOO_LONG) : null
    const answer = await asking(given, async (kv, asked) => {
      if (body instanceof HttpAnswer) return body
      return rooms.work.within(isRead ? ROW : (body?.length ?? 0), () =>
        isRead ? getRow(kv, asked, names.key) : putRow(kv, asked, names.key, body),
      )
    })
    throughput.answered(isRead ? 'read' : 'write', from)
    return answer
  }
  return {
    'GET /v1/kv/:keyspace/:key': ofRow,
    'PUT /v1/kv/:keyspace/:key': ofRow,
    'DELETE /v1/kv/:keyspace/:key': ofRow,
    'POST /v1/kv/:keyspace': async (given) => {
      const from = performance.now()
      const body = await readText(given.request, given.response, BATCH_TOO_LONG)
      return asking(given, async (kv, asked) => {
        if (body instanceof HttpAnswer) return body
        return serveBatch(kv, asked, body, rooms, (kind) => throughput.answered(kind, from), halved)
      })
    },
    // Reserve the maximum for one read, because each replica may return a large row.
    'GET /v1/kv/:keyspace/:key/replicas': (given) =>
      asking(given, (kv, asked) =>
        rooms.work.within(AHEAD_BYTES, () => getReplicas(kv, asked, given.names.key)),
      ),
  } satisfies Partial<Handlers>
}

// Single rows.

/** Parses the query parameters, or returns a 400 response. */
export function readRowQuery(
  keyspace: string,
  query: Readonly<Record<string, string>>,
): RowQuery | HttpAnswer {
  const level = LEVELS.find((each) => each === (query['level'] ?? 'QUORUM').toUpperCase())
  if (level === undefined) {
    return malformed(
      `unknown consistency level ${query['level'] ?? ''}`,
      `Use one of: ${LEVELS.join(', ')}.`,
    )
  }
  const patience = Number(query['timeout'] ?? PATIENCE)
  if (!(patience >= 1 && patience <= PATIENCE_MAX)) {
    return malformed(
      '`timeout` is not a number in the allowed range',
      `Use a value from 1 to ${PATIENCE_MAX} milliseconds.`,
    )
  }
  const seen = query['seen'] === undefined ? NO_MOMENT : momentOf(query['seen'])
  if (seen === undefined)
    return malformed(
      '`seen` is not a valid timestamp',
      'Pass a timestamp from an earlier response unchanged.',
    )
  const again = query['stamp'] === undefined ? undefined : stampOf(query['stamp'])
  if (query['stamp'] !== undefined && again === undefined)
    return malformed(
      '`stamp` is not a valid timestamp',
      'Pass a timestamp from an earlier response unchanged.',
    )
  const asked = { keyspace, patience, seen, ...(again && { again }) }
  if (query['fence'] === undefined) return { ...asked, level }
  const fence = readFence(query['fence'])
  if (fence === undefined)
    return malformed(
      '`fence` is not a valid fencing token',
      'Use the form LOCK:TOKEN, such as nightly:7.',
    )
  return { ...asked, level: levelWithFence(level), fence }
}

export async function putRow(
  kv: KeyValue,
  asked: RowQuery,
  key: string,
  value: Uint8Array | null,
): Promise<HttpAnswer> {
  const put = putOf(asked, key, value)
  return put instanceof HttpAnswer ? put : saidOf(kv, asked, key, await kv.put(put, asked.patience))
}

/**
 * Writes or deletes a batch of rows. If a key appears twice, only its last value is written.
 * Otherwise a retried batch, whose rows share one timestamp, would let the greater value win.
 *
 * @returns one response per row, in order
 */
async function putRows(
  kv: KeyValue,
  asked: RowQuery,
  rows: readonly (readonly [string, Uint8Array | null])[],
): Promise<readonly HttpAnswer[]> {
  const clashing = clashesIn(rows.map(([key]) => key))
  const puts = rows.map(
    ([key, value]) => [key, clashing.has(key) ? HALF_CHARACTER : putOf(asked, key, value)] as const,
  )
  const last = new Map<string, Put>()
  for (const [key, put] of puts) if (!(put instanceof HttpAnswer)) last.set(key, put)
  const all = await kv.putAll([...last.values()], asked.patience)
  const wrote = new Map([...last.keys()].map((key, i) => [key, all[i]]))
  return puts.map(([key, put]) =>
    put instanceof HttpAnswer
      ? put
      : saidOf(kv, asked, key, known(wrote.get(key), 'the result of a write')),
  )
}

/** JSON can represent lone surrogates, but UTF-8 encoding turns each into U+FFFD. */
const hasHalf = (key: string): boolean => /\p{Cs}/u.test(key)

/** Returns the keys with lone surrogates whose UTF-8 encoding collides with another of `keys`. */
function clashesIn(keys: readonly string[]): ReadonlySet<string> {
  if (!keys.some(hasHalf)) return new Set()
  const alike = grouped([...new Set(keys)], (key) => key.replace(/\p{Cs}/gu, '\ufffd'))
  return new Set([...alike.values()].flatMap((all) => (all.length > 1 ? all.filter(hasHalf) : [])))
}

/** Builds the write request for one row, or returns an error response if the row is too large. */
function putOf(asked: RowQuery, key: string, value: Uint8Array | null): Put | HttpAnswer {
  const bytes = utf8.encode(key)
  if (bytes.length > ROW_KEY_BYTES || (value?.length ?? 0) > ROW_VALUE_BYTES) return ROW_TOO_LONG
  const { keyspace, level, seen, fence, again } = asked
  const put = { keyspace, key: bytes, value, level, seen }
  return { ...put, ...(fence && { fence }), ...(again && { again }) }
}

function saidOf(kv: KeyValue, asked: RowQuery, key: string, wrote: Wrote): HttpAnswer {
  if (wrote.kind === 'busy') return BUSY
  if (wrote.kind === 'too far ahead') {
    const message =
      `The timestamp in ${asked.again ? '`stamp` or `seen`' : '`seen`'} ` +
      "is more than an hour ahead of this node's clock."
    return refuse(
      409,
      'kv.clock',
      message,
      'Synchronize the clocks of the nodes. If they are already ' +
        'correct, retry the write without that timestamp.',
    )
  }
  const { outcome, stamp: tried } = wrote
  if (outcome.kind !== 'written') return failed(outcome, asked, key, kv.record, tried)
  const missed = outcome.missed.map((hostId) => nameIn(kv.record, hostId))
  const stamp = known(stampIn(outcome.version), 'the timestamp of a write')
  const { keyspace, level } = asked
  // Give the client the present time to continue from. A timestamp far in the future should affect
  // only this row.
  const seen = momentText(kv.followed(stamp))
  return new HttpAnswer(200, { keyspace, key, level, stamp: stampText(stamp), seen, missed })
}

export async function getRow(kv: KeyValue, asked: RowQuery, key: string): Promise<HttpAnswer> {
  const { keyspace, level, patience, fence } = asked
  const get = { keyspace, key: utf8.encode(key), level }
  if (get.key.length > ROW_KEY_BYTES) return ROW_TOO_LONG
  const read = await kv.get(fence === undefined ? get : { ...get, fence }, patience)
  if (read.kind === 'busy') return BUSY
  const { outcome } = read
  if (outcome.kind !== 'row') return failed(outcome, asked, key, kv.record)
  const row = writtenIn(outcome.value)
  const seen = row === undefined ? null : momentText(kv.followed(row.stamp))
  return new HttpAnswer(200, { keyspace, key, level, ...versionText(row), seen })
}

/** Decodes a stored version. Returns undefined for an entry that holds only a fencing token. */
function writtenIn(stored: Uint8Array | null): Version | undefined {
  const held = stored === null ? undefined : readVersion(stored)
  return held && isWritten(held) ? held : undefined
}

function versionText(version: Version | undefined): object {
  const value = version?.value ?? null
  const stamp = version === undefined ? null : stampText(version.stamp)
  const fence = version?.guard?.free === false && { fence: fenceText(version.guard) }
  return { found: value !== null, ...textOf(value), stamp, ...fence }
}

// Batches.

/**
 * Reads, writes or deletes a batch of rows. The response has one result per row, in order.
 *
 * @param done called when all rows have been written or read
 * @param halved called if a written key contains a lone surrogate
 */
export async function serveBatch(
  kv: KeyValue,
  asked: RowQuery,
  text: string,
  rooms: Rooms,
  done: (kind: Kind) => void = () => undefined,
  halved: () => void = () => undefined,
): Promise<HttpAnswer> {
  const body = parsedJson(text)
  const strange = strangeField(body, ['put', 'get', 'delete', 'encoding'])
  if (strange !== undefined) return strange
  const count = lengthOf(body)
  if (count > BATCH_MAX)
    return malformed(
      `the batch has ${count} rows, and the limit is ${BATCH_MAX}`,
      'Split it into smaller batches.',
    )
  const read = v.safeParse(wishes.batch, body)
  if (!read.success)
    return malformed('the body is not a valid batch', 'See docs/api.md for the format.')
  // Read with backpressure: a small request can select more data than fits in memory.
  if ('get' in read.output)
    return new HttpAnswer(200, spaced(piecesOf(kv, asked, read.output.get, rooms, done)))
  const rows = changesIn(read.output)
  if (rows.some(([key]) => hasHalf(key))) halved()
  const answers = await rooms.work.within(text.length, () => putRows(kv, asked, rows))
  done('write')
  if (answers === undefined) return BUSY
  const results = answers.map(({ body }) => body)
  return new HttpAnswer(200, { results, seen: momentText(kv.present) })
}

/** Returns the batch's writes as key-value pairs. A deletion has the value null. */
function changesIn(
  batch: Exclude<v.InferOutput<typeof wishes.batch>, { get: unknown }>,
): readonly (readonly [string, Uint8Array | null])[] {
  if ('delete' in batch) return batch.delete.map((key) => [key, null])
  const { put, encoding } = batch
  return put.map(([key, value]) => [key, Buffer.from(value, encoding)])
}

/** Counts the rows of a batch that is not yet validated, as the length of its longest list. */
function lengthOf(batch: unknown): number {
  const fields = typeof batch === 'object' && batch !== null ? Object.values(batch) : []
  return Math.max(0, ...fields.map((field: unknown) => (Array.isArray(field) ? field.length : 0)))
}

/**
 * Passes JSON chunks through, and inserts a space as a keepalive whenever the next chunk is slow.
 */
export async function* spaced(pieces: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    for (let next = pieces.next(); ;) {
      const piece = await within(next, QUIET)
      if (piece?.done === true) return
      yield piece?.value ?? utf8.encode(' ')
      if (piece !== undefined) next = pieces.next()
    }
  } finally {
    await pieces.return(undefined)
  }
}

/** Reads the keys and yields the JSON response in chunks. */
async function* piecesOf(
  kv: KeyValue,
  asked: RowQuery,
  keys: readonly string[],
  { work, untaken }: Rooms,
  done: (kind: Kind) => void,
): AsyncGenerator<Uint8Array> {
  let place = 0
  /** Estimated size of the next row, from the previous ones. Rows in a batch tend to be similar. */
  let length = AHEAD_BYTES
  const said = (answer: unknown): string => `${place++ === 0 ? '' : ','}${JSON.stringify(answer)}`

  /** Reads enough rows to fill a chunk, exceeding it by at most the read-ahead window. */
  const next = async (): Promise<string> => {
    const ahead: Promise<HttpAnswer>[] = []
    let text = ''
    while (place < keys.length && (text.length < PIECE || ahead.length > 0)) {
      // The window starts at one row and then adapts to the row size.
      const fitting = Math.min(READ_AHEAD, Math.max(1, Math.floor(AHEAD_BYTES / length)))
      const more = text.length + ahead.length * length < PIECE ? fitting : 0
      for (const key of keys.slice(place + ahead.length, place + more))
        ahead.push(getRow(kv, asked, key))
      const row = said((await ahead.shift())?.body)
      length = Math.max(row.length, length / 2)
      text += row
    }
    return text
  }

  let text = '{"results":['
  while (place < keys.length) {
    const isIn = await untaken.enter(AHEAD_BYTES)
    try {
      const more = isIn ? await work.within(AHEAD_BYTES, next) : undefined
      // If memory is exhausted, the remaining rows are reported as busy. The generator resumes when
      // the client has consumed the chunk or disconnected.
      yield utf8.encode(
        text +
          (more ??
            keys
              .slice(place)
              .map(() => said(BUSY.body))
              .join('')),
      )
    } finally {
      if (isIn) untaken.leave(AHEAD_BYTES)
    }
    text = ''
    // Cached rows resolve without an event loop tick, so yield here to avoid starving other work.
    await turn()
  }
  done('read')
  yield utf8.encode(`${text}],"seen":"${momentText(kv.present)}"}`)
}

// Replica inspection.

/** Reports the version of a row on each of its replicas. */
export async function getReplicas(
  kv: KeyValue,
  { keyspace, patience }: RowQuery,
  key: string,
): Promise<HttpAnswer> {
  if (utf8Length(key) > ROW_KEY_BYTES) return ROW_TOO_LONG
  const all = await kv.replicas({ keyspace, key: utf8.encode(key) }, patience)
  if (all === undefined) return noKeyspace(keyspace, kv.record)
  const versions = all.flatMap(({ answer }) => (answer?.kind === 'row' ? [answer.value] : []))
  const [newest = null] = versions.sort((a, b) => compareVersions(b, a))
  const replicas = all.map(({ hostId, answer }) => {
    const held = answer?.kind === 'row' ? answer.value : undefined
    const why = held === undefined ? silenceOf(answer) : null
    const isNewest = held !== undefined && compareVersions(held, newest) === 0
    const head = { hostId, name: nameIn(kv.record, hostId), why, newest: isNewest }
    return { ...head, ...versionText(writtenIn(held ?? null)) }
  })
  return new HttpAnswer(200, { keyspace, key, replicas })
}

function silenceOf(answer: Answer | undefined): string {
  if (answer?.kind === 'refused') return describeRejection(answer.why)
  return answer === undefined ? 'no response' : 'its ranges changed during the request'
}

// Fenced rows: `?fence=NAME:TOKEN`.

/** Parses NAME:TOKEN. The name may itself contain colons. Returns undefined for invalid input. */
function readFence(text: string): Fence | undefined {
  const [, lock = '', digits] = /^([^\p{Cc}]+):(\d{1,16})$/u.exec(text) ?? []
  const token = Number(digits)
  const isToken = Number.isSafeInteger(token) && token > 0
  return isToken && utf8Length(lock) <= LOCK_NAME_BYTES ? { lock, token } : undefined
}

function fenceText({ lock, token }: Fence): string {
  return `${lock}:${token}`
}

/**
 * Returns the error body if the request failed because the row is fenced or the feature level does
 * not support fencing. Returns undefined for other failures.
 */
function lockRefusal(
  { trouble, guard }: Failure,
  key: string,
  fence: Fence | undefined,
): ErrorBody | undefined {
  if (trouble === 'level') {
    const message =
      'Fencing tokens on rows need feature level ' +
      `${FEATURE_LEVELS.rowFencing}, and the cluster is at a lower ` +
      'level.'
    const next = msg`Nothing was changed. Upgrade every agent, then run ${command('config upgrade')}.`
    return errorBody('kv.level', message, next)
  }
  if (trouble !== 'guarded' || guard === undefined) return undefined
  const { lock, token } = guard
  const message =
    `The row ${JSON.stringify(key)} is fenced by the lock ` +
    `${JSON.stringify(lock)} with fencing token ${token}.`
  return errorBody('kv.guarded', message, nextFor(lock, fence))
}

function nextFor(lock: string, fence: Fence | undefined): string {
  if (fence === undefined)
    return `Acquire that lock and pass its fencing token: --fencing-token ${shellWord(`${lock}:TOKEN`)}.`
  if (fence.lock !== lock)
    return 'Pass a fencing token of that lock. A row can be fenced by only one lock.'
  return (
    'Your fencing token is stale: the lock has since been granted to ' +
    'another holder. Stop the work that the lock protects.'
  )
}

// Error responses and formatting.

export function withoutRows(): HttpAnswer {
  const message = 'The key-value store is not enabled on this agent.'
  return refuse(409, 'kv.off', message, msg`Start all agents with ${setting('kv')}.`)
}

function malformed(what: string, next: string): HttpAnswer {
  return refuse(400, 'kv.malformed', `Invalid request: ${what}.`, next)
}

/** Why a request needed more replicas than its consistency level. */
const ESCALATIONS = {
  'first-token':
    'The first fencing token of a row must reach a quorum in every datacenter, so that no LOCAL_QUORUM write can miss it.',
  'fenced-row':
    'A lock has guarded this row, so a LOCAL_QUORUM write also needs a quorum of all replicas.',
} as const

function failed(
  outcome: Outcome,
  { keyspace, level, fence }: RowQuery,
  key: string,
  record: RingRecord | undefined,
  /** The timestamp of a failed write that some replicas may have applied. */
  tried?: Stamp,
): HttpAnswer {
  if (outcome.kind !== 'failed') return BUSY
  const guarded = lockRefusal(outcome, key, fence)
  if (guarded !== undefined) return new HttpAnswer(409, guarded)
  const { trouble, short, said } = outcome
  if (trouble === 'no keyspace') return noKeyspace(keyspace, record)
  if (trouble === 'forgotten') {
    const message =
      `${JSON.stringify(key)} at ${level}: this retry is too old to ` +
      'determine whether the original write was applied.'
    const next = 'Read the row. If it still needs this value, write it again without `stamp`.'
    return refuse(409, 'kv.forgotten', message, next)
  }
  const names = (ids: readonly string[]): string =>
    ids
      .map((hostId) => nameIn(record, hostId))
      .sort()
      .join(', ')
  // An unavailable request was never sent, so do not blame replica sets whose members are all up.
  const lacking = short.filter(
    (each) => trouble !== 'unavailable' || isTooFew(each) || each.refused.length > 0,
  )
  const lacks = lacking.map((each) => {
    const { needed, got, missing, refused } = each
    if (isTooFew(each))
      return got + missing.length === 0
        ? `the row has no replicas${level === 'LOCAL_QUORUM' ? ' in this datacenter' : ''}`
        : `${needed} replicas are required, but the row has only ${got + missing.length}`
    return trouble === 'unavailable'
      ? `${needed} replicas are required, but these are down: ${names(refused)}`
      : `${needed} replicas are required, but ${got} responded (no response from ${names(missing)})`
  })
  const why = [...lacks, ...said.map((each) => withName(record, each))].join('; ')
  const escalation = outcome.escalation ? ` ${ESCALATIONS[outcome.escalation]}` : ''
  const message = `${JSON.stringify(key)} at ${level}: ${trouble}${why === '' ? '' : `: ${why}`}.${escalation}`
  const away = short.flatMap(({ refused }) => refused.map((hostId) => nameIn(record, hostId)))
  const helps = short.some(isTooFew)
    ? msg`Use a lower consistency level, or raise the replication factor with
      ${command('keyspace alter', keyspace, '--replication', 'DC=N,...')}, listing every
      datacenter that should have replicas.`
    : msg`${say({ do: 'start', nodes: [...new Set(away)] })} Run ${command('doctor')} for
      further steps.`
  const next =
    trouble === 'unavailable'
      ? msg`Nothing was changed. ${helps}`
      : msg`${tried ? 'The write may have been applied. ' : ''}Retry, or run
        ${command('doctor')}.`
  const { error } = errorBody(`kv.${trouble}`, message, next)
  const stamp = tried && { stamp: stampText(tried) }
  return new HttpAnswer(trouble === 'timeout' ? 504 : 503, { error: { ...error, ...stamp } })
}

/**
 * Whether the row has fewer replicas than the consistency level requires, so that starting nodes
 * would not help.
 */
function isTooFew({ needed, got, missing }: Failure['short'][number]): boolean {
  return got + missing.length < needed
}

function noKeyspace(keyspace: string, record: RingRecord | undefined): HttpAnswer {
  if (record === undefined)
    return ringless(
      'it has no keyspaces',
      msg`Run ${command('doctor')} to see what it is
      waiting for.`,
    )
  const message = `Unknown keyspace ${keyspace}.`
  const next = msg`Create it with ${command('keyspace create NAME --replication dc1=3')}.`
  return refuse(404, 'kv.no-keyspace', message, next)
}

/** Turns `HOSTID: reason` into `NAME: reason`. */
function withName(record: RingRecord | undefined, said: string): string {
  const cut = said.indexOf(':')
  return `${nameIn(record, said.slice(0, cut))}${said.slice(cut)}`
}

function stampText(stamp: Stamp): string {
  return `${momentText(stamp)}@${stamp.hostId}`
}

/**
 * Parses the output of `stampText`. If the host ID is missing, returns the first timestamp after
 * the given time.
 */
function stampOf(text: string): Stamp | undefined {
  const [time = '', hostId] = text.split('@')
  const moment = momentOf(time)
  if (moment === undefined || (hostId !== undefined && !isHostId(hostId))) return undefined
  return hostId === undefined ? { ...following(moment), hostId: NO_HOST } : { ...moment, hostId }
}

function momentText({ millis, counter }: Moment): string {
  return `${millis}.${counter}`
}

function momentOf(text: string): Moment | undefined {
  const match = /^(\d{1,15})\.(\d{1,5})$/.exec(text)
  const moment = { millis: Number(match?.[1]), counter: Number(match?.[2]) }
  return match === null || moment.millis >= 2 ** 48 || moment.counter > 65_535 ? undefined : moment
}

/** Encodes a value as text if it is valid UTF-8, otherwise as base64. */
export function textOf(value: Uint8Array | null): {
  value: string | null
  encoding: 'utf8' | 'base64'
} {
  const encoding = value === null || isUtf8(value) ? 'utf8' : 'base64'
  return {
    value: value && Buffer.from(value.buffer, value.byteOffset, value.length).toString(encoding),
    encoding,
  }
}
