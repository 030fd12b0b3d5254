/**
 * Implements `murmur kv import` and `verify`. The rows of a file are sent in batches, a few of
 * which are in flight at a time.
 *
 * Rows that fail, during a ring change or on a broken connection, are retried. If a row may already
 * have been written, the retry uses a timestamp from before the first attempt, so that it cannot
 * overwrite a later write by a client. If a key occurs twice in the file the last line wins, so a
 * batch waits for earlier batches that share a key with it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { shown } from '../../base/shown.js'
import { isLater } from '../../client/client.js'
import type { RouteInput } from '../../client/question.js'
import { ask, type CheckedAnswer } from '../client/api.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { progressFor } from '../terminal/progress.js'
import type { CommandContext } from '../command-context.js'
import { targetOf } from '../local/target.js'
import type { FileOptions, KvOptions } from './options.js'
import { openRows, type FileRow, type RowsFile } from './rows-file.js'
import { tokenOf } from '../../ring/token.js'

/** Keeps memory use within 4 MiB and leaves the cluster capacity for other clients. */
const UNDER_WAY = 4
/** The attempts for a row span 6 s, long enough for the cluster to detect a dead node. */
const TRIES = 12
const PAUSE_MS = 500
/** Generous, because on a busy machine the rows of a batch may time out one after another. */
const PATIENCE_MS = 60_000
/**
 * Retries stop after this long without a response, since each attempt may take up to `PATIENCE_MS`.
 */
const SILENCE_MS = 2 * PATIENCE_MS
/**
 * The timeout that the agent applies to each row. The rows of a batch are processed concurrently.
 */
const TIMEOUT_MS = 5_000
/** Keys beyond this number are only counted in the output. */
const TOLD_MAX = 20

type Result = CheckedAnswer<'POST /v1/kv/:keyspace'>['answer']['results'][number]

export interface Sums {
  /** The number of distinct keys. */
  readonly rows: number
  readonly failed: readonly FailedRow[]
}

/**
 * A row that could not be written or read, with the cause and advice. `code` is absent if there was
 * no response.
 */
export interface FailedRow {
  readonly key: string
  readonly code: string | null | undefined
  readonly why: string
  readonly next: string
}

/** Writes every row of a file. @throws {CommandFailure} when some could not be written */
export async function importFile(
  keyspace: string,
  file: string,
  options: KvOptions & FileOptions,
  context: CommandContext,
): Promise<void> {
  const run = new Loading(keyspace, options, context)
  const found = await openRows(file, options, context)
  tell(found, context)
  const { rows, failed } = await run.all(found, 'put')
  const written = rows - failed.length
  run.print({ rows, written, failed: printed(failed) }, `${written} of ${rows} rows written.`)
  if (failed.length > 0) throw new CommandFailure(failureText(failed, 'Run the import again.'))
}

/** Reads every row of a file back. @throws {CommandFailure} when one is missing, differs or cannot be read */
export async function verifyFile(
  keyspace: string,
  file: string,
  options: KvOptions & FileOptions,
  context: CommandContext,
): Promise<void> {
  const run = new Loading(keyspace, options, context)
  const opened = await openRows(file, options, context)
  const verdict = new Verdict()
  const { rows, failed } = await run.all(
    opened,
    'get',
    (row, result) => verdict.judge(row, result),
    async (some) => {
      const doubtful = verdict.doubtful(some)
      const results = await run.look(doubtful.map((row) => row.earlier()[0]))
      doubtful.forEach((row, i) => verdict.judgeEarlier(row, results[i]))
    },
  )
  const [missing, different] = [verdict.keys('missing'), verdict.keys('different')]
  const earlier = verdict.keys('earlier')
  const lacking = missing.length + different.length
  const found = rows - lacking - failed.length
  const lines = [
    `${found} of ${rows} rows match, read at ${options.level}.`,
    ...listed('missing', missing),
    ...listed('different', different),
    ...listed(
      'imported by version 0.1.0 with their quotes (import the file again to fix them)',
      earlier,
    ),
  ]
  run.print({ rows, found, missing, different, earlier, failed: printed(failed) }, lines.join('\n'))
  if (failed.length > 0) throw new CommandFailure(failureText(failed))
  if (lacking === 0) return
  tell(opened, context)
  throw new CommandFailure(`${lacking} rows are missing or differ from ${file}.`)
}

