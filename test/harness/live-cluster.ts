/**
 * Runs a local cluster of real agent processes for one test file, using the built CLI, a temporary
 * directory and free ports.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseApiUrl, callAgent } from '../../src/cli/client/api.ts'
import { followAgent } from '../../src/cli/client/follow.ts'
import { parseDisplayEvent, type DisplayEvent } from '../../src/cli/layout/event-text.ts'
import { listRunningAgents, stopAgents } from '../../src/features/local-cluster/cli/cluster.ts'
import { listLocalAgents } from '../../src/cli/client/local-agents.ts'
import { runCli } from '../../src/cli/run.ts'
import type { ClusterStatus } from '../../src/reports/status.ts'
import { awaitWithTimeout, TEST_TIMEOUT_MS, until } from './until.ts'
import { FakeContext } from '../cli/fake-context.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))

export { ensureBuilt } from './built.ts'
export { freeBasePort } from './ports.ts'

/** The upgrade step for a cluster that a release before 0.12.0 started without a key. */
export const WITHOUT_KEY = { MURMUR_ENCRYPTION: 'off' }

export interface CommandResult {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

export class LiveCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'murmur-live-'))
  readonly dir = join(this.folder, '.murmur')
  /** Path of the CLI build to run. The agents that it starts use the same build. */
  program = join(root, 'dist/murmur.js')
  /** Variables for the commands, and for the agents that they start. */
  env: NodeJS.ProcessEnv = {}
  private readonly timeoutMs: number

  /** @param timeoutMs milliseconds after which a command is considered hung */
  constructor(timeoutMs = TEST_TIMEOUT_MS) {
    this.timeoutMs = timeoutMs
  }

  /** Runs `murmur` as a child process in the test directory and waits for it to exit. */
  async murmur(...args: readonly string[]): Promise<CommandResult> {
    const child = this.start(...args)
    const description = `the end of murmur ${args.join(' ')}`
    return awaitWithTimeout(waitForExit(child), description, this.timeoutMs).finally(() =>
      child.kill('SIGKILL'),
    )
  }

  /** Runs a read-only command in this process, which saves about 300 ms of process startup. */
  async runInProcess(...args: readonly string[]): Promise<CommandResult> {
    const context = new FakeContext()
    context.cwd = this.folder
    context.time = Date.now()
    const code = await runCli(args, context)
    return { code, out: context.out.text, err: context.err.text }
  }

  start(...args: readonly string[]): ChildProcess {
    const env = { ...process.env, ...this.env, MURMUR_API: '' }
    return spawn(process.execPath, [this.program, ...args], { cwd: this.folder, env })
  }

  /** Fetches the cluster status from the named agent. */
  async status(name: string): Promise<ClusterStatus> {
    return callAgent(this.url(name), 'GET /v1/status', {}, { timeoutMs: this.timeoutMs })
  }

  /** Returns the PID of the named agent, or 0 if it is not running. */
  pid(name: string): number {
    return listLocalAgents(this.dir).find((agent) => agent.name === name)?.pid ?? 0
  }

  url(name: string): string {
    return parseApiUrl(listLocalAgents(this.dir).find((agent) => agent.name === name)?.api ?? '')
  }

  /** Starts recording the events of the named agents. */
  async recordEvents(...names: readonly string[]): Promise<EventRecorder> {
    const recorder = new EventRecorder()
    await Promise.all(names.map((name) => recorder.open(name, this.url(name))))
    return recorder
  }

  /** Stops all running agents and deletes the test directory. */
  async close(): Promise<void> {
    await stopAgents(this.dir, listRunningAgents(this.dir), new AbortController().signal)
    rmSync(this.folder, { recursive: true, force: true })
  }
}

export function waitForExit(child: ChildProcess): Promise<CommandResult> {
  let out = ''
  let err = ''
  child.stdout?.on('data', (chunk) => (out += String(chunk)))
  child.stderr?.on('data', (chunk) => (err += String(chunk)))
  return new Promise((resolve) => child.on('close', (code) => resolve({ code, out, err })))
}

/** Records the events of several agents and lets a test wait for them. */
export class EventRecorder {
  private readonly stop = new AbortController()
  /** All received events; bounded by the length of one test. */
  private readonly received: { readonly agent: string; readonly event: DisplayEvent }[] = []

  /** Subscribes to an agent's events. Resolves once the stream is open. */
  open(name: string, url: string): Promise<void> {
    const open = new Promise<void>((resolve) => void this.listen(name, url, resolve))
    return awaitWithTimeout(open, `the events of ${name}`)
  }

  private async listen(name: string, url: string, open: () => void): Promise<void> {
    const { signal: stop } = this.stop
    const ignoreDisconnect = (): undefined => undefined
    for await (const { data } of followAgent({
      url,
      path: '/v1/events',
      stop,
      includeEmptyEvents: true,
      onDisconnect: ignoreDisconnect,
      reconnectDelayMs: 50,
    })) {
      open()
      const event = parseDisplayEvent(data)
      if (event === undefined) continue
      this.received.push({ agent: name, event })
    }
  }

  /** Resolves when every agent in `names` has emitted an event of this kind about `node`. */
  waitForEvent(names: readonly string[], kind: string, node: string): Promise<void> {
    const hasEmitted = (name: string): boolean =>
      this.received.some(
        ({ agent, event }) => agent === name && event.event === kind && event.node === node,
      )
    return until(() => names.every(hasEmitted), `${kind} of ${node} from ${names.join(', ')}`)
  }

  /** Returns the kinds of the `member.*` events that `agent` emitted about `node`, in order. */
  listMemberEvents(agent: string, node: string): string[] {
    return this.received
      .filter((entry) => entry.agent === agent && entry.event.node === node)
      .map(({ event }) => event.event)
      .filter((kind) => kind.startsWith('member.'))
  }

  close(): void {
    this.stop.abort()
  }
}
