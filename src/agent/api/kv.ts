/**
 * `/v1/kv`: rows of the reference data plane. One row by PUT, GET and DELETE, many by POST; each
 * answer says the stamp of its row, and a client that hands the latest one it saw to its next write
 * is sure to come after it.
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

/** How a request wants rows read or written. */
export interface RowQuery {
  readonly keyspace: string
  readonly level: Level
  /** Milliseconds that the operation may take. */
  readonly patience: number
  /** The latest stamp that the client has seen: a write is to come after it. */
  readonly seen: Moment
  /** The lock whose holder asks. */
  readonly fence?: Fence
  /** The stamp of an earlier try of the write. */
  readonly again?: Stamp
}

/** Milliseconds that an operation may take where its client does not say, and the most that one may ask for. */
const PATIENCE = 2000
const PATIENCE_MAX = 30_000

/** Rows of one request that are read at a time. */
export const READ_AHEAD = 16
/** About the most bytes that the rows read at a time have together: of long rows fewer are read. */
export const AHEAD_BYTES = 1024 * 1024
/** Bytes for which room is made before a row is read and its length is known: most rows are shorter. */
const ROW: number = 64 * 1024
/** Letters of a long answer that are sent in one piece. */
export const PIECE: number = 64 * 1024

/** Milliseconds after which a space is sent in place of a piece: a client takes an agent for gone after twice as many. */
const QUIET = 5000

/** Bytes of rows that are written and read for clients at a time. */
export const ROWS_BYTES = 32 * 1024 * 1024
/** Bytes of batches that were read and that their clients have not taken yet. */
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

/** Stands for a coordinator that is not known. */
const NO_HOST = '00000000-0000-0000-0000-000000000000'

type Put = Parameters<KeyValue['put']>[0]
type OfRow = Extract<Route, `${string} /v1/kv/:keyspace/:key`>

export function rowHandlers(sources: ApiSources, throughput: Throughput) {
  // Apart, so that clients who do not read keep nobody out who does something else.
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

  /** @param answer gives undefined where there is no room in memory */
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
    // Room is made for as much as one read takes at the most: each replica may answer with a long row.
    'GET /v1/kv/:keyspace/:key/replicas': (given) =>
      asking(given, (kv, asked) =>
        rooms.work.within(AHEAD_BYTES, () => getReplicas(kv, asked, given.names.key)),
      ),
  } satisfies Partial<Handlers>
}

// One row.

/** What a request asks of which keyspace, by its query; or why it cannot be read. */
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
 * Writes or deletes many rows. Of a key that comes twice only the last is written: under the one stamp of a repeated batch
 * the greater value would win.
 *
 * @returns an answer for each, in their order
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
      : saidOf(kv, asked, key, known(wrote.get(key), 'the outcome of a write')),
  )
}

/** JSON can say half a character. UTF-8 cannot, and has U+FFFD in the place of each. */
const hasHalf = (key: string): boolean => /\p{Cs}/u.test(key)

/** The keys with half a character that would be written over the row of another one of these. */
function clashesIn(keys: readonly string[]): ReadonlySet<string> {
  if (!keys.some(hasHalf)) return new Set()
  const alike = grouped([...new Set(keys)], (key) => key.replace(/\p{Cs}/gu, '\ufffd'))
  return new Set([...alike.values()].flatMap((all) => (all.length > 1 ? all.filter(hasHalf) : [])))
}

/** The write of one row, or why it is refused. */
function putOf(asked: RowQuery, key: string, value: Uint8Array | null): Put | HttpAnswer {
  const bytes = utf8.encode(key)
  if (bytes.length > ROW_KEY_BYTES || (value?.length ?? 0) > ROW_VALUE_BYTES) return ROW_TOO_LONG
  const { keyspace, level, seen, fence, again } = asked
  const put = { keyspace, key: bytes, value, level, seen }
  return { ...put, ...(fence && { fence }), ...(again && { again }) }
}

/** What a client hears of its write. */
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
  const stamp = known(stampIn(outcome.version), 'the stamp of a write')
  const { keyspace, level } = asked
  // The client goes on from the present time. A stamp far ahead of it concerns this row alone.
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