/** Prints to stderr the assumptions that were made about the file's format. */
function tell({ name, notices }: RowsFile, { err }: CommandContext): void {
  for (const notice of notices) err.write(`${name}: ${notice}\n`)
}

type Judge = (row: FileRow, result: Result) => void
/** Called with the rows of a batch once the batch has completed. */
type After = (rows: readonly FileRow[]) => Promise<void>

/** Sends the rows of files to one keyspace. */
export class Loading {
  private readonly keyspace: string
  private readonly options: KvOptions
  private readonly context: CommandContext
  private readonly url: string
  /** The last error of each failed key. Bounded by the keys of the file. */
  private readonly failed = new Map<string, FailedRow>()
  /**
   * The latest timestamp that the agent has reported. Undefined if the agent is too old to report
   * one.
   */
  private seen: string | undefined
  /** The batches in flight, by their keys. At most `UNDER_WAY` entries. */
  private readonly busy = new Map<ReadonlySet<string>, Promise<void>>()

  constructor(keyspace: string, options: KvOptions, context: CommandContext) {
    this.keyspace = keyspace
    this.options = options
    this.context = context
    this.url = targetOf(options.api, context)
  }

  /** Writes or reads all rows of a file, a few batches at a time. */
  async all(
    file: RowsFile,
    what: 'put' | 'get',
    judge: Judge = () => undefined,
    after: After = () => Promise.resolve(),
  ): Promise<Sums> {
    const portions = portionsOf(file.rows)
    const first = await portions.next()
    if (first.done === true)
      throw wrongUse(`${file.name} contains no rows. Expected a CSV file or one key per line.`)
    await this.untilKeyspace(first.value)
    const progress = await progressFor(this.context, file.size !== undefined)
    // Restore the terminal's cursor, then re-raise the signal so that it terminates the process as
    // usual.
    const forget = this.context.onStop((signal) => {
      progress.end()
      forget()
      process.kill(process.pid, signal)
    })
    const keys = new Distinct()
    // If one batch fails permanently, the other workers stop after their current batch.
    const course = { isOver: false }
    let done = 0
    const work = async (begun?: readonly FileRow[]): Promise<void> => {
      const next = begun ?? (await portions.next()).value
      if (!next || course.isOver) return
      for (const { key } of next) keys.add(key)
      await this.afterSameKeys(next, async () => {
        await this.sendPortion(next, what, judge)
        await after(next)
      })
      done += next.length
      if (file.size === undefined) progress.at(undefined, `${done} rows`)
      else progress.at(Math.min(done / file.size, 1), `${done} of ${file.size} rows`)
      return work()
    }
    try {
      await Promise.all([work(first.value), ...Array.from({ length: UNDER_WAY - 1 }, () => work())])
    } finally {
      course.isOver = true
      progress.end()
      forget()
    }
    return { rows: keys.count, failed: [...this.failed.values()] }
  }

  /** Reads keys without retrying after a failed request. */
  async look(keys: readonly string[]): Promise<readonly Result[]> {
    return keys.length === 0 ? [] : this.tried(() => this.ask({ get: keys }), 1)
  }

  print(json: object, text: string): void {
    this.context.out.write(`${this.options.json ? JSON.stringify(json, null, 2) : text}\n`)
  }

  /** Waits for a keyspace that has just been created and is not committed yet. */
  private async untilKeyspace(rows: readonly FileRow[]): Promise<void> {
    const get = rows.slice(0, 1).map(({ key }) => key)
    for (let tries = 1; tries < TRIES; tries++) {
      const [result] = await this.ask({ get })
      if (result === undefined || !isRefused(result)) return
      if (result.error.code !== 'kv.no-keyspace') return
      await sleep(PAUSE_MS)
    }
  }

