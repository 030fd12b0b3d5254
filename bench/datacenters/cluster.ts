/**
 * Runs real agents in the lab's network, with rows and encryption. Agents a1 to a10 are in dc1, b1
 * to b10 in dc2, and c1 to c10 in dc3. Their logs and disks are in the working directory.
 */
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import * as v from 'valibot'
import { Processes } from '../processes.ts'
import { getHostAddress, getNamespace } from './network.ts'

const JOIN_TOKEN_FILE = 'join-token'
const WAIT_TIMEOUT_MS = 240_000
const REQUEST_TIMEOUT_MS = 35_000
const POLL_INTERVAL_MS = 200

const StatusResponse = v.object({
  epoch: v.nullable(v.number()),
  settled: v.boolean(),
  nodes: v.array(v.object({ name: v.string(), state: v.string(), liveness: v.string() })),
})

/** Returns the names of the first agents of a datacenter. */
export function listAgents(datacenter: number, count = 3): string[] {
  return Array.from({ length: count }, (_, index) => `${'abc'[datacenter - 1]}${index + 1}`)
}

function getDatacenter(agent: string): number {
  return 'abc'.indexOf(agent.charAt(0)) + 1
}

function getAddress(agent: string, port: number): string {
  return `${getHostAddress(getDatacenter(agent), Number(agent.slice(1)))}:${port}`
}

export function getApiUrl(agent: string, path: string): string {
  return `http://${getAddress(agent, 7980)}${path}`
}

/** Sends a request to an agent's API. The status is 0 if no response arrived. */
export async function request(
  agent: string,
  method: string,
  path: string,
  body?: string | object,
): Promise<{ status: number; text: string }> {
  try {
    const response = await fetch(getApiUrl(agent, path), {
      method,
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      ...(typeof body === 'object'
        ? { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
        : { body: body ?? null }),
    })
    return { status: response.status, text: await response.text() }
  } catch (error) {
    return { status: 0, text: String(error) }
  }
}

/** Returns how many milliseconds passed until the condition held, or Infinity after the timeout. */
export async function measureUntil(
  condition: () => Promise<boolean>,
  timeoutMs: number,
): Promise<number> {
  const startedAt = performance.now()
  while (!(await condition())) {
    if (performance.now() - startedAt > timeoutMs) return Infinity
    await sleep(POLL_INTERVAL_MS)
  }
  return performance.now() - startedAt
}

export async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
  if ((await measureUntil(condition, WAIT_TIMEOUT_MS)) === Infinity)
    throw new Error(`timed out waiting until ${what}`)
}

/** Waits until the observer reports all these agents as down. */
export async function waitUntilDown(observer: string, agents: readonly string[]): Promise<void> {
  await waitFor(`${agents.join(', ')} are down`, async () => {
    const nodes = (await readStatus(observer))?.nodes ?? []
    return agents.every((agent) => nodes.some((it) => it.name === agent && it.liveness === 'down'))
  })
}

async function readStatus(
  agent: string,
): Promise<v.InferOutput<typeof StatusResponse> | undefined> {
  const { status, text } = await request(agent, 'GET', '/v1/status')
  return status === 200 ? v.parse(StatusResponse, JSON.parse(text)) : undefined
}

/** Returns whether the agent acquired the lock within `waitMs`. Releases it again. */
export async function tryLock(agent: string, name: string, waitMs: number): Promise<boolean> {
  const url = getApiUrl(agent, `/v1/locks/${name}?wait=${waitMs}`)
  const { body } = await fetch(url, { method: 'POST' })
  let text = ''
  // Leaving the loop closes the response, which releases the lock.
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk
    if (text.includes('"granted"')) return true
  }
  return false
}

export class LabCluster {
  private readonly cli: string
  private readonly processes = new Processes('.')

  /** @param cli the path of a built `murmur.js` */
  constructor(cli: string) {
    this.cli = cli
  }

  /** The agents whose process is running. */
  get running(): string[] {
    return this.processes.running
  }

  /** Starts or restarts agents, and waits for them. The very first agent bootstraps the ring. */
  async start(agents: readonly string[], flags: readonly string[] = []): Promise<void> {
    for (const agent of agents) {
      const isFirst = !existsSync(JOIN_TOKEN_FILE)
      this.spawnAgent(agent, [...(isFirst ? ['--new'] : ['--join', JOIN_TOKEN_FILE]), ...flags])
      if (!isFirst) continue
      await this.waitUntilSettled()
      writeFileSync(JOIN_TOKEN_FILE, await this.run(agent, 'cluster join-token --quiet'), {
        mode: 0o600,
      })
    }
    await this.waitUntilSettled()
  }

  signal(agent: string, signal: NodeJS.Signals): void {
    this.processes.get(agent).child.kill(signal)
  }

  async kill(agents: readonly string[]): Promise<void> {
    await this.processes.kill(agents)
  }

  /**
   * Runs a `murmur` command on an agent's host, and returns its output.
   * @throws {Error} if the command fails
   */
  async run(agent: string, command: string): Promise<string> {
    const { stdout } = await promisify(execFile)('ip', this.toIpArgs(agent, command.split(' ')), {
      env: { ...createEnvironment(agent), MURMUR_API: getAddress(agent, 7980) },
      timeout: WAIT_TIMEOUT_MS,
    })
    return stdout
  }

  /** Waits until every running agent sees all others as normal members, and nothing moves. */
  async waitUntilSettled(): Promise<void> {
    const isSettledAt = async (agent: string): Promise<boolean> => {
      const { epoch = null, settled = false, nodes = [] } = (await readStatus(agent)) ?? {}
      if (epoch === null || !settled) return false
      const normal = nodes.filter(({ state, liveness }) => state === 'normal' && liveness === 'up')
      const hasAll = this.running.every((other) => normal.some(({ name }) => name === other))
      return hasAll && (await request(agent, 'GET', '/readyz')).status === 200
    }
    for (const agent of this.running)
      await waitFor(`the ring is settled at ${agent}`, () => isSettledAt(agent))
  }

  private spawnAgent(agent: string, flags: readonly string[]): void {
    const args = [
      ...['agent', '--name', agent, '--dc', `dc${getDatacenter(agent)}`, '--kv'],
      ...['--bind', getAddress(agent, 7946), '--api', getAddress(agent, 7980), '--api-open'],
      ...flags,
    ]
    this.processes.start(agent, ['ip', ...this.toIpArgs(agent, args)], {
      env: createEnvironment(agent),
      // Linux shares the CPU between sessions, so a busy agent then delays the others less.
      detached: true,
    })
  }

  private toIpArgs(agent: string, args: readonly string[]): string[] {
    const namespace = getNamespace(getDatacenter(agent))
    return ['netns', 'exec', namespace, process.execPath, this.cli, ...args]
  }
}

function createEnvironment(agent: string): NodeJS.ProcessEnv {
  return { PATH: process.env['PATH'], HOME: process.cwd(), MURMUR_DATA_DIR: agent }
}
