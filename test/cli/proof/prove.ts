/**
 * An end-to-end consistency run with real agents. Clients read and write while the ring goes
 * through every kind of change, and every store is inspected afterwards. Every violation is
 * reported; no check is retried until it passes.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { Random } from '../../../src/base/random.js'
import { callAgent } from '../../../src/cli/client/api.js'
import { listLocalAgents } from '../../../src/cli/local/cluster.js'
import { freeBasePort, type LiveCluster } from '../live-cluster.js'
import { Client } from './client.js'
import { Course, until, type StepName } from './course.js'
import { holdingsIn, judge, replicasBy, type Holdings, type Verdict } from './holdings.js'
import { DELETED, Ledger } from './ledger.js'

/** Every nth row is imported at ALL instead of QUORUM. */
const AT_ALL = 10
const COPIES = 3
/** Keys per request in the final read of all rows. */
const BATCH = 500
const QUESTION = 60_000

export interface Size {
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

export interface Told {
  readonly what: string
  readonly seconds: number
}

export interface Proof {
  /** The completed steps, in order. */
  readonly done: readonly Told[]
  readonly counts: Readonly<Record<string, number>>
  readonly refused: readonly (readonly [code: string, times: number])[]
  /** Descriptions of the violations; empty on success. */
  readonly wrong: readonly string[]
}

/**
 * @param cluster a cluster that is not started yet; its agents keep running afterwards
 * @param say called after each step
 */
export function prove(
  cluster: LiveCluster,
  size: Size,
  say: (told: Told) => void = () => undefined,
): Promise<Proof> {
  return new Proving(cluster, size, say).run()
}

/** Reads keys of the keyspace `shop` at ALL. Returns undefined if any read fails. */
export async function textsAtAll(
  url: string,
  keys: readonly string[],
): Promise<(string | null)[] | undefined> {
  const response = await fetch(`${url}/v1/kv/shop?level=ALL&timeout=20000`, {
    method: 'POST',
    body: JSON.stringify({ get: keys }),
    signal: AbortSignal.timeout(QUESTION),
  })
  const { results } = v.parse(batch, await response.json())
  const texts = results.flatMap((result) => ('error' in result ? [] : [result.value]))
  return texts.length === keys.length ? texts : undefined
}

class Proving {
  private readonly cluster: LiveCluster
  private readonly size: Size
  private readonly say: (told: Told) => void
  private readonly course: Course
  private readonly ledger: Ledger
  private readonly clients: readonly Client[]
  private readonly done: Told[] = []

  constructor(cluster: LiveCluster, size: Size, say: (told: Told) => void) {
    const { agents, rows, bytes, clients, pause } = size
    const random = Random.from(size.seed)
    this.cluster = cluster
    this.size = size
    this.say = say
    this.course = new Course(cluster, agents)
    this.ledger = new Ledger(rows, bytes)
    const common = { ledger: this.ledger, of: clients, pause, urls: () => this.urls() }
    this.clients = Array.from({ length: clients }, (_, turn) => {
      return new Client({ ...common, turn, random: random.fork(`client ${turn}`) })
    })
  }

  async run(): Promise<Proof> {
    const { steps } = this.size
    await this.timed(() => this.found())
    await this.timed(() => this.load('QUORUM'))
    await this.timed(() => this.load('ALL'))
    const running = this.clients.map((client) => client.run())
    for (const step of steps) await this.timed(() => this.course.take(step))
    await until('enough reads and writes', () => Promise.resolve(this.isEnough))
    for (const client of this.clients) client.stop()
    await Promise.all(running)
    await this.timed(() => this.cleaned())
    const verdict = await this.timed(() => this.inspect())
    await this.timed(() => this.readAll())
    const verified = await this.timed(() => this.verify())
    return this.proof(verdict, verified)
  }

  private async found(): Promise<string> {
    const { agents, engine } = this.size
    const flags = [...(engine === undefined ? [] : ['--storage', engine]), ...this.size.flags]
    const count = String(agents)
    const base = String(await freeBasePort())
    const up = ['local', 'up', '-n', count, '--expect', count, '--base-port', base, '--detach']
    await this.course.done(...up, '--', '--kv', '--data-reserve', '1', ...flags)
    await this.course.settled()
    await this.course.done('keyspace', 'create', 'shop', '--replication', `dc1=${COPIES}`)
    return `${agents} agents found a ring, a keyspace of ${COPIES} copies`
  }

  private async load(level: 'QUORUM' | 'ALL'): Promise<string> {
    const { ledger } = this
    const rows = ledger.keys.flatMap((_, row) =>
      (row % AT_ALL === 0) === (level === 'ALL') ? [row] : [],
    )
    const file = this.file(level, new Map(rows.map((row) => [row, ledger.next(row)])))
    await this.course.done('kv', 'import', 'shop', file, '--level', level)
    for (const row of rows) ledger.acknowledged(row, 1, level)
    return `${rows.length} rows are imported at ${level}`
  }

