/**
 * An end-to-end consistency run with real agents. Clients read and write while the ring goes
 * through every kind of change, and every store is inspected afterwards. Every violation is
 * reported; no check is retried until it passes.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { Random } from '../../../src/base/random.ts'
import { callAgent } from '../../../src/cli/client/api.ts'
import { listLocalAgents } from '../../../src/cli/client/local-agents.ts'
import { freeBasePort, type LiveCluster } from '../live-cluster.ts'
import { WorkloadClient } from './client.ts'
import { TopologyDriver, until, type StepName } from './topology-steps.ts'
import {
  readStoreContents,
  checkStores,
  createReplicaLookup,
  type StoreContents,
  type StoreCheckResult,
} from './store-check.ts'
import { DELETED, Ledger } from './ledger.ts'

/** Every nth row is imported at ALL instead of QUORUM. */
const ALL_IMPORT_STRIDE = 10
const REPLICATION_FACTOR = 3
/** Keys per request in the final read of all rows. */
const READ_BATCH_KEYS = 500
const REQUEST_TIMEOUT_MS = 60_000

export interface ConsistencyRunOptions {
  readonly agents: number
  readonly rows: number
  /** Approximate size of a value. */
  readonly bytes: number
  readonly clients: number
  /** Milliseconds that a client waits after each operation. */
  readonly pause: number
  readonly steps: readonly StepName[]
  /**
   * Minimum number of reads, of QUORUM writes and of ALL writes. Clients continue after the last
   * step until it is reached.
   */
  readonly least?: number
  readonly seed: number
  /** Flags passed to every agent. */
  readonly flags: readonly string[]
  /** The storage engine, as an absolute path for `--storage`. Defaults to LevelDB. */
  readonly engine?: string
}

export interface StepTiming {
  readonly what: string
  readonly seconds: number
}

export interface ConsistencyReport {
  /** The completed steps, in order. */
  readonly done: readonly StepTiming[]
  readonly counts: Readonly<Record<string, number>>
  readonly refused: readonly (readonly [code: string, times: number])[]
  /** Descriptions of the violations; empty on success. */
  readonly wrong: readonly string[]
}

/**
 * @param cluster a cluster that is not started yet; its agents keep running afterwards
 * @param onStep called after each step
 */
export function runConsistencyCheck(
  cluster: LiveCluster,
  options: ConsistencyRunOptions,
  onStep: (timing: StepTiming) => void = () => undefined,
): Promise<ConsistencyReport> {
  return new ConsistencyRun(cluster, options, onStep).run()
}

/** Reads keys of the keyspace `shop` at ALL. Returns undefined if any read fails. */
export async function readValuesAtAll(
  url: string,
  keys: readonly string[],
): Promise<(string | null)[] | undefined> {
  const response = await fetch(`${url}/v1/kv/shop?level=ALL&timeout=20000`, {
    method: 'POST',
    body: JSON.stringify({ get: keys }),
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  })
  const { results } = v.parse(batchResponse, await response.json())
  const values = results.flatMap((result) => ('error' in result ? [] : [result.value]))
  return values.length === keys.length ? values : undefined
}

class ConsistencyRun {
  private readonly cluster: LiveCluster
  private readonly options: ConsistencyRunOptions
  private readonly onStep: (timing: StepTiming) => void
  private readonly topology: TopologyDriver
  private readonly ledger: Ledger
  private readonly clients: readonly WorkloadClient[]
  private readonly timings: StepTiming[] = []

  constructor(
    cluster: LiveCluster,
    options: ConsistencyRunOptions,
    onStep: (timing: StepTiming) => void,
  ) {
    const { agents, rows, bytes, clients, pause } = options
    const random = Random.from(options.seed)
    this.cluster = cluster
    this.options = options
    this.onStep = onStep
    this.topology = new TopologyDriver(cluster, agents)
    this.ledger = new Ledger(rows, bytes)
    const common = { ledger: this.ledger, clientCount: clients, pause, urls: () => this.urls() }
    this.clients = Array.from({ length: clients }, (_, clientIndex) => {
      return new WorkloadClient({
        ...common,
        clientIndex,
        random: random.fork(`client ${clientIndex}`),
      })
    })
  }

  async run(): Promise<ConsistencyReport> {
    const { steps } = this.options
    await this.timed(() => this.bootstrap())
    await this.timed(() => this.importRows('QUORUM'))
    await this.timed(() => this.importRows('ALL'))
    const running = this.clients.map((client) => client.run())
    for (const step of steps) await this.timed(() => this.topology.runStep(step))
    await until('enough reads and writes', () => Promise.resolve(this.hasEnoughOperations))
    for (const client of this.clients) client.stop()
    await Promise.all(running)
    await this.timed(() => this.checkCleanup())
    const storeCheck = await this.timed(() => this.inspectStores())
    await this.timed(() => this.readAll())
    const verified = await this.timed(() => this.verify())
    return this.createReport(storeCheck, verified)
  }

  private async bootstrap(): Promise<string> {
    const { agents, engine } = this.options
    const flags = [...(engine === undefined ? [] : ['--storage', engine]), ...this.options.flags]
    const count = String(agents)
    const basePort = String(await freeBasePort())
    const up = ['local', 'up', '-n', count, '--expect', count, '--base-port', basePort, '--detach']
    await this.topology.runCommand(...up, '--', '--kv', '--min-free-disk', '1', ...flags)
    await this.topology.waitUntilSettled()
    await this.topology.runCommand(
      'keyspace',
      'create',
      'shop',
      '--replication',
      `dc1=${REPLICATION_FACTOR}`,
    )
    return `${agents} agents bootstrap a ring, with a keyspace at RF ${REPLICATION_FACTOR}`
  }

