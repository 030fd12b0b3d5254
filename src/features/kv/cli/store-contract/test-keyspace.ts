/**
 * One keyspace of the test cluster: the rows that the stores have acknowledged, and the checks that
 * compare the stores with them. A failed request is repeated, because a store may time out on a busy
 * machine.
 */
import { assertDefined } from '../../../../base/assert.ts'
import { usageError } from '../../../../cli/failure.ts'
import { FORBIDDEN_RESPONSE_TIMEOUT_MS, PROGRESS_TIMEOUT_MS } from './limits.ts'
import { MAIN_KEYSPACE, type TestNode } from './test-node.ts'
import { TestRoutes, type MovingKey } from './test-routes.ts'
import { formatValue, RuleViolation, type Value } from './violation.ts'

const CONCURRENT_REQUESTS = 8
const MAX_KEY_CANDIDATES = 2000
/** A sample has one bulk row in this many. */
const BULK_SAMPLE_INTERVAL = 10

/** Which rows a check covers: those that were written since the last one, or all. */
export type CheckScope = 'written' | 'all'

/** What a keyspace uses of `TestCluster`. */
interface KeyspaceCluster {
  readonly nodes: readonly TestNode[]
  readonly agent: TestNode['agent']
  until<T>(
    expected: string | (() => string),
    probe: () => Promise<T>,
    options?: { key: string; store: TestNode },
  ): Promise<Exclude<NonNullable<T>, false>>
  whilePaused<T>(nodes: readonly TestNode[], work: () => Promise<T>): Promise<T>
}

interface ExpectedRow {
  readonly value: Value
  /** What a replica that missed writes may have instead. */
  readonly earlierValues: readonly Value[]
  /** Bulk rows are many, so only a sample is read again from a replica that had them before. */
  readonly isBulk: boolean
  /** The replicas at the last check, and those of them that had `value`. */
  lastCheck?: { readonly replicas: readonly TestNode[]; readonly holders: readonly TestNode[] }
}

export class TestKeyspace {
  readonly name: string
  private readonly cluster: KeyspaceCluster
  private readonly rows = new Map<string, ExpectedRow>()

  constructor(name: string, cluster: KeyspaceCluster) {
    this.name = name
    this.cluster = cluster
  }

  /** The keys that have been written, including the deleted ones. */
  get keys(): string[] {
    return [...this.rows.keys()]
  }

  /** The same without most bulk rows. A wrong cleanup deletes whole intervals, which a sample shows. */
  get sampledKeys(): string[] {
    return this.keys.filter(
      (key, i) => !this.rows.get(key)?.isBulk || i % BULK_SAMPLE_INTERVAL === 0,
    )
  }

  getExpectedValue(key: string): Value {
    return this.rows.get(key)?.value ?? null
  }

  // The keyspace.

  async create(replicas: number): Promise<void> {
    const { cluster, name } = this
    await cluster.agent.change({ kind: 'create', keyspace: name, replication: { dc1: replicas } })
    for (const { agent } of cluster.nodes)
      await cluster.until('a keyspace to be created', async () => (await agent.ranges(name)).label)
  }

  async drop(): Promise<void> {
    const { cluster, name } = this
    await cluster.agent.change({ kind: 'drop', keyspace: name, acceptDataLoss: true })
    await cluster.until('a keyspace to be dropped', async () =>
      (await cluster.agent.cluster()).keyspaces.every((each) => each.name !== name),
    )
    this.rows.clear()
  }

  async fetchRoutes(): Promise<TestRoutes> {
    const { cluster } = this
    const ranges = await cluster.until('the routes', () => cluster.agent.ranges(this.name))
    return new TestRoutes(ranges, cluster.nodes)
  }

  // Unused keys.

  /** Finds a key whose range is moving in the way that `matches` asks for. */
  findMovingKey(
    prefix: string,
    matches: (moving: MovingKey) => boolean = () => true,
  ): Promise<MovingKey> {
    return this.findKey(prefix, (key, routes) => routes.filterMoving([key]).find(matches))
  }

