/**
 * Measures one real process among emulated members, in a separate network namespace. All figures
 * come from the kernel: CPU time of all threads, memory, and bytes and packets including IP, UDP
 * and TCP headers.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../src/base/machine.js'
import { addressOf, AGENT, CLUSTER, Crowd } from './crowd.js'
import { RESTARTS, restarts } from './plan.js'

/** Startup counts as finished after this long without a rumor. */
const QUIET: Millis = 5000
/** Lets V8 release the memory that it used during startup. */
const COOLING: Millis = 45_000

const API = '127.72.200.1:7001'
/** The first metrics scrapes load and compile code, so they are not measured. */
const [FIRST_SCRAPES, SCRAPES] = [3, 10]

interface Cluster {
  readonly measured: ChildProcess
  /** Resolves when the measured process knows all members and has no rumors left to send. */
  started(): Promise<unknown>
  restart(index: number): void
  /** How often the measured process suspected a running member. */
  accused(): number
  /** Absent if the process serves no metrics. */
  readonly metrics?: string
}

/**
 * Spawns a child that is killed when this process exits. An earlier exit of the child is an error.
 */
function started(command: string, words: readonly string[]): ChildProcess {
  const child = spawn(command, words, { stdio: ['pipe', 'pipe', 'ignore'] })
  process.on('exit', () => child.kill('SIGKILL'))
  child.on('exit', (code) => {
    throw new Error(`${command} ${words.join(' ')} has ended with ${code}`)
  })
  return child
}

export async function murmur(nodes: number, hasRing: boolean): Promise<Cluster> {
  const crowd = new Crowd(nodes - 1, hasRing)
  await crowd.listen()
  const folder = mkdtempSync(join(tmpdir(), 'size-'))
  const measured = started(process.execPath, [
    ...(process.env['MURMUR'] ?? 'dist/murmur.js').split(' '),
    ...['agent', '--name', 'agent', '--cluster', CLUSTER, '--data-dir', folder],
    ...['--bind', AGENT, '--api', API, '--seeds', addressOf(0)],
  ])
  process.on('exit', () => rmSync(folder, { recursive: true, maxRetries: 5 }))
  let isInRing = false
  measured.stdout?.on('data', (lines: Buffer) => (isInRing ||= lines.includes('ring.changed')))
  return {
    measured,
    async started() {
      while (performance.now() - crowd.quietSince < QUIET) await sleep(500)
      if (isInRing !== hasRing) throw new Error('The agent has not applied the ring record')
    },
    restart: (index) => crowd.restart(index),
    accused: () => crowd.accused,
    metrics: `http://${API}/metrics`,
  }
}

/** @param program the path of the binary built from bench/size/memberlist */
export async function memberlist(nodes: number, program: string): Promise<Cluster> {
  const said = async ({ stdout }: ChildProcess): Promise<string> =>
    stdout === null ? '' : String(await once(stdout, 'data')).trim()
  const crowd = started(program, ['crowd', String(nodes - 1)])
  await said(crowd)
  let accused = 0
  crowd.stdout?.on('data', () => accused++)
  const measured = started(program, ['agent'])
  return {
    measured,
    started: () => said(measured),
    restart: (index) => crowd.stdin?.write(`${index}\n`),
    accused: () => accused,
  }
}

interface Counts {
  readonly at: Millis
  readonly cpu: Millis
  readonly bytes: number
  readonly packets: number
}

function counts({ pid }: ChildProcess): Counts {
  const nanos = readdirSync(`/proc/${pid}/task`).map((thread) =>
    parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8')),
  )
  const [, bytes, packets] = /lo: *(\d+) +(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8')) ?? []
  const cpu = nanos.reduce((sum, each) => sum + each, 0) / 1e6
  // The loopback counters include both directions, so on average the measured member sent half.
  return { at: performance.now(), cpu, bytes: Number(bytes) / 2, packets: Number(packets) / 2 }
}

function memory({ pid }: ChildProcess): string {
  const [, kib] = /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
  return `${(Number(kib) / 1024).toFixed(0)} MiB`
}

/**
 * Prints the cost of startup, of an idle period, of a tenth of the members restarting, and of a
 * metrics scrape.
 */
export async function measure(cluster: Cluster, nodes: number, rest: Millis): Promise<void> {
  const { measured } = cluster
  const watch = async (what: string, span: Millis): Promise<void> => {
    const before = counts(measured)
    await sleep(span)
    const after = counts(measured)
    const rate = (of: keyof Counts, digits: number): string =>
      (((after[of] - before[of]) * 1000) / (after.at - before.at)).toFixed(digits)
    const traffic = `${rate('bytes', 0)} B/s, ${rate('packets', 1)} packets/s`
    console.log(`${what}: ${traffic}, ${rate('cpu', 2)} ms/s, ${memory(measured)}`)
  }
  await cluster.started()
  const { cpu, bytes } = counts(measured)
  console.log(`start: ${(bytes / 1000).toFixed(0)} kB, ${cpu.toFixed(0)} ms`)
  await sleep(Math.min(rest, COOLING))
  await watch('at rest', rest)
  for (const { index, at } of restarts(nodes)) setTimeout(() => cluster.restart(index), at)
  await watch('a tenth restarts', RESTARTS)
  console.log(`members that ran and were accused: ${cluster.accused()}`)
  if (cluster.metrics === undefined) return
  await sleep(2 * QUIET)
  await scrape(cluster.metrics, FIRST_SCRAPES)
  const before = counts(measured).cpu
  await scrape(cluster.metrics, SCRAPES)
  console.log(`a scrape: ${((counts(measured).cpu - before) / SCRAPES).toFixed(1)} ms`)
}

async function scrape(url: string, times: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    const answer = await fetch(url)
    if (!answer.ok) throw new Error(`${url} answers ${answer.status}`)
    await answer.text()
  }
}