  /** Runs `work` once all earlier batches that share a key with `rows` have completed. */
  private async afterSameKeys(rows: readonly FileRow[], work: () => Promise<void>): Promise<void> {
    const before = [...this.busy].filter(([keys]) => rows.some(({ key }) => keys.has(key)))
    const keys = new Set(rows.map(({ key }) => key))
    const done = Promise.all(before.map(([, earlier]) => earlier)).then(work)
    this.busy.set(keys, done)
    try {
      await done
    } finally {
      this.busy.delete(keys)
    }
  }

  /** Sends a batch and retries the failed rows, for up to `TRIES` attempts. */
  private async sendPortion(
    rows: readonly FileRow[],
    what: 'put' | 'get',
    judge: Judge,
  ): Promise<void> {
    const before = this.seen
    let since = performance.now()
    /** The groups of rows still to send, each with the timestamp to use. */
    let left: readonly (readonly [readonly FileRow[], string | undefined])[] = [[rows, undefined]]
    for (let tries = 1; left.length > 0; tries++) {
      /**
       * Rows that reached no replica. They get a new timestamp, so that writes from before the
       * import cannot shadow them.
       */
      const undone: FileRow[] = []
      const doubtful: FileRow[] = []
      for (const [some, stamp] of left) {
        const results = await this.tried(() => this.send(some, what, stamp), tries, since)
        if (results.length > 0) since = performance.now()
        some.forEach((row, i) => {
          const result = results[i]
          if (result !== undefined && !isRefused(result)) {
            this.failed.delete(row.key)
            return judge(row, result)
          }
          const { code, message: why = 'no response', next } = result?.error ?? {}
          const isUndone = stamp === undefined && result !== undefined && !('stamp' in result.error)
          if (tries < TRIES && isPassing(code)) (isUndone ? undone : doubtful).push(row)
          else this.failed.set(row.key, { key: row.key, code, why, next: next ?? '' })
        })
      }
      left = (
        [
          [undone, undefined],
          [doubtful, before],
        ] as const
      ).filter(([some]) => some.length > 0)
      if (left.length > 0) await sleep(PAUSE_MS)
    }
  }

  /**
   * Makes one attempt, and returns no results if the request fails.
   *
   * @param since the time of the last response
   * @throws {CommandFailure} if the final attempt fails
   */
  private async tried(
    asking: () => Promise<readonly Result[]>,
    tries: number,
    since = performance.now(),
  ): Promise<readonly Result[]> {
    try {
      return await asking()
    } catch (thrown) {
      const isOver = tries >= TRIES || performance.now() - since >= SILENCE_MS
      if (isOver || !(thrown instanceof CommandFailure)) throw thrown
      return []
    }
  }

  /**
   * @param stamp a timestamp from before the first attempt, or undefined to let the agent assign
   *   one
   */
  private async send(
    rows: readonly FileRow[],
    what: 'put' | 'get',
    stamp: string | undefined,
  ): Promise<readonly Result[]> {
    if (what === 'get') return this.ask({ get: rows.map(({ key }) => key) })
    const [only] = rows
    const isLarge = only !== undefined && rows.length === 1 && !fitsInBatch(only)
    if (isLarge) {
      const { key, value, encoding } = forBatch(only)
      // An agent that reports no timestamp may not support `encoding` either, and would store the
      // base64 text.
      if (this.seen === undefined || encoding === undefined || !fitsInBatch({ key, value }))
        return [await this.putLarge(only, stamp)]
      return this.ask({ put: [[key, value]], encoding }, stamp)
    }
    const put = rows.map(({ key, value }) => [key, value] as const)
    return this.ask({ put, ...(only?.encoding && { encoding: only.encoding }) }, stamp)
  }

  /**
   * Writes a row in a separate request with the raw value as its body, since JSON encoding would
   * make it longer.
   */
  private async putLarge({ key, value }: FileRow, stamp: string | undefined): Promise<Result> {
    const { keyspace, options, url } = this
    const given = { keyspace, key, level: options.level, stamp, body: value }
    const how = { patience: PATIENCE_MS }
    return ask(url, 'PUT /v1/kv/:keyspace/:key', given, how).catch((thrown: unknown) => {
      if (!(thrown instanceof CommandFailure) || thrown.code === '') throw thrown
      // The error does not show whether a replica has the row, so assume that one may.
      return { error: { code: thrown.code, message: thrown.message, stamp: '' } }
    })
  }

