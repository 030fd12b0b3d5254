/**
 * Counts the disks that hold a row at the instant of its acknowledgement. Bursts of rows with
 * different replicas run during a ring change, under lost messages, skewed clocks and faulty nodes.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import { Random } from '../../../../src/base/random.ts'
import { StopSignal } from '../../../../src/base/timers.ts'
import type { RingChange } from '../../../../src/cluster/change-request.ts'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import type { Member } from '../../../../src/ring/member.ts'
import { networkTopologyStrategy } from '../../../../src/ring/replication.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  hostIdFor,
} from '../../../cluster/fixture.ts'
import { sample } from '../../../harness/soak.ts'
import { describeResult } from './data-cluster/clients.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { nameOf } from './data-cluster/gossip.ts'
import {
  startWithRowServices,
  TOKENS_PER_NODE,
  type CountByDatacenter,
} from './data-cluster/layouts.ts'
import { listStreamingTargets, streamTo } from './data-cluster/movements.ts'

const LAYOUTS: readonly (readonly [sizes: CountByDatacenter, factors: CountByDatacenter])[] = [
  [{ dc1: 6 }, { dc1: 3 }],
  [
    { dc1: 4, dc2: 5 },
    { dc1: 3, dc2: 3 },
  ],
  [
    { dc1: 4, dc2: 4 },
    { dc1: 3, dc2: 2 },
  ],
]
const CHANGES = ['join', 'leave', 'alter'] as const
const LEVELS = ['QUORUM', 'LOCAL_QUORUM', 'EACH_QUORUM', 'ALL'] as const
const ROW_COUNT = 24
/** All nodes have a new ring record within this time. */
const RECORD_SPREAD_MS = 80
const MAX_FAULT_MS = 150
const STREAMING_LOAD_MS = 300
/** Longer than the timeout of a call, after which its replica gets a hint. */
const HINT_DELIVERY_MS = 70_000

/** A row with one writer, whose values count up. */
interface Row {
  readonly key: string
  readonly level: ConsistencyLevel
  /** The values whose writes are in flight or have failed. Any read may return these. */
  readonly uncertain: Set<number>
  isWriting: boolean
  lastSent: number
  lastAcked: number
  /** For each node, the newest acknowledged version that it was sent. */
  readonly owed: Map<string, Uint8Array>
}

function meetsLevel(
  level: ConsistencyLevel,
  replicas: readonly Member[],
  localDc: string,
  holds: (replica: Member) => boolean,
): boolean {
  const hasMajority = (all: readonly Member[]): boolean => 2 * all.filter(holds).length > all.length
  const hasMajorityIn = (dc: string): boolean =>
    hasMajority(replicas.filter((each) => each.dc === dc))
  if (level === 'LOCAL_QUORUM') return hasMajorityIn(localDc)
  if (level === 'EACH_QUORUM') return replicas.every(({ dc }) => hasMajorityIn(dc))
  return level === 'ALL' ? replicas.every(holds) : hasMajority(replicas)
}

class QuorumRun {
  readonly violations: string[] = []
  writesWhileMoving = 0
  private readonly cluster: DataCluster
  private readonly conditions: RandomConditions
  private readonly random: Random
  /** The datacenter whose ring changes, and in which LOCAL_QUORUM is used. */
  private readonly dc: string
  private readonly rows: readonly Row[]
  /** Ends the current load and faults. */
  private load = new StopSignal()

  constructor(cluster: DataCluster, conditions: RandomConditions, random: Random, dc: string) {
    this.cluster = cluster
    this.conditions = conditions
    this.random = random
    this.dc = dc
    this.rows = Array.from({ length: ROW_COUNT }, (_, i) => ({
      ...{ key: `row ${i}`, level: random.pick(LEVELS), uncertain: new Set<number>() },
      ...{ isWriting: false, lastSent: 0, lastAcked: 0, owed: new Map<string, Uint8Array>() },
    }))
  }

