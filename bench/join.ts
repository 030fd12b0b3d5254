/**
 * Measures how long a join takes beside clients, and how long their requests take meanwhile. It needs
 * Linux, two cores and `taskset`. bench/README.md describes the method.
 *
 *   node bench/join.ts [MIB] [ROUNDS]
 */
import { execFile } from 'node:child_process'
import { randomBytes, randomInt } from 'node:crypto'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import * as v from 'valibot'
import { freeBasePort } from '../test/harness/ports.ts'
import { until } from '../test/harness/until.ts'
import { sendRequest } from './full-ring/client.ts'
import { Processes } from './processes.ts'
import { JOIN_CASES, printRecord } from './publish/records.ts'

const CLI_PATH = 'dist/murmur.js'
const AGENTS = ['sender', 'receiver'] as const
type AgentName = (typeof AGENTS)[number]

const MIB = 2 ** 20
const ROW_BYTES = 1000
const BATCH_ROWS = 500
const FILLING_CLIENTS = 4
const REQUESTS_PER_WRITE = 5
/** Lets the sender finish the work that follows an import or a start. */
const SETTLING_MS = 3000
/** Values are slices of this text, which does not compress. */
const TEXT = randomBytes(MIB).toString('base64url')

const BootstrappedRing = v.object({ epoch: v.number() })
const Status = v.object({ nodes: v.array(v.object({ state: v.string() })) })

const [mib = 400, rounds = 3] = process.argv.slice(2).map(Number)
const rowCount = Math.floor((mib * MIB) / ROW_BYTES / BATCH_ROWS) * BATCH_ROWS
const folder = mkdtempSync(join(tmpdir(), 'murmur-join-'))
const dataFolder = join(folder, 'data')
const filledFolder = join(folder, 'filled')
const processes = new Processes<AgentName>(folder)
const port = await freeBasePort()
const senderAddress = `127.0.0.1:${port + AGENTS.length}`
const senderApi = `http://${senderAddress}/v1`
try {
  await fillSender()
  for (let round = 0; round < rounds; round++)
    for (const each of JOIN_CASES)
      printRecord('join', { ...each, mib, ...(await measureJoin(each)) })
} finally {
  await processes.kill()
  rmSync(folder, { recursive: true })
}

/** Writes all rows to the first agent, and keeps its data directory for every join. */
async function fillSender(): Promise<void> {
  startAgent('sender', '--expect', '1')
  await until(async () => {
    const response = await sendRequest(`${senderApi}/ring`).catch(() => undefined)
    return response !== undefined && v.is(BootstrappedRing, JSON.parse(response))
  }, 'a ring')
  const create = ['keyspace', 'create', 'bench', '--replication', '1', '--wait']
  await promisify(execFile)(process.execPath, [CLI_PATH, ...create, '--api', senderAddress])
  let written = 0
  const writeBatches = async (): Promise<void> => {
    while (written < rowCount) {
      const put = Array.from({ length: BATCH_ROWS }, () => [`k${written++}`, createValue()])
      await retryRequest('kv/bench?timeout=15000', 'POST', JSON.stringify({ put }))
    }
  }
  await Promise.all(Array.from({ length: FILLING_CLIENTS }, writeBatches))
  await sleep(SETTLING_MS)
  const { child, exit } = processes.get('sender')
  child.kill()
  await exit
  cpSync(dataFolder, filledFolder, { recursive: true })
}

async function measureJoin({ limitMib, requestsPerSecond }: (typeof JOIN_CASES)[number]) {
  rmSync(dataFolder, { recursive: true })
  cpSync(filledFolder, dataFolder, { recursive: true })
  const limit = ['--stream-throughput', String(limitMib)]
  startAgent('sender', '--expect', '1', ...limit)
  await retryRequest('kv/bench/k0')
  await sleep(SETTLING_MS)

  const start = performance.now()
  const stopClient = startClient(requestsPerSecond)
  startAgent('receiver', '--seeds', `127.0.0.1:${port}`, ...limit)
  await until(async () => {
    const { nodes } = v.parse(Status, JSON.parse(await sendRequest(`${senderApi}/status`)))
    return nodes.filter(({ state }) => state === 'normal').length === AGENTS.length
  }, 'the join')
  const seconds = (performance.now() - start) / 1000
  const requests = await stopClient()
  await processes.kill()
  return { seconds, ...requests }
}

/**
 * Sends requests for random rows to the sender, without waiting for responses.
 * @returns a function that stops it, and reports on its requests once all have ended
 */
function startClient(requestsPerSecond: number) {
  const start = performance.now()
  const latencies: Promise<number>[] = []
  let failedRequests = 0
  const measureRequest = async (isWrite: boolean): Promise<number> => {
    const sentAt = performance.now()
    const url = `${senderApi}/kv/bench/k${randomInt(rowCount)}`
    const response = isWrite ? sendRequest(url, 'PUT', createValue()) : sendRequest(url)
    await response.catch(() => failedRequests++)
    return performance.now() - sentAt
  }
  const timer = setInterval(
    () => {
      const dueCount = Math.floor(((performance.now() - start) * requestsPerSecond) / 1000)
      while (latencies.length < dueCount)
        latencies.push(measureRequest(latencies.length % REQUESTS_PER_WRITE === 0))
    },
    1000 / Math.max(requestsPerSecond, 1),
  ).unref()
  return async () => {
    clearInterval(timer)
    const sorted = (await Promise.all(latencies)).sort((a, b) => a - b)
    const p99Ms = sorted[Math.floor(0.99 * sorted.length)] ?? null
    return { requests: sorted.length, failedRequests, p99Ms }
  }
}

/** Each agent has a core of its own, as on separate hosts. */
function startAgent(name: AgentName, ...flags: readonly string[]): void {
  const index = AGENTS.indexOf(name)
  processes.start(name, [
    'taskset',
    ...['--cpu-list', String(index), process.execPath, CLI_PATH, 'agent', '--kv'],
    ...['--name', name, '--data-dir', join(dataFolder, name), ...flags],
    ...['--bind', `127.0.0.1:${port + index}`],
    ...['--api', `127.0.0.1:${port + AGENTS.length + index}`],
  ])
}

function retryRequest(path: string, method = 'GET', body?: string): Promise<void> {
  return until(async () => {
    if (processes.hasExited('sender')) throw new Error(processes.describeExit('sender'))
    const response = await sendRequest(`${senderApi}/${path}`, method, body).catch(() => undefined)
    return response !== undefined
  }, `${method} ${path}`)
}

function createValue(): string {
  const offset = randomInt(TEXT.length - ROW_BYTES)
  return TEXT.slice(offset, offset + ROW_BYTES)
}
