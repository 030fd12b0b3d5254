/**
 * Implements `murmur kv import` and `verify`. The rows of a file are sent in batches, a few of
 * which are in flight at a time.
 *
 * Rows that fail, during a ring change or on a broken connection, are retried. A row whose error
 * has a timestamp is retried with it, so that it cannot overwrite a later write by a client. Any
 * other row is written again as a new write: a timestamp that the agent did not assign to the row
 * could be below that of the stored value, which would then stay.
 *
 * If a key occurs twice in the file the last line wins, so a batch waits for earlier batches that
 * share a key with it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { escapeText } from '../../../../base/escape-text.js'
import { groupBy } from '../../../../base/group-by.js'
import type { RouteInput } from '../../../../client/route-types.js'
import { callAgent, type ValidatedResponse } from '../../../../cli/client/api.js'
import { CommandFailure, usageError } from '../../../../cli/failure.js'
import { createProgress } from '../../../../cli/terminal/progress.js'
import type { CommandContext } from '../../../../cli/command-context.js'
import { resolveTargetUrl } from '../../../../cli/client/target.js'
import {
  createLineReport,
  formatLineReport,
  formatRepeatedKeyWarning,
  type LineReport,
} from './line-counts.js'
import type { FileOptions, KvOptions } from './options.js'
import { openRowsFile, type FileRow, type RowsFile } from './rows-file.js'
import { tokenOf } from '../../../../ring/token.js'

/** Keeps memory use within 4 MiB and leaves the cluster capacity for other clients. */
const MAX_BATCHES_IN_FLIGHT = 4
/** Rows with different timestamps need a request each. A batch sends this many at a time. */
const MAX_RETRIES_IN_FLIGHT = 16
/** The attempts for a row span 6 s, long enough for the cluster to detect a dead node. */
const MAX_ATTEMPTS = 12
const RETRY_DELAY_MS = 500
/** Generous, because on a busy machine the rows of a batch may time out one after another. */
const BATCH_TIMEOUT_MS = 60_000
/**
 * Retries stop after this long without a response, since each attempt may take up to
 * `BATCH_TIMEOUT_MS`.
 */
const MAX_UNRESPONSIVE_MS = 2 * BATCH_TIMEOUT_MS
/**
 * The timeout that the agent applies to each row. The rows of a batch are processed concurrently.
 */
const ROW_TIMEOUT_MS = 5_000
/** Keys beyond this number are only counted in the output. */
const MAX_LISTED_KEYS = 20

type RowResult = ValidatedResponse<'POST /v1/kv/:keyspace'>['data']['results'][number]
type ErrorResult = Extract<RowResult, { error: { message: string } }>

/** A row that is still to be sent. */
interface PendingRow {
  readonly row: FileRow
  /** The timestamp that the agent gave to an earlier attempt, which replicas may have stored. */
  readonly timestamp?: string | undefined
}

export interface LoadSummary {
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
  const loader = new BulkLoader(keyspace, options, context)
  const found = await openRowsFile(file, options, context)
  printNotices(found, context)
  const { rows, failed } = await loader.processFile(found, 'put')
  const written = rows - failed.length
  const lines = createLineReport(found.lines, rows)
  loader.print(
    { rows, written, lines, failed: failuresToJson(failed) },
    [`${written} of ${rows} rows written.`, ...formatLineReport(lines, rows)].join('\n'),
  )
  warnOfRepeatedKeys(lines, context)
  if (failed.length > 0) throw new CommandFailure(formatFailures(failed, 'Run the import again.'))
}

/**
 * Reads every row of a file back. @throws {CommandFailure} when one is missing, differs or cannot
 * be read
 */
