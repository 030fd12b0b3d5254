/** Reads and writes random rows at a fixed rate, and checks what the reads return. */
import { randomInt } from 'node:crypto'
import { request, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { at } from '../../src/base/assert.ts'
import { errorMessage } from '../../src/base/text/error-details.ts'
import type { Ring } from './ring.ts'
import { createValue, formatKey } from './rows.ts'

const REQUEST_INTERVAL_MS = 20
const REQUESTS_PER_WRITE = 5
const CHECKING_READERS = 16
/** About 1 MiB/s, so that even a small ring flushes its write buffers during a backup. */
const REWRITE = { intervalMs: 100, rows: 25, versions: 10 }

const ReadResult = v.object({ value: v.nullish(v.string()) })
const BatchResult = v.object({ results: v.array(v.object({ error: v.optional(v.unknown()) })) })

/** Costs less CPU time than `fetch`, which the agents on the same machine would lack. */
export async function sendRequest(url: string, method = 'GET', body?: string): Promise<string> {
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request(url, { method }, resolve).on('error', reject).end(body),
  )
  const content = await text(response)
  if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${content}`)
  return content
}

export class Client {
  /** The rows of which a read has missed the last acknowledged write. */
  readonly lostRows = new Set<number>()
  private readonly ring: Ring
  private readonly rowCount: number
  /** The number of the last acknowledged write, by row. */
  private readonly lastWrites = new Map<number, number>()
  /** Rows with a write that is not acknowledged. A second one could be applied in either order. */
  private readonly unsettledRows = new Set<number>()
  private readonly timer: NodeJS.Timeout
  private sent = 0
  private writeCount = 0
  private latencies: number[] = []
  private writeLatencies: number[] = []
  private failedRequests = 0

  constructor(ring: Ring, rowCount: number) {
    this.ring = ring
    this.rowCount = rowCount
    this.timer = setInterval(() => void this.sendNext(), REQUEST_INTERVAL_MS)
  }

  /** Returns what the client has seen since the last call. */
  takeResults() {
    const { failedRequests } = this
    const sorted = this.latencies.sort((a, b) => a - b)
    const sortedWrites = this.writeLatencies.sort((a, b) => a - b)
    this.latencies = []
    this.writeLatencies = []
    this.failedRequests = 0
    return {
      requests: sorted.length,
      failedRequests,
      p99Ms: at(sorted, Math.floor(0.99 * sorted.length)),
      writeP99Ms: at(sortedWrites, Math.floor(0.99 * sortedWrites.length)),
      slowestMs: at(sorted, sorted.length - 1),
    }
  }

  stop(): void {
    clearInterval(this.timer)
  }

  /**
   * Writes batches of rows several times each, and reads earlier ones, until the signal aborts. The
   * store must then keep the backup's view of rows that it flushes and compacts.
   */
  async rewriteRows(signal: AbortSignal): Promise<void> {
    const rewritten: number[] = []
    while (!signal.aborted) {
      const drawn = new Set(Array.from({ length: REWRITE.rows }, () => randomInt(this.rowCount)))
      const rows = [...drawn].filter((row) => !this.unsettledRows.has(row))
      for (const row of rows) this.unsettledRows.add(row)
      try {
        for (let version = 0; version < REWRITE.versions; version++) {
          const earlier = rewritten[randomInt(rewritten.length + 1)]
          const read = earlier === undefined ? undefined : this.read(earlier)
          await Promise.all([this.writeBatch(rows), read, sleep(REWRITE.intervalMs)])
        }
        for (const row of rows) this.unsettledRows.delete(row)
        rewritten.push(...rows)
      } catch (error) {
        this.countFailure(error)
        await sleep(REWRITE.intervalMs)
      }
    }
  }

  async readWrittenRows(): Promise<void> {
    const rows = this.lastWrites.keys()
    const readRest = async (): Promise<void> => {
      for (const row of rows) await this.read(row, '?timeout=15000')
    }
    await Promise.all(Array.from({ length: CHECKING_READERS }, readRest))
  }

  private async sendNext(): Promise<void> {
    const row = randomInt(this.rowCount)
    const isWrite = ++this.sent % REQUESTS_PER_WRITE === 0 && !this.unsettledRows.has(row)
    const start = performance.now()
    try {
      await (isWrite ? this.write(row) : this.read(row))
    } catch (error) {
      this.countFailure(error)
    }
    const latency = performance.now() - start
    this.latencies.push(latency)
    if (isWrite) this.writeLatencies.push(latency)
  }

  private countFailure(error: unknown): void {
    if (this.failedRequests++ === 0) console.log(`A request failed: ${errorMessage(error)}`)
  }

  private async writeBatch(rows: readonly number[]): Promise<void> {
    const number = ++this.writeCount
    const put = rows.map((row) => [formatKey(row), createValue(number)])
    const response = await sendRequest(this.pickKeyspaceUrl(), 'POST', JSON.stringify({ put }))
    const failed = v.parse(BatchResult, JSON.parse(response)).results.find(({ error }) => error)
    if (failed !== undefined) throw new Error(JSON.stringify(failed.error))
    for (const row of rows) this.lastWrites.set(row, number)
  }

  private async write(row: number): Promise<void> {
    const number = ++this.writeCount
    this.unsettledRows.add(row)
    await sendRequest(this.pickUrl(row), 'PUT', createValue(number))
    this.unsettledRows.delete(row)
    this.lastWrites.set(row, number)
  }

  private async read(row: number, query = ''): Promise<void> {
    const lastWrite = this.lastWrites.get(row) ?? 0
    const { value } = v.parse(ReadResult, JSON.parse(await sendRequest(this.pickUrl(row) + query)))
    const isCurrent = Number.parseInt(value ?? '') >= lastWrite
    if (!isCurrent) this.lostRows.add(row)
  }

  private pickUrl(row: number): string {
    return `${this.pickKeyspaceUrl()}/${formatKey(row)}`
  }

  private pickKeyspaceUrl(): string {
    const names = [...this.ring.serving]
    return `${this.ring.getUrl(at(names, randomInt(names.length)))}/v1/kv/bench`
  }
}
