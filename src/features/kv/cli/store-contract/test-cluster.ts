/**
 * The cluster on which an external store is tested, and the steps from which the rules are built.
 *
 * A slow machine must not fail a correct store. Whatever must happen is therefore awaited as a
 * condition, with a generous limit. Short waits are only used for what must not happen.
 */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../../../base/assert.js'
import { usageError } from '../../../../cli/failure.js'
import { ClientError } from '../../../../client/client-error.js'
import { ContractError } from '../../core/contract/case.js'
import { isPortFree } from './port-block.js'
import { formatValue, KeyViolation } from './violation.js'
import { TEST_KEYSPACE, TestNode, type TestEnvironment } from './test-node.js'

/** The limit for anything that must happen. */
const PROGRESS_TIMEOUT_MS = 90_000
/** How long a store gets to give a response that it must not give. */
export const FORBIDDEN_RESPONSE_TIMEOUT_MS = 10_000
const POLL_INTERVAL_MS = 100
const MAX_KEY_CANDIDATES = 2000

/** A key whose range is moving, and the role of each of its replicas. */
export interface MovingKey {
  readonly key: string
  /** The two replicas that are in both the old and the new set. */
  readonly staying: readonly [TestNode, TestNode]
  readonly source: TestNode
  readonly target: TestNode
}

export class TestCluster {
  /** The value of each row that `write` has written. Null if it was deleted. */
  readonly rows = new Map<string, string | null>()
  private readonly environment: TestEnvironment
  private readonly clusterName = `contract-${randomUUID().slice(0, 8)}`
  private readonly nodesByName = new Map<string, TestNode>()

  constructor(environment: TestEnvironment) {
    this.environment = environment
  }

  // Nodes.

  get nodes(): TestNode[] {
    return [...this.nodesByName.values()]
  }

  node(name: string): TestNode {
    return assertDefined(this.nodesByName.get(name), `the node ${name}`)
  }

  /** The client of the first agent, which runs throughout the test. */
  get agent(): TestNode['agent'] {
    return this.node('n1').agent
  }

  /** Starts an agent. Its store is started separately. */
  async addAgent(name: string, flags: readonly string[] = []): Promise<TestNode> {
    const node = new TestNode(name, this.environment)
    this.nodesByName.set(name, node)
    const seed = this.node('n1').gossipAddress
    await node.startAgent(['--cluster', this.clusterName, '--seeds', seed, ...flags])
    node.hostId = await this.until(
      `the agent of ${name} to start`,
      async () => (await node.agent.info()).hostId,
    )
    return node
  }

