/**
 * Measures failover among three instances of an application with an embedded agent. The leader is
 * killed; the script times the election of a new leader and the reassignment of all shards. The
 * killed instance restarts on its data directory before the next kill. Started by `bench/main.ts`.
 *
 *   npm run build && node --import tsx bench/takeover.ts [--kills 12] [--lock-ttl MS] [--json]
 *
 * The first series kills only the process. The second also kills its children, like a container
 * kill, so that no helper process can report the exit.
 *
 * With `--margin SECONDS` nothing is killed. Instead the script reports the leader's smallest
 * remaining lease, in milliseconds, while `--busy` processes saturate the CPU. At 0 a live leader
 * loses its locks.
 */
import { fork, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { configurationOf, runAgent } from 'murmuration-cluster'
import type { GrantedLock } from '../src/features/locks/agent/lock-handle.js'
import { WORK_STOP_MS } from '../src/cluster/locks/timing.js'
import { freeBasePort } from '../test/harness/live-cluster.js'
import { formatMedianAndRange } from './statistics.js'

const INSTANCE_COUNT = 3
const SHARD_COUNT = 64
/** By this time after its start an instance votes on locks, even with the longest TTL measured. */
const VOTER_GRACE_MS = 4000
/** Random delay before each kill, so that kills fall anywhere between two lease renewals. */
const KILL_JITTER_MS = 4000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    kills: { type: 'string', default: '12' },
    'lock-ttl': { type: 'string' },
    margin: { type: 'string' },
    // The deprecated name of `--margin`.
    calm: { type: 'string' },
    busy: { type: 'string', default: '0' },
    json: { type: 'boolean' },
  },
})
const marginSeconds = values.margin ?? values.calm

/**
 * Seconds until there was a new leader, and until all shards had owners. For the figures that end
 * in `Alone`, the child processes were killed too.
 */
type Figures = Record<'leads' | 'parts' | 'leadsAlone' | 'partsAlone', number[]>

/**
 * What an instance reports to its parent: readiness, leadership, or the number of a shard that it
 * now owns.
 */
type InstanceMessage = 'ready' | 'leads' | number

const LEASE_POLL_MS = 20

const [folder, base, index] = positionals
if (folder === undefined && marginSeconds !== undefined)
  await measureLeaseMargin(Number(marginSeconds))
else if (folder === undefined) await measureTakeover()
else await runInstance(folder, Number(base), Number(index))

/** The application that each of the three child processes runs. */
async function runInstance(dataDir: string, first: number, instanceIndex: number): Promise<void> {
  const report = (message: InstanceMessage): unknown => process.send?.(message)
  process.once('disconnect', () => process.exit())
  const addresses = Array.from({ length: INSTANCE_COUNT }, (_, i) => `127.0.0.1:${first + i}`)
  const { 'lock-ttl': ttl } = values
  const agent = await runAgent(
    configurationOf({
      dataDir,
      cluster: `takeover-${first}`,
      bind: addresses[instanceIndex] ?? '',
      seeds: addresses.filter((_, i) => i !== instanceIndex),
      expect: INSTANCE_COUNT,
      api: 'off',
      ...(ttl === undefined ? {} : { lockTtl: Number(ttl) }),
    }),
  )
  if (marginSeconds !== undefined) {
    const lock: Partial<GrantedLock> = await agent.lock('timer', { wait: 300_000 })
    process.send?.(await sampleLeaseMargin(lock, Number(marginSeconds)))
    return
  }
  void agent.ready.then(() => sleep(VOTER_GRACE_MS)).then(() => report('ready'))
  await agent.share('rooms', {
    parts: SHARD_COUNT,
    start: (part) => void report(part),
    stop: () => undefined,
    answer: () => new Uint8Array(),
  })
  await agent.lead('timer', async ({ signal }) => {
    report('leads')
    if (!signal.aborted) await once(signal, 'abort')
  })
}

