/**
 * Cassandra's consistency levels: how many replicas must respond to an operation, which ones count,
 * and a tally of the responses. Levels are based on a row's actual replicas, which in a small
 * cluster are fewer than the replication factor. Two majorities of a set always intersect, so a
 * QUORUM read sees every QUORUM write. The barriers of range movements wait for majorities for the
 * same reason.
 */
import type { HostId } from '../../../../gossip/identity.ts'
import type { Member } from '../../../../ring/member.ts'
import { getEffectiveLocation } from '../../../../ring/placement.ts'
import type { ReplicaSet } from '../../../../cluster/plan/replica-plan.ts'
import { majority } from '../../../../cluster/record/record.ts'
import type { ConsistencyLevel } from '../../../../base/settings/consistency-level.ts'

/**
 * Requires `count` acknowledgements from the replicas in `from`. It cannot be met if `count`
 * exceeds their number.
 */
export interface AckRequirement {
  readonly count: number
  readonly from: readonly HostId[]
}

/**
 * Returns how many acknowledgements a consistency level needs, and from which replicas.
 * @param dc the coordinator's datacenter
 */
export function getAckRequirements(
  level: ConsistencyLevel,
  replicaSet: ReplicaSet,
  dc: string,
): AckRequirement[] {
  const all = toHostIds(replicaSet.members)
  switch (level) {
    case 'ONE':
      return [{ count: 1, from: all }]
    case 'LOCAL_ONE':
      // Also with SimpleStrategy: no response from another datacenter counts.
      return [{ count: 1, from: toHostIds(replicaSet.members.filter((each) => each.dc === dc)) }]
    case 'TWO':
      return [{ count: 2, from: all }]
    case 'ALL':
      return [{ count: Math.max(1, all.length), from: all }]
    case 'QUORUM':
      return [requireMajority(all)]
    case 'LOCAL_QUORUM':
      // SimpleStrategy ignores datacenters, so all replicas count as local, as in Cassandra.
      return [
        requireMajority(
          replicaSet.replication.kind === 'simple' ? all : getReplicasInDc(replicaSet, dc),
        ),
      ]
    case 'EACH_QUORUM':
      return listDatacenters(replicaSet).map((datacenter) =>
        requireMajority(getReplicasInDc(replicaSet, datacenter)),
      )
  }
}

/**
 * Also requires a majority of all replicas, unless a requirement in `requirements` already ranges
 * over all of them.
 */
export function addGlobalQuorum(
  requirements: AckRequirement[],
  { members }: ReplicaSet,
): AckRequirement[] {
  const isGlobal = requirements.some(({ from }) => from.length === members.length)
  return isGlobal ? requirements : [...requirements, requireMajority(toHostIds(members))]
}

/** Whether a replica's response counts towards any of the requirements. */
export function isCounted(requirements: readonly AckRequirement[], hostId: HostId): boolean {
  for (const { from } of requirements) if (from.includes(hostId)) return true
  return false
}

/**
 * For a read during a range movement: how many replicas of the set that is not being read must hold
 * the returned version, since a later read may use only that set. ONE and LOCAL_ONE guarantee
 * nothing to later reads. For ALL a majority suffices, so that a node that has only just begun
 * streaming does not block reads. Requirements are capped at the size of their set: if it is too
 * small for the level, no later read at that level can succeed there either.
 */
export function getPendingSetRequirements(
  level: ConsistencyLevel,
  replicaSet: ReplicaSet,
  dc: string,
): AckRequirement[] {
  if (level === 'ONE' || level === 'LOCAL_ONE') return []
  return getAckRequirements(level === 'ALL' ? 'QUORUM' : level, replicaSet, dc)
    .map(({ count, from }) => ({ count: Math.min(count, from.length), from }))
    .filter(({ count }) => count > 0)
}

/**
 * How many other replicas must return a row so that a replica that lost it regains every write
 * acknowledged by a majority. The lost replica may have been part of that majority, so n - majority
 * + 1 of the others are needed. This applies among all replicas, for QUORUM, and among those in the
 * replica's datacenter, for LOCAL_QUORUM.
 *
 * @param self the replica that lost the row
 * @param dc that replica's datacenter; undefined to disregard writes at LOCAL_QUORUM
 */
