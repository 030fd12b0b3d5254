/**
 * Checks invariants I2 and I3 for all requests that could succeed now, not only for those that
 * clients make:
 *
 * 1. No quorum read under any agreed record may miss a write that a majority acknowledged.
 * 2. If requests under two placements can still succeed, writes under one must reach the replicas
 *   read under the other.
 * 3. Once a movement has passed a barrier, no request from before the stage that waited for it may
 *   succeed.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import {
  getReplicaPlan,
  hasSameReplicas,
  isSameReplicaPlan,
  type ReplicaSet,
  type ReplicaPlan,
  type RowLocation,
} from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { majority } from './quorums.ts'
import { KEYSPACE } from '../keyspace.ts'

/** A range of epochs in which a key had the same placement. */
interface PlacementPeriod {
  readonly since: number
  until: number
  readonly replicaPlan: ReplicaPlan
  /** Whether a cancelled movement was rolling back. */
  readonly isRollingBack: boolean
  readonly followsBarrier: boolean
}

interface OverlapViolation {
  readonly check: 'overlap' | 'adjacency'
  readonly what: string
}

/** Queries the current state of the replicas. */
export interface ReplicaStates {
  /**
   * Whether a replica would serve a request of this epoch.
   * @param key always the same array for the same key
   */
  serves(hostId: HostId, epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean
  /** Whether a replica has this version or a newer one, or has purged its tombstone. */
  hasSeenVersion(hostId: HostId, key: Uint8Array, version: Uint8Array): boolean
}

interface KeyPlacements {
  readonly key: Uint8Array
  readonly location: RowLocation
  /** Oldest first; bounded by the records of the run. */
  readonly periods: PlacementPeriod[]
  /** The number of ring records already processed. */
  recordsSeen: number
}

export class QuorumOverlapCheck {
  /** Bounded by the run. */
  private readonly records: readonly RingRecord[]
  private readonly replicas: ReplicaStates
  /** By the label of the keyspace and the name of the key; bounded by the run. */
  private readonly placements = new Map<string, KeyPlacements>()
  /** The number of records that precede the current cluster, if it comes from a recovery. */
  private abandonedRecords = 0

  /** @param records all agreed records, oldest first; the array grows during the run */
  constructor(records: readonly RingRecord[], replicas: ReplicaStates) {
    this.records = records
    this.replicas = replicas
  }

  /** Starts again at the first record of a recovery. Its nodes serve no request of the old ring. */
  restartAt({ epoch }: RingRecord): void {
    this.abandonedRecords = epoch - 1
    this.placements.clear()
  }

  /**
   * The violations for a key.
   * @param quorumVersion the newest version that a majority has acknowledged
   */
  findViolations(name: string, quorumVersion: Uint8Array | undefined): OverlapViolation[] {
    const { replicas } = this
    const record = this.records.at(-1)
    const keyspace = record?.keyspaces.find((each) => each.name === KEYSPACE)
    if (record === undefined || keyspace === undefined) return []
    const newest = record.epoch
    const { key, periods } = this.updatePlacements(getKeyspaceLabel(keyspace), name)
    const last = (period: PlacementPeriod): number => Math.min(period.until - 1, newest)
    const readable = periods.filter((period) =>
      hasServingQuorum('read', period.replicaPlan.reads, last(period), key, replicas),
    )
    const writable = periods.filter((period) =>
      period.replicaPlan.writes.every((replicaSet) =>
        hasServingQuorum('write', replicaSet, last(period), key, replicas),
      ),
    )
    const lost = readable.filter((period) => {
      if (quorumVersion === undefined) return false
      return canQuorumMissVersion(
        period.replicaPlan.reads,
        last(period),
        key,
        quorumVersion,
        replicas,
      )
    })
    const missed = lost.map(({ since }): OverlapViolation => {
      const what = `a quorum read of epoch ${since} can miss an acknowledged write`
      return { check: 'overlap', what }
    })
    const disjoint = [
      ...findDisjointPlacements(readable, writable),
      ...findPlacementsPastBarrier(periods, [...readable, ...writable]),
    ]
    return [...missed, ...disjoint.map((what): OverlapViolation => ({ check: 'adjacency', what }))]
  }