  async run(change: RingChange): Promise<void> {
    const { cluster } = this
    const isStaying = (name: string) => change.kind !== 'leave' || change.hostId !== hostIdFor(name)
    const coordinators = cluster.names.filter(isStaying)
    this.startLoad(coordinators)
    await cluster.advance(200)
    await this.spreadRecord([change])
    // After a fault, streaming backs off for seconds. Requests in that time would show nothing new.
    const cancelPause = cluster.time.after(STREAMING_LOAD_MS, () => this.load.stop())
    if (!(await streamTo(cluster, listStreamingTargets(cluster))))
      this.violations.push('streaming does not end')
    cancelPause()
    this.startLoad(coordinators)
    while (cluster.ring.record.moves.length > 0) await this.spreadRecord([])
    this.load.stop()
    await cluster.advance(MAX_FAULT_MS)
    // In an agent, gossip does this when a replica is up again.
    for (const name of cluster.names) cluster.getNode(name).services.hintReplayer.retryNow()
    await cluster.advance(HINT_DELIVERY_MS)
    for (const { key, owed } of this.rows)
      for (const { id } of this.listReplicaSets(key, cluster.ring.record.epoch).flat()) {
        const version = owed.get(id)
        if (version !== undefined && !this.holds(id, key, version) && !this.isMarkedForRepair(id))
          this.violations.push(`no hint has brought ${key} to ${nameOf(id)}`)
      }
  }

  /** Plans the next ring record, and gives it to each node at another time. */
  private async spreadRecord(changes: readonly RingChange[]): Promise<void> {
    const { cluster, random } = this
    const acks = changes.length === 0 ? createAllAcks(cluster.ring) : undefined
    const records = [...cluster.records, applyChanges(cluster.ring, changes, acks)]
    cluster.records = records
    for (const node of cluster.startNewMembers()) await node.startRowServices()
    for (const node of cluster.names.map((name) => cluster.getNode(name)))
      cluster.time.after(random.between(0, RECORD_SPREAD_MS), () => {
        node.membership.records = records
        node.kv.tick()
      })
    await cluster.advance(2 * RECORD_SPREAD_MS)
  }

  private startLoad(coordinators: readonly string[]): void {
    this.load.stop()
    this.load = new StopSignal()
    this.sendBursts(coordinators, this.load)
    this.injectFaults(this.load)
  }

  private sendBursts(coordinators: readonly string[], stop: StopSignal): void {
    const { cluster, random } = this
    if (stop.isStopped) return
    const via = random.pick(coordinators)
    const isLocal = cluster.getNode(via).dc === this.dc
    const isWrite = random.int(3) > 0
    for (const row of random.sample(this.rows, ROW_COUNT / 2))
      if (isLocal || row.level !== 'LOCAL_QUORUM')
        void (isWrite ? this.write(row, via) : this.read(row, via))
    cluster.time.after(random.between(0, 60), () => this.sendBursts(coordinators, stop))
  }

  /** One node at a time is slow, full, down or without some of its rows. */
  private injectFaults(stop: StopSignal): void {
    const { cluster, random, conditions } = this
    if (stop.isStopped) return
    const name = random.pick(cluster.names)
    const disk = assertDefined(conditions.disks.get(name), 'a disk')
    const setFault = random.pick<(isOn: boolean) => unknown>([
      (isOn) => (cluster.network.getExtraDelay = (from) => (isOn && from === name ? 120 : 0)),
      (isOn) => (disk.diskFullFaults = Number(isOn)),
      (isOn) => (isOn ? cluster.markDown(name) : cluster.gossip.down.clear()),
      (isOn) => (cluster.getNode(name).view.hasLostRows = isOn),
    ])
    setFault(true)
    cluster.time.after(random.between(0, MAX_FAULT_MS), () => {
      setFault(false)
      this.injectFaults(stop)
    })
  }