export async function verifyFile(
  keyspace: string,
  file: string,
  options: KvOptions & FileOptions,
  context: CommandContext,
): Promise<void> {
  const loader = new BulkLoader(keyspace, options, context)
  const opened = await openRowsFile(file, options, context)
  const mismatches = new MismatchTracker()
  const { rows, failed } = await loader.processFile(
    opened,
    'get',
    (row, result) => mismatches.compare(row, result),
    async (group) => {
      const uncertain = mismatches.findLegacyCandidates(group)
      const results = await loader.readKeys(uncertain.map((row) => row.parseAsLegacy()[0]))
      uncertain.forEach((row, i) => mismatches.compareLegacy(row, results[i]))
    },
  )
  const missing = mismatches.keys('missing')
  const different = mismatches.keys('different')
  const earlier = mismatches.keys('legacy')
  const mismatchCount = missing.length + different.length
  const found = rows - mismatchCount - failed.length
  const lines = createLineReport(opened.lines, rows)
  const report = [
    `${found} of ${rows} rows match, read at ${options.level}.`,
    ...formatLineReport(lines, rows),
    ...formatKeyList('missing', missing),
    ...formatKeyList('different', different),
    ...formatKeyList(
      'imported by version 0.1.0 with their quotes (import the file again to fix them)',
      earlier,
    ),
  ]
  loader.print(
    { rows, found, missing, different, earlier, lines, failed: failuresToJson(failed) },
    report.join('\n'),
  )
  warnOfRepeatedKeys(lines, context)
  if (failed.length > 0) throw new CommandFailure(formatFailures(failed))
  if (mismatchCount === 0) return
  printNotices(opened, context)
  throw new CommandFailure(`${mismatchCount} rows are missing or differ from ${file}.`)
}

/** Prints to stderr the assumptions that were made about the file's format. */
function printNotices({ name, notices }: RowsFile, { err }: CommandContext): void {
  for (const notice of notices) err.write(`${name}: ${notice}\n`)
}

function warnOfRepeatedKeys(lines: LineReport, { err }: CommandContext): void {
  const warning = formatRepeatedKeyWarning(lines)
  if (warning !== undefined) err.write(`${warning}\n`)
}

type RowResultHandler = (row: FileRow, result: RowResult) => void
/** Called with the rows of a batch once the batch has completed. */
type BatchHandler = (rows: readonly FileRow[]) => Promise<void>

/** Sends the rows of files to one keyspace. */
export class BulkLoader {
  private readonly keyspace: string
  private readonly options: KvOptions
  private readonly context: CommandContext
  private readonly url: string
  /** The last error of each failed key. Bounded by the keys of the file. */
  private readonly failed = new Map<string, FailedRow>()
  /** Whether the agent is known to decode base64. Those that report their clock do. */
  private supportsEncoding = false
  /** The batches in flight, by their keys. At most `MAX_BATCHES_IN_FLIGHT` entries. */
  private readonly inFlight = new Map<ReadonlySet<string>, Promise<void>>()

  constructor(keyspace: string, options: KvOptions, context: CommandContext) {
    this.keyspace = keyspace
    this.options = options
    this.context = context
    this.url = resolveTargetUrl(options.api, context)
  }

  /** Writes or reads all rows of a file, a few batches at a time. */
  async processFile(
    file: Pick<RowsFile, 'name' | 'size' | 'rows'>,
    operation: 'put' | 'get',
    onResult: RowResultHandler = () => undefined,
    onBatchDone: BatchHandler = () => Promise.resolve(),
  ): Promise<LoadSummary> {
    const batches = batchRows(file.rows)
    const first = await batches.next()
    if (first.done === true)
      throw usageError(`${file.name} contains no rows. Expected a CSV file or one key per line.`)
    await this.waitForKeyspace(first.value)
    const progress = await createProgress(this.context, file.size !== undefined)
    // Restore the terminal's cursor, then re-raise the signal so that it terminates the process as
    // usual.
    const removeStopHandler = this.context.onStop((signal) => {
      progress.end()
      removeStopHandler()
      process.kill(process.pid, signal)
    })
    const keys = new DistinctKeyCounter()
    // If one batch fails permanently, the other workers stop after their current batch.
    const state = { isStopped: false }
    let done = 0
    const work = async (firstBatch?: readonly FileRow[]): Promise<void> => {
      const next = firstBatch ?? (await batches.next()).value
      if (!next || state.isStopped) return
      for (const { key } of next) keys.add(key)
      await this.afterSameKeys(next, async () => {
        await this.sendWithRetries(next, operation, onResult)
        await onBatchDone(next)
      })
      done += next.length
      if (file.size === undefined) progress.update(undefined, `${done} rows`)
      else progress.update(Math.min(done / file.size, 1), `${done} of ${file.size} rows`)
      return work()
    }
    try {
      await Promise.all([
        work(first.value),
        ...Array.from({ length: MAX_BATCHES_IN_FLIGHT - 1 }, () => work()),
      ])
    } finally {
      state.isStopped = true
      progress.end()
      removeStopHandler()
    }
    return { rows: keys.count, failed: [...this.failed.values()] }
  }