  private updatePlacements(label: string, name: string): KeyPlacements {
    const placements = getOrCompute(this.placements, `${label} ${name}`, () =>
      createKeyPlacements(label, name),
    )
    const { location, periods } = placements
    for (const record of this.records.slice(
      Math.max(placements.recordsSeen, this.abandonedRecords),
    )) {
      const replicaPlan = getReplicaPlan(record, location)
      const last = periods.at(-1)
      if (replicaPlan === undefined || isSameReplicaPlan(last?.replicaPlan, replicaPlan)) continue
      if (last !== undefined) last.until = record.epoch
      periods.push(createNextPeriod(last, replicaPlan, record.epoch))
    }
    placements.recordsSeen = this.records.length
    return placements
  }
}

function createKeyPlacements(label: string, name: string): KeyPlacements {
  const key = encodeRowKey(label, encodeUtf8(name))
  return {
    key,
    location: assertDefined(decodeRowLocation(key), 'the place of a key'),
    periods: [],
    recordsSeen: 0,
  }
}

/**
 * Describes pairs of a readable and a writable placement in which the reads would not see the
 * writes.
 */
function findDisjointPlacements(
  readable: readonly PlacementPeriod[],
  writable: readonly PlacementPeriod[],
): string[] {
  return readable.flatMap((reading) =>
    writable
      .filter(
        ({ replicaPlan }) =>
          !replicaPlan.writes.some((replicaSet) =>
            hasSameReplicas(replicaSet, reading.replicaPlan.reads),
          ),
      )
      .map(({ since }) => `epoch ${since} can write what epoch ${reading.since} cannot read`),
  )
}

/**
 * Describes placements that are still usable although a barrier should have ended them. A barrier
 * waits until a majority has the record of the preceding stage, so no request from before that
 * stage may succeed.
 */
function findPlacementsPastBarrier(
  periods: readonly PlacementPeriod[],
  usable: readonly PlacementPeriod[],
): string[] {
  const last = periods.findLastIndex(({ followsBarrier }) => followsBarrier)
  const barrier = periods[last]
  if (barrier === undefined) return []
  const ended = new Set(periods.slice(0, last - 1))
  return [...new Set(usable)]
    .filter((period) => ended.has(period))
    .map(({ since }) => `epoch ${since} outlives the barrier before epoch ${barrier.since}`)
}

function createNextPeriod(
  before: PlacementPeriod | undefined,
  replicaPlan: ReplicaPlan,
  since: number,
): PlacementPeriod {
  const until = Infinity
  const moved = before !== undefined && before.replicaPlan.writes.length > 1
  if (!moved) return { since, until, replicaPlan, isRollingBack: false, followsBarrier: false }
  const readNew = readsFromNewReplicas(before.replicaPlan)
  const hasSameWriteSets = before.replicaPlan.writes.every((replicaSet, i) =>
    hasSameReplicas(replicaSet, replicaPlan.writes[i]),
  )
  const isRollingBack =
    hasSameWriteSets &&
    readNew &&
    replicaPlan.writes.length > 1 &&
    !readsFromNewReplicas(replicaPlan)
  const followsBarrier =
    hasSameWriteSets && replicaPlan.writes.length > 1 ? !readNew : readNew || before.isRollingBack
  return { since, until, replicaPlan, isRollingBack, followsBarrier }
}

function readsFromNewReplicas({ reads, writes }: ReplicaPlan): boolean {
  return writes.length > 1 && hasSameReplicas(reads, writes[1])
}

/** Whether a majority of the replicas would serve a request of an epoch. */
function hasServingQuorum(
  kind: 'read' | 'write',
  replicaSet: ReplicaSet,
  epoch: number,
  key: Uint8Array,
  replicas: ReplicaStates,
): boolean {
  const ready = countReplicas(replicaSet, (id) => replicas.serves(id, epoch, kind, key))
  return ready >= majority(replicaSet.members.length)
}

/**
 * Whether a majority of replicas would serve a read of this epoch while all of them lack the given
 * version.
 */
function canQuorumMissVersion(
  replicaSet: ReplicaSet,
  epoch: number,
  key: Uint8Array,
  quorumVersion: Uint8Array,
  replicas: ReplicaStates,
): boolean {
  const outdated = countReplicas(
    replicaSet,
    (id) =>
      !replicas.hasSeenVersion(id, key, quorumVersion) && replicas.serves(id, epoch, 'read', key),
  )
  return outdated >= majority(replicaSet.members.length)
}

function countReplicas({ members }: ReplicaSet, predicate: (id: HostId) => boolean): number {
  return members.reduce((sum, { id }) => sum + (predicate(id) ? 1 : 0), 0)
}
