/**
 * Measures the idle memory of gossip-only members and of default agents, and the CPU time of
 * importing the library, next to a released build and a bare Node process. Linux only. It takes
 * about five minutes, and exits with 1 if a target is missed.
 *
 *   npm run bench:footprint -- [members] [agents] [import] [--released FOLDER] [--nodes 30]
 *                              [--idle 45] [--base-port 28000]
 *
 * FOLDER is a built checkout of the release; by default it is built from the git history. Each
 * cluster runs alone on loopback, one process per node. Memory is the mean resident set size of its
 * processes, `--idle` seconds after each has seen all others.
 */
import { execFileSync, spawn, type ChildProcessByStdio } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { until } from '../test/harness/until.js'
import { buildCommit } from '../test/harness/release-builds.js'
import { quantile } from './requests/figure.js'

const RELEASED_COMMIT = 'c9db32be'
const MAX_MEMBER_MIB = 12
const MAX_IMPORT_RATIO = 0.25
const IMPORT_RUNS = 15
const PARTS = ['members', 'agents', 'import']

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    released: { type: 'string' },
    nodes: { type: 'string', default: '30' },
    idle: { type: 'string', default: '45' },
    'base-port': { type: 'string', default: '28000' },
  },
})
const unknownPart = positionals.find((part) => !PARTS.includes(part))
if (unknownPart !== undefined)
  throw new RangeError(`${unknownPart} is not one of ${PARTS.join(', ')}`)
const isSelected = (part: string): boolean => positionals.length === 0 || positionals.includes(part)
const nodeCount = Number(values.nodes)
const getAddress = (offset: number): string => `127.0.0.1:${Number(values['base-port']) + offset}`
/** A small environment: for example, NODE_EXTRA_CA_CERTS would make every process load OpenSSL. */
const env = { PATH: process.env['PATH'] }

/** How to start one kind of cluster. */
interface ClusterKind {
  /** Returns the arguments of `node` for the node with this index. */
  readonly getArguments: (index: number) => readonly string[]
  /** Returns whether a node that has printed these lines knows all others. */
  readonly hasConverged: (lines: readonly string[]) => boolean
}

