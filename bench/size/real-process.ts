/**
 * Measures one real process among emulated members, in a separate network namespace. All figures
 * come from the kernel: CPU time of all threads, memory, and bytes and packets including IP, UDP
 * and TCP headers.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { awaitWithTimeout } from '../../test/harness/until.ts'
import { readExactCpuMillis, readLoopbackTraffic } from '../proc.ts'
import { printRecord } from '../publish/records.ts'
import { emulatedAddress, AGENT_ADDRESS, CLUSTER, EmulatedCluster } from './emulated-cluster.ts'
import { RESTART_PHASE_MS, scheduleRestarts } from './restart-schedule.ts'

/** Startup counts as finished after this long without a rumor. */
const CONVERGED_AFTER_MS: Millis = 5000
const CONVERGENCE_TIMEOUT_MS: Millis = 600_000
/** Lets V8 release the memory that it used during startup. */
const HEAP_SHRINK_WAIT_MS: Millis = 45_000

const API = '127.72.200.1:7001'
/** The first metrics scrapes load and compile code, so they are not measured. */
const WARMUP_SCRAPES = 3
const SCRAPES = 10

interface MeasuredCluster {
  readonly subject: { readonly system: string; readonly version?: string }
  readonly measured: ChildProcess
  /** Resolves when the measured process knows all members and has no rumors left to send. */
  waitUntilConverged(): Promise<unknown>
  restart(index: number): void
  /** How often the measured process suspected a running member. */
  countFalseSuspicions(): number
  /** Absent if the process serves no metrics. */
  readonly metrics?: string
}

/**
 * Spawns a child that is killed when this process exits. An earlier exit of the child is an error.
 */
function spawnChild(command: string, args: readonly string[]): ChildProcess {
  const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'ignore'] })
  process.on('exit', () => child.kill('SIGKILL'))
  child.on('exit', (code) => {
    throw new Error(`${command} ${args.join(' ')} has ended with ${code}`)
  })
  return child
}

export async function startMurmurCluster(
  nodes: number,
  hasRing: boolean,
): Promise<MeasuredCluster> {
  const emulated = new EmulatedCluster(nodes - 1, hasRing)
  await emulated.listen()
  const folder = mkdtempSync(join(tmpdir(), 'size-'))
  const measured = spawnChild(process.execPath, [
    ...(process.env['MURMUR'] ?? 'dist/murmur.js').split(' '),
    ...['agent', '--name', 'agent', '--cluster', CLUSTER, '--data-dir', folder],
    ...['--bind', AGENT_ADDRESS, '--api', API, '--seeds', emulatedAddress(0)],
    ...['--encryption', 'off'],
  ])
  process.on('exit', () => rmSync(folder, { recursive: true, maxRetries: 5 }))
  let isInRing = false
  measured.stdout?.on('data', (lines: Buffer) => (isInRing ||= lines.includes('ring.changed')))
  return {
    subject: { system: 'murmur' },
    measured,
    async waitUntilConverged() {
      while (performance.now() - emulated.quietSince < CONVERGED_AFTER_MS) await sleep(500)
      if (isInRing !== hasRing) throw new Error('The agent has not applied the ring record')
    },
    restart: (index) => emulated.restart(index),
    countFalseSuspicions: () => emulated.falseSuspicions,
    metrics: `http://${API}/metrics`,
  }
}

/** @param program the path of the binary built from bench/size/memberlist */
export async function startMemberlistCluster(
  nodes: number,
  program: string,
): Promise<MeasuredCluster> {
  const readOutput = async ({ stdout }: ChildProcess): Promise<string> =>
    stdout === null ? '' : String(await once(stdout, 'data')).trim()
  const version = execFileSync(program, ['version'], { encoding: 'utf8' })
  const emulated = spawnChild(program, ['peers', String(nodes - 1)])
  await readOutput(emulated)
  let falseSuspicions = 0
  emulated.stdout?.on('data', () => falseSuspicions++)
  const measured = spawnChild(program, ['agent'])
  return {
    subject: { system: 'memberlist', version },
    measured,
    waitUntilConverged: () => readOutput(measured),
    restart: (index) => emulated.stdin?.write(`${index}\n`),
    countFalseSuspicions: () => falseSuspicions,
  }
}

interface ResourceUsage {
  readonly at: Millis
  readonly cpu: Millis
  readonly bytes: number
  readonly packets: number
}

function readUsage({ pid }: ChildProcess): ResourceUsage {
  const { bytes, packets } = readLoopbackTraffic()
  const cpu = readExactCpuMillis(assertDefined(pid, 'a process ID'))
  // The loopback counters include both directions, so on average the measured member sent half.
  return { at: performance.now(), cpu, bytes: bytes / 2, packets: packets / 2 }
}

function readResidentMib({ pid }: ChildProcess): number {
  const [, kib] = /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
  return Number(kib) / 1024
}

/**
 * Prints the cost of startup, of an idle period, of a tenth of the members restarting, and of a
 * metrics scrape.
 */
export async function measureAgentCost(
  cluster: MeasuredCluster,
  nodes: number,
  idleMs: Millis,
): Promise<void> {
  const { measured } = cluster
  const measurePhase = async (span: Millis) => {
    const before = readUsage(measured)
    await sleep(span)
    const after = readUsage(measured)
    const rate = (of: keyof ResourceUsage): number =>
      ((after[of] - before[of]) * 1000) / (after.at - before.at)
    return {
      bytesPerSecond: rate('bytes'),
      packetsPerSecond: rate('packets'),
      cpuMsPerSecond: rate('cpu'),
      residentMib: readResidentMib(measured),
    }
  }
  await awaitWithTimeout(cluster.waitUntilConverged(), 'convergence', CONVERGENCE_TIMEOUT_MS)
  const startCpuMs = readUsage(measured).cpu
  await sleep(Math.min(idleMs, HEAP_SHRINK_WAIT_MS))
  const idle = await measurePhase(idleMs)
  for (const { index, at } of scheduleRestarts(nodes)) setTimeout(() => cluster.restart(index), at)
  const restarts = await measurePhase(RESTART_PHASE_MS)
  const falseSuspicions = cluster.countFalseSuspicions()
  printRecord('size', { ...cluster.subject, nodes, startCpuMs, idle, restarts, falseSuspicions })
  if (cluster.metrics === undefined) return
  await sleep(2 * CONVERGED_AFTER_MS)
  await scrape(cluster.metrics, WARMUP_SCRAPES)
  const before = readUsage(measured).cpu
  await scrape(cluster.metrics, SCRAPES)
  printRecord('scrape', { nodes, cpuMs: (readUsage(measured).cpu - before) / SCRAPES })
}

async function scrape(url: string, times: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    const response = await fetch(url)
    if (!response.ok) throw new Error(`${url} answers ${response.status}`)
    await response.text()
  }
}
