/** Starts the two servers of Consul's API that tests compare: an agent, and a real Consul. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { request, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { findOnPath } from '../../../scripts/mdbook.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { tryParseJson } from '../../../src/base/wire/json.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { until } from '../../harness/until.ts'
import { freePort } from '../../harness/ports.ts'

export const consulProgram = findOnPath('consul', process.env['PATH'] ?? '')

export interface ApiResponse {
  readonly status: number
  /** Parsed if it is JSON. */
  readonly body: unknown
  readonly index: string | undefined
}

interface HealthEntry {
  readonly Node: { readonly Node: string }
  readonly Service: { readonly ID: string; readonly Tags: readonly string[] }
}

export interface CheckEntry {
  readonly CheckID: string
  readonly Status: string
  readonly Notes: string
  readonly Output: string
}

/** A minimal client. Paths are relative to `/v1/`. */
export class ConsulPeer {
  readonly port: number

  constructor(port: number) {
    this.port = port
  }

  get(path: string): Promise<ApiResponse> {
    return this.send('GET', path)
  }

  put(path: string, body?: unknown): Promise<ApiResponse> {
    return this.send('PUT', path, body)
  }

  register(service: object): Promise<ApiResponse> {
    return this.put('agent/service/register', service)
  }

  async listInstances(nameAndQuery: string): Promise<HealthEntry[]> {
    return (await this.get(`health/service/${nameAndQuery}`)).body as HealthEntry[]
  }

  async listChecks(name: string): Promise<CheckEntry[]> {
    return (await this.get(`health/checks/${name}`)).body as CheckEntry[]
  }

  /** Waits until a service has this many passing instances. */
  async untilPassing(name: string, count: number): Promise<void> {
    await until(
      async () => (await this.listInstances(`${name}?passing`)).length === count,
      `${count} passing instances of ${name}`,
    )
  }

  /** Uses `node:http`, because `fetch` gives up on a response after five minutes. */
  protected async send(method: string, path: string, body?: unknown): Promise<ApiResponse> {
    const pending = request(`http://127.0.0.1:${this.port}/v1/${path}`, { method, agent: false })
    pending.end(body === undefined ? undefined : JSON.stringify(body))
    const [response] = (await once(pending, 'response')) as [IncomingMessage]
    const content = await text(response)
    const parsed = tryParseJson(content)
    return {
      status: response.statusCode ?? 0,
      body: parsed === undefined ? content : parsed,
      index: response.headers['x-consul-index']?.toString(),
    }
  }
}

export interface RunningPeer {
  readonly peer: ConsulPeer
  stop(): Promise<void>
}

/** Starts an agent named n1, which is ephemeral unless the settings say otherwise. */
export async function startAgentPeer(
  settings: object = {},
): Promise<RunningPeer & { agent: Agent }> {
  const port = await freePort()
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', consul: `127.0.0.1:${port}` }
  const configuration = configurationOf({
    name: 'n1',
    ephemeral: true,
    ...addresses,
    ...settings,
  })
  const agent = await runAgent(configuration, { signals: false })
  return { agent, peer: new ConsulPeer(port), stop: () => agent.stop('now') }
}

/** Starts a single Consul server named n1 that keeps its state in memory. */
export async function startRealConsul(program: string): Promise<RunningPeer> {
  const [http, serf, server] = await Promise.all([freePort(), freePort(), freePort()])
  const directory = mkdtempSync(join(tmpdir(), 'murmur-consul-'))
  const settings = [
    'node_name = "n1"',
    'bind_addr = "127.0.0.1"',
    'disable_update_check = true',
    'connect { enabled = false }',
    `ports { http = ${http} serf_lan = ${serf} server = ${server} dns = -1 serf_wan = -1 grpc = -1 }`,
  ]
  const child = spawn(program, ['agent', '-dev', ...settings.map((each) => `-hcl=${each}`)], {
    cwd: directory,
    stdio: 'ignore',
  })
  const exited = once(child, 'exit').then(() => rmSync(directory, { recursive: true }))
  const peer = new ConsulPeer(http)
  const hasRegisteredItself = (): Promise<boolean> =>
    peer.listInstances('consul').then(
      (instances) => Array.isArray(instances) && instances.length > 0,
      () => false,
    )
  await until(async () => child.exitCode !== null || (await hasRegisteredItself()))
  const stop = (): Promise<void> => {
    child.kill('SIGKILL')
    return exited
  }
  if (child.exitCode !== null) throw new Error(`Consul exited with code ${child.exitCode}`)
  return { peer, stop }
}
