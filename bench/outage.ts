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
import { buildCommit } from '../test/harness/release-builds.js'

const RELEASED_COMMIT = 'da68b56'
const AGENTS = 30
/** Machines disconnected from each cluster, one at a time. */
const FAILURES_PER_CLUSTER = 6
const WARMUP_MS = 15_000
const TIMEOUT_MS = 180_000

interface LoggedEvent {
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
export async function benchMachineOutage(rounds: number): Promise<OutageFigures> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-outage-'))
  const durations: Record<Build, number[]> = { ours: [], released: [] }
  const alarms: Record<Build, number> = { ours: 0, released: 0 }
  try {
    const commands: Record<Build, string> = {
      ours: resolve('dist/murmur.js'),
      released: buildCommit(RELEASED_COMMIT),
    }
    for (let round = 1; round <= rounds; round++)
      for (const build of ['released', 'ours'] as const) {
        const cluster = new Cluster(commands[build], join(folder, `${build}-${round}`))
        try {
          await cluster.startAll()
          for (let i = 0; i < FAILURES_PER_CLUSTER; i++)
            durations[build].push(await cluster.disconnectLastAgent())
          alarms[build] += cluster.falsePositives
        } finally {
          await cluster.close()
        }
      }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  return { ...durations, alarms }
}

class Cluster {
  falsePositives = 0
  private readonly command: string
  private readonly folder: string
  private readonly bridgeNamespace = `murmur-outage-${process.pid}`
  /** Bounded by `AGENTS`. */
  private agents: Agent[] = []
  /** One network namespace per agent; bounded by `AGENTS`. */
  private readonly namespaces: string[] = []
  /** Membership events logged by all agents; bounded by the length of the run. */
  private readonly events: LoggedEvent[] = []

  constructor(command: string, folder: string) {
    this.command = command
    this.folder = folder
    mkdirSync(folder)
    ip('netns', 'add', this.bridgeNamespace)
    ip('-n', this.bridgeNamespace, 'link', 'add', 'bridge', 'type', 'bridge')
    ip('-n', this.bridgeNamespace, 'link', 'set', 'bridge', 'up')
  }

  async startAll(): Promise<void> {
    this.start(1)
    await this.until(() => this.events.length > 0)
    for (let index = 2; index <= AGENTS; index++) this.start(index)
    const countUpEvents = (): number => new Set(this.listObserverPairs('member.up')).size
    await this.until(() => countUpEvents() === AGENTS * AGENTS)
    await sleep(WARMUP_MS)
  }

  /** @returns the seconds until the last survivor marked the disconnected agent down */
  async disconnectLastAgent(): Promise<number> {
    const victim = this.agents.pop()
    if (victim === undefined) throw new Error('no agent is left')
    const since = performance.now()
    const before = this.events.length
    ip('-n', this.bridgeNamespace, 'link', 'set', `to${victim.index}`, 'down')
    const downEvents = (): LoggedEvent[] =>
      this.events
        .slice(before)
        .filter(({ by, event }) => event === 'member.down' && by !== victim.index)
    const name = `n${victim.index}`
    const detections = (): LoggedEvent[] => downEvents().filter(({ node }) => node === name)
    await this.until(() => detections().length >= this.agents.length)
    victim.process.kill('SIGKILL')
    await sleep(3000)
    this.falsePositives += downEvents().filter(({ node }) => node !== name).length
    return (Math.max(...detections().map(({ at }) => at)) - since) / 1000
  }

  async close(): Promise<void> {
    const live = this.agents.filter(({ process: agent }) => agent.exitCode === null)
    const exits = live.map(({ process: agent }) => once(agent, 'exit'))
    for (const { process: agent } of live) agent.kill('SIGKILL')
    await Promise.all(exits)
    for (const namespace of [...this.namespaces, this.bridgeNamespace])
      ip('netns', 'del', namespace)
  }

  /** Creates a network namespace and connects it to the bridge with a veth pair. */
  private createNamespace(index: number, address: string): string {
    const namespace = `${this.bridgeNamespace}-${index}`
    ip('netns', 'add', namespace)
    this.namespaces.push(namespace)
    const vethArgs = ['type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace]
    ip('-n', this.bridgeNamespace, 'link', 'add', `to${index}`, ...vethArgs)
    ip('-n', this.bridgeNamespace, 'link', 'set', `to${index}`, 'master', 'bridge', 'up')
    ip('-n', namespace, 'addr', 'add', `${address}/24`, 'dev', 'eth0')
    for (const device of ['lo', 'eth0']) ip('-n', namespace, 'link', 'set', device, 'up')
    return namespace
  }

  private start(index: number): void {
    const address = `10.99.0.${index}`
    const namespace = this.createNamespace(index, address)
    const seeds = index === 1 ? [] : ['--seeds', '10.99.0.1:7946']
    const identityFlags = ['--name', `n${index}`, '--bind', `${address}:7946`, '--api', 'off']
    const rest = ['--data-dir', join(this.folder, `n${index}`), '--log-format', 'json', ...seeds]
    const argv = [`--net=/run/netns/${namespace}`, process.execPath, this.command, 'agent']
    const agent = spawn('nsenter', [...argv, ...identityFlags, ...rest], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    createInterface({ input: agent.stdout }).on('line', (line) => {
      const logged: unknown = line.startsWith('{') ? JSON.parse(line) : undefined
      if (!isMemberEvent(logged)) return
      this.events.push({ at: performance.now(), by: index, event: logged.event, node: logged.node })
    })
    this.agents.push({ index, process: agent })
  }

  /** Returns "observer subject" for each logged event of this type. */
  private listObserverPairs(event: string): string[] {
    return this.events
      .filter((logged) => logged.event === event)
      .map(({ by, node }) => `${by} ${node}`)
  }

  private async until(condition: () => boolean): Promise<void> {
    const end = performance.now() + TIMEOUT_MS
    while (!condition()) {
      if (performance.now() > end) throw new Error(`not within ${TIMEOUT_MS / 1000} s`)
      await sleep(50)
    }
  }
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args)
}

function isMemberEvent(value: unknown): value is { readonly event: string; readonly node: string } {
  if (typeof value !== 'object' || value === null) return false
  return 'event' in value && 'node' in value && String(value.event).startsWith('member.')
}