export function getRowRecoveryRequirements(
  replicaSet: ReplicaSet,
  self: HostId,
  dc: string | undefined,
): AckRequirement[] {
  const sets =
    replicaSet.replication.kind === 'simple' || dc === undefined
      ? []
      : [getReplicasInDc(replicaSet, dc)]
  return [toHostIds(replicaSet.members), ...sets]
    .filter((set) => set.length > 0)
    .map((set) => ({
      count: set.length - majority(set.length) + 1,
      from: set.filter((hostId) => hostId !== self),
    }))
}

function requireMajority(from: readonly HostId[]): AckRequirement {
  return { count: majority(from.length), from }
}

function listDatacenters({ members, replication }: ReplicaSet): string[] {
  const datacenters = new Set(members.map((member) => getEffectiveLocation(member, replication).dc))
  // Without replicas, produce an unsatisfiable requirement, because an empty list would count as
  // met.
  return datacenters.size === 0 ? [''] : [...datacenters].sort()
}

function getReplicasInDc({ members, replication }: ReplicaSet, dc: string): HostId[] {
  return toHostIds(members.filter((member) => getEffectiveLocation(member, replication).dc === dc))
}

function toHostIds(members: readonly Member[]): HostId[] {
  return members.map(({ id }) => id)
}

/** A requirement that was not met when the operation failed. */
export interface AckShortfall {
  readonly needed: number
  readonly got: number
  /** Replicas of the set that did not accept. */
  readonly missing: readonly HostId[]
  /** The subset of `missing` that rejected the request or is down. The rest have not responded. */
  readonly refused: readonly HostId[]
}

/** Counts replica responses against the requirements of a consistency level. */
export class AckTally {
  /** Bounded by the old and new replicas of one key. */
  private readonly requirements: readonly AckRequirement[]
  /** Bounded by the replicas of one key, which are so few that an array is faster than a set. */
  private readonly accepted: HostId[] = []
  /** Replicas that rejected the request or are down; bounded by the replicas of one key. */
  private readonly failed: HostId[] = []

  constructor(requirements: readonly AckRequirement[]) {
    this.requirements = requirements
  }

  accept(hostId: HostId): void {
    if (!this.accepted.includes(hostId)) this.accepted.push(hostId)
    if (this.failed.includes(hostId)) this.failed.splice(this.failed.indexOf(hostId), 1)
  }

  /**
   * Records that a replica rejected the request or cannot respond. An earlier or later acceptance
   * takes precedence.
   */
  reject(hostId: HostId): void {
    if (!this.accepted.includes(hostId) && !this.failed.includes(hostId)) this.failed.push(hostId)
  }

  /** Whether the replica's response counts towards any requirement. */
  counts(hostId: HostId): boolean {
    return isCounted(this.requirements, hostId)
  }

  /** Stops waiting, and counts all replicas that have not responded as failed. */
  rejectPending(): void {
    for (const { from } of this.requirements) for (const hostId of from) this.reject(hostId)
  }

  /** Replicas that rejected the request or are down, sorted by host ID. */
  get failedReplicas(): readonly HostId[] {
    return [...this.failed].sort()
  }

  /**
   * Whether every requirement is met. During a range movement, that includes both the old and the
   * new replica set.
   */
  get isMet(): boolean {
    return this.requirements.every((requirement) => this.meets(requirement))
  }

  meets({ count, from }: AckRequirement): boolean {
    return this.countAmong(from, this.accepted) >= count
  }

  /** Whether some requirement can no longer be met. */
  get isImpossible(): boolean {
    return this.requirements.some(
      ({ count, from }) => from.length - this.countAmong(from, this.failed) < count,
    )
  }

  get shortfalls(): AckShortfall[] {
    return this.requirements
      .map(({ count, from }) => ({
        needed: count,
        got: this.countAmong(from, this.accepted),
        missing: from.filter((hostId) => !this.accepted.includes(hostId)),
        refused: from.filter((hostId) => this.failed.includes(hostId)),
      }))
      .filter(({ needed, got }) => got < needed)
  }

  private countAmong(from: readonly HostId[], subset: readonly HostId[]): number {
    let count = 0
    for (const hostId of subset) if (from.includes(hostId)) count++
    return count
  }
}
