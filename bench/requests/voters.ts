/**
 * A cluster of three agents, each a separate process on loopback. The clients are agents in
 * this process, which join the ring but are not lock voters.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { configurationOf, runAgent, type Agent } from '../../src/index.ts'
import { freeBasePort } from '../../test/harness/live-cluster.ts'
import { until } from '../../test/harness/until.ts'
import { readCpuMillis } from '../proc.ts'
import { Processes } from '../processes.ts'

export type VoterName = `n${number}`

const CLI_PATH = fileURLToPath(new URL('../../dist/murmur.js', import.meta.url))

export class VoterCluster {
  readonly names: readonly VoterName[] = ['n1', 'n2', 'n3']
  private readonly folder = mkdtempSync(join(tmpdir(), 'murmur-voters-'))
  private readonly processes = new Processes<VoterName>(this.folder)
  /** The client agents in this process; bounded by the benchmark. */
  private readonly agents: Agent[] = []
  private port = 0
  private readonly flags: readonly string[]
  private readonly command: string

  /**
   * @param flags extra flags for the voters
   * @param command the path of the CLI build to run
   */
  constructor(flags: readonly string[] = [], command = CLI_PATH) {
    this.flags = flags
    this.command = command
  }

  async start(): Promise<void> {
    this.port = await freeBasePort()
    await Promise.all(this.names.map((name) => this.startVoter(name)))
  }

  /** Starts a voter, and resolves once it is ready. */
  private async startVoter(name: VoterName): Promise<void> {
    const identity = [
      '--name',
      name,
      '--bind',
      this.gossipAddress(name),
      '--api',
      this.apiAddress(name),
    ]
    const shared = ['--expect', String(this.names.length), '--seeds', this.seeds.join()]
    const args = [...identity, ...shared, ...this.flags, '--data-dir', join(this.folder, name)]
    this.processes.start(name, [process.execPath, this.command, 'agent', ...args])
    await until(async () => {
      if (this.processes.hasExited(name)) throw new Error(this.processes.describeExit(name))
      const response = await fetch(`http://${this.apiAddress(name)}/readyz`).catch(() => undefined)
      return response?.ok ?? false
    }, `an agent ${name} that is ready`)
  }

  /** HOST:PORT of the voter's HTTP API. */
  apiAddress(name: VoterName): string {
    return `127.0.0.1:${this.port + this.names.length + this.names.indexOf(name)}`
  }

  /** Total CPU time of the voters so far. */
  get cpuMillis(): number {
    return this.names.reduce((sum, name) => sum + readCpuMillis(this.pid(name)), 0)
  }

  pid(name: VoterName): number {
    return this.processes.getPid(name)
  }

  spawnCli(...args: readonly string[]): ChildProcess {
    return spawn(process.execPath, [this.command, ...args])
  }

  /** Starts an agent in this process and resolves once it has joined the ring. */
  async addClientAgent(name: string): Promise<Agent> {
    const identity = { name, seeds: this.seeds, dataDir: join(this.folder, name) }
    const agent = await runAgent(configurationOf({ ...identity, bind: '127.0.0.1:0', api: 'off' }))
    this.agents.push(agent)
    await until(() => {
      const { epoch, settled, nodes } = agent.node.status(agent.now())
      const isMember = nodes.some((node) => node.name === name && node.state === 'normal')
      return epoch !== null && settled && isMember
    }, `a ring with ${name}`)
    return agent
  }

  async close(): Promise<void> {
    await Promise.all(this.agents.map((agent) => agent.stop('now')))
    await this.processes.kill()
    rmSync(this.folder, { recursive: true })
  }

  private get seeds(): string[] {
    return this.names.map((name) => this.gossipAddress(name))
  }

  private gossipAddress(name: VoterName): string {
    return `127.0.0.1:${this.port + this.names.indexOf(name)}`
  }
}
