/** Writes rows to the keyspace `shop` through the lab's agents, and checks that they are there. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { request, waitFor } from './cluster.ts'

const ROWS_PER_BATCH = 200
/** The API's default. */
const WRITE_TIMEOUT_MS = 2000

const BatchResponse = v.object({
  results: v.array(v.object({ value: v.nullish(v.string()), error: v.optional(v.unknown()) })),
})

export type Row = readonly [key: string, value: string]

export interface WriteLoad {
  readonly agent: string
  readonly level: string
  readonly writesPerSecond: number
  readonly valueBytes: number
}

export interface WriteResults {
  readonly acknowledged: Row[]
  /** Of all writes. A failed one counts as at least the request timeout. */
  readonly latenciesMs: number[]
  readonly errors: string[]
}

/** The key is unique. The value is random, so that compression gains little. */
function createRow(valueBytes: number): Row {
  const value = randomBytes(valueBytes).toString('base64').slice(0, valueBytes)
  return [randomBytes(8).toString('hex'), value]
}

/** Writes new rows at a fixed rate, however slow the responses are, until the signal aborts. */
export async function writeAtRate(load: WriteLoad, signal: AbortSignal): Promise<WriteResults> {
  const results: WriteResults = { acknowledged: [], latenciesMs: [], errors: [] }
  const write = async (): Promise<void> => {
    const row = createRow(load.valueBytes)
    const path = `/v1/kv/shop/${row[0]}?level=${load.level}`
    const sentAt = performance.now()
    const { status, text } = await request(load.agent, 'PUT', path, row[1])
    const latencyMs = performance.now() - sentAt
    results.latenciesMs.push(status === 200 ? latencyMs : Math.max(latencyMs, WRITE_TIMEOUT_MS))
    if (status === 200) results.acknowledged.push(row)
    else results.errors.push(text)
  }
  const writes: Promise<void>[] = []
  const startedAt = performance.now()
  while (!signal.aborted) {
    writes.push(write())
    const nextAt = startedAt + (writes.length * 1000) / load.writesPerSecond
    await sleep(Math.max(0, nextAt - performance.now()))
  }
  await Promise.all(writes)
  return results
}

/** Writes new rows in batches, and returns them. */
export async function importRows(
  agent: string,
  level: string,
  count: number,
  valueBytes: number,
): Promise<Row[]> {
  const rows = Array.from({ length: count }, () => createRow(valueBytes))
  for (const put of splitIntoBatches(rows)) await sendBatch(agent, level, { put })
  return rows
}

/** Returns the keys of the rows that a read does not return with their value. */
export async function findLostRows(
  agent: string,
  level: string,
  rows: readonly Row[],
): Promise<string[]> {
  const lost: string[] = []
  for (const batch of splitIntoBatches(rows)) {
    const values = await sendBatch(agent, level, { get: batch.map(([key]) => key) })
    lost.push(...batch.filter(([, value], i) => values[i] !== value).map(([key]) => key))
  }
  return lost
}

/** Repeats a batch until all its rows succeed, and returns their values. */
async function sendBatch(
  agent: string,
  level: string,
  body: object,
): Promise<(string | null | undefined)[]> {
  let results: v.InferOutput<typeof BatchResponse>['results'] = []
  await waitFor(`a batch at ${level} succeeds on ${agent}`, async () => {
    const path = `/v1/kv/shop?level=${level}&timeout=20000`
    const { status, text } = await request(agent, 'POST', path, body)
    if (status !== 200) return false
    results = v.parse(BatchResponse, JSON.parse(text)).results
    return results.every(({ error }) => error === undefined)
  })
  return results.map(({ value }) => value)
}

function splitIntoBatches(rows: readonly Row[]): Row[][] {
  return Array.from({ length: Math.ceil(rows.length / ROWS_PER_BATCH) }, (_, index) =>
    rows.slice(index * ROWS_PER_BATCH, (index + 1) * ROWS_PER_BATCH),
  )
}
