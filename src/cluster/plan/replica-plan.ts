/**
 * Finds the replicas of a key under a ring record. While its range moves, a key is written to both
 * the old and the new replicas, as with Cassandra's pending ranges. It is read from the old
 * replicas until the movement reaches the stage `read-new`, and then from the new ones.
 */
import { getOrCompute } from '../../base/collections/cache.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Member } from '../../ring/member.ts'
import { getPlacement, type Placement } from '../../ring/placement.ts'
import type { Replication } from '../../ring/replication.ts'
import type { Ring } from '../../ring/ring.ts'
import type { Token } from '../../ring/token.ts'
import { getMovePlacements, changesQuorumGroups } from './affected-ranges.ts'
import { getTokenRing } from './layout.ts'
import { findKeyspaceByLabel, type Move, type RingRecord } from '../record/record.ts'

/** A set of replicas, with the replication that selected them. */
export interface ReplicaSet {
  readonly members: readonly Member[]
  readonly replication: Replication
}

/** The replicas that a row is written to and read from. */
export interface ReplicaPlan {
  /**
   * One replica set, or the old and the new one during a movement. A write must reach its
   * consistency level in each.
   */
  readonly writes: readonly ReplicaSet[]
  /** The set among `writes` that is read from. */
  readonly reads: ReplicaSet
}

/** A row's keyspace and its position on the ring. */
export interface RowLocation {
  /** The label of the keyspace in the record. */
  readonly keyspace: string
  readonly token: Token
}

// ANCHOR: places
/** Returns the replicas of a row, or undefined if the record has no such keyspace. */
export function getReplicaPlan(
  record: RingRecord,
  { keyspace, token }: RowLocation,
): ReplicaPlan | undefined {
  const placed = getKeyspacePlacements(record, keyspace)
  if (placed === undefined) return undefined
  const oldReplicas = getReplicaSet(placed.current, token)
  for (const { move, after } of placed.moving) {
    const newReplicas = getReplicaSet(after, token)
    if (hasSameReplicas(oldReplicas, newReplicas) && !changesQuorumGroups(placed.current, after))
      continue
    return {
      writes: [oldReplicas, newReplicas],
      reads: move.stage === 'read-new' ? newReplicas : oldReplicas,
    }
  }
  return { writes: [oldReplicas], reads: oldReplicas }
}
// ANCHOR_END: places

/**
 * Returns a keyspace's current ring, followed by the ring that each movement in progress leads to.
 */
export function getKeyspaceRings(record: RingRecord, label: string): readonly Ring[] {
  const placed = getKeyspacePlacements(record, label)
  return placed === undefined
    ? []
    : [placed.current.ring, ...placed.moving.map(({ after }) => after.ring)]
}

/** Whether two plans have the same write and read replicas, ignoring their order within a set. */
export function isSameReplicaPlan(a: ReplicaPlan | undefined, b: ReplicaPlan | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (
    a.writes.length === b.writes.length &&
    a.writes.every((replicaSet, i) => hasSameReplicas(replicaSet, b.writes[i])) &&
    hasSameReplicas(a.reads, b.reads)
  )
}

/** Whether a node is among the replicas. */
export function includesReplica({ members }: ReplicaSet, hostId: HostId): boolean {
  return members.some(({ id }) => id === hostId)
}

interface KeyspacePlacements {
  readonly current: Placement
  /** The placement after each movement in progress, in record order. */
  readonly moving: readonly { readonly move: Move; readonly after: Placement }[]
}

/**
 * Keyed by record and keyspace label. Placements are needed for every request and are slow to
 * compute.
 */
const placementCache = new WeakMap<RingRecord, Map<string, KeyspacePlacements>>()

function getKeyspacePlacements(record: RingRecord, label: string): KeyspacePlacements | undefined {
  const byLabel = getOrCompute(placementCache, record, () => new Map())
  const cached = byLabel.get(label)
  if (cached !== undefined) return cached
  const keyspace = findKeyspaceByLabel(record, label)
  if (keyspace === undefined) return undefined
  const moving = record.moves.map((move) => {
    const [, after] = getMovePlacements(record, move, keyspace)
    return { move, after }
  })
  const computed = { current: getPlacement(getTokenRing(record), keyspace.replication), moving }
  byLabel.set(label, computed)
  return computed
}

function getReplicaSet(placement: Placement, token: Token): ReplicaSet {
  return { members: placement.replicasOf(token), replication: placement.replication }
}

/** Whether two sets have the same replicas, in any order. */
export function hasSameReplicas(a: ReplicaSet, b: ReplicaSet | undefined): boolean {
  if (b?.members.length !== a.members.length) return false
  return a.members.every(({ id }) => includesReplica(b, id))
}
