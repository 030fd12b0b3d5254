/**
 * Test doubles for CLI commands: a process context with captured output and a fixed clock, a stub
 * HTTP server, and builders for API responses.
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import type { ClusterStatus, NodeStatus } from '../../src/cluster/reports/status.js'
import type { Output, CommandContext } from '../../src/cli/command-context.js'

export class FakeOutput implements Output {
  /** Everything written so far; bounded by what one test writes. */
  readonly pieces: string[] = []
  terminal = false
  columns = 80
  rows = 24
  /** Called when the size changes; bounded by what one test registers. */
  private readonly listeners = new Set<() => void>()

  write(text: string): void {
    this.pieces.push(text)
  }

  get text(): string {
    return this.pieces.join('')
  }

  onResize(then: () => void): () => void {
    this.listeners.add(then)
    return () => void this.listeners.delete(then)
  }

  resize(columns: number, rows: number): void {
    this.columns = columns
    this.rows = rows
    for (const then of this.listeners) then()
  }
}

export class FakeWorld implements CommandContext {
  readonly out = new FakeOutput()
  readonly err = new FakeOutput()
  input: AsyncIterable<Uint8Array> = Readable.from([])
  typed = false
  env: Record<string, string> = {}
  cwd = '/nowhere/at/all'
  time = Date.UTC(2026, 2, 1, 12, 0, 0)
  /** Called on Ctrl-C; bounded by what one test registers. */
  private readonly listeners = new Set<(signal: NodeJS.Signals) => void>()
  private readonly typists = new Set<(key: string) => void>()
  /** Called on suspend (Ctrl-Z) and resume; bounded by what one test registers. */
  private readonly halted = new Set<(isHalted: boolean) => void>()

  wall(): number {
    return this.time
  }

  onStop(then: (signal: NodeJS.Signals) => void): () => void {
    this.listeners.add(then)
    return () => void this.listeners.delete(then)
  }

  onSuspend(then: (isHalted: boolean) => void): () => void {
    this.halted.add(then)
    return () => void this.halted.delete(then)
  }

  onKey(then: (key: string) => void): () => void {
    this.typists.add(then)
    return () => void this.typists.delete(then)
  }

  /** Simulates Ctrl-Z (true) or the process being resumed (false). */
  halt(isHalted: boolean): void {
    for (const then of [...this.halted]) then(isHalted)
  }

  press(key: string): void {
    for (const then of [...this.typists]) then(key)
  }

  /** Whether the command has a handler for Ctrl-C. */
  get heeds(): boolean {
    return this.listeners.size > 0
  }

  /** Simulates Ctrl-C or another termination signal. */
  interrupt(signal: NodeJS.Signals = 'SIGINT'): void {
    for (const then of [...this.listeners]) then(signal)
  }
}

type Answering = (request: IncomingMessage, response: ServerResponse) => void

/** Runs `test` with an HTTP server on a free loopback port, then closes the server. */
export async function withServer(
  answering: Answering,
  test: (address: string) => Promise<void>,
): Promise<void> {
  const server = createServer(answering)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const place = server.address()
  const port = typeof place === 'object' && place !== null ? place.port : 0
  try {
    await test(`127.0.0.1:${port}`)
  } finally {
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  }
}

export function json(response: ServerResponse, body: unknown, code = 200): void {
  response.writeHead(code, { 'content-type': 'application/json' })
  response.end(JSON.stringify(body))
}

export const id = (digit: string): string =>
  [8, 4, 4, 4, 12].map((length) => digit.repeat(length)).join('-')

/** Builds the `/v1/info` response of the agent n1. */
export function agentInfo(part: object = {}): object {
  return {
    ...{ hostId: id('1'), name: 'n1', cluster: 'demo', address: '10.0.0.1:7946', dc: 'dc1' },
    ...{ rack: 'r1', generation: 1, incarnation: 0, tokens: 1, gossipActive: true, uptime: 1 },
    ...{ rss: 1, heapUsed: 1, heapTotal: 1, health: 0, epoch: null, digest: null, pid: 7 },
    ...{ members: { up: 1, suspect: 0, down: 0 }, release: '1', ...part },
  }
}

export function nodeStatus(number: number, part: Partial<NodeStatus> = {}): NodeStatus {
  return {
    hostId: id(String(number)),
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
    ...part,
  }
}

export function clusterStatus(
  nodes: readonly NodeStatus[],
  part: Partial<ClusterStatus> = {},
): ClusterStatus {
  return {
    cluster: 'demo',
    clusterId: null,
    epoch: null,
    digest: null,
    settled: true,
    waitingFor: [],
    nodes,
    ...part,
  }
}
