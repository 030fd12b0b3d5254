/**
 * Measures range streaming: the transport alone, and store-to-store throughput compared with the
 * stores' own scan and write rates. This process receives; a child process on loopback is the
 * source. Prints the medians of several runs, each with fresh processes.
 *
 *   node --import tsx bench/data.ts [--rows N] [--json]
 */
import { execFileSync, fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { MemberLifetime } from '../src/base/member-lifetime.js'
import { machineClock } from '../src/agent/system/clock.js'
import { BufferedHash } from '../src/features/kv/agent/buffered-hash.js'
import { StreamingSource } from '../src/features/kv/core/streaming/streaming-source.js'
import { StreamingJournal } from '../src/features/kv/core/streaming/streaming-journal.js'
import { LevelStorage } from '../src/features/kv/agent/level-storage.js'
import { LevelWal } from '../src/features/kv/agent/level-wal.js'
import { AdaptiveRateLimiter } from '../src/features/kv/core/rate-limiter.js'
import { SpanReceiver } from '../src/features/kv/core/streaming/span-transfer.js'
import { ServiceRouter } from '../src/features/common/core/rpc/service-router.js'
import { TcpRpc } from '../src/features/common/agent/rpc/tcp-rpc.js'
import { compareBytes } from '../src/base/byte-order.js'
import { VersionedStore } from '../src/features/kv/core/store/versioned-store.js'
import { encodeRowEntry, getKeyspaceSpan } from '../src/features/kv/core/row.js'
import type { StreamChunk } from '../src/base/rpc.js'
import type { Entry } from '../src/base/storage.js'
import { median } from './statistics.js'

const CHUNK_BYTES = 256 * 1024
const BULK_BYTES = 400 * 1024 * 1024
const MB = 1e6
const MOVE_ID = 'bench'
const VALUE_BYTES = 500
const RUNS = 5

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '200000' },
    json: { type: 'boolean', default: false },
    source: { type: 'string', default: '' },
    once: { type: 'boolean', default: false },
  },
})
const count = Number(values.rows)
const scriptPath = process.argv[1] ?? ''

function createRpc(): TcpRpc {
  return new TcpRpc({
    introduce: () => ({ cluster: 'bench', clusterId: '', address: '127.0.0.1:1' }),
    dial: (to) => connect({ host: '127.0.0.1', port: Number(to.split(':')[1]), noDelay: true }),
  })
}

const clusterView = {
  self: 'source',
  epoch: 1,
  trusted: true,
  isMoveInProgress: () => true,
  isDown: () => false,
  canServeRows: () => true,
  hasKeyspace: () => true,
  isInOtherDatacenter: () => false,
  addressOf: () => undefined,
  findHandoverRejection: () => undefined,
  untilLeavesRing: new MemberLifetime<string>(),
  nameOf: () => 'source',
}

/** Rows in storage key order. The values compress like text, not like zeros. */
function generateRows(): Entry[] {
  const words = Buffer.from(Array.from({ length: 65_536 }, (_, i) => (i * 2654435761) >>> 24))
  const entries = Array.from({ length: count }, (_, i) => {
    const from = (i * 7919) % (words.length - VALUE_BYTES)
    const stamp = { millis: i, counter: 0, hostId: '00000000-0000-0000-0000-00000000000a' }
    const value = words.subarray(from, from + VALUE_BYTES)
    return encodeRowEntry({ keyspace: 'bench', key: Buffer.from(`row ${i}`), value, stamp })
  })
  return entries.sort((a, b) => compareBytes(a.key, b.key))
}

function totalBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
}

async function fillStorage(storage: LevelStorage): Promise<{ bytes: number; perSecond: number }> {
  const entries = generateRows()
  const bytes = totalBytes(entries)
  const perBatch = Math.max(1, Math.round((count * CHUNK_BYTES) / bytes))
  const startedAt = performance.now()
  for (let i = 0; i < entries.length; i += perBatch)
    await storage.write(entries.slice(i, i + perBatch))
  return { bytes, perSecond: bytesPerSecond(bytes, startedAt) }
}

async function measureScanRate(storage: LevelStorage): Promise<number> {
  const startedAt = performance.now()
  let bytes = 0
  for await (const batch of storage.scan(getKeyspaceSpan('bench'))) bytes += totalBytes(batch)
  return bytesPerSecond(bytes, startedAt)
}

function bytesPerSecond(bytes: number, startedAt: number): number {
  return Math.round((bytes / (performance.now() - startedAt)) * 1000)
}

async function* generateBulkChunks(): AsyncGenerator<StreamChunk, void, undefined> {
  const bytes = Buffer.alloc(CHUNK_BYTES, 7)
  for (let sent = 0; sent < BULK_BYTES; sent += CHUNK_BYTES)
    yield await Promise.resolve({ position: Uint8Array.of(1), bytes })
}

/**
 * Runs in the child process: fills a store, reports its local write and scan rates, then serves it.
 */
async function runSource(directory: string): Promise<void> {
  const storage = await LevelStorage.open(join(directory, 'source'), { reserve: 0 })
  const { bytes, perSecond: write } = await fillStorage(storage)
  const scan = await measureScanRate(storage)
  const store = new VersionedStore(storage)
  const services = new ServiceRouter()
  const rateLimiter = new AdaptiveRateLimiter(0, machineClock)
  const hash = () => new BufferedHash()
  services.add(
    'copy',
    new StreamingSource({ storage, store, cluster: clusterView, rateLimiter, hash }),
  )
  services.add('bulk', {
    answer: () => Promise.resolve(Buffer.alloc(0)),
    stream: () => generateBulkChunks(),
  })
  const rpc = createRpc()
  rpc.serve(services)
  const server = createServer({ noDelay: true }, (socket) => rpc.accept(socket))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  const memory = await watchMemory()
  process.send?.({ port, bytes, write, scan })
  process.on('message', () => void memory().then((grown) => process.send?.({ grown })))
}