/** The version in stored bytes; those that only show a token have none. */
function writtenIn(stored: Uint8Array | null): Version | undefined {
  const held = stored === null ? undefined : readVersion(stored)
  return held && isWritten(held) ? held : undefined
}

/** A version as clients read it. */
function versionText(version: Version | undefined): object {
  const value = version?.value ?? null
  const stamp = version === undefined ? null : stampText(version.stamp)
  const fence = version?.guard?.free === false && { fence: fenceText(version.guard) }
  return { found: value !== null, ...textOf(value), stamp, ...fence }
}

// Many rows.

/**
 * Many rows at once; each has an answer of its own, in the order of the rows.
 *
 * @param done told once all are written or read
 * @param halved told of a key with half a character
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
  // Read no faster than the client takes the answer: a short request may ask for more than fits in memory.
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

/** The rows that a batch writes; those that it deletes have no value. */
function changesIn(
  batch: Exclude<v.InferOutput<typeof wishes.batch>, { get: unknown }>,
): readonly (readonly [string, Uint8Array | null])[] {
  if ('delete' in batch) return batch.delete.map((key) => [key, null])
  const { put, encoding } = batch
  return put.map(([key, value]) => [key, Buffer.from(value, encoding)])
}

/** How many rows a batch has, before its shape is checked: the length of its longest list. */
function lengthOf(batch: unknown): number {
  const fields = typeof batch === 'object' && batch !== null ? Object.values(batch) : []
  return Math.max(0, ...fields.map((field: unknown) => (Array.isArray(field) ? field.length : 0)))
}

/** Pieces of JSON, and spaces between them while the next one takes long. */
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

/** The answers to one batch of reads, as text. */
async function* piecesOf(
  kv: KeyValue,
  asked: RowQuery,
  keys: readonly string[],
  { work, untaken }: Rooms,
  done: (kind: Kind) => void,
): AsyncGenerator<Uint8Array> {
  let place = 0
  /** Letters of the last rows: those of one batch are mostly alike. */
  let length = AHEAD_BYTES
  const said = (answer: unknown): string => `${place++ === 0 ? '' : ','}${JSON.stringify(answer)}`

  /** Reads as many as make a piece, and for the next no more than may be read at a time. */
  const next = async (): Promise<string> => {
    const ahead: Promise<HttpAnswer>[] = []
    let text = ''
    while (place < keys.length && (text.length < PIECE || ahead.length > 0)) {
      // One at first, then by how long the last ones were.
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
      // Without room the rows that are left are not read. It goes on here once the client has taken the piece, or has gone.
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
    // Rows that this node has in memory come without a turn of the event loop: other work gets one here.
    await turn()
  }
  done('read')
  yield utf8.encode(`${text}],"seen":"${momentText(kv.present)}"}`)
}

// The replicas of a row.

/** Which version each replica has. */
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

// Rows that a lock guards: `?fence=NAME:TOKEN`.

/** Reads NAME:TOKEN, where the name may have colons itself; undefined for anything else. */
function readFence(text: string): Fence | undefined {
  const [, lock = '', digits] = /^([^\p{Cc}]+):(\d{1,16})$/u.exec(text) ?? []
  const token = Number(digits)
  const isToken = Number.isSafeInteger(token) && token > 0
  return isToken && utf8Length(lock) <= LOCK_NAME_BYTES ? { lock, token } : undefined
}

function fenceText({ lock, token }: Fence): string {
  return `${lock}:${token}`
}

/** The refusal where a lock guards the row, or none can yet; undefined where something else went wrong. */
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

// What is refused, and how versions are told.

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
  /** Of a write that replicas may have. */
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
  // Where nobody was asked, a set of replicas that are all up has only not answered yet.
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

/** Whether the row has fewer replicas than the level needs, so that it helps nothing to start any. */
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

/** `HOSTID: why` with the name that people know. */
function withName(record: RingRecord | undefined, said: string): string {
  const cut = said.indexOf(':')
  return `${nameIn(record, said.slice(0, cut))}${said.slice(cut)}`
}

function stampText(stamp: Stamp): string {
  return `${momentText(stamp)}@${stamp.hostId}`
}

/** A stamp as `stampText` writes it. Without a host id: one that comes right after that moment. */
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

/** Text where the bytes are UTF-8, else base 64. */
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