  private async ask(
    body: RouteInput<'POST /v1/kv/:keyspace'>['body'],
    stamp?: string,
  ): Promise<readonly Result[]> {
    const { keyspace, options, url } = this
    const given = { keyspace, level: options.level, timeout: TIMEOUT_MS, stamp, body }
    const answer = await ask(url, 'POST /v1/kv/:keyspace', given, { patience: PATIENCE_MS })
    if (answer.seen !== undefined && isLater(answer.seen, this.seen)) this.seen = answer.seen
    return answer.results
  }
}

function isRefused(result: Result): result is Extract<Result, { error: { message: string } }> {
  return 'error' in result
}

/**
 * Whether a retry may succeed.
 * @param code undefined if there was no response
 */
function isPassing(code: string | null | undefined): boolean {
  return !code || !['kv.no-keyspace', 'kv.too-long', 'kv.clock', 'kv.guarded'].includes(code)
}

function isGuarded({ code }: FailedRow): boolean {
  return code === 'kv.guarded'
}

function listed(what: string, keys: readonly string[]): string[] {
  if (keys.length === 0) return []
  const more = keys.length > TOLD_MAX ? ` and ${keys.length - TOLD_MAX} more` : ''
  return [`${what}: ${keys.slice(0, TOLD_MAX).map(shown).join(', ')}${more}`]
}

export function printed(failed: readonly FailedRow[]): readonly Pick<FailedRow, 'key' | 'why'>[] {
  return failed.map(({ key, why }) => ({ key, why }))
}

/**
 * Summarizes the failed rows.
 * @param again advice that is shown if some failures are transient
 */
export function failureText(failed: readonly FailedRow[], again = ''): string {
  const rows = failed.length === 1 ? '1 row' : `${failed.length} rows`
  const guarded = failed.filter(isGuarded).length
  const lasting = failed.filter(({ code }) => !isPassing(code))
  const parts = [
    `${rows} failed. First error: ${failed[0]?.why ?? ''}`,
    guarded > 0 ? `Locks guard ${guarded} of them, so those were not changed.` : '',
    lasting.length < failed.length ? again : (lasting.find((each) => !isGuarded(each))?.next ?? ''),
  ]
  return parts.filter((part) => part !== '').join(' ')
}

const utf8 = new TextEncoder()

/**
 * Counts different keys by their 64-bit hashes, in an open-addressing table. It takes 16 to 32 bytes a
 * key, so that a file of many millions can be counted. The chance that two of 10^7 keys share a hash is
 * below one in 10^5.
 */
class Distinct {
  count = 0
  /**
   * The hashes, as pairs of 32-bit words. A pair of zeros is an empty slot. The load factor is at
   * most one half.
   */
  private words = new Uint32Array(2048)

  add(key: string): void {
    if (this.count * 4 >= this.words.length) this.grow()
    const { hi, lo } = tokenOf(utf8.encode(key))
    // A hash of 0 would look like an empty slot, so it is stored as 1.
    if (this.put(hi >>> 0, hi === 0 && lo === 0 ? 1 : lo >>> 0)) this.count++
  }

  private put(hi: number, lo: number): boolean {
    const { words } = this
    const mask = words.length - 1
    for (let at = (lo * 2) & mask; ; at = (at + 2) & mask) {
      if (words[at] === hi && words[at + 1] === lo) return false
      if (words[at] !== 0 || words[at + 1] !== 0) continue
      words[at] = hi
      words[at + 1] = lo
      return true
    }
  }

  private grow(): void {
    const former = this.words
    this.words = new Uint32Array(former.length * 2)
    for (let at = 0; at < former.length; at += 2)
      if (former[at] !== 0 || former[at + 1] !== 0) this.put(former[at] ?? 0, former[at + 1] ?? 0)
  }
}

/**
 * Small enough for a batch to complete well within `PATIENCE_MS`. If an agent has to write the rows
 * individually, `UNDER_WAY` batches use half of its limit on concurrent operations.
 */
