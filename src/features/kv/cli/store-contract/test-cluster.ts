/** The cluster on which an external store is tested, and the steps from which the rules are built. */
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../../../base/assert.ts'
import { usageError } from '../../../../cli/failure.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { PROGRESS_TIMEOUT_MS } from './limits.ts'
import { isPortFree, reservePortBlock } from './port-block.ts'
import { TestKeyspace, type CheckScope } from './test-keyspace.ts'
import { MAIN_KEYSPACE, SECOND_KEYSPACE, TestNode, type TestEnvironment } from './test-node.ts'
import { RuleViolation, type Value, type ViolationDetails } from './violation.ts'

const POLL_INTERVAL_MS = 100
/** One more node than replicas, so that a wrong token puts a row on a wrong node. */
const FIRST_NODES = ['n1', 'n2', 'n3', 'n4']

interface WaitOptions extends Omit<ViolationDetails, 'log'> {
  /** The node whose store is waited for. A timeout shows the end of its log. */
  readonly store?: TestNode
  readonly intervalMs?: number
}

/** Runs `work` on a new cluster, whose processes end with it. */
export async function withCluster<T>(
  options: Omit<TestEnvironment, 'ports' | 'secret'>,
  work: (cluster: TestCluster) => Promise<T>,
): Promise<T> {
  const ports = await reservePortBlock()
  const stop = new AbortController()
  const { signal } = stop
  options.signal.addEventListener('abort', () => stop.abort())
  // The user's settings could point the agents at a real cluster.
  const env = Object.fromEntries(
    Object.entries(options.env).filter(([name]) => !name.startsWith('MURMUR_')),
  )
  const cluster = new TestCluster({ ...options, env, secret: randomUUID(), ports, signal })
  try {
    options.signal.throwIfAborted()
    return await work(cluster)
  } finally {
    stop.abort()
    await cluster.close()
    await ports.release()
  }
}

export class TestCluster {
  readonly rows: TestKeyspace = new TestKeyspace(MAIN_KEYSPACE, this)
  /** It has fewer replicas, so that its tasks harm a store that applies them to the main keyspace. */
  readonly secondRows: TestKeyspace = new TestKeyspace(SECOND_KEYSPACE, this)
  readonly keyspaces = [this.rows, this.secondRows]
  private readonly environment: TestEnvironment
  private readonly clusterName = `contract-${randomUUID().slice(0, 8)}`
  private readonly nodesByName = new Map<string, TestNode>()

  constructor(environment: TestEnvironment) {
    this.environment = environment
  }

  /** Where a store library writes the result of checking its storage and transport. */
  get checkPath(): string {
    return join(this.environment.directory, 'storage-check')
  }

  /** Forms a ring of n1 to n4, with one token each so that few rows fill its ranges. */
  async start(): Promise<void> {
    const flags = ['--expect', String(FIRST_NODES.length), '--tokens', '1']
    await Promise.all(FIRST_NODES.map((name) => this.addAgent(name, flags)))
    const { agent } = this
    await this.until('the agents to form a ring', async () => (await agent.moves()).epoch)
    // A rebalance would start movements that no rule controls.
    await agent.change({ kind: 'configure', name: 'autoRebalance', value: 'false' })
    await Promise.all([this.rows.create(3), this.secondRows.create(2)])
    await this.awaitStableRing()
    const check = { STORE_CHECK_FILE: this.checkPath }
    await Promise.all(this.nodes.map((node, i) => this.startStore(node, i === 0 ? check : {})))
    await this.awaitServing()
  }

  /** Checks each replica's own rows, in both keyspaces. */
  async checkReplicas(scope: CheckScope = 'all'): Promise<void> {
    for (const keyspace of this.keyspaces) await keyspace.checkReplicas(scope)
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
  async addAgent(name: string, flags: readonly string[] = [], seedName = 'n1'): Promise<TestNode> {
    const node = new TestNode(name, this.environment)
    this.nodesByName.set(name, node)
    const seed = this.node(seedName).gossipAddress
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
  async startStore(node: TestNode, extraVariables: NodeJS.ProcessEnv = {}): Promise<void> {
    const { accepted } = node.proxy.reports
    // A concurrent step may have failed and closed the cluster, which would leave this store running.
    this.environment.signal.throwIfAborted()
    node.startStore(extraVariables)
    await this.rows.readLocal(node, 'absent')
    await this.until(
      `the store of ${node.name} to send PUT /v1/store`,
      () => node.proxy.reports.accepted > accepted,
      { store: node },
    )
  }

  async killStore(node: TestNode): Promise<void> {
    await node.kill('store')
    await this.until(`the killed store of ${node.name} to free its port`, () =>
      isPortFree(node.storePort),
    )
  }

  /**
   * Writes rows while a store is dead, so that it misses them. The coordinator restarts too, because
   * it could remember the failed writes, and have them made up for.
   */
  async writeWithout(
    absent: TestNode,
    via: TestNode,
    rows: Iterable<readonly [string, Value]>,
  ): Promise<void> {
    await this.killStore(absent)
    for (const [key, value] of rows) await this.rows.write(via, key, value)
    await this.killStore(via)
    await Promise.all([this.startStore(absent), this.startStore(via)])
  }

  /** Runs `work` while some stores are suspended, so that they cannot be part of a quorum. */
  async whilePaused<T>(nodes: readonly TestNode[], work: () => Promise<T>): Promise<T> {
    await Promise.all(nodes.map((node) => node.pauseStore()))
    const result = await work()
    for (const node of nodes) node.resumeStore()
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
    { store, intervalMs, ...details }: WaitOptions = {},
  ): Promise<Exclude<NonNullable<T>, false>> {
    const result = await this.poll(PROGRESS_TIMEOUT_MS, probe, intervalMs)
    if (result !== undefined) return result
    const what = typeof expected === 'string' ? expected : expected()
    const problem = `waited ${PROGRESS_TIMEOUT_MS / 1000} s for ${what}`
    throw new RuleViolation(problem, { ...details, log: store?.readLogEnd('store') })
  }

  /** Like `until`, but returns undefined after the timeout. */
  async poll<T>(
    timeoutMs: number,
    probe: () => T | Promise<T>,
    intervalMs = POLL_INTERVAL_MS,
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
      await this.sleep(intervalMs)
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
      const log = node.readLogEnd(exit.kind)
      const problem = `${exit.kind} of ${node.name} ended with ${exit.reason}`
      const hasServed = exit.kind === 'store' && node.proxy.reports.accepted > 0
      const likelyCause = 'The store crashed. The end of its log should show why.'
      if (hasServed) throw new RuleViolation(`the ${problem}`, { likelyCause, log })
      throw usageError(`Cannot run the test: the ${problem}. Its last output:\n${log}`)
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
        const members = (await this.agent.ranges(MAIN_KEYSPACE)).ranges.flatMap(
          ({ replicas }) => replicas,
        )
        return (
          moves.length + intents.length === 0 && [...new Set(members)].sort().join() === expected
        )
      },
    )
  }
}

function isPresent<T>(value: T): value is Exclude<NonNullable<T>, false> {
  return value !== undefined && value !== null && value !== false
}