  /** Reads keys without retrying after a failed request. */
  async readKeys(keys: readonly string[]): Promise<readonly RowResult[]> {
    return keys.length === 0 ? [] : this.attempt(() => this.postBatch({ get: keys }), 1)
  }

  print(json: object, text: string): void {
    this.context.out.write(`${this.options.json ? JSON.stringify(json, null, 2) : text}\n`)
  }

  /** Waits for a keyspace that has just been created and is not committed yet. */
  private async waitForKeyspace(rows: readonly FileRow[]): Promise<void> {
    const get = rows.slice(0, 1).map(({ key }) => key)
    for (let attempts = 1; attempts < MAX_ATTEMPTS; attempts++) {
      const [result] = await this.postBatch({ get })
      if (result === undefined || !isErrorResult(result)) return
      if (result.error.code !== 'kv.no-keyspace') return
      await sleep(RETRY_DELAY_MS)
    }
  }

  /** Runs `work` once all earlier batches that share a key with `rows` have completed. */
  private async afterSameKeys(rows: readonly FileRow[], work: () => Promise<void>): Promise<void> {
    const before = [...this.inFlight].filter(([keys]) => rows.some(({ key }) => keys.has(key)))
    const keys = new Set(rows.map(({ key }) => key))
    const done = Promise.all(before.map(([, earlier]) => earlier)).then(work)
    this.inFlight.set(keys, done)
    try {
      await done
    } finally {
      this.inFlight.delete(keys)
    }
  }

  /** Sends a batch and retries the failed rows, for up to `MAX_ATTEMPTS` attempts. */
  private async sendWithRetries(
    rows: readonly FileRow[],
    operation: 'put' | 'get',
    onResult: RowResultHandler,
  ): Promise<void> {
    let lastResponseAt = performance.now()
    let pending: readonly PendingRow[] = rows.map((row) => ({ row }))
    for (let attempts = 1; pending.length > 0; attempts++) {
      const retries: PendingRow[] = []
      const sendGroup = async (group: readonly PendingRow[]): Promise<void> => {
        const timestamp = group[0]?.timestamp
        const groupRows = group.map(({ row }) => row)
        const request = (): Promise<readonly RowResult[]> =>
          this.send(groupRows, operation, timestamp)
        const results = await this.attempt(request, attempts, lastResponseAt)
        if (results.length > 0) lastResponseAt = performance.now()
        groupRows.forEach((row, i) => {
          const result = results[i]
          if (result !== undefined && !isErrorResult(result)) {
            this.failed.delete(row.key)
            return onResult(row, result)
          }
          const retry = attempts < MAX_ATTEMPTS ? planRetry({ row, timestamp }, result) : undefined
          const { code, message: why = 'no response', next } = result?.error ?? {}
          if (retry !== undefined) retries.push(retry)
          else this.failed.set(row.key, { key: row.key, code, why, next: next ?? '' })
        })
      }
      const groups = [...groupBy(pending, ({ timestamp = '' }) => timestamp).values()]
      for (let from = 0; from < groups.length; from += MAX_RETRIES_IN_FLIGHT)
        await Promise.all(groups.slice(from, from + MAX_RETRIES_IN_FLIGHT).map(sendGroup))
      pending = retries
      if (pending.length > 0) await sleep(RETRY_DELAY_MS)
    }
  }

