/** One node of the test cluster: an agent, the store under test, and the proxy between them. */
import { mkdirSync, readFileSync } from 'node:fs'
import { Agent as HttpAgent, request } from 'node:http'
import { join } from 'node:path'
import type { Invocation } from '../../../common/cli/self-invocation.ts'
import { Client } from '../../../../client/client.ts'
import { AgentProxy } from './agent-proxy.ts'
import type { PortBlock } from './port-block.ts'
import { ProcessGroup } from './process-group.ts'
import type { Value } from './violation.ts'

export const MAIN_KEYSPACE = 'contract'
export const SECOND_KEYSPACE = 'second'
const SHOWN_LOG_LINES = 20
const SHOWN_LINE_CHARS = 300

/** Ring changes are sped up. Failure detection keeps its defaults, which suit a busy machine. */
const FAST_RING_FLAGS = ['--gossip-period', '50', '--proposer-delay', '100', '--cleanup-delay', '0']

export interface TestEnvironment {
  /** The shell command that starts a store. */
  readonly command: string
  /** Starts this program, for the agents. */
  readonly murmur: Invocation
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
  /** Holds the logs and the data directories. */
  readonly directory: string
  /** A secret for the traffic between the stores. */
  readonly secret: string
  readonly ports: PortBlock
  readonly signal: AbortSignal
}

export class TestNode {
  readonly name: string
  readonly gossipAddress: string
  readonly apiAddress: string
  readonly storePort: number
  /** Talks to the agent directly. */
  readonly agent: Client
  readonly proxy: AgentProxy
  hostId = ''
  /** Whether its processes may exit, as they do when the node is decommissioned. */
  mayExit = false
  /** The outcome of the last failed request to the store, for error messages. */
  lastFailure = 'none'

  private readonly environment: TestEnvironment
  private readonly proxyPort: number
  private readonly peerPort: number
  private readonly processes = new Map<'agent' | 'store', ProcessGroup>()
  private readonly connections = new HttpAgent({ keepAlive: true })

  constructor(name: string, environment: TestEnvironment) {
    const { ports } = environment
    this.name = name
    this.environment = environment
    this.gossipAddress = `127.0.0.1:${ports.take()}`
    this.apiAddress = `127.0.0.1:${ports.take()}`
    this.proxyPort = ports.take()
    this.storePort = ports.take()
    this.peerPort = ports.take()
    this.agent = new Client({ agents: this.apiAddress })
    this.proxy = new AgentProxy(this.apiAddress)
    environment.signal.addEventListener('abort', () => this.connections.destroy())
  }

  get isStoreRunning(): boolean {
    return this.processes.has('store')
  }

  get hasStoreExited(): boolean {
    return this.processes.get('store')?.exitReason !== undefined
  }

  /** Returns a process that has ended although the test did not kill it. */
  findUnexpectedExit(): { kind: 'agent' | 'store'; reason: string } | undefined {
    for (const [kind, { exitReason }] of this.mayExit ? [] : this.processes)
      if (exitReason !== undefined) return { kind, reason: exitReason }
    return undefined
  }

  readLogEnd(kind: 'agent' | 'store'): string {
    const lines = readFileSync(this.getLogPath(kind), 'utf8').trimEnd().split('\n')
    return lines
      .slice(-SHOWN_LOG_LINES)
      .map((line) => line.slice(0, SHOWN_LINE_CHARS))
      .join('\n')
  }

  async startAgent(flags: readonly string[]): Promise<void> {
    const { directory, env } = this.environment
    await this.proxy.listen(this.proxyPort)
    const { program, args } = this.environment.murmur
    const agentArgs = [
      ...['agent', '--external-data', '--name', this.name, '--bind', this.gossipAddress],
      ...['--api', this.apiAddress, '--data-dir', join(directory, `${this.name}-agent`)],
      ...['--service', `store:${this.storePort}`, ...FAST_RING_FLAGS, ...flags],
    ]
    const options = { cwd: directory, env, log: this.getLogPath('agent') }
    this.processes.set('agent', new ProcessGroup(program, [...args, ...agentArgs], options))
  }

