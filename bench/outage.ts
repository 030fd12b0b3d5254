/**
 * Measures how long the last survivor takes to detect a machine outage, in this build and the
 * released one. The victim's network link is taken down, so peers see no closed or refused
 * connections. Each agent is a real process in its own network namespace, and all share one bridge.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { builtFrom } from './released.js'

const RELEASED = 'da68b56'
const AGENTS = 30
/** Machines disconnected from each cluster, one at a time. */
const VICTIMS = 6
const REST = 15_000
const LIMIT = 180_000

interface Said {
  readonly at: number
  readonly by: number
  readonly event: string
  readonly node: string
}

interface Agent {
  readonly index: number
  readonly process: ChildProcess
}

type Build = 'ours' | 'released'

/**
 * Per build: the seconds until the last survivor detected each outage, and the false positives in
 * `alarms`.
 */
export type OutageFigures = Readonly<Record<Build, readonly number[]>> & {
  readonly alarms: Readonly<Record<Build, number>>
}

/** @param rounds the number of clusters to measure per build */
export async function outage(rounds: number): Promise<OutageFigures> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-outage-'))
  const took: Record<Build, number[]> = { ours: [], released: [] }
  const alarms: Record<Build, number> = { ours: 0, released: 0 }
  try {
    const commands: Record<Build, string> = {
      ours: resolve('dist/murmur.js'),
      released: builtFrom(RELEASED, join(folder, 'released')),
    }
    for (let round = 1; round <= rounds; round++)
      for (const build of ['released', 'ours'] as const) {
        const cluster = new Cluster(commands[build], join(folder, `${build}-${round}`))
        try {
          await cluster.form()
          for (let i = 0; i < VICTIMS; i++) took[build].push(await cluster.lose())
          alarms[build] += cluster.alarms
        } finally {
          await cluster.close()
        }
      }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  return { ...took, alarms }
}

class Cluster {
  alarms = 0
  private readonly command: string
  private readonly folder: string
  private readonly net = `murmur-outage-${process.pid}`
  /** Bounded by `AGENTS`. */
  private agents: Agent[] = []
  /** One network namespace per agent; bounded by `AGENTS`. */
  private readonly spaces: string[] = []
  /** Membership events logged by all agents; bounded by the length of the run. */
  private readonly said: Said[] = []

  constructor(command: string, folder: string) {
    this.command = command
    this.folder = folder
    mkdirSync(folder)
    ip('netns', 'add', this.net)
    ip('-n', this.net, 'link', 'add', 'bridge', 'type', 'bridge')
    ip('-n', this.net, 'link', 'set', 'bridge', 'up')
  }

  async form(): Promise<void> {
    this.start(1)
    await this.until(() => this.said.length > 0)
    for (let index = 2; index <= AGENTS; index++) this.start(index)
    const ups = (): number => new Set(this.tellers('member.up')).size
    await this.until(() => ups() === AGENTS * AGENTS)
    await sleep(REST)
  }

  /** @returns the seconds until the last survivor marked the disconnected agent down */
  async lose(): Promise<number> {
    const victim = this.agents.pop()
    if (victim === undefined) throw new Error('no agent is left')
    const [since, before] = [performance.now(), this.said.length]
    ip('-n', this.net, 'link', 'set', `to${victim.index}`, 'down')
    const heard = (): Said[] =>
      this.said
        .slice(before)
        .filter(({ by, event }) => event === 'member.down' && by !== victim.index)
    const name = `n${victim.index}`
    const knowing = (): Said[] => heard().filter(({ node }) => node === name)
    await this.until(() => knowing().length >= this.agents.length)
    victim.process.kill('SIGKILL')
    await sleep(3000)
    this.alarms += heard().filter(({ node }) => node !== name).length
    return (Math.max(...knowing().map(({ at }) => at)) - since) / 1000
  }

  async close(): Promise<void> {
    const live = this.agents.filter(({ process: agent }) => agent.exitCode === null)
    const ends = live.map(({ process: agent }) => once(agent, 'exit'))
    for (const { process: agent } of live) agent.kill('SIGKILL')
    await Promise.all(ends)
    for (const space of [...this.spaces, this.net]) ip('netns', 'del', space)
  }

  /** Creates a network namespace and connects it to the bridge with a veth pair. */
  private plug(index: number, address: string): string {
    const space = `${this.net}-${index}`
    ip('netns', 'add', space)
    this.spaces.push(space)
    const cable = ['type', 'veth', 'peer', 'name', 'eth0', 'netns', space]
    ip('-n', this.net, 'link', 'add', `to${index}`, ...cable)
    ip('-n', this.net, 'link', 'set', `to${index}`, 'master', 'bridge', 'up')
    ip('-n', space, 'addr', 'add', `${address}/24`, 'dev', 'eth0')
    for (const card of ['lo', 'eth0']) ip('-n', space, 'link', 'set', card, 'up')
    return space
  }

  private start(index: number): void {
    const address = `10.99.0.${index}`
    const space = this.plug(index, address)
    const seeds = index === 1 ? [] : ['--seeds', '10.99.0.1:7946']
    const own = ['--name', `n${index}`, '--bind', `${address}:7946`, '--api', 'off']
    const rest = ['--data-dir', join(this.folder, `n${index}`), '--log-format', 'json', ...seeds]
    const argv = [`--net=/run/netns/${space}`, process.execPath, this.command, 'agent']
    const agent = spawn('nsenter', [...argv, ...own, ...rest], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    createInterface({ input: agent.stdout }).on('line', (line) => {
      const said: unknown = line.startsWith('{') ? JSON.parse(line) : undefined
      if (!isSaying(said)) return
      this.said.push({ at: performance.now(), by: index, event: said.event, node: said.node })
    })
    this.agents.push({ index, process: agent })
  }

  /** Returns "observer subject" for each logged event of this type. */
  private tellers(event: string): string[] {
    return this.said.filter((said) => said.event === event).map(({ by, node }) => `${by} ${node}`)
  }

  private async until(holds: () => boolean): Promise<void> {
    const end = performance.now() + LIMIT
    while (!holds()) {
      if (performance.now() > end) throw new Error(`not within ${LIMIT / 1000} s`)
      await sleep(50)
    }
  }
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args)
}

function isSaying(value: unknown): value is { readonly event: string; readonly node: string } {
  if (typeof value !== 'object' || value === null) return false
  return 'event' in value && 'node' in value && String(value.event).startsWith('member.')
}
