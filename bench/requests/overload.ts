/**
 * Offers one agent more writes than it can finish. Closed-loop clients send batches of 1,000 rows
 * of one byte. The capacity is the number of rows that the agent writes within one request timeout
 * at its peak rate. The overload keeps ten times that many in flight.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import type { Figure } from './figure.js'
import { createBenchKeyspace } from './load.js'
import { VOTERS, VoterCluster } from './voters.js'

const BATCH_ROWS = 1000
const REQUEST_TIMEOUT_SECONDS = 2
const CLIENT_COUNTS_FOR_PEAK = [1, 2, 4, 8]
const PEAK_RUN_MS = 5000
const OVERLOAD_RUN_MS = 20_000
/** A client waits this long after a rejected batch. */
const RETRY_DELAY_MS = 1000
const PROBE_INTERVAL_MS = 100

const Results = v.object({ results: v.array(v.object({ error: v.optional(v.unknown()) })) })

export async function benchOverload(): Promise<Figure[]> {
  const voters = new VoterCluster(['--kv'])
  try {
    await voters.start()
    await createBenchKeyspace(voters)
    const api = `http://${voters.apiAddress('n1')}`
    let peak = 0
    for (const clients of CLIENT_COUNTS_FOR_PEAK)
      peak = Math.max(peak, await measureRowRate(api, clients, PEAK_RUN_MS))
    const clients = Math.ceil((10 * peak * REQUEST_TIMEOUT_SECONDS) / BATCH_ROWS)
    const suspicionsBefore = await countSuspicions(voters)
    const [rate, slowestProbe] = await Promise.all([
      measureRowRate(api, clients, OVERLOAD_RUN_MS),
      measureSlowestProbe(api, OVERLOAD_RUN_MS),
    ])
    const suspicions = (await countSuspicions(voters)) - suspicionsBefore
    const what = `acknowledged rows with ${clients} batches in flight, beside the peak`
    return [
      { what, unit: '/s', ours: [rate], bar: { etcd: [peak], share: 0.7 } },
      { what: 'slowest `/livez` meanwhile', unit: 'ms', ours: [slowestProbe], bar: { most: 1000 } },
      { what: 'suspicions meanwhile', unit: '', ours: [suspicions], bar: { most: 0 } },
    ]
  } finally {
    await voters.close()
  }
}

/** Returns the acknowledged rows per second. */
async function measureRowRate(api: string, clients: number, durationMs: number): Promise<number> {
  const startedAt = performance.now()
  let acknowledged = 0
  const runClient = async (_: unknown, client: number): Promise<void> => {
    const writes = Array.from({ length: BATCH_ROWS }, (__, i) => ({
      key: `${client}-${i}`,
      value: 'v',
    }))
    const body = JSON.stringify({ writes })
    while (performance.now() - startedAt < durationMs) {
      const written = await sendBatch(api, body)
      acknowledged += written
      if (written === 0) await sleep(RETRY_DELAY_MS)
    }
  }
  await Promise.all(Array.from({ length: clients }, runClient))
  return (acknowledged / (performance.now() - startedAt)) * 1000
}

/** Returns the number of acknowledged rows. */
async function sendBatch(api: string, body: string): Promise<number> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${api}/v1/kv/bench/writes`, { method: 'POST', headers, body })
  const result: unknown = await response.json()
  if (!v.is(Results, result)) return 0
  return result.results.filter(({ error }) => error === undefined).length
}

async function measureSlowestProbe(api: string, durationMs: number): Promise<number> {
  let slowest = 0
  for (const end = performance.now() + durationMs; performance.now() < end;) {
    const startedAt = performance.now()
    await (await fetch(`${api}/livez`)).text()
    slowest = Math.max(slowest, performance.now() - startedAt)
    await sleep(PROBE_INTERVAL_MS)
  }
  return slowest
}

async function countSuspicions(voters: VoterCluster): Promise<number> {
  const counts = VOTERS.map((name) => voters.readCounter(name, 'murmur_gossip_suspicions_total'))
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0)
}