  startStore(extraVariables: NodeJS.ProcessEnv = {}): void {
    const { command, cwd, directory, secret } = this.environment
    const env = {
      ...this.environment.env,
      ...extraVariables,
      MURMUR_API: `127.0.0.1:${this.proxyPort}`,
      STORE_KEYSPACE: MAIN_KEYSPACE,
      STORE_SECOND_KEYSPACE: SECOND_KEYSPACE,
      STORE_SECRET: secret,
      STORE_DIR: join(directory, `${this.name}-store`),
      STORE_PORT: String(this.storePort),
      STORE_PEER_PORT: String(this.peerPort),
    }
    mkdirSync(env.STORE_DIR, { recursive: true })
    const options = { cwd, env, log: this.getLogPath('store') }
    this.processes.set('store', new ProcessGroup('/bin/sh', ['-c', command], options))
  }

  async pauseStore(): Promise<void> {
    await this.processes.get('store')?.pause()
  }

  resumeStore(): void {
    this.processes.get('store')?.signal('SIGCONT')
  }

  async kill(kind: 'agent' | 'store'): Promise<void> {
    const group = this.processes.get(kind)
    this.processes.delete(kind)
    await group?.kill()
    if (kind === 'store') this.connections.destroy()
  }

  async close(): Promise<void> {
    await Promise.all([this.kill('store'), this.kill('agent')])
    this.proxy.close()
  }

  /**
   * Writes through this store as the coordinator.
   * @param value null deletes the row
   * @returns whether the write was acknowledged
   */
  async tryWrite(keyspace: string, key: string, value: Value, timeoutMs: number): Promise<boolean> {
    const method = value === null ? 'DELETE' : 'PUT'
    const path = formatPath(keyspace, 'rows', key)
    const payload = value === null ? undefined : Buffer.from(value, 'latin1')
    const { status } = await this.send(method, path, timeoutMs, payload)
    return status >= 200 && status < 300
  }

  /**
   * Reads from a quorum (`rows`), or from this store alone (`local`).
   * @returns null if there is no such row; undefined if the read failed
   */
  async tryRead(
    keyspace: string,
    scope: 'rows' | 'local',
    key: string,
    timeoutMs: number,
  ): Promise<Value | undefined> {
    const { status, body } = await this.send('GET', formatPath(keyspace, scope, key), timeoutMs)
    if (status === 404) return null
    return status === 200 ? body : undefined
  }

  /** The status is 0 if there was no response. */
  private async send(method: string, path: string, timeout: number, payload?: Buffer) {
    const { signal } = this.environment
    signal.throwIfAborted()
    const options = {
      host: '127.0.0.1',
      port: this.storePort,
      method,
      path,
      agent: this.connections,
    }
    const response = await new Promise<{ status: number; body: string }>((resolve, reject) => {
      const outgoing = request({ ...options, timeout }, (reply) => {
        let body = ''
        reply.setEncoding('latin1').on('data', (chunk: string) => (body += chunk))
        reply.on('error', reject).on('end', () => resolve({ status: reply.statusCode ?? 0, body }))
      })
      outgoing.on('timeout', () => outgoing.destroy(new Error('no response')))
      outgoing.on('error', reject).end(payload)
    }).catch((error: unknown) => ({ status: 0, body: String(error) }))
    signal.throwIfAborted()
    const { status, body } = response
    const outcome =
      status === 0 ? body : `status ${status} ${body.slice(0, SHOWN_LINE_CHARS)}`.trim()
    if (status === 0 || status >= 300) this.lastFailure = `${method} ${path}: ${outcome}`
    return response
  }

  private getLogPath(kind: 'agent' | 'store'): string {
    return join(this.environment.directory, `${this.name}-${kind}.log`)
  }
}

function formatPath(keyspace: string, scope: 'rows' | 'local', key: string): string {
  const prefix = keyspace === MAIN_KEYSPACE ? '' : `/keyspaces/${keyspace}`
  return `${prefix}/${scope}/${encodeURIComponent(key)}`
}
