/**
 * Measures the peak memory of agents under load. Each load gets three fresh agents with `--kv`, and
 * goes through the first of them. Linux only.
 *
 * Resident memory includes the tables that LevelDB has mapped, which grow with the data and which the
 * kernel can reclaim. Anonymous memory does not include them.
 *
 *   node bench/memory.ts
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { request, type ClientRequest } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { printRecord, type RecordOf } from './publish/records.ts'
import { readMemoryMib } from './requests/comparison.ts'
import { createBenchKeyspace } from './requests/keyspace.ts'
import { VoterCluster } from './requests/voters.ts'

const IMPORTED_ROWS = 20_000
const LARGE_VALUE_BYTES = 500_000
/** One batch of these rows is a response of 20 MiB. */
const LARGE_ROW_KEYS = Array.from({ length: 42 }, (_, i) => `large${i}`)
const RESPONSE_TIMEOUT_MS = 45_000
/** How long the readers stall after the last response has begun. */
const STALL_MS = 5000
const LIMITED_HEAP = '--max-old-space-size=150'
/** The kernel keeps no peak of anonymous memory, so it is sampled. */
const SAMPLE_INTERVAL_MS = 20

interface Load {
  readonly load: RecordOf<'peak-memory'>['load']
  /** The agents' `NODE_OPTIONS`. */
  readonly nodeOptions: string
  readonly run: (cluster: VoterCluster) => Promise<void>
}

const LOADS: readonly Load[] = [
  { load: 'import', nodeOptions: '', run: (cluster) => importRows(cluster, 4000) },
  { load: 'overload', nodeOptions: LIMITED_HEAP, run: (cluster) => stallReads(cluster, 400, 1000) },
]

function createValue(bytes: number): string {
  return randomBytes(bytes).toString('base64url').slice(0, bytes)
}

async function importRows(cluster: VoterCluster, valueBytes: number): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-import-'))
  const file = join(folder.path, 'rows.csv')
  const createLine = (_: unknown, i: number): string => `row${i},${createValue(valueBytes)}\n`
  writeFileSync(file, Array.from({ length: IMPORTED_ROWS }, createLine).join(''))
  const api = cluster.apiAddress('n1')
  const command = cluster.spawnCli('kv', 'import', 'bench', file, '--no-header', '--api', api)
  await once(command, 'exit')
  if (command.exitCode !== 0) throw new Error(`the import ended with ${command.exitCode}`)
}

/**
 * Starts all requests at once. The readers request the large rows and never read the response. Each
 * writer sends one large row, which the agent may reject as busy.
 */
async function stallReads(cluster: VoterCluster, readers: number, writers: number): Promise<void> {
  const url = `http://${cluster.apiAddress('n1')}/v1/kv/bench`
  const value = Buffer.from(createValue(LARGE_VALUE_BYTES))
  for (const key of LARGE_ROW_KEYS) {
    const { status } = await fetch(`${url}/${key}`, { method: 'PUT', body: value })
    if (status !== 200) throw new Error(`the write of ${key} got the status ${status}`)
  }

  const outcomes: Record<string, number> = {}
  const send = (method: string, path: string, type: string, body: Uint8Array): ClientRequest => {
    const count = (outcome: unknown): void => {
      const key = `${method} ${String(outcome)}`
      outcomes[key] = (outcomes[key] ?? 0) + 1
    }
    return request(`${url}${path}`, { method, agent: false, headers: { 'content-type': type } })
      .on('response', ({ statusCode }) => count(statusCode))
      .on('error', ({ message }) => count(message))
      .end(body)
  }
  const batch = Buffer.from(JSON.stringify({ get: LARGE_ROW_KEYS }))
  const requests = [
    ...Array.from({ length: readers }, () => send('POST', '', 'application/json', batch)),
    ...Array.from({ length: writers }, (_, i) =>
      send('PUT', `/written${i}`, 'application/octet-stream', value),
    ),
  ]
  const timeout = AbortSignal.timeout(RESPONSE_TIMEOUT_MS)
  const responses = Promise.allSettled(requests.map((each) => once(each, 'response')))
  await Promise.race([responses, once(timeout, 'abort')])
  await sleep(STALL_MS)
  console.log(`responses: ${JSON.stringify(outcomes)}`)
  for (const each of requests) each.destroy()
}

for (const { load, nodeOptions, run } of LOADS) {
  process.env['NODE_OPTIONS'] = nodeOptions
  const cluster = new VoterCluster(['--kv'])
  const readHighest = (field: string): number =>
    Math.round(Math.max(...cluster.names.map((name) => readMemoryMib(cluster.pid(name), field))))
  try {
    await cluster.start()
    await createBenchKeyspace(cluster)
    const samples: number[] = []
    const sampler = setInterval(() => samples.push(readHighest('RssAnon')), SAMPLE_INTERVAL_MS)
    await run(cluster).finally(() => clearInterval(sampler))
    printRecord('peak-memory', {
      load,
      residentMib: readHighest('VmHWM'),
      anonymousMib: Math.max(...samples),
    })
  } finally {
    await cluster.close()
  }
}