  findKeyOn(prefix: string, replicas: readonly TestNode[]): Promise<string> {
    return this.findKey(prefix, (key, routes) =>
      routes.find(key).reads.every((node) => replicas.includes(node)) ? key : undefined,
    )
  }

  /** Tries the keys PREFIX-0, PREFIX-1 and so on, and returns the first result of `select`. */
  private async findKey<T>(
    prefix: string,
    select: (key: string, routes: TestRoutes) => T | undefined,
  ): Promise<T> {
    const routes = await this.fetchRoutes()
    for (let i = 0; i < MAX_KEY_CANDIDATES; i++) {
      const selected = select(`${prefix}-${i}`, routes)
      if (selected !== undefined) return selected
    }
    throw usageError(`Cannot run the test: the ring has no suitable range for the key ${prefix}.`)
  }

  // Writes and reads.

  /** @param value null deletes the row */
  async write(via: TestNode, key: string, value: Value, isBulk = false): Promise<void> {
    await this.cluster.until(
      () => `${via.name} to acknowledge a write (last failure: ${via.lastFailure})`,
      () => via.tryWrite(this.name, key, value, PROGRESS_TIMEOUT_MS),
      { key, store: via },
    )
    this.expectValue(key, value, isBulk)
  }

  /** Writes through each running store in turn. */
  writeAll(rows: Iterable<readonly [string, Value]>, { isBulk = false } = {}): Promise<void> {
    return forEachConcurrently(rows, ([key, value], i) =>
      this.write(this.pickCoordinator(i), key, value, isBulk),
    )
  }

  /** Records the value that a row must have from now on. */
  expectValue(key: string, value: Value, isBulk = false): void {
    const earlierValues = [...(this.rows.get(key)?.earlierValues ?? []), this.getExpectedValue(key)]
    this.rows.set(key, { value, earlierValues, isBulk })
  }

  read(via: TestNode, key: string): Promise<Value> {
    return this.readWithRetries(via, 'rows', key)
  }

  readLocal(node: TestNode, key: string): Promise<Value> {
    return this.readWithRetries(node, 'local', key)
  }

  private async readWithRetries(
    node: TestNode,
    scope: 'rows' | 'local',
    key: string,
  ): Promise<Value> {
    const { value } = await this.cluster.until(
      () => `${node.name} to answer a read (last failure: ${node.lastFailure})`,
      async () => {
        const value = await node.tryRead(this.name, scope, key, PROGRESS_TIMEOUT_MS)
        return value !== undefined && { value }
      },
      { key, store: node },
    )
    return value
  }

  private pickCoordinator(turn: number): TestNode {
    const running = this.cluster.nodes.filter((node) => node.isStoreRunning)
    return assertDefined(running[turn % running.length], 'a running store')
  }

  /** Whether a store itself has the last acknowledged value of a row, or none if it was deleted. */
  async isCurrentOn(node: TestNode, key: string): Promise<boolean> {
    return (await this.readLocal(node, key)) === this.getExpectedValue(key)
  }

  /** Returns those of the keys that are current on the node that `getNode` names for each. */
  async filterCurrent(
    keys: readonly string[],
    getNode: (key: string) => TestNode | undefined,
  ): Promise<string[]> {
    const current = new Set<string>()
    await forEachConcurrently(keys, async (key) => {
      const node = getNode(key)
      if (node !== undefined && (await this.isCurrentOn(node, key))) current.add(key)
    })
    return keys.filter((key) => current.has(key))
  }

  // Checks.

  /** @param situation completes the sentence "n1 has X instead of Y ..." */
  async expectRowOn(node: TestNode, key: string, situation: string): Promise<void> {
    const found = await this.readLocal(node, key)
    if (found !== this.getExpectedValue(key))
      throw new RuleViolation(`${node.name} has ${this.describe(key, found)} ${situation}`, { key })
  }

