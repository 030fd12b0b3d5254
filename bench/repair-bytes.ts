/**
 * Measures the network cost of anti-entropy repair. One of three replicas has an outdated version
 * of 1 % of the rows, and no hints exist for them. Counts the bytes that the data planes exchange
 * until it has caught up. Uses real agents on loopback; the rows are written directly into their
 * stores. Exits with 1 if the traffic exceeds twice the size of the differing rows plus 1 % of all
 * data.
 *
 *   node bench/repair-bytes.ts [--rows 1000000] [--bytes 200] [--changed 0.01]
 */
import { randomBytes } from 'node:crypto'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { runAgent, type Agent } from '../src/compose/agent.ts'
import { configurationOf } from '../src/agent/configuration/configuration.ts'
import { LevelStorage } from '../src/features/kv/agent/leveldb/level-storage.ts'
import { assertDefined } from '../src/base/assert.ts'
import { encodeRowEntry } from '../src/features/kv/core/row.ts'
import { until } from '../test/harness/until.ts'
import { rowKey } from './clients.ts'

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '1000000' },
    bytes: { type: 'string', default: '200' },
    changed: { type: 'string', default: '0.01' },
  },
})
const rows = Number(values.rows)
const bytes = Number(values.bytes)
/** Every Nth row differs between the replicas. */
const CHANGED_ROW_STEP = Math.round(1 / Number(values.changed))
const WRITE_BATCH_ROWS = 20_000
/** Repair counts as finished after this long without a new round. */
const IDLE_MS = 15_000
const NAMES = ['n1', 'n2', 'n3']

const base = await mkdtemp(join(tmpdir(), 'murmur-bytes-'))
const agents = new Map<string, Agent>()

async function start(name: string): Promise<void> {
  const options = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = [...agents.values()].slice(0, 1).map(({ address }) => address)
  const agent = await runAgent(configurationOf({ ...options, kv: true, expect: 3, seeds }))
  agents.set(name, agent)
  await agent.ready
}

async function stopAll(): Promise<void> {
  for (const [name, agent] of agents) {
    agents.delete(name)
    await agent.stop('now')
  }
}

const epochs = (): (number | null)[] =>
  [...agents.values()].map((agent) => agent.node.status(agent.now()).epoch)

/**
 * Bootstraps three agents with a fully replicated keyspace, then stops them.
 * @returns the keyspace's storage label
 */
async function bootstrapCluster(): Promise<string> {
  for (const name of NAMES) await start(name)
  await until(() => epochs().every((epoch) => epoch === 1), 'a bootstrapped ring')
  const { api } = assertDefined(agents.get('n1'), 'n1')
  const body = JSON.stringify({ kind: 'create', keyspace: 'shop', replication: { dc1: 3 } })
  await fetch(`http://${api}/v1/changes`, { method: 'POST', body })
  await until(() => epochs().every((epoch) => epoch === 2), 'a keyspace')
  await stopAll()
  return 'shop@2'
}

/**
 * Writes every `step`th row to n1's store with timestamp `millis`. Writing in key order minimizes
 * LevelDB compaction.
 */
async function writeRows(keyspace: string, step: number, millis: number): Promise<void> {
  const stamp = { millis, counter: 0, hostId: '00000000-0000-0000-0000-00000000000a' }
  const entries = Array.from({ length: Math.ceil(rows / step) }, (_, i) => {
    const key = Buffer.from(rowKey(i * step))
    return encodeRowEntry({ keyspace, key, stamp, value: randomBytes(bytes) })
  }).sort((a, b) => Buffer.compare(a.key, b.key))
  const storage = await LevelStorage.open(join(base, 'n1', 'rows'))
  for (let from = 0; from < entries.length; from += WRITE_BATCH_ROWS)
    await storage.write(entries.slice(from, from + WRITE_BATCH_ROWS))
  await storage.close()
}

/** Replaces a node's store with a copy of n1's. */
async function cloneFirstStore(name: string): Promise<void> {
  await rm(join(base, name, 'rows'), { recursive: true })
  await cp(join(base, 'n1', 'rows'), join(base, name, 'rows'), { recursive: true })
}

async function sumCounter(metric: string): Promise<number> {
  const counts = [...agents.values()].map(async ({ api }) => {
    const text = await (await fetch(`http://${api}/metrics`)).text()
    return Number(new RegExp(`^murmur_${metric}_total (\\d+)$`, 'm').exec(text)?.[1])
  })
  return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0)
}

/**
 * No member knows of the differences, so repair would find them only at its steady pace.
 * @returns whether the request has reached all agents
 */
async function requestRepair(): Promise<boolean> {
  const { api } = assertDefined(agents.get('n1'), 'n1')
  const response = await fetch(`http://${api}/v1/repair`, { method: 'POST', body: '{}' })
  const { told = [] } = (await response.json()) as { told?: string[] }
  return told.length === agents.size
}

async function waitForRepairIdle(): Promise<void> {
  let last = -1
  for (let now = 0; now !== last || now === 0; now = await sumCounter('repair_segments')) {
    last = now
    await sleep(IDLE_MS)
  }
}

try {
  const keyspace = await bootstrapCluster()
  const written = Date.now()
  await writeRows(keyspace, 1, written)
  await cloneFirstStore('n3')
  await writeRows(keyspace, CHANGED_ROW_STEP, written + 1)
  await cloneFirstStore('n2')
  console.log(
    `${rows} rows of ${bytes} bytes; one in ${CHANGED_ROW_STEP} is newer on two of three replicas`,
  )
  const from = performance.now()
  for (const name of NAMES) await start(name)
  await until(requestRepair, 'a request that reaches all agents')
  await waitForRepairIdle()
  const seconds = ((performance.now() - from) / 1000).toFixed(0)
  const sent = await sumCounter('data_bytes_sent')
  const rounds = await sumCounter('repair_segments')
  const repairedRows = await sumCounter('repair_rows')
  const differing = Math.ceil(rows / CHANGED_ROW_STEP)
  const maxBytes = bytes * (2 * differing + rows / 100)
  const formatMegabytes = (count: number): string => `${(count / 1e6).toFixed(2)} MB`
  console.log(`${repairedRows} of ${differing} rows given in ${rounds} rounds and ${seconds} s`)
  console.log(`${formatMegabytes(sent)} exchanged; at most ${formatMegabytes(maxBytes)}`)
  if (repairedRows < differing || sent > maxBytes) process.exitCode = 1
} finally {
  await stopAll()
  await rm(base, { recursive: true, force: true })
}