  private file(name: string, versions: ReadonlyMap<number, number>): string {
    const { ledger } = this
    const lines = [...versions].map(
      ([row, version]) => `${ledger.keys[row] ?? ''},${ledger.text(row, version)}`,
    )
    writeFileSync(join(this.cluster.folder, `${name}.csv`), lines.join('\n'))
    return `${name}.csv`
  }

  private async cleaned(): Promise<string> {
    await this.course.cleaned()
    const url = this.cluster.url(this.course.up[0] ?? '')
    const { findings } = await callAgent(url, 'GET /v1/doctor', {})
    for (const { grave, what } of findings) if (grave) this.ledger.wrong.push(`doctor: ${what}`)
    return `every agent has deleted what is others' now`
  }

  /** Stops all agents, checks their stores and restarts them. */
  private async inspect(): Promise<Verdict & { readonly said: string }> {
    const { course, cluster, ledger } = this
    const names = course.up
    const ring = await callAgent(cluster.url(names[0] ?? ''), 'GET /v1/ring', {})
    await course.done('local', 'down')
    const held = new Map<string, Holdings>()
    for (const { name, dataDir } of listLocalAgents(cluster.dir))
      if (names.includes(name))
        held.set(name, await holdingsIn(dataDir, ledger, this.size.engine ?? ''))
    const verdict = judge(ledger, held, replicasBy(ring, COPIES))
    await course.done('local', 'restart', ...names)
    await course.settled()
    const { whole, partly } = verdict
    const said = `the stores are looked into: ${whole} rows whole, ${partly} on a majority`
    return { ...verdict, said }
  }

  /** Reads every row at ALL, which decides the outcome of unacknowledged writes. */
  private async readAll(): Promise<string> {
    const { ledger } = this
    const { keys } = ledger
    for (let from = 0; from < keys.length; from += BATCH) {
      const some = keys.slice(from, from + BATCH)
      await until('an answer at ALL', async () => {
        const texts = await textsAtAll(this.urls()[0] ?? '', some)
        texts?.forEach((text, i) => ledger.read(from + i, ledger.floor(from + i), text))
        return texts !== undefined
      })
    }
    return `${keys.length} rows are read at ALL`
  }

  private async verify(): Promise<{ readonly said: string; readonly rows: number }> {
    const { ledger } = this
    const kept = ledger.keys.flatMap((_, row) => (ledger.floor(row) === DELETED ? [] : [row]))
    const file = this.file('kept', new Map(kept.map((row) => [row, ledger.floor(row)])))
    const ended = await this.cluster.murmur('kv', 'verify', 'shop', file, '--level', 'ALL')
    if (ended.code !== 0) ledger.wrong.push(`kv verify: ${ended.out}${ended.err}`)
    return { said: `kv verify at ALL: ${ended.out.split('\n')[0] ?? ''}`, rows: kept.length }
  }

  private urls(): string[] {
    return this.course.up.map((name) => this.cluster.url(name))
  }

  private async timed<T extends string | { readonly said: string }>(
    work: () => Promise<T>,
  ): Promise<T> {
    const begun = performance.now()
    const result = await work()
    const what = typeof result === 'string' ? result : result.said
    const told = { what, seconds: (performance.now() - begun) / 1000 }
    this.done.push(told)
    this.say(told)
    return result
  }

  private get isEnough(): boolean {
    const { least = 0 } = this.size
    return (['reads', 'writes', 'writesAtAll'] as const).every((kind) => this.sum(kind) >= least)
  }

  private sum(kind: keyof Client['counts']): number {
    return this.clients.reduce((total, { counts }) => total + counts[kind], 0)
  }

  private proof({ whole, partly, wrong }: Verdict, verified: { readonly rows: number }): Proof {
    const refused = new Map<string, number>()
    for (const client of this.clients)
      for (const [code, times] of client.refused)
        refused.set(code, (refused.get(code) ?? 0) + times)
    const counts = {
      reads: this.sum('reads'),
      writes: this.sum('writes'),
      writesAtAll: this.sum('writesAtAll'),
      deletes: this.sum('deletes'),
      ...{ whole, partly, verified: verified.rows },
    }
    const all = [...this.ledger.wrong, ...wrong]
    return { done: this.done, counts, refused: [...refused].sort(), wrong: all }
  }
}

const batch = v.object({
  results: v.array(
    v.union([v.object({ error: v.object({}) }), v.object({ value: v.nullable(v.string()) })]),
  ),
})
