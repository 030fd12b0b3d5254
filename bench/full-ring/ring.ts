/** Runs the agents of one build, and waits for the end of their work. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { getRowsDirectory } from '../../src/agent/disk/rows-directory.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { Processes } from '../processes.ts'

export type AgentName = `n${number}`

const MAX_AGENTS = 4
const POLL_MS = 1000
const WAIT_LIMIT_MS = 3_600_000
/** Longer than an urgent round of repair, and shorter than the gap between two routine rounds. */
const REPAIR_GAP_MS = 12_000

export class Ring {
  /** The first members. */
  readonly names: readonly AgentName[] = ['n1', 'n2', 'n3']
  /** The agents that are ready and not about to stop. Only they get requests. */
  readonly serving = new Set<AgentName>()
  readonly processes: Processes<AgentName>
  readonly folder: string
  private readonly cliPath: string
  private readonly port: number
  /** The last period from an agent's stop until it was ready again, in epoch milliseconds. */
  private readonly stops = new Map<string, { readonly from: number; to: number }>()

  constructor(checkout: string, folder: string, basePort: number) {
    this.cliPath = join(checkout, 'dist/murmur.js')
    this.folder = folder
    this.port = basePort
    this.processes = new Processes(folder)
  }

  apiAddress(name: AgentName): string {
    return `127.0.0.1:${this.getGossipPort(name) + MAX_AGENTS}`
  }

  getUrl(name: AgentName): string {
    return `http://${this.apiAddress(name)}`
  }

  getRowsDirectory(name: AgentName): string {
    return getRowsDirectory(join(this.folder, name))
  }

  /** Starts an agent, and resolves when it is ready. */
  async start(name: AgentName): Promise<void> {
    const seeds = this.names.map((each) => `127.0.0.1:${this.getGossipPort(each)}`)
    this.processes.start(name, [
      process.execPath,
      ...[this.cliPath, 'agent', '--kv', '--name', name, '--data-dir', join(this.folder, name)],
      ...['--bind', `127.0.0.1:${this.getGossipPort(name)}`, '--api', this.apiAddress(name)],
      ...['--seeds', seeds.join(), '--log-format', 'json'],
      ...(this.names.includes(name) ? ['--expect', String(this.names.length)] : []),
    ])
    await waitUntil(async () => {
      if (this.processes.hasExited(name)) throw new Error(this.processes.describeExit(name))
      return (await fetch(`${this.getUrl(name)}/readyz`).catch(() => undefined))?.ok === true
    })
    this.serving.add(name)
    const stop = this.stops.get(name)
    if (stop !== undefined) stop.to = Date.now()
  }

  async stop(name: AgentName): Promise<void> {
    this.serving.delete(name)
    this.stops.set(name, { from: Date.now(), to: Infinity })
    const { child, exit } = this.processes.get(name)
    child.kill('SIGTERM')
    await exit
  }

  wasStopped(name: string, at: number): boolean {
    const stop = this.stops.get(name)
    return stop !== undefined && stop.from <= at && at <= stop.to
  }

  /** Runs a `murmur` command against an agent, and returns its output. */
  async run(name: AgentName, ...args: readonly string[]): Promise<string> {
    const command = [this.cliPath, ...args, '--api', this.apiAddress(name)]
    return (await promisify(execFile)(process.execPath, command)).stdout
  }

  /** Waits until the ring has this many members, and each has cleaned up. */
  async awaitCleanup(memberCount: number): Promise<void> {
    for (const url of [...this.serving].map((name) => this.getUrl(name)))
      await waitUntil(async () => {
        const { nodes } = await callAgent(url, 'GET /v1/status', {})
        if (nodes.filter(({ state }) => state === 'normal').length !== memberCount) return false
        const { moves, epoch, cleaned } = await callAgent(url, 'GET /v1/moves', {})
        return moves.length === 0 && cleaned === epoch
      })
  }

  /** Waits for the end of the repair that follows a start. */
  async awaitRepair(): Promise<void> {
    const awaitGap = async (name: AgentName): Promise<void> => {
      let last = { rounds: -1, at: 0 }
      await waitUntil(async () => {
        const rounds = await this.countRepairRounds(name)
        if (rounds !== last.rounds) last = { rounds, at: performance.now() }
        return rounds > 0 && performance.now() - last.at > REPAIR_GAP_MS
      })
    }
    await Promise.all([...this.serving].map(awaitGap))
  }

  /** Returns the highest value in the column Load of `murmur status`. */
  async readHighestLoad(): Promise<number> {
    const { nodes } = await callAgent(this.getUrl('n1'), 'GET /v1/status', {})
    return Math.max(...nodes.map(({ load }) => load ?? 0))
  }

  private async countRepairRounds(name: AgentName): Promise<number> {
    const metrics = await (await fetch(`${this.getUrl(name)}/metrics`)).text()
    return Number(/^murmur_repair_segments_total\S* (\d+)/m.exec(metrics)?.[1] ?? 0)
  }

  private getGossipPort(name: AgentName): number {
    return this.port + Number(name.slice(1)) - 1
  }
}

async function waitUntil(isDone: () => Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_LIMIT_MS)
  while (!(await isDone())) await sleep(POLL_MS, undefined, { signal })
}