  /**
   * Makes one attempt, and returns no results if the request fails.
   *
   * @param lastResponseAt the time of the last response
   * @throws {CommandFailure} if the final attempt fails
   */
  private async attempt(
    request: () => Promise<readonly RowResult[]>,
    attempts: number,
    lastResponseAt = performance.now(),
  ): Promise<readonly RowResult[]> {
    try {
      return await request()
    } catch (error) {
      const isLastAttempt =
        attempts >= MAX_ATTEMPTS || performance.now() - lastResponseAt >= MAX_UNRESPONSIVE_MS
      if (isLastAttempt || !(error instanceof CommandFailure)) throw error
      return []
    }
  }

  /** @param timestamp that of an earlier attempt, or undefined to let the agent assign one */
  private async send(
    rows: readonly FileRow[],
    operation: 'put' | 'get',
    timestamp: string | undefined,
  ): Promise<readonly RowResult[]> {
    if (operation === 'get') return this.postBatch({ get: rows.map(({ key }) => key) })
    const [only] = rows
    const isLarge = only !== undefined && rows.length === 1 && !fitsInBatch(only)
    if (isLarge) {
      const { key, value, encoding } = encodeForBatch(only)
      // An agent that does not support `encoding` would store the base64 text.
      if (!this.supportsEncoding || encoding === undefined || !fitsInBatch({ key, value }))
        return [await this.putLarge(only)]
      return this.postBatch({ put: [[key, value]], encoding }, timestamp)
    }
    const put = rows.map(({ key, value }) => [key, value] as const)
    return this.postBatch({ put, ...(only?.encoding && { encoding: only.encoding }) }, timestamp)
  }

  /**
   * Writes a row in a separate request with the raw value as its body, since JSON encoding would
   * make it longer.
   */
  private async putLarge({ key, value }: FileRow): Promise<RowResult> {
    const { keyspace, options, url } = this
    const input = { keyspace, key, level: options.level, body: value }
    const callOptions = { timeoutMs: BATCH_TIMEOUT_MS }
    return callAgent(url, 'PUT /v1/kv/:keyspace/:key', input, callOptions).catch(
      (error: unknown) => {
        if (!(error instanceof CommandFailure) || error.code === '') throw error
        return { error: { code: error.code, message: error.message } }
      },
    )
  }

  private async postBatch(
    body: RouteInput<'POST /v1/kv/:keyspace'>['body'],
    timestamp?: string,
  ): Promise<readonly RowResult[]> {
    const { keyspace, options, url } = this
    const input = {
      keyspace,
      level: options.level,
      timeout: ROW_TIMEOUT_MS,
      stamp: timestamp,
      body,
    }
    const response = await callAgent(url, 'POST /v1/kv/:keyspace', input, {
      timeoutMs: BATCH_TIMEOUT_MS,
    })
    this.supportsEncoding ||= response.seen !== undefined
    return response.results
  }
}

function isErrorResult(result: RowResult): result is ErrorResult {
  return 'error' in result
}

/**
 * Returns how to retry a row; undefined if no retry can succeed.
 * @param result undefined if there was no response
 */
function planRetry(
  { row, timestamp }: PendingRow,
  result: ErrorResult | undefined,
): PendingRow | undefined {
  const code = result?.error.code
  const stamp = result?.error['stamp']
  // The agent rejects a timestamp that is too old or too far ahead, so the row needs a new one.
  if (timestamp !== undefined && (code === 'kv.forgotten' || code === 'kv.clock')) return { row }
  if (!isTransientError(code)) return undefined
  return { row, timestamp: typeof stamp === 'string' ? stamp : timestamp }
}

/**
 * Whether a retry may succeed.
 * @param code undefined if there was no response
 */