/**
 * Starts sampling private memory. The returned function stops and gives the peak growth in bytes.
 */
async function watchMemory(): Promise<() => Promise<number>> {
  const before = await privateBytes()
  let peak = before
  const timer = setInterval(() => {
    void privateBytes().then((now) => (peak = Math.max(peak, now)))
  }, 50)
  return async () => {
    clearInterval(timer)
    return Math.max(peak, await privateBytes()) - before
  }
}

async function privateBytes(): Promise<number> {
  const text = await readFile('/proc/self/smaps_rollup', 'utf8')
  return Number(/Private_Dirty:\s+(\d+)/.exec(text)?.[1] ?? 0) * 1024
}

/** Repeats the benchmark in fresh processes and takes the median of each figure separately. */
function measureMedians(): Record<string, number> {
  const args = [...process.execArgv, scriptPath, '--once', '--json', '--rows', String(count)]
  const runs = Array.from({ length: RUNS }, () => {
    const report: unknown = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
    return report as Record<string, number>
  })
  const names = Object.keys(runs[0] ?? {})
  const each = names.map((name): [string, number] => {
    return [name, median(runs.map((run) => run[name] ?? Number.NaN))]
  })
  return { runs: RUNS, ...Object.fromEntries(each) }
}

async function measureOnce(): Promise<Record<string, number>> {
  const directory = await mkdtemp(join('dist', 'bench-data-'))
  const args = ['--source', directory, '--rows', String(count)]
  const child = fork(scriptPath, args, { execArgv: process.execArgv })
  try {
    const report = createFigureReader(await nextMessage(child))
    const port = report('port')
    const bytes = report('bytes')
    const write = report('write')
    const scan = report('scan')
    const to = `127.0.0.1:${port}`
    const transport = await measureTransport(to)
    const memory = await watchMemory()
    const streaming = await measureStreaming(directory, to)
    const answer = nextMessage(child)
    child.send('memory')
    const memoryReport = createFigureReader(await answer)
    return {
      ...{ rows: count, bytes, ...transport, scan, write, ...streaming },
      ratio: Number((streaming.copy / Math.min(scan, write)).toFixed(2)),
      overhead: Number((streaming.wire / bytes).toFixed(3)),
      targetMemory: await memory(),
      sourceMemory: memoryReport('grown'),
    }
  } finally {
    child.kill()
    await rm(directory, { recursive: true })
  }
}

/** Transport throughput in bytes per second of wall-clock time and of CPU time; median of five. */
async function measureTransport(
  to: string,
): Promise<{ transport: number; transportByProcessor: number }> {
  const rpc = createRpc()
  const wallClockRates: number[] = []
  const cpuTimeRates: number[] = []
  for (let run = 0; run < 5; run++) {
    const startedAt = performance.now()
    const cpuBefore = process.cpuUsage()
    let bytes = 0
    const callOptions = { timeout: 20_000 }
    for await (const chunk of rpc.open(to, 'bulk/all', Buffer.alloc(0), callOptions))
      bytes += chunk.bytes.length
    const { user, system } = process.cpuUsage(cpuBefore)
    wallClockRates.push(bytesPerSecond(bytes, startedAt))
    cpuTimeRates.push(Math.round((bytes / (user + system)) * 1e6))
  }
  await rpc.close()
  return { transport: median(wallClockRates), transportByProcessor: median(cpuTimeRates) }
}

async function measureStreaming(directory: string, to: string) {
  const storage = await LevelStorage.open(join(directory, 'target'), { reserve: 0 })
  const wal = await LevelWal.open(join(directory, 'log'), { reserve: 0, writeBuffer: 65_536 })
  const rpc = createRpc()
  const startedAt = performance.now()
  let bytes = 0
  let copied = startedAt
  const deps = {
    ...{ storage, store: new VersionedStore(storage), rpc, rateLimiters: [] },
    journal: await StreamingJournal.open(wal),
    isMoveActive: () => true,
    onRows: (size: number): void => {
      bytes += size
      copied = performance.now()
    },
  }
  const leg = { move: MOVE_ID, spanId: 'all', source: 'source' }
  await new SpanReceiver(to, deps).stream(
    { source: 'source', move: MOVE_ID, epoch: 1, ...getKeyspaceSpan('bench') },
    leg,
  )
  const whole = bytesPerSecond(bytes, startedAt)
  const copy = Math.round((bytes / (copied - startedAt)) * 1000)
  await rpc.close()
  await storage.close()
  await wal.close()
  return { copy, whole, wire: rpc.traffic.bytesIn }
}

function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve) => child.once('message', resolve))
}

function createFigureReader(report: unknown): (name: string) => number {
  const figures = new Map<string, unknown>(Object.entries(report ?? {}))
  return (name) => Number(figures.get(name))
}

function formatFigures(figures: Record<string, number>): string {
  return Object.entries(figures)
    .map(([name, value]) => `${name} ${value > MB ? `${(value / MB).toFixed(1)} MB` : value}`)
    .join('\n')
}

if (values.source !== '') await runSource(values.source)
else {
  const figures = values.once ? await measureOnce() : measureMedians()
  console.log(values.json ? JSON.stringify(figures) : formatFigures(figures))
}
