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
 * With `--calm SECONDS` nothing is killed. Instead the script reports the leader's smallest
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
import type { GrantedLock } from '../src/agent/locks/locks.js'
import { WORK_STOP_MS } from '../src/cluster/locks/timing.js'
import { freeBasePort } from '../test/cli/live-cluster.js'
import { said } from './statistics.js'

const COPIES = 3
const PARTS = 64
/** By this time after its start an instance votes on locks, even with the longest TTL measured. */
const QUIET = 4000
/** Random delay before each kill, so that kills fall anywhere between two lease renewals. */
const SPREAD = 4000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    kills: { type: 'string', default: '12' },
    'lock-ttl': { type: 'string' },
    calm: { type: 'string' },
    busy: { type: 'string', default: '0' },
    json: { type: 'boolean' },
  },
})

/**
 * Seconds until there was a new leader, and until all shards had owners. `Alone`: the child
 * processes were killed too.
 */
type Figures = Record<'leads' | 'parts' | 'leadsAlone' | 'partsAlone', number[]>

/**
 * What an instance reports to its parent: readiness, leadership, or the number of a shard that it
 * now owns.
 */
type Word = 'ready' | 'leads' | number

const LOOK = 20

const [folder, base, index] = positionals
if (folder === undefined && values.calm !== undefined) await rest(Number(values.calm))
else if (folder === undefined) await measure()
else await copy(folder, Number(base), Number(index))

/** The application that each of the three child processes runs. */
async function copy(dataDir: string, first: number, own: number): Promise<void> {
  const tell = (word: Word): unknown => process.send?.(word)
  process.once('disconnect', () => process.exit())
  const places = Array.from({ length: COPIES }, (_, i) => `127.0.0.1:${first + i}`)
  const { 'lock-ttl': ttl } = values
  const agent = await runAgent(
    configurationOf({
      dataDir,
      cluster: `takeover-${first}`,
      bind: places[own] ?? '',
      seeds: places.filter((_, i) => i !== own),
      expect: COPIES,
      api: 'off',
      ...(ttl === undefined ? {} : { lockTtl: Number(ttl) }),
    }),
  )
  if (values.calm !== undefined) {
    const lock: Partial<GrantedLock> = await agent.lock('timer', { wait: 300_000 })
    process.send?.(await lookAtLease(lock, Number(values.calm)))
    return
  }
  void agent.ready.then(() => sleep(QUIET)).then(() => tell('ready'))
  await agent.share('rooms', {
    parts: PARTS,
    start: (part) => void tell(part),
    stop: () => undefined,
    answer: () => new Uint8Array(),
  })
  await agent.lead('timer', async ({ signal }) => {
    tell('leads')
    if (!signal.aborted) await once(signal, 'abort')
  })
}

/** Implements `--calm`: reports the leader's remaining lease without killing any instance. */
async function rest(seconds: number): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), 'murmur-takeover-'))
  const busy = Array.from({ length: Number(values.busy) }, () =>
    spawn(process.execPath, ['-e', 'for (;;);'], { detached: true, stdio: 'ignore' }),
  )
  const first = await freeBasePort()
  const copies = Array.from({ length: COPIES }, (_, own) =>
    fork(fileURLToPath(import.meta.url), [
      ...[join(home, String(own)), String(first), String(own), '--calm', String(seconds)],
      ...(values['lock-ttl'] === undefined ? [] : ['--lock-ttl', values['lock-ttl']]),
    ]),
  )
  try {
    const left: unknown = await Promise.race(
      copies.map((copy) => new Promise((resolve) => copy.once('message', resolve))),
    )
    console.log(JSON.stringify(left))
  } finally {
    for (const child of [...copies, ...busy]) child.kill('SIGKILL')
    rmSync(home, { recursive: true, force: true })
  }
}

/**
 * @returns the ten lowest per-second minima of the remaining lease, the median minimum, and whether
 *   the lock was lost
 */
async function lookAtLease(lock: Partial<GrantedLock>, seconds: number): Promise<unknown> {
  const least: number[] = []
  for (let second = 0; second < seconds; second++) {
    let left = Infinity
    for (const end = performance.now() + 1000; performance.now() < end;) {
      left = Math.min(left, (lock.remainingMs?.() ?? 0) - WORK_STOP_MS)
      await sleep(LOOK)
    }
    least.push(Math.round(left))
  }
  least.sort((a, b) => a - b)
  const isLost = lock.signal?.aborted === true
  return { isLost, least: least.slice(0, 10), median: least[Math.floor(least.length / 2)] }
}

async function measure(): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), 'murmur-takeover-'))
  const ports = await freeBasePort()
  const copies: ChildProcess[] = []
  const owners = new Map<Word, number>()
  const changed = new Map<Word, (at: number) => void>()
  const start = (own: number): void => {
    const child = fork(fileURLToPath(import.meta.url), [
      ...[join(home, String(own)), String(ports), String(own)],
      ...(values['lock-ttl'] === undefined ? [] : ['--lock-ttl', values['lock-ttl']]),
    ])
    copies[own] = child
    child.on('message', (word: Word) => {
      owners.set(word, own)
      changed.get(word)?.(performance.now())
    })
  }
  const next = (word: Word): Promise<number> => new Promise((resolve) => changed.set(word, resolve))
  const figures = { leads: [], parts: [], leadsAlone: [], partsAlone: [] } satisfies Figures
  try {
    for (let i = 0; i < COPIES; i++) start(i)
    while (owners.size < PARTS + 2) await sleep(100)
    await sleep(QUIET)
    for (let kill = 0; kill < 2 * Number(values.kills); kill++) {
      const isAlone = kill >= Number(values.kills)
      const [leads, parts]: number[][] = isAlone
        ? [figures.leadsAlone, figures.partsAlone]
        : [figures.leads, figures.parts]
      await sleep(Math.random() * SPREAD)
      const victim = owners.get('leads') ?? 0
      owners.delete('ready')
      const lost = [...owners].filter(([, by]) => by === victim).map(([word]) => word)
      const taken = lost.map(next)
      const killed = performance.now()
      if (isAlone) killChildren(copies[victim]?.pid)
      copies[victim]?.kill('SIGKILL')
      const times = (await Promise.all(taken)).map((at) => (at - killed) / 1000)
      const lead = times[lost.indexOf('leads')] ?? Number.NaN
      const last = Math.max(...times.filter((_, i) => lost[i] !== 'leads'))
      leads?.push(lead)
      parts?.push(last)
      console.error(`${lead.toFixed(2)} s, the last of ${lost.length - 1} parts ${last.toFixed(2)}`)
      const isBack = next('ready')
      start(victim)
      await isBack
    }
  } finally {
    for (const child of copies) child.kill('SIGKILL')
    rmSync(home, { recursive: true, force: true })
  }
  for (const [what, seconds] of Object.entries(figures)) console.error(what, said(seconds))
  if (values.json) console.log(JSON.stringify(figures))
}

/** Kills the children of a process. Linux only, because it reads /proc. */
function killChildren(pid: number | undefined): void {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
  for (const child of children.split(' ').filter(Boolean)) process.kill(Number(child), 'SIGKILL')
}
