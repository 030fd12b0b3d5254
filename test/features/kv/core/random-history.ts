/** Runs random clients and faults on a `DataCluster`, and judges what the clients saw. */
import { findLinearizabilityViolation } from '../../../../simulations/checkers/linearizability.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import { MIN_DIGESTED_VERSION_BYTES } from '../../../../src/features/kv/core/requests/digest-reads.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import type { ClientOperation } from './data-cluster/clients.ts'
import { RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'
import type { DataNode } from './data-cluster/data-node.ts'
import { START_TIME } from './data-cluster/gossip.ts'

const OPERATIONS = 60
const FAULT_KINDS = ['restart', 'down', 'relay', 'slow', 'clock', 'barrier'] as const
type FaultKind = (typeof FAULT_KINDS)[number]

/** Returns a violation in the history of any row, by value and real time. */
export function findViolation(history: readonly ClientOperation[]): string | undefined {
  for (const key of listKeys(history)) {
    const register = history
      .filter((operation) => operation.key === key && mayHaveTakenEffect(operation))
      .map(({ value, valueRead = null, startedAt: start, completedAt: end = Infinity }) =>
        value === undefined
          ? ({ kind: 'read', value: valueRead, start, end } as const)
          : ({ kind: 'write', value, start, end } as const),
      )
    const violation = findLinearizabilityViolation(register)
    if (violation !== undefined) return `${key}: ${violation}`
  }
  return undefined
}

function listKeys(history: readonly ClientOperation[]): ReadonlySet<string> {
  return new Set(history.map(({ key }) => key))
}

/** `unavailable` guarantees that nothing was written. */
function mayHaveTakenEffect({ value, completedAt, outcome }: ClientOperation): boolean {
  if (value === undefined) return completedAt !== undefined
  return outcome?.kind !== 'failed' || outcome.trouble !== 'unavailable'
}

/** As in swarm testing, each seed enables only some kinds of fault. */
export async function runRandomHistory(seed: number, ring: EncodedRecord): Promise<DataCluster> {
  const random = Random.from(seed).fork('clients')
  const conditions = new RandomConditions(seed, {
    maxClockSkew: random.pick([1, 40, 5000]),
    lossOneIn: random.pick([12, 1000, 1000]),
    maxEngineDelay: random.pick([0.5, 10, 30]),
    lookupsPerEviction: random.pick([3, 8, 1000]),
  })
  const cluster = new DataCluster(ring, conditions)
  const faults = new RandomFaults(cluster, random.fork('faults'))
  // The first operations on a row find it in no cache.
  const operationsPerKey = random.pick([8, 8, 40])
  const maxPause = random.pick([2, 8])
  for (let i = 0; i < OPERATIONS; i++) {
    const key = `k${Math.floor((i + random.int(operationsPerKey / 2)) / operationsPerKey)}`
    const text = `v${i}`.padEnd(random.pick([0, MIN_DIGESTED_VERSION_BYTES]), '.')
    const value = random.int(8) === 0 ? null : text
    const isBulk = random.int(4) === 0
    cluster.clients.submit(random.int(3) === 0 ? { key, value, isBulk } : { key })
    const failed = cluster.clients.operations.find(({ outcome, stamp }) => {
      return outcome?.kind === 'failed' && stamp !== undefined
    })
    if (failed !== undefined && random.int(4) === 0) cluster.clients.retry(failed)
    faults.injectSometimes()
    await cluster.advance(random.between(0, maxPause))
  }
  await cluster.clients.runUntilIdle()
  for (const key of listKeys(cluster.clients.operations)) cluster.clients.submit({ key })
  await cluster.clients.runUntilIdle()
  return cluster
}

/**
 * Sends bursts through one coordinator at a time, so that rows with different replicas share their
 * messages. A join begins during one of them.
 */
export async function runBurstHistory(
  seed: number,
  stable: EncodedRecord,
  joining: EncodedRecord,
): Promise<ClientOperation[]> {
  const random = Random.from(seed).fork('clients')
  const lossOneIn = random.pick([12, 1000])
  const cluster = new DataCluster(
    joining,
    new RandomConditions(seed, { maxClockSkew: 5000, lossOneIn }),
  )
  cluster.setRecords(stable)
  cluster.time.after(random.between(0, 150), () => cluster.setRecords(joining))
  const faults = new RandomFaults(cluster, random.fork('faults'))
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`)
  for (let burst = 0; burst < 10; burst++) {
    const via = random.pick(cluster.names)
    const isWrite = random.int(2) === 0
    for (const key of random.sample(keys, 8))
      cluster.clients.submit({ key, via, value: isWrite ? `${key} v${burst}` : undefined })
    faults.injectSometimes()
    await cluster.advance(random.between(0, 40))
  }
  await cluster.clients.runUntilIdle()
  return cluster.clients.operations
}

/** Performs the first step of a repair round on one replica. */
export function raiseWriteBarrier({ store }: DataNode, upTo: Millis): void {
  void store.updateWatermarks([ALL_ROWS], raiseWatermarksTo({ writeBarrier: Math.round(upTo) }))
}

class RandomFaults {
  private readonly cluster: DataCluster
  private readonly random: Random
  private readonly kinds: readonly FaultKind[]
  /** The active faults of links and nodes, such as `down n1 n2`. */
  private readonly active = new Set<string>()

  constructor(cluster: DataCluster, random: Random) {
    this.cluster = cluster
    this.random = random
    this.kinds = FAULT_KINDS.filter((kind) => random.int(3) < (kind === 'restart' ? 1 : 2))
    const { active } = this
    cluster.gossip.isDown = (observer, name) => active.has(`down ${observer} ${name}`)
    cluster.gossip.usesRelays = (from, to) => active.has(`relay ${from} ${to}`)
    cluster.network.getDelay = (from) =>
      cluster.conditions.getDelay() + (active.has(`slow ${from}`) ? 30 : 0)
  }

  injectSometimes(): void {
    const { random, kinds } = this
    if (kinds.length > 0 && random.int(2) === 0) this.inject(random.pick(kinds))
  }

  private inject(kind: FaultKind): void {
    const { cluster, random } = this
    const [name = '', other = ''] = random.sample(cluster.names, 2)
    const clockOffset = cluster.gossip.clockOffsets.get(name) ?? 0
    switch (kind) {
      case 'restart':
        if (random.int(4) === 0) this.restart(random.int(2) === 0)
        return
      case 'down':
      case 'relay':
        return this.activate(`${kind} ${name} ${other}`, random.between(0, 100))
      case 'slow':
        return this.activate(`slow ${name}`, random.between(0, 50))
      case 'clock':
        return void cluster.gossip.clockOffsets.set(name, clockOffset + random.between(-2000, 5000))
      case 'barrier': {
        // A repair round whose leader has a fast clock reaches the replicas one by one.
        const upTo = START_TIME + cluster.time.now + clockOffset
        for (const each of cluster.names)
          cluster.time.after(random.between(0, 10), () =>
            raiseWriteBarrier(cluster.getNode(each), upTo),
          )
      }
    }
  }

  private restart(restartsAll: boolean): void {
    const { names, conditions } = this.cluster
    for (const name of restartsAll ? names : [conditions.pickNode(names)])
      this.cluster.restart(name)
  }

  private activate(fault: string, duration: Millis): void {
    this.active.add(fault)
    this.cluster.tick()
    this.cluster.time.after(duration, () => this.active.delete(fault))
  }
}