function isTransientError(code: string | null | undefined): boolean {
  return !code || !['kv.no-keyspace', 'kv.too-long', 'kv.clock', 'kv.guarded'].includes(code)
}

function isFenced({ code }: FailedRow): boolean {
  return code === 'kv.guarded'
}

function formatKeyList(operation: string, keys: readonly string[]): string[] {
  if (keys.length === 0) return []
  const more = keys.length > MAX_LISTED_KEYS ? ` and ${keys.length - MAX_LISTED_KEYS} more` : ''
  return [`${operation}: ${keys.slice(0, MAX_LISTED_KEYS).map(escapeText).join(', ')}${more}`]
}

export function failuresToJson(
  failed: readonly FailedRow[],
): readonly Pick<FailedRow, 'key' | 'why'>[] {
  return failed.map(({ key, why }) => ({ key, why }))
}

/**
 * Summarizes the failed rows.
 * @param retryAdvice advice that is shown if some failures are transient
 */
export function formatFailures(failed: readonly FailedRow[], retryAdvice = ''): string {
  const rows = failed.length === 1 ? '1 row' : `${failed.length} rows`
  const fencedCount = failed.filter(isFenced).length
  const permanent = failed.filter(({ code }) => !isTransientError(code))
  const parts = [
    `${rows} failed. First error: ${failed[0]?.why ?? ''}`,
    fencedCount > 0 ? `Locks guard ${fencedCount} of them, so those were not changed.` : '',
    permanent.length < failed.length
      ? retryAdvice
      : (permanent.find((each) => !isFenced(each))?.next ?? ''),
  ]
  return parts.filter((part) => part !== '').join(' ')
}

const utf8 = new TextEncoder()

/**
 * Counts different keys by their 64-bit hashes, in an open-addressing table. It takes 16 to 32
 * bytes a key, so that a file of many millions can be counted. The chance that two of 10^7 keys
 * share a hash is below one in 10^5.
 */
class DistinctKeyCounter {
  count = 0
  /**
   * The hashes, as pairs of 32-bit words. A pair of zeros is an empty slot. The load factor is at
   * most one half.
   */
  private slots = new Uint32Array(2048)

  add(key: string): void {
    if (this.count * 4 >= this.slots.length) this.grow()
    const { hi, lo } = tokenOf(utf8.encode(key))
    // A hash of 0 would look like an empty slot, so it is stored as 1.
    if (this.put(hi >>> 0, hi === 0 && lo === 0 ? 1 : lo >>> 0)) this.count++
  }

  private put(hi: number, lo: number): boolean {
    const { slots } = this
    const mask = slots.length - 1
    for (let at = (lo * 2) & mask; ; at = (at + 2) & mask) {
      if (slots[at] === hi && slots[at + 1] === lo) return false
      if (slots[at] !== 0 || slots[at + 1] !== 0) continue
      slots[at] = hi
      slots[at + 1] = lo
      return true
    }
  }

  private grow(): void {
    const oldSlots = this.slots
    this.slots = new Uint32Array(oldSlots.length * 2)
    for (let at = 0; at < oldSlots.length; at += 2)
      if (oldSlots[at] !== 0 || oldSlots[at + 1] !== 0)
        this.put(oldSlots[at] ?? 0, oldSlots[at + 1] ?? 0)
  }
}

/**
 * Small enough for a batch to complete well within `BATCH_TIMEOUT_MS`. If an agent has to write the
 * rows individually, `MAX_BATCHES_IN_FLIGHT` batches use half of its limit on concurrent
 * operations.
 */
const MAX_BATCH_ROWS = 500
/** The limit for a request's JSON body. An agent accepts 1 MiB. */
const MAX_REQUEST_BYTES = 900 * 1024

/**
 * Groups rows into batches that fit in one request: a single encoding, and limited in rows and
 * bytes. If a key occurs twice in a batch, the last row wins. An oversized row forms its own batch.
 */