  private async importRows(level: 'QUORUM' | 'ALL'): Promise<string> {
    const { ledger } = this
    const rows = ledger.keys.flatMap((_, row) =>
      (row % ALL_IMPORT_STRIDE === 0) === (level === 'ALL') ? [row] : [],
    )
    const file = this.writeCsv(level, new Map(rows.map((row) => [row, ledger.beginWrite(row)])))
    await this.topology.runCommand('kv', 'import', 'shop', file, '--consistency', level)
    for (const row of rows) ledger.recordAck(row, 1, level)
    return `${rows.length} rows are imported at ${level}`
  }

  private writeCsv(name: string, versions: ReadonlyMap<number, number>): string {
    const { ledger } = this
    const lines = [...versions].map(
      ([row, version]) => `${ledger.keys[row] ?? ''},${ledger.formatValue(row, version)}`,
    )
    writeFileSync(join(this.cluster.folder, `${name}.csv`), lines.join('\n'))
    return `${name}.csv`
  }

  private async checkCleanup(): Promise<string> {
    await this.topology.waitForCleanup()
    const url = this.cluster.url(this.topology.up[0] ?? '')
    const { findings } = await callAgent(url, 'GET /v1/doctor', {})
    for (const { grave, what } of findings)
      if (grave) this.ledger.violations.push(`doctor: ${what}`)
    return `every agent has deleted its obsolete ranges`
  }

  /** Stops all agents, checks their stores and restarts them. */
  private async inspectStores(): Promise<StoreCheckResult & { readonly description: string }> {
    const { topology, cluster, ledger } = this
    const names = topology.up
    const ring = await callAgent(cluster.url(names[0] ?? ''), 'GET /v1/ring', {})
    await topology.runCommand('local', 'down')
    const stores = new Map<string, StoreContents>()
    for (const { name, dataDir } of listLocalAgents(cluster.dir))
      if (names.includes(name))
        stores.set(name, await readStoreContents(dataDir, ledger, this.options.engine ?? ''))
    const storeCheck = checkStores(ledger, stores, createReplicaLookup(ring, REPLICATION_FACTOR))
    await topology.runCommand('local', 'restart', ...names)
    await topology.waitUntilSettled()
    const { whole, partly } = storeCheck
    const description = `the stores are inspected: ${whole} rows on all replicas, ${partly} on a majority`
    return { ...storeCheck, description }
  }

  /** Reads every row at ALL, which decides the outcome of unacknowledged writes. */
  private async readAll(): Promise<string> {
    const { ledger } = this
    const { keys } = ledger
    for (let from = 0; from < keys.length; from += READ_BATCH_KEYS) {
      const batchKeys = keys.slice(from, from + READ_BATCH_KEYS)
      await until('an answer at ALL', async () => {
        const values = await readValuesAtAll(this.urls()[0] ?? '', batchKeys)
        values?.forEach((text, i) => ledger.recordRead(from + i, ledger.minVersion(from + i), text))
        return values !== undefined
      })
    }
    return `${keys.length} rows are read at ALL`
  }

  private async verify(): Promise<{ readonly description: string; readonly rows: number }> {
    const { ledger } = this
    const liveRows = ledger.keys.flatMap((_, row) =>
      ledger.minVersion(row) === DELETED ? [] : [row],
    )
    const file = this.writeCsv(
      'kept',
      new Map(liveRows.map((row) => [row, ledger.minVersion(row)])),
    )
    const result = await this.cluster.murmur('kv', 'verify', 'shop', file, '--consistency', 'ALL')
    if (result.code !== 0) ledger.violations.push(`kv verify: ${result.out}${result.err}`)
    return {
      description: `kv verify at ALL: ${result.out.split('\n')[0] ?? ''}`,
      rows: liveRows.length,
    }
  }

  private urls(): string[] {
    return this.topology.up.map((name) => this.cluster.url(name))
  }

  private async timed<T extends string | { readonly description: string }>(
    work: () => Promise<T>,
  ): Promise<T> {
    const startedAt = performance.now()
    const result = await work()
    const what = typeof result === 'string' ? result : result.description
    const timing = { what, seconds: (performance.now() - startedAt) / 1000 }
    this.timings.push(timing)
    this.onStep(timing)
    return result
  }

  private get hasEnoughOperations(): boolean {
    const { least = 0 } = this.options
    return (['reads', 'writes', 'writesAtAll'] as const).every((kind) => this.sum(kind) >= least)
  }

  private sum(kind: keyof WorkloadClient['counts']): number {
    return this.clients.reduce((total, { counts }) => total + counts[kind], 0)
  }

  private createReport(
    { whole, partly, wrong }: StoreCheckResult,
    verified: { readonly rows: number },
  ): ConsistencyReport {
    const failures = new Map<string, number>()
    for (const client of this.clients)
      for (const [code, times] of client.failures)
        failures.set(code, (failures.get(code) ?? 0) + times)
    const counts = {
      reads: this.sum('reads'),
      writes: this.sum('writes'),
      writesAtAll: this.sum('writesAtAll'),
      deletes: this.sum('deletes'),
      ...{ whole, partly, verified: verified.rows },
    }
    const violations = [...this.ledger.violations, ...wrong]
    return { done: this.timings, counts, refused: [...failures].sort(), wrong: violations }
  }
}

const batchResponse = v.object({
  results: v.array(
    v.union([v.object({ error: v.object({}) }), v.object({ value: v.nullable(v.string()) })]),
  ),
})