  async expectRead(via: TestNode, key: string): Promise<void> {
    const found = await this.read(via, key)
    if (found === this.getExpectedValue(key)) return
    throw new RuleViolation(`a read through ${via.name} returned ${this.describe(key, found)}`, {
      key,
    })
  }

  /** Reads the rows from a quorum, through each store in turn. */
  expectReads(keys: Iterable<string> = this.sampledKeys): Promise<void> {
    return forEachConcurrently(keys, (key, i) => this.expectRead(this.pickCoordinator(i), key))
  }

  /**
   * Checks each replica's own rows. Quorum reads would hide a row that one replica has lost, and
   * would repair it.
   */
  async checkReplicas(scope: CheckScope): Promise<void> {
    const rows = [...this.rows].filter(([, row]) => scope === 'all' || row.lastCheck === undefined)
    if (rows.length === 0) return
    const routes = await this.fetchRoutes()
    const sample = new Set(this.sampledKeys)
    await forEachConcurrently(rows, ([key, row]) =>
      this.checkRow(key, row, routes.find(key).reads, sample.has(key)),
    )
  }

  /** A replica may miss a write. It may not alter a row, or lose one that it had or was given. */
  private async checkRow(
    key: string,
    row: ExpectedRow,
    replicas: readonly TestNode[],
    isSampled: boolean,
  ): Promise<void> {
    const { lastCheck } = row
    const holders: TestNode[] = []
    for (const node of replicas) {
      const isTrusted = !isSampled && lastCheck?.holders.includes(node) === true
      const found = isTrusted ? row.value : await this.readLocal(node, key)
      const fail = (reason: string): RuleViolation =>
        new RuleViolation(`${node.name} has ${this.describe(key, found)}, ${reason}`, { key })
      if (found === row.value) holders.push(node)
      else if (!row.earlierValues.includes(found)) throw fail('and the row never had that value')
      else if (lastCheck === undefined) continue
      else if (lastCheck.holders.includes(node)) throw fail('although it had the row before')
      else if (lastCheck.holders.length === lastCheck.replicas.length)
        throw fail('although all former replicas had the row')
    }
    if (2 * holders.length <= replicas.length) {
      const count = `only ${holders.length} of ${replicas.length} replicas`
      throw new RuleViolation(`${count} have the acknowledged row`, { key })
    }
    row.lastCheck = { replicas, holders }
  }

  /**
   * Expects a write to fail while some stores are paused.
   * @param reason why the remaining stores are no quorum
   */
  async expectWriteToFail(
    via: TestNode,
    key: string,
    paused: readonly TestNode[],
    reason: string,
  ): Promise<void> {
    const isAcknowledged = await this.cluster.whilePaused(paused, () =>
      via.tryWrite(this.name, key, 'forbidden', FORBIDDEN_RESPONSE_TIMEOUT_MS),
    )
    if (!isAcknowledged) return
    const names = paused.map(({ name }) => name).join(' and ')
    const problem = `${via.name} acknowledged a write with ${names} paused, although ${reason}`
    throw new RuleViolation(problem, { key })
  }

  private describe(key: string, found: Value): string {
    const values = `${formatValue(found)} instead of ${formatValue(this.getExpectedValue(key))}`
    return this.name === MAIN_KEYSPACE ? values : `${values} in the keyspace ${this.name}`
  }
}

/** Rejects at the first failure, after which no further work starts. */
async function forEachConcurrently<T>(
  items: Iterable<T>,
  work: (item: T, index: number) => Promise<void>,
): Promise<void> {
  // A loop that throws closes the generator, which ends the other loops.
  const queue = (function* () {
    yield* [...items].entries()
  })()
  const runWorker = async (): Promise<void> => {
    for (const [index, item] of queue) await work(item, index)
  }
  await Promise.all(Array.from({ length: CONCURRENT_REQUESTS }, runWorker))
}