/** Implements `--margin`: reports the leader's remaining lease without killing any instance. */
async function measureLeaseMargin(seconds: number): Promise<void> {
  const baseFolder = mkdtempSync(join(tmpdir(), 'murmur-takeover-'))
  const busy = Array.from({ length: Number(values.busy) }, () =>
    spawn(process.execPath, ['-e', 'for (;;);'], { detached: true, stdio: 'ignore' }),
  )
  const first = await freeBasePort()
  const instances = Array.from({ length: INSTANCE_COUNT }, (_, instanceIndex) =>
    fork(fileURLToPath(import.meta.url), [
      ...[
        join(baseFolder, String(instanceIndex)),
        String(first),
        String(instanceIndex),
        '--margin',
        String(seconds),
      ],
      ...(values['lock-ttl'] === undefined ? [] : ['--lock-ttl', values['lock-ttl']]),
    ]),
  )
  try {
    const remaining: unknown = await Promise.race(
      instances.map((instance) => new Promise((resolve) => instance.once('message', resolve))),
    )
    console.log(JSON.stringify(remaining))
  } finally {
    for (const child of [...instances, ...busy]) child.kill('SIGKILL')
    rmSync(baseFolder, { recursive: true, force: true })
  }
}

/**
 * @returns the ten lowest per-second minima of the remaining lease, the median minimum, and whether
 *   the lock was lost
 */
async function sampleLeaseMargin(lock: Partial<GrantedLock>, seconds: number): Promise<unknown> {
  const minima: number[] = []
  for (let second = 0; second < seconds; second++) {
    let remaining = Infinity
    for (const end = performance.now() + 1000; performance.now() < end;) {
      remaining = Math.min(remaining, (lock.remainingMs?.() ?? 0) - WORK_STOP_MS)
      await sleep(LEASE_POLL_MS)
    }
    minima.push(Math.round(remaining))
  }
  minima.sort((a, b) => a - b)
  const isLost = lock.signal?.aborted === true
  return { isLost, least: minima.slice(0, 10), median: minima[Math.floor(minima.length / 2)] }
}

async function measureTakeover(): Promise<void> {
  const baseFolder = mkdtempSync(join(tmpdir(), 'murmur-takeover-'))
  const ports = await freeBasePort()
  const instances: ChildProcess[] = []
  const owners = new Map<InstanceMessage, number>()
  const changed = new Map<InstanceMessage, (at: number) => void>()
  const start = (instanceIndex: number): void => {
    const child = fork(fileURLToPath(import.meta.url), [
      ...[join(baseFolder, String(instanceIndex)), String(ports), String(instanceIndex)],
      ...(values['lock-ttl'] === undefined ? [] : ['--lock-ttl', values['lock-ttl']]),
    ])
    instances[instanceIndex] = child
    child.on('message', (message: InstanceMessage) => {
      owners.set(message, instanceIndex)
      changed.get(message)?.(performance.now())
    })
  }
  const next = (message: InstanceMessage): Promise<number> =>
    new Promise((resolve) => changed.set(message, resolve))
  const figures = { leads: [], parts: [], leadsAlone: [], partsAlone: [] } satisfies Figures
  try {
    for (let i = 0; i < INSTANCE_COUNT; i++) start(i)
    while (owners.size < SHARD_COUNT + 2) await sleep(100)
    await sleep(VOTER_GRACE_MS)
    for (let kill = 0; kill < 2 * Number(values.kills); kill++) {
      const killsChildren = kill >= Number(values.kills)
      const [leads, parts]: number[][] = killsChildren
        ? [figures.leadsAlone, figures.partsAlone]
        : [figures.leads, figures.parts]
      await sleep(Math.random() * KILL_JITTER_MS)
      const victim = owners.get('leads') ?? 0
      owners.delete('ready')
      const lost = [...owners].filter(([, by]) => by === victim).map(([message]) => message)
      const takeovers = lost.map(next)
      const killed = performance.now()
      if (killsChildren) killChildren(instances[victim]?.pid)
      instances[victim]?.kill('SIGKILL')
      const times = (await Promise.all(takeovers)).map((at) => (at - killed) / 1000)
      const lead = times[lost.indexOf('leads')] ?? Number.NaN
      const last = Math.max(...times.filter((_, i) => lost[i] !== 'leads'))
      leads?.push(lead)
      parts?.push(last)
      console.error(`${lead.toFixed(2)} s, the last of ${lost.length - 1} parts ${last.toFixed(2)}`)
      const restarted = next('ready')
      start(victim)
      await restarted
    }
  } finally {
    for (const child of instances) child.kill('SIGKILL')
    rmSync(baseFolder, { recursive: true, force: true })
  }
  for (const [what, seconds] of Object.entries(figures))
    console.error(what, formatMedianAndRange(seconds))
  if (values.json) console.log(JSON.stringify(figures))
}

/** Kills the children of a process. Linux only, because it reads /proc. */
function killChildren(pid: number | undefined): void {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
  for (const child of children.split(' ').filter(Boolean)) process.kill(Number(child), 'SIGKILL')
}
