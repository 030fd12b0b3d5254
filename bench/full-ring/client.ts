/** Reads and writes random rows at a fixed rate, and checks what the reads return. */
import { randomInt } from 'node:crypto'
import { request, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import * as v from 'valibot'
import { at } from '../../src/base/assert.js'
import { errorMessage } from '../../src/base/error-details.js'
import type { Ring } from './ring.js'
import { createValue, formatKey } from './rows.js'

const REQUEST_INTERVAL_MS = 20
const REQUESTS_PER_WRITE = 5
const CHECKING_READERS = 16

const ReadResult = v.object({ value: v.nullish(v.string()) })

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
  private latencies: number[] = []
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
    this.latencies = []
    this.failedRequests = 0
    return {
      requests: sorted.length,
      failedRequests,
      p99Ms: at(sorted, Math.floor(0.99 * sorted.length)),
      slowestMs: at(sorted, sorted.length - 1),
    }
  }

  stop(): void {
    clearInterval(this.timer)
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
      await (isWrite ? this.write(row, this.sent) : this.read(row))
    } catch (error) {
      if (this.failedRequests++ === 0) console.log(`A request failed: ${errorMessage(error)}`)
    }
    this.latencies.push(performance.now() - start)
  }

  private async write(row: number, number: number): Promise<void> {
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
    const names = [...this.ring.serving]
    return `${this.ring.getUrl(at(names, randomInt(names.length)))}/v1/kv/bench/${formatKey(row)}`
  }
}