async function* batchRows(rows: RowsFile['rows']): AsyncGenerator<FileRow[], void> {
  // One open batch per encoding. In a snapshot, whose keys are unique, the encoding may alternate
  // from row to row.
  const open = new Map<FileRow['encoding'], { rows: Map<string, FileRow>; bytes: number }>()
  for await (const group of rows)
    for (const row of group) {
      const size = estimateJsonBytes(row)
      let batch = open.get(row.encoding)
      if (
        batch === undefined ||
        batch.rows.size >= MAX_BATCH_ROWS ||
        batch.bytes + size > MAX_REQUEST_BYTES
      ) {
        if (batch !== undefined) yield [...batch.rows.values()]
        batch = { rows: new Map(), bytes: 0 }
        open.set(row.encoding, batch)
      }
      batch.rows.set(row.key, row)
      batch.bytes += size
    }
  for (const batch of open.values()) yield [...batch.rows.values()]
}

/**
 * Rows that cannot exceed this size are not measured exactly, because a full batch of them fits in
 * a request.
 */
const SMALL_ROW_BYTES = MAX_REQUEST_BYTES / MAX_BATCH_ROWS
/** The worst case is an escape such as \u0000. */
const MAX_JSON_BYTES_PER_CHAR = 6

type BatchRow = Pick<FileRow, 'key' | 'value' | 'encoding'>

/**
 * Encodes a row as base64 if it is too large as JSON text. Every valid row fits in a batch that
 * way, whereas a single-row request carries the key in its path, which not every key allows.
 */
export function encodeForBatch(row: BatchRow): BatchRow {
  if (row.encoding !== undefined || fitsInBatch(row)) return row
  return { key: row.key, value: Buffer.from(row.value).toString('base64'), encoding: 'base64' }
}

/** Whether a request with this row alone is small enough. */
function fitsInBatch(row: Pick<FileRow, 'key' | 'value'>): boolean {
  return estimateJsonBytes(row) <= MAX_REQUEST_BYTES
}

/** Returns an upper bound on the size of a row in a request: its JSON and a comma. */
function estimateJsonBytes({ key, value }: Pick<FileRow, 'key' | 'value'>): number {
  const upperBound = MAX_JSON_BYTES_PER_CHAR * (key.length + value.length) + '["",""],'.length
  if (upperBound <= SMALL_ROW_BYTES) return upperBound
  return Buffer.byteLength(JSON.stringify([key, value])) + 1
}

/**
 * How a stored row differs from the file. `legacy` means that it matches how version 0.1.0 parsed
 * the line.
 */
type MismatchKind = 'missing' | 'different' | 'legacy'

/** Collects the keys whose stored rows do not match the file. */
class MismatchTracker {
  /** Bounded by the keys of the file. */
  private readonly kinds = new Map<string, MismatchKind>()

  /** Compares a row with the stored value. If a key occurs twice, the last row wins. */
  compare(row: FileRow, result: RowResult): void {
    this.kinds.delete(row.key)
    if (!('found' in result) || (result.found && result.value === row.value)) return
    const [key, value] = row.parseAsLegacy()
    const isLegacy = result.found && key === row.key && result.value === value
    this.kinds.set(row.key, isLegacy ? 'legacy' : result.found ? 'different' : 'missing')
  }

  /** Returns the missing rows that version 0.1.0 may have written under a different key. */
  findLegacyCandidates(rows: readonly FileRow[]): readonly FileRow[] {
    return rows.filter((row) => {
      const [key] = row.parseAsLegacy()
      return this.kinds.get(row.key) === 'missing' && key !== row.key && key !== ''
    })
  }

  /** @param result the value stored under the key that version 0.1.0 would have used */
  compareLegacy(row: FileRow, result: RowResult | undefined): void {
    const [, value] = row.parseAsLegacy()
    if (result !== undefined && 'found' in result && result.found && result.value === value)
      this.kinds.set(row.key, 'legacy')
  }

  keys(kind: MismatchKind): readonly string[] {
    return [...this.kinds].filter(([, each]) => each === kind).map(([key]) => key)
  }
}