const ROWS = 500
/** The limit for a request's JSON body. An agent accepts 1 MiB. */
const REQUEST_BYTES = 900 * 1024

/**
 * Groups rows into batches that fit in one request: a single encoding, and limited in rows and
 * bytes. If a key occurs twice in a batch, the last row wins. An oversized row forms its own batch.
 */
async function* portionsOf(rows: RowsFile['rows']): AsyncGenerator<FileRow[], void> {
  // One open batch per encoding. In a snapshot, whose keys are unique, the encoding may alternate
  // from row to row.
  const open = new Map<FileRow['encoding'], { rows: Map<string, FileRow>; bytes: number }>()
  for await (const some of rows)
    for (const row of some) {
      const size = sizeOf(row)
      let portion = open.get(row.encoding)
      if (
        portion === undefined ||
        portion.rows.size >= ROWS ||
        portion.bytes + size > REQUEST_BYTES
      ) {
        if (portion !== undefined) yield [...portion.rows.values()]
        portion = { rows: new Map(), bytes: 0 }
        open.set(row.encoding, portion)
      }
      portion.rows.set(row.key, row)
      portion.bytes += size
    }
  for (const portion of open.values()) yield [...portion.rows.values()]
}

/**
 * Rows that cannot exceed this size are not measured exactly, because a full batch of them fits in
 * a request.
 */
const SHORT = REQUEST_BYTES / ROWS
/** The worst case is an escape such as \u0000. */
const LETTER = 6

type BatchRow = Pick<FileRow, 'key' | 'value' | 'encoding'>

/**
 * Encodes a row as base64 if it is too large as JSON text. Every valid row fits in a batch that
 * way, whereas a single-row request carries the key in its path, which not every key allows.
 */
export function forBatch(row: BatchRow): BatchRow {
  if (row.encoding !== undefined || fitsInBatch(row)) return row
  return { key: row.key, value: Buffer.from(row.value).toString('base64'), encoding: 'base64' }
}

/** Whether a request with this row alone is small enough. */
function fitsInBatch(row: Pick<FileRow, 'key' | 'value'>): boolean {
  return sizeOf(row) <= REQUEST_BYTES
}

/** Returns an upper bound on the size of a row in a request: its JSON and a comma. */
function sizeOf({ key, value }: Pick<FileRow, 'key' | 'value'>): number {
  const most = LETTER * (key.length + value.length) + '["",""],'.length
  if (most <= SHORT) return most
  return Buffer.byteLength(JSON.stringify([key, value])) + 1
}

/**
 * How a stored row differs from the file. `earlier` means that it matches how version 0.1.0 parsed
 * the line.
 */
type Kind = 'missing' | 'different' | 'earlier'

/** Collects the keys whose stored rows do not match the file. */
class Verdict {
  /** Bounded by the keys of the file. */
  private readonly kinds = new Map<string, Kind>()

  /** Compares a row with the stored value. If a key occurs twice, the last row wins. */
  judge(row: FileRow, result: Result): void {
    this.kinds.delete(row.key)
    if (!('found' in result) || (result.found && result.value === row.value)) return
    const [key, value] = row.earlier()
    const isEarlier = result.found && key === row.key && result.value === value
    this.kinds.set(row.key, isEarlier ? 'earlier' : result.found ? 'different' : 'missing')
  }

  /** Returns the missing rows that version 0.1.0 may have written under a different key. */
  doubtful(rows: readonly FileRow[]): readonly FileRow[] {
    return rows.filter((row) => {
      const [key] = row.earlier()
      return this.kinds.get(row.key) === 'missing' && key !== row.key && key !== ''
    })
  }

  /** @param result the value stored under the key that version 0.1.0 would have used */
  judgeEarlier(row: FileRow, result: Result | undefined): void {
    const [, value] = row.earlier()
    if (result !== undefined && 'found' in result && result.found && result.value === value)
      this.kinds.set(row.key, 'earlier')
  }

  keys(kind: Kind): readonly string[] {
    return [...this.kinds].filter(([, each]) => each === kind).map(([key]) => key)
  }
}