  async removeNode(node: TestNode): Promise<void> {
    this.nodesByName.delete(node.name)
    await node.close()
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.removeNode(node)))
  }

  /** Starts a store, and waits until it listens and the agent has accepted its epoch. */
  async startStore(node: TestNode): Promise<void> {
    const { accepted } = node.proxy.reports
    node.startStore()
    await this.readLocal(node, 'absent')
    await this.until(
      `the store of ${node.name} to send PUT /v1/store`,
      () => node.proxy.reports.accepted > accepted,
    )
  }

  async killStore(node: TestNode): Promise<void> {
    await node.kill('store')
    await this.until(`the killed store of ${node.name} to free its port`, () =>
      isPortFree(node.storePort),
    )
  }

  /** Runs `work` while a store is dead, so that it misses all writes. */
  async whileKilled(node: TestNode, work: () => Promise<unknown>): Promise<void> {
    await this.killStore(node)
    await work()
    await this.startStore(node)
  }

  /** Runs `work` while some stores are suspended, so that they cannot be part of a quorum. */
  async whilePaused<T>(nodes: readonly TestNode[], work: () => Promise<T>): Promise<T> {
    for (const node of nodes) node.signalStore('SIGSTOP')
    const result = await work()
    for (const node of nodes) node.signalStore('SIGCONT')
    return result
  }

  // Waiting.

  /**
   * Polls until `probe` returns something other than false, null or undefined.
   * @param expected completes the sentence "expected ..."
   */
  async until<T>(
    expected: string | (() => string),
    probe: () => T | Promise<T>,
    key?: string,
  ): Promise<Exclude<NonNullable<T>, false>> {
    const result = await this.poll(PROGRESS_TIMEOUT_MS, probe)
    if (result !== undefined) return result
    const what = typeof expected === 'string' ? expected : expected()
    const problem = `waited ${PROGRESS_TIMEOUT_MS / 1000} s for ${what}`
    throw key === undefined ? new ContractError(problem) : new KeyViolation(key, problem)
  }

  /** Like `until`, but returns undefined after the timeout. */
  async poll<T>(
    timeoutMs: number,
    probe: () => T | Promise<T>,
  ): Promise<Exclude<NonNullable<T>, false> | undefined> {
    // One more attempt follows the deadline, in case this process was suspended.
    const deadline = performance.now() + timeoutMs
    for (let lateAttempts = 0; lateAttempts < 2;) {
      this.checkProcesses()
      try {
        const result = await probe()
        if (isPresent(result)) return result
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
      }
      await this.sleep(POLL_INTERVAL_MS)
      if (performance.now() > deadline) lateAttempts++
    }
    return undefined
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.environment.signal })
  }

  private checkProcesses(): void {
    for (const node of this.nodes) {
      const exit = node.findUnexpectedExit()
      if (exit === undefined) continue
      const output = readFileSync(exit.log, 'utf8').trimEnd().split('\n').slice(-5).join('\n')
      const problem = `${exit.kind} of ${node.name} ended with ${exit.reason}`
      const hasServed = exit.kind === 'store' && node.proxy.reports.accepted > 0
      if (hasServed) throw new ContractError(`the ${problem}`)
      throw usageError(`Cannot run the test: the ${problem}. Its last output:\n${output}`)
    }
  }

  /** Waits until these stores have reported the current epoch, and returns it. */
  async awaitServing(nodes: readonly TestNode[] = this.nodes): Promise<number> {
    const epoch = await this.until('a ring', async () => (await this.agent.moves()).epoch)
    for (const { name, agent } of nodes)
      await this.until(
        `the store of ${name} to report epoch ${epoch}`,
        async () => ((await agent.moves()).served ?? 0) >= epoch,
      )
    return epoch
  }

  /** Waits until a movement has started, and returns its ID. */
  awaitMovement(): Promise<string> {
    return this.until(
      'a range movement to start',
      async () => (await this.agent.moves()).moves[0]?.id,
    )
  }

  /** Waits until the ring consists of these nodes, and nothing moves. */
  async awaitStableRing(nodes: readonly TestNode[] = this.nodes): Promise<void> {
    const expected = nodes
      .map(({ hostId }) => hostId)
      .sort()
      .join()
    let obstacle = ''
    await this.until(
      () => `the ring change to finish${obstacle}`,
      async () => {
        const { moves, intents } = await this.agent.moves()
        obstacle = moves[0] === undefined ? '' : ` (it waits for ${moves[0].waitsFor})`
        const members = (await this.agent.ranges(TEST_KEYSPACE)).ranges.flatMap(
          ({ replicas }) => replicas,
        )
        return (
          moves.length + intents.length === 0 && [...new Set(members)].sort().join() === expected
        )
      },
    )
  }

  // Keys.

  /** Returns the write replica sets of a key: the old and the new one while its range moves. */
  async getReplicaSets(key: string): Promise<TestNode[][]> {
    const { writes = [] } = await this.until('the routes', () =>
      this.agent.endpoints(TEST_KEYSPACE, key),
    )
    return writes.map((set) => this.nodes.filter(({ hostId }) => set.includes(hostId)))
  }

  async getReplicas(key: string): Promise<TestNode[]> {
    return (await this.getReplicaSets(key)).at(-1) ?? []
  }

  /** Returns those of the keys whose range is moving between two live nodes. */
  async filterMoving(keys: Iterable<string>): Promise<MovingKey[]> {
    const moving: MovingKey[] = []
    for (const key of keys) {
      const [before = [], after = []] = await this.getReplicaSets(key)
      const [first, second] = before.filter((node) => after.includes(node))
      const source = before.find((node) => !after.includes(node))
      const target = after.find((node) => !before.includes(node))
      if (first && second && source && target)
        moving.push({ key, staying: [first, second], source, target })
    }
    return moving
  }

  /** Finds an unused key whose range is moving in the way that `matches` asks for. */
  findMovingKey(
    prefix: string,
    matches: (moving: MovingKey) => boolean = () => true,
  ): Promise<MovingKey> {
    return this.findKey(prefix, async (key) => (await this.filterMoving([key])).find(matches))
  }

  /** Tries the keys PREFIX-0, PREFIX-1 and so on, and returns the first result of `select`. */
  async findKey<T>(prefix: string, select: (key: string) => Promise<T | undefined>): Promise<T> {
    for (let i = 0; i < MAX_KEY_CANDIDATES; i++) {
      const selected = await select(`${prefix}-${i}`)
      if (selected !== undefined) return selected
    }
    throw usageError(`Cannot run the test: the ring has no suitable range for the key ${prefix}.`)
  }

  // Rows. A failed request is repeated, because a store may time out on a busy machine.

  /** @param value null deletes the row */
  async write(via: TestNode, key: string, value: string | null): Promise<void> {
    await this.until(
      () => `${via.name} to acknowledge a write (last failure: ${via.lastFailure})`,
      () => via.tryWrite(key, value, PROGRESS_TIMEOUT_MS),
      key,
    )
    this.rows.set(key, value)
  }

  read(via: TestNode, key: string): Promise<string | null> {
    return this.readWithRetries(via, 'rows', key)
  }

  readLocal(node: TestNode, key: string): Promise<string | null> {
    return this.readWithRetries(node, 'local', key)
  }

  private async readWithRetries(
    node: TestNode,
    scope: 'rows' | 'local',
    key: string,
  ): Promise<string | null> {
    const { value } = await this.until(
      () => `${node.name} to answer a read (last failure: ${node.lastFailure})`,
      async () => {
        const value = await node.tryRead(scope, key, PROGRESS_TIMEOUT_MS)
        return value !== undefined && { value }
      },
      key,
    )
    return value
  }

  /** Whether a store itself has the last acknowledged value of a row. */
  async hasRow(node: TestNode, key: string): Promise<boolean> {
    const value = await this.readLocal(node, key)
    return value !== null && value === this.rows.get(key)
  }

  /** @param situation completes the sentence "n1 has X instead of Y ..." */
  async expectRowOn(node: TestNode, key: string, situation: string): Promise<void> {
    const found = await this.readLocal(node, key)
    const expected = this.rows.get(key) ?? null
    if (found === expected) return
    const values = `${formatValue(found)} instead of ${formatValue(expected)}`
    throw new KeyViolation(key, `${node.name} has ${values} ${situation}`)
  }

  /** Reads every row from a quorum, through each store in turn. */
  async expectAllRows(): Promise<void> {
    const { nodes } = this
    for (const [i, [key, expected]] of [...this.rows].entries()) {
      const via = assertDefined(nodes[i % nodes.length], 'a node')
      const found = await this.read(via, key)
      if (found === expected) continue
      const values = `${formatValue(found)} instead of ${formatValue(expected)}`
      throw new KeyViolation(key, `a read through ${via.name} returned ${values}`)
    }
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
    const isAcknowledged = await this.whilePaused(paused, () =>
      via.tryWrite(key, 'forbidden', FORBIDDEN_RESPONSE_TIMEOUT_MS),
    )
    if (!isAcknowledged) return
    const names = paused.map(({ name }) => name).join(' and ')
    throw new KeyViolation(
      key,
      `${via.name} acknowledged a write with ${names} paused, although ${reason}`,
    )
  }
}

function isPresent<T>(value: T): value is Exclude<NonNullable<T>, false> {
  return value !== undefined && value !== null && value !== false
}
