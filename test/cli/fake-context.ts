/**
 * Test doubles for CLI commands: a process context with captured output and a fixed clock, a stub
 * HTTP server, and builders for API responses.
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { Readable, type Writable } from 'node:stream'
import type { ClusterStatus, NodeStatus } from '../../src/reports/status.ts'
import type { Output, CommandContext } from '../../src/cli/command-context.ts'

export class FakeOutput implements Output {
  /** Everything written so far; bounded by what one test writes. */
  readonly chunks: string[] = []
  terminal = false
  columns = 80
  rows = 24
  /** Called when the size changes; bounded by what one test registers. */
  private readonly listeners = new Set<() => void>()

  write(text: string): void {
    this.chunks.push(text)
  }

  get text(): string {
    return this.chunks.join('')
  }

  onResize(listener: () => void): () => void {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }

  resize(columns: number, rows: number): void {
    this.columns = columns
    this.rows = rows
    for (const listener of this.listeners) listener()
  }
}

export class FakeContext implements CommandContext {
  readonly out = new FakeOutput()
  readonly err = new FakeOutput()
  input: AsyncIterable<Uint8Array> = Readable.from([])
  isInputTerminal = false
  env: Record<string, string> = {}
  cwd = '/nowhere/at/all'
  time = Date.UTC(2026, 2, 1, 12, 0, 0)
  /** Called on Ctrl-C; bounded by what one test registers. */
  private readonly stopListeners = new Set<(signal: NodeJS.Signals) => void>()
  private readonly keyListeners = new Set<(key: string) => void>()
  /** Called on suspend (Ctrl-Z) and resume; bounded by what one test registers. */
  private readonly suspendListeners = new Set<(isHalted: boolean) => void>()

  openBinaryOutput: () => Writable | undefined = () => undefined

  wallTime(): number {
    return this.time
  }

  onStop(listener: (signal: NodeJS.Signals) => void): () => void {
    this.stopListeners.add(listener)
    return () => void this.stopListeners.delete(listener)
  }

  onSuspend(listener: (isHalted: boolean) => void): () => void {
    this.suspendListeners.add(listener)
    return () => void this.suspendListeners.delete(listener)
  }

  onKey(listener: (key: string) => void): () => void {
    this.keyListeners.add(listener)
    return () => void this.keyListeners.delete(listener)
  }

  /** Simulates Ctrl-Z (true) or the process being resumed (false). */
  halt(isHalted: boolean): void {
    for (const listener of [...this.suspendListeners]) listener(isHalted)
  }

  press(key: string): void {
    for (const listener of [...this.keyListeners]) listener(key)
  }

  /** Whether the command has a handler for Ctrl-C. */
  get hasStopListener(): boolean {
    return this.stopListeners.size > 0
  }

  /** Simulates Ctrl-C or another termination signal. */
  interrupt(signal: NodeJS.Signals = 'SIGINT'): void {
    for (const listener of [...this.stopListeners]) listener(signal)
  }
}

type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void

/** Runs `test` with an HTTP server on a free loopback port, then closes the server. */
export async function withServer(
  handler: RequestHandler,
  test: (address: string) => Promise<void>,
): Promise<void> {
  const server = createServer(handler)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  try {
    await test(`127.0.0.1:${port}`)
  } finally {
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  }
}

export function sendJson(response: ServerResponse, body: unknown, code = 200): void {
  response.writeHead(code, { 'content-type': 'application/json' })
  response.end(JSON.stringify(body))
}

export const makeHostId = (digit: string): string =>
  [8, 4, 4, 4, 12].map((length) => digit.repeat(length)).join('-')

/** Builds the `/v1/info` response of the agent n1. */
export function agentInfo(overrides: object = {}): object {
  return {
    ...{
      hostId: makeHostId('1'),
      name: 'n1',
      cluster: 'demo',
      address: '10.0.0.1:7946',
      dc: 'dc1',
    },
    ...{ rack: 'r1', generation: 1, incarnation: 0, tokens: 1, gossipActive: true, uptime: 1 },
    ...{ ownKeys: false, build: { version: '0.12.0', commit: null, featureLevel: 14 } },
    ...{
      rss: 1,
      heapUsed: 1,
      heapTotal: 1,
      heapLimit: 1,
      health: 0,
      epoch: null,
      digest: null,
      pid: 7,
    },
    ...{ members: { up: 1, suspect: 0, down: 0 }, release: '1', ...overrides },
  }
}

export function nodeStatus(number: number, overrides: Partial<NodeStatus> = {}): NodeStatus {
  return {
    hostId: makeHostId(String(number)),
    name: `n${number}`,
    address: `127.0.0.1:${7945 + number}`,
    dc: 'dc1',
    rack: 'rack1',
    liveness: 'up',
    state: 'normal',
    generation: 1_700_000_000,
    incarnation: 0,
    phi: null,
    load: null,
    tokens: 16,
    owns: null,
    ...overrides,
  }
}

export function clusterStatus(
  nodes: readonly NodeStatus[],
  overrides: Partial<ClusterStatus> = {},
): ClusterStatus {
  return {
    cluster: 'demo',
    clusterId: null,
    epoch: null,
    digest: null,
    settled: true,
    waitingFor: [],
    nodes,
    ...overrides,
  }
}
