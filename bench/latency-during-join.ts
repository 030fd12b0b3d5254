/**
 * Measures how a join affects clients: QUORUM read and write latency before a node joins and while
 * ranges are streamed to it at the default throttle. Uses real agents on loopback. The results are
 * in docs/benchmarks.md.
 *
 *   node --import tsx bench/latency-during-join.ts [--agents 4] [--rows 25000] [--bytes 4000] [--clients 4]
 *     [--runs 3] [-- AGENT FLAGS]
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Random } from '../src/base/random.js'
import { listLocalAgents } from '../src/cli/client/local-agents.js'
import { ensureBuilt, freeBasePort, LiveCluster } from '../test/harness/live-cluster.js'
import {
  runCommandOrThrow,
  computeLatencyStats,
  formatLatencyStats,
  rowKey,
  generateLoad,
  type OperationKind,
} from './clients.js'
import { median } from './statistics.js'

const { values, positionals: flags } = parseArgs({
  allowPositionals: true,
  options: {
    agents: { type: 'string', default: '4' },
    rows: { type: 'string', default: '25000' },
    bytes: { type: 'string', default: '4000' },
    clients: { type: 'string', default: '4' },
    runs: { type: 'string', default: '3' },
  },
})
const agents = Number(values.agents)
const rows = Number(values.rows)
const bytes = Number(values.bytes)

const WARMUP_MS = 5000
const BASELINE_MS = 15_000

async function bootstrapCluster(cluster: LiveCluster): Promise<string[]> {
  const count = String(agents)
  const base = String(await freeBasePort())
  const up = ['local', 'up', '-n', count, '--expect', count, '--base-port', base, '--detach']
  await runCommandOrThrow(cluster, ...up, '--', '--kv', '--data-reserve', '1', ...flags)
  await runCommandOrThrow(cluster, 'keyspace', 'create', 'shop', '--replication', 'dc1=3')
  const random = Random.from(1)
  const word = (): string => random.bits().toString(36)
  const text = (): string => Array.from({ length: Math.ceil(bytes / 7) }, word).join(' ')
  const lines = Array.from({ length: rows }, (_, i) => `${rowKey(i)},${text().slice(0, bytes)}`)
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  await runCommandOrThrow(cluster, 'kv', 'import', 'shop', 'rows.csv')
  return Array.from({ length: agents }, (_, i) => cluster.url(`n${i + 1}`))
}

/**
 * Starts one more agent, then kills the CLI process, which would otherwise keep polling for
 * progress.
 */
async function addAgent(cluster: LiveCluster): Promise<void> {
  const name = `n${agents + 1}`
  const command = cluster.start('local', 'add')
  while (!listLocalAgents(cluster.dir).some((agent) => agent.name === name && agent.running))
    await sleep(20)
  command.kill('SIGKILL')
}

/** Waits until the joining node is a normal token owner. */
async function waitForJoin(cluster: LiveCluster): Promise<void> {
  for (;;) {
    const { nodes } = await cluster.status('n1')
    const normal = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
    if (normal.length === agents + 1) return
    await sleep(250)
  }
}

type Ratios = Record<OperationKind, number>

async function measureOnce(): Promise<Ratios> {
  const cluster = new LiveCluster()
  const stop = new AbortController()
  try {
    const urls = await bootstrapCluster(cluster)
    const random = Random.from(2)
    const running = Array.from({ length: Number(values.clients) }, (_, i) =>
      generateLoad(urls, { count: rows, bytes }, random.fork(`client ${i}`), stop.signal),
    )
    await sleep(WARMUP_MS)
    const from = performance.now()
    await sleep(BASELINE_MS)
    const joinStartedAt = performance.now()
    await addAgent(cluster)
    await waitForJoin(cluster)
    const end = performance.now()
    stop.abort()
    const samples = (await Promise.all(running)).flat()
    console.log(`the join took ${((end - joinStartedAt) / 1000).toFixed(1)} s`)
    const reportRatio = (kind: OperationKind): number => {
      const before = computeLatencyStats(samples, kind, from, joinStartedAt)
      const during = computeLatencyStats(samples, kind, joinStartedAt, end)
      console.log(
        `  ${kind} before ${formatLatencyStats(before)}; during ${formatLatencyStats(during)}`,
      )
      return during.p99 / before.p99
    }
    return { read: reportRatio('read'), write: reportRatio('write') }
  } finally {
    stop.abort()
    await cluster.close()
  }
}

await ensureBuilt()
const ratios: Ratios[] = []
for (let run = 0; run < Number(values.runs); run++) ratios.push(await measureOnce())
for (const kind of ['read', 'write'] as const) {
  const all = ratios.map((each) => each[kind])
  const formatted = all.map((ratio) => ratio.toFixed(2)).join(', ')
  console.log(
    `p99 of a ${kind} during a join over before: ${median(all).toFixed(2)} (${formatted})`,
  )
}
