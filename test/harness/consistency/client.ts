/**
 * One client of the consistency run. It sends operations sequentially to random agents: writes of
 * its own rows at QUORUM or ALL, a few deletes, and QUORUM reads of any row. A failed write is
 * unacknowledged, but may still have been applied.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import type { Random } from '../../../src/base/random.ts'
import { DELETED, type Ledger } from './ledger.ts'

const readResponse = v.object({ value: v.nullable(v.string()) })
const writeResponse = v.object({ seen: v.string() })
const errorResponse = v.object({ error: v.object({ code: v.string() }) })

/** Longer than the agent's own timeout of two seconds. */
const REQUEST_TIMEOUT_MS = 10_000
/** Half of a client's writes go to this many rows, so that versions follow each other closely. */
const HOT_ROW_COUNT = 50

export interface WorkloadClientDeps {
  readonly ledger: Ledger
  readonly random: Random
  /** The client writes the rows whose number modulo `clientCount` equals `clientIndex`. */
  readonly clientIndex: number
  readonly clientCount: number
  /** Returns the API URLs of the agents that are currently usable. */
  readonly urls: () => readonly string[]
  /** Milliseconds to wait after each operation. */
  readonly pause: number
  /** The API token, if the agents require one. */
  readonly token?: string | undefined
}

export class WorkloadClient {
  readonly counts = { reads: 0, writes: 0, writesAtAll: 0, deletes: 0 }
  /**
   * Number of failed requests by error code and consistency level; bounded by the number of such
   * pairs.
   */
  readonly failures = new Map<string, number>()
  private readonly deps: WorkloadClientDeps
  /**
   * Query parameter with the timestamp of the last write, so that any coordinator orders the next
   * write after it.
   */
  private seen = ''
  private stopped = false

  constructor(deps: WorkloadClientDeps) {
    this.deps = deps
  }

  async run(): Promise<void> {
    const { random, pause } = this.deps
    while (!this.stopped) {
      const draw = random.int(100)
      if (draw < 50) await this.read(random.int(this.deps.ledger.keys.length))
      else if (draw < 89) await this.write(this.pickOwnRow(), 'QUORUM')
      else if (draw < 99) await this.write(this.pickOwnRow(), 'ALL')
      else await this.delete(this.pickOwnRow())
      if (pause > 0) await sleep(pause)
    }
  }

  stop(): void {
    this.stopped = true
  }

  private pickOwnRow(): number {
    const { random, clientIndex, clientCount, ledger } = this.deps
    const ownRowCount = Math.floor((ledger.keys.length - clientIndex - 1) / clientCount) + 1
    return (
      clientIndex +
      clientCount *
        random.int(random.int(2) === 0 ? Math.min(HOT_ROW_COUNT, ownRowCount) : ownRowCount)
    )
  }

  private async read(row: number): Promise<void> {
    const { ledger } = this.deps
    const minVersion = ledger.minVersion(row)
    const body = await this.sendRequest(row, 'QUORUM', {})
    if (body === undefined) return
    this.counts.reads++
    ledger.recordRead(row, minVersion, v.parse(readResponse, body).value)
  }

  private async write(row: number, level: 'QUORUM' | 'ALL'): Promise<void> {
    const { ledger } = this.deps
    if (ledger.isDeleted(row)) return
    const version = ledger.beginWrite(row)
    const body = ledger.formatValue(row, version)
    if (!(await this.sendMutation(row, level, { method: 'PUT', body }))) return
    ledger.recordAck(row, version, level)
    if (level === 'ALL') this.counts.writesAtAll++
    else this.counts.writes++
  }

  private async delete(row: number): Promise<void> {
    const { ledger } = this.deps
    ledger.beginDelete(row)
    if (!(await this.sendMutation(row, 'QUORUM', { method: 'DELETE' }))) return
    ledger.recordAck(row, DELETED, 'QUORUM')
    this.counts.deletes++
  }

  private async sendMutation(row: number, level: string, init: RequestInit): Promise<boolean> {
    const body = await this.sendRequest(row, level, init)
    if (body === undefined) return false
    this.seen = `&seen=${v.parse(writeResponse, body).seen}`
    return true
  }

  private async sendRequest(row: number, level: string, init: RequestInit): Promise<unknown> {
    const { ledger, random, urls, token } = this.deps
    const key = encodeURIComponent(ledger.keys[row] ?? '')
    const url = `${random.pick(urls())}/v1/kv/shop/${key}?level=${level}${this.seen}`
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
    const response = await fetch(url, { ...init, headers, signal }).catch(() => undefined)
    const body: unknown = await response?.json().catch(() => undefined)
    if (response?.ok === true && body !== undefined) return body
    const parsed = v.safeParse(errorResponse, body)
    const code = `${parsed.success ? parsed.output.error.code : 'no answer'} at ${level}`
    this.failures.set(code, (this.failures.get(code) ?? 0) + 1)
    return undefined
  }
}
