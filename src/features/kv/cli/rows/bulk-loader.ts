/**
 * Writes or reads the rows of a file in batches, a few of which are in flight at a time.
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
import type { RouteInput } from '../../../../client/api/route-types.ts'
import { callAgent, type ValidatedResponse } from '../../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../../cli/client/target.ts'
import type { CommandContext } from '../../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../../cli/failure.ts'
import { createProgress } from '../../../../cli/terminal/progress.ts'
import { MAX_BATCH_ROWS, batchRows, encodeForBatch, fitsInBatch } from './batches.ts'
import { DistinctKeyCounter } from './distinct-keys.ts'
import { isTransientError, type FailedRow } from './failed-rows.ts'
import type { KvOptions } from './options.ts'
import type { FileRow, RowsFile } from './rows-file.ts'
import { SendWindow } from './send-window.ts'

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

export type RowResult = ValidatedResponse<'POST /v1/kv/:keyspace'>['data']['results'][number]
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

type RowResultHandler = (row: FileRow, result: RowResult) => void
type BatchHandler = (rows: readonly FileRow[]) => Promise<void>

/** The state of one batch across its attempts. */
interface BatchRun {
  readonly operation: 'put' | 'get'
  readonly onResult: RowResultHandler
  /** The number of the current attempt, from 1. */
  attempts: number
  lastResponseAt: number
}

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
  private readonly window = new SendWindow({
    minRows: MAX_BATCH_ROWS,
    maxRows: MAX_BATCHES_IN_FLIGHT * MAX_BATCH_ROWS,
    // Leaves time for the rows that a grown window adds.
    maxLatency: ROW_TIMEOUT_MS / MAX_BATCHES_IN_FLIGHT,
  })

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
    let rowsDone = 0
    try {
      await forEachBatch(first.value, batches, async (batch) => {
        for (const { key } of batch) keys.add(key)
        await this.afterSameKeys(batch, () =>
          this.window.sendBatch(batch.length, () =>
            this.sendWithRetries(batch, operation, onResult),
          ),
        )
        rowsDone += batch.length
        if (file.size === undefined) progress.update(undefined, `${rowsDone} rows`)
        else progress.update(Math.min(rowsDone / file.size, 1), `${rowsDone} of ${file.size} rows`)
      })
    } finally {
      progress.end()
      removeStopHandler()
    }
    return { rows: keys.count, failed: [...this.failed.values()] }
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
    const run: BatchRun = { operation, onResult, attempts: 1, lastResponseAt: performance.now() }
    let pending: readonly PendingRow[] = rows.map((row) => ({ row }))
    for (; pending.length > 0; run.attempts++) {
      const retries: PendingRow[] = []
      const groups = [...Map.groupBy(pending, ({ timestamp = '' }) => timestamp).values()]
      for (let from = 0; from < groups.length; from += MAX_RETRIES_IN_FLIGHT) {
        const concurrent = groups.slice(from, from + MAX_RETRIES_IN_FLIGHT)
        await Promise.all(concurrent.map((group) => this.sendGroup(group, run, retries)))
      }
      pending = retries
      if (pending.length > 0) await sleep(RETRY_DELAY_MS)
    }
  }

  /** Sends rows that share a timestamp once, and adds those that need another attempt to `retries`. */
  private async sendGroup(
    group: readonly PendingRow[],
    run: BatchRun,
    retries: PendingRow[],
  ): Promise<void> {
    const { operation, onResult, attempts, lastResponseAt } = run
    const timestamp = group[0]?.timestamp
    const rows = group.map(({ row }) => row)
    const request = (): Promise<readonly RowResult[]> => this.send(rows, operation, timestamp)
    // Retries go in small requests, whose latency says nothing about that of a whole batch.
    const measured = attempts === 1 ? () => this.window.measure(rows.length, request) : request
    const results = await this.attempt(measured, attempts, lastResponseAt)
    if (results.length > 0) run.lastResponseAt = performance.now()
    for (const [i, row] of rows.entries()) {
      const result = results[i]
      if (result !== undefined && !isErrorResult(result)) {
        this.failed.delete(row.key)
        onResult(row, result)
        continue
      }
      const retry = attempts < MAX_ATTEMPTS ? planRetry({ row, timestamp }, result) : undefined
      if (retry !== undefined) retries.push(retry)
      else this.failed.set(row.key, toFailedRow(row, result))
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
    const input = { keyspace, key, level: options.consistency, body: value }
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
      level: options.consistency,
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

/**
 * Processes up to `MAX_BATCHES_IN_FLIGHT` batches at a time. If one fails, the other workers stop
 * after their current batch.
 */
async function forEachBatch(
  first: readonly FileRow[],
  rest: AsyncGenerator<FileRow[], void>,
  handle: BatchHandler,
): Promise<void> {
  const stop = new AbortController()
  const runWorker = async (initial?: readonly FileRow[]): Promise<void> => {
    let batch = initial ?? (await rest.next()).value
    while (batch && !stop.signal.aborted) {
      await handle(batch)
      batch = (await rest.next()).value
    }
  }
  try {
    await Promise.all([
      runWorker(first),
      ...Array.from({ length: MAX_BATCHES_IN_FLIGHT - 1 }, () => runWorker()),
    ])
  } finally {
    stop.abort()
  }
}

/** @param result undefined if there was no response */
function toFailedRow({ key }: FileRow, result: ErrorResult | undefined): FailedRow {
  const { code, message: why = 'no response', next } = result?.error ?? {}
  return { key, code, why, next: next ?? '' }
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