  private async write(row: Row, via: string): Promise<void> {
    const { key, level } = row
    if (row.isWriting) return
    const value = ++row.lastSent
    row.isWriting = true
    row.uncertain.add(value)
    // Long values are read by digest.
    const text = String(value).padEnd(this.random.pick([4, 200]))
    const result = await this.cluster.clients.start({ key, level, via, value: text })
    row.isWriting = false
    if (result.kind !== 'ended' || result.outcome.kind !== 'written') return
    const { version, epoch } = result.outcome
    row.uncertain.delete(value)
    row.lastAcked = value
    const sets = this.listReplicaSets(key, epoch)
    if (sets.length > 1) this.writesWhileMoving++
    for (const { id } of sets.flat()) row.owed.set(id, version)
    if (
      !sets.every((set) =>
        meetsLevel(level, set, this.dc, ({ id }) => this.holds(id, key, version)),
      )
    )
      this.violations.push(`${key} is acknowledged at ${level} on too few disks`)
  }

  private async read({ key, level, lastAcked, uncertain }: Row, via: string): Promise<void> {
    const allowed = new Set(uncertain)
    const result = await this.cluster.clients.start({ key, level, via })
    if (result.kind !== 'ended' || result.outcome.kind !== 'row') return
    const value = Number(describeResult(result))
    if (value < lastAcked && !allowed.has(value))
      this.violations.push(`${key} reads ${value} at ${level} after ${lastAcked}`)
  }

  private listReplicaSets(key: string, epoch: number): (readonly Member[])[] {
    const { cluster } = this
    const { record } = assertDefined(
      cluster.records.find((each) => each.record.epoch === epoch),
      'a record',
    )
    const location = assertDefined(decodeRowLocation(cluster.getStorageKey(key)), 'a row key')
    return assertDefined(getReplicaPlan(record, location), 'replicas').writes.map(
      ({ members }) => members,
    )
  }

  /** A coordinator with a full disk cannot store hints, and records only that the replica lags. */
  private isMarkedForRepair(hostId: string): boolean {
    const { cluster } = this
    return cluster.names.some(
      (name) => cluster.getNode(name).hints.getPending(hostId).lastUnhintedMissAt > 0,
    )
  }

  private holds(hostId: string, key: string, version: Uint8Array): boolean {
    const stored = this.conditions.disks.get(nameOf(hostId))?.get(this.cluster.getStorageKey(key))
    return compareBytes(stored ?? new Uint8Array(), version) >= 0
  }
}

function createChange(
  kind: (typeof CHANGES)[number],
  { ring: { record } }: DataCluster,
  dc: string,
  factors: CountByDatacenter,
): RingChange {
  if (kind === 'join')
    return { kind, who: createJoiningNode(`n20@${dc}/rack1`, TOKENS_PER_NODE, record.features) }
  const { hostId } = assertDefined(
    record.members.find((each) => each.dc === dc),
    'a member',
  )
  if (kind === 'leave') return { kind, hostId, force: false }
  return { kind, name: 'shop', replication: networkTopologyStrategy({ ...factors, [dc]: 4 }) }
}

const RUNS = LAYOUTS.flatMap(([sizes, factors]) =>
  CHANGES.map((kind) => ({ sizes, factors, kind })),
)

test.each(RUNS)(
  'a write is on enough disks when it is acknowledged, and reaches the rest or marks them ($kind in $sizes)',
  async (setup) => {
    const { sizes, factors, kind } = setup
    let writesWhileMoving = 0
    for (let i = 0; i < sample(50, 1); i++) {
      const seed = RUNS.length * i + RUNS.indexOf(setup)
      const random = Random.from(seed).fork('quorums')
      const loss = random.pick([NO_LOSS, { lossOneIn: 100 }, { lossOneIn: 20 }])
      const conditions = new RandomConditions(seed, { ...loss, maxClockSkew: 5000 })
      const cluster = await startWithRowServices(sizes, factors, {}, conditions)
      const dc = random.pick(Object.keys(sizes))
      const run = new QuorumRun(cluster, conditions, random, dc)
      await run.run(createChange(kind, cluster, dc, factors))
      expect({ seed, violations: run.violations }).toEqual({ seed, violations: [] })
      writesWhileMoving += run.writesWhileMoving
    }
    expect(writesWhileMoving).toBeGreaterThan(0)
  },
)