interface Memory {
  readonly residentMib: number
  /** The part that no other process shares. The rest is mostly the code of Node itself. */
  readonly anonymousMib: number
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-footprint-'))
try {
  const released = resolve(values.released ?? dirname(dirname(buildCommit(RELEASED_COMMIT))))
  const isMet = await reportMemory(released)
  if (isSelected('import')) isMet.push(reportImportTime(released))
  process.exitCode = isMet.every(Boolean) ? 0 : 1
} finally {
  rmSync(folder, { recursive: true, force: true })
}

/** @returns for each row whether it meets its target */
async function reportMemory(released: string): Promise<boolean[]> {
  const bare = await measureBareNode()
  console.log(`Node ${process.version}; ${nodeCount} nodes, idle for ${values.idle} s\n`)
  console.log('| Idle process | Resident, MiB | Over bare Node | Of that, anonymous | Target |')
  console.log('|---|--:|--:|--:|--:|')
  const printRow = (label: string, memory: Memory, target = Infinity): boolean => {
    const extra = memory.residentMib - bare.residentMib
    const figures = [memory.residentMib, extra, memory.anonymousMib - bare.anonymousMib]
    const cells = [label, ...figures.map((mib) => mib.toFixed(1)), formatTarget(extra, target)]
    console.log(`| ${cells.join(' | ')} |`)
    return extra <= target
  }
  const key = randomBytes(32).toString('hex')
  const isMet = [printRow('Bare Node', bare)]
  if (isSelected('members'))
    isMet.push(
      printRow('`/gossip` member', await measureCluster(defineMembers()), MAX_MEMBER_MIB),
      printRow('`/gossip` member with a key', await measureCluster(defineMembers(key))),
    )
  if (isSelected('agents'))
    isMet.push(
      printRow('Agent', await measureCluster(defineAgents('.'))),
      printRow(`Agent of ${RELEASED_COMMIT}`, await measureCluster(defineAgents(released))),
    )
  return isMet
}

function defineMembers(...key: readonly string[]): ClusterKind {
  const script = 'bench/footprint-member.mjs'
  return {
    getArguments: (index) => [script, getAddress(index), getAddress(0), ...key],
    hasConverged: (lines) => lines.at(-1) === `members ${nodeCount}`,
  }
}

function defineAgents(checkout: string): ClusterKind {
  const dataDirs = mkdtempSync(join(folder, 'agents-'))
  return {
    getArguments: (index) => [
      ...[join(checkout, 'dist/murmur.js'), 'agent', '--name', `node${index}`],
      ...['--bind', getAddress(index), '--api', getAddress(nodeCount + index)],
      ...['--seeds', getAddress(0), '--data-dir', join(dataDirs, String(index))],
    ],
    // Reads the log, because a request would load code that an idle agent does not need.
    hasConverged: (lines) =>
      new Set(lines.flatMap((line) => /member\.up .*address=(\S+)/.exec(line)?.[1] ?? [])).size ===
      nodeCount,
  }
}

async function measureBareNode(): Promise<Memory> {
  const script = "process.getBuiltinModule('fs').writeSync(1, 'up\\n'); setInterval(() => {}, 1000)"
  const kind: ClusterKind = {
    getArguments: () => ['--eval', script],
    hasConverged: (lines) => lines.length > 0,
  }
  return measureCluster(kind, 3, 2)
}

async function measureCluster(
  { getArguments, hasConverged }: ClusterKind,
  count = nodeCount,
  idleSeconds = Number(values.idle),
): Promise<Memory> {
  const nodes: { child: ChildProcessByStdio<null, Readable, null>; lines: string[] }[] = []
  const exits: Promise<unknown>[] = []
  try {
    for (let index = 0; index < count; index++) {
      const child = spawn(process.execPath, getArguments(index), {
        env,
        stdio: ['ignore', 'pipe', 'ignore'],
      })
      const lines: string[] = []
      createInterface(child.stdout).on('line', (line) => lines.push(line))
      nodes.push({ child, lines })
      exits.push(once(child, 'exit'))
    }
    await until(() => {
      const failed = nodes.find(({ child }) => child.exitCode !== null)
      if (failed) throw new Error(`This process has exited: ${failed.child.spawnargs.join(' ')}`)
      return nodes.every(({ lines }) => hasConverged(lines))
    }, 'convergence')
    await sleep(idleSeconds * 1000)
    const statuses = nodes.map(({ child }) => readFileSync(`/proc/${child.pid}/status`, 'utf8'))
    return {
      residentMib: computeMeanMib(statuses, 'VmRSS'),
      anonymousMib: computeMeanMib(statuses, 'RssAnon'),
    }
  } finally {
    for (const { child } of nodes) child.kill('SIGKILL')
    await Promise.all(exits)
  }
}

/** @param statuses the contents of /proc/PID/status for each process */
function computeMeanMib(statuses: readonly string[], field: string): number {
  const pattern = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm')
  const totalKib = statuses.reduce((sum, status) => sum + Number(pattern.exec(status)?.[1]), 0)
  return totalKib / statuses.length / 1024
}

/** @returns whether `/gossip` meets its target */
function reportImportTime(released: string): boolean {
  const modules = [
    { label: `Root of ${RELEASED_COMMIT}`, path: join(released, 'dist/index.js') },
    { label: 'Root', path: 'dist/index.js' },
    { label: '`/gossip`', path: 'dist/entry/gossip.js', target: MAX_IMPORT_RATIO },
  ]
  // Interleaved, so that a change in the machine's load affects all modules alike.
  const runs = Array.from({ length: IMPORT_RUNS }, () =>
    modules.map(({ path }) => measureImportMs(path)),
  )
  const getMedian = (index: number): number =>
    quantile(
      runs.map((run) => run[index] ?? Number.NaN),
      0.5,
    )
  console.log(`\n| Import | CPU time, ms (median of ${IMPORT_RUNS}) | Relative | Target |`)
  console.log('|---|--:|--:|--:|')
  const isMet = modules.map(({ label, target = Infinity }, index) => {
    const ratio = getMedian(index) / getMedian(0)
    const cells = [
      label,
      getMedian(index).toFixed(0),
      ratio.toFixed(2),
      formatTarget(ratio, target),
    ]
    console.log(`| ${cells.join(' | ')} |`)
    return ratio <= target
  })
  return isMet.every(Boolean)
}

/** Returns the CPU time of all threads during one import in a fresh process. */
function measureImportMs(path: string): number {
  const script = `const before = process.cpuUsage()
    await import(${JSON.stringify(pathToFileURL(path).href)})
    const { user, system } = process.cpuUsage(before)
    console.log((user + system) / 1000)`
  const args = ['--input-type=module', '--eval', script]
  return Number(execFileSync(process.execPath, args, { env, encoding: 'utf8' }))
}

function formatTarget(value: number, target: number): string {
  return target === Infinity ? '' : `${target}: ${value <= target ? 'met' : 'missed'}`
}
