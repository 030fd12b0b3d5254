/** Concurrent reads, writes and deletes, whose history must be linearizable for each key. */
import {
  findLinearizabilityViolation,
  type RegisterOperation,
} from '../../../../../simulations/checkers/linearizability.ts'
import { Random } from '../../../../base/random.ts'
import { RuleViolation } from './violation.ts'
import { type TestCluster } from './test-cluster.ts'
import type { TestNode } from './test-node.ts'

const CLIENT_COUNT = 3
const KEYS_PER_CLIENT = 4
const PAUSE_MS = 40
const REQUEST_TIMEOUT_MS = 10_000
/** This many operations succeed before the ring change continues, and again after it. */
const MIN_OPERATIONS = 40

/**
 * Runs a ring change under load, and then checks the clients' history.
 * @param name distinguishes the keys from those of other workloads
 * @param sharesKeys lets all clients write each key. Otherwise it has one writer, so a store that
 *   orders writes by its clock passes
 */
export async function runUnderLoad(
  cluster: TestCluster,
  name: string,
  change: () => Promise<void>,
  { sharesKeys = false } = {},
): Promise<void> {
  const workload = new Workload(cluster, name)
  const clients = Promise.allSettled(
    Array.from({ length: CLIENT_COUNT }, (_, client) => workload.runClient(client, sharesKeys)),
  )
  try {
    await workload.awaitProgress()
    await change()
    await workload.awaitProgress()
  } finally {
    workload.stop()
  }
  for (const result of await clients) if (result.status === 'rejected') throw result.reason
  await workload.check()
}

class Workload {
  private readonly cluster: TestCluster
  private readonly name: string
  private readonly histories = new Map<string, RegisterOperation[]>()
  private readonly random = Random.from(1)
  private successCount = 0
  private isStopped = false

  constructor(cluster: TestCluster, name: string) {
    this.cluster = cluster
    this.name = name
  }

  async runClient(client: number, sharesKeys: boolean): Promise<void> {
    for (let step = 0; !this.isStopped; step++) {
      const via = this.random.pick(this.cluster.nodes.filter((node) => node.isStoreRunning))
      const isWrite = step % 2 === 0
      const writer = isWrite && !sharesKeys ? client : this.random.int(CLIENT_COUNT)
      const key = `${this.name}-${writer}-${this.random.int(KEYS_PER_CLIENT)}`
      if (isWrite) await this.write(via, key, step % 10 === 8 ? null : `value-${client}-${step}`)
      else await this.read(via, key)
      await this.cluster.sleep(PAUSE_MS)
    }
  }

  async awaitProgress(): Promise<void> {
    const goal = this.successCount + MIN_OPERATIONS
    await this.cluster.until(
      `${MIN_OPERATIONS} reads and writes to succeed`,
      () => this.successCount >= goal,
    )
  }

  stop(): void {
    this.isStopped = true
  }

  async check(): Promise<void> {
    for (const [key, history] of this.histories) {
      const start = performance.now()
      const value = await this.cluster.rows.read(this.random.pick(this.cluster.nodes), key)
      history.push({ kind: 'read', value, start, end: performance.now() })
      const violation = findLinearizabilityViolation(history)
      if (violation !== undefined)
        throw new RuleViolation(`a read was stale, or a write was lost: ${violation}`, { key })
    }
  }

  private async write(via: TestNode, key: string, value: string | null): Promise<void> {
    const start = performance.now()
    const isAcknowledged = await via.tryWrite(
      this.cluster.rows.name,
      key,
      value,
      REQUEST_TIMEOUT_MS,
    )
    this.record(key, {
      kind: 'write',
      value,
      start,
      end: isAcknowledged ? performance.now() : Infinity,
    })
  }

  private async read(via: TestNode, key: string): Promise<void> {
    const start = performance.now()
    const value = await via.tryRead(this.cluster.rows.name, 'rows', key, REQUEST_TIMEOUT_MS)
    if (value !== undefined)
      this.record(key, { kind: 'read', value, start, end: performance.now() })
  }

  private record(key: string, operation: RegisterOperation): void {
    this.histories.set(key, [...(this.histories.get(key) ?? []), operation])
    if (operation.end !== Infinity) this.successCount++
  }
}
