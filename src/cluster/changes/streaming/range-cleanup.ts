/**
 * Decides when this node may delete the ranges that it no longer owns, like `nodetool cleanup` in
 * Cassandra. The data plane does the deleting. It is allowed once
 * - the latest record assigns them to other nodes and has no movement in progress;
 * - all new owners have applied that record;
 * - a majority of the voters is up, since a partitioned node may have missed a newer record;
 * - the grace period `cleanupDelay` has passed since then.
 */
import { NEVER, type Millis } from '../../../base/machine.js'
import type { HostId } from '../../../gossip/identity.js'
import { getPlacement } from '../../../ring/placement.js'
import { sameToken } from '../../../ring/token.js'
import type { Peers } from '../state/peers.js'
import { getTokenRing } from '../../plan/layout.js'
import {
  getKeyspaceLabel,
  majority,
  findRingMember,
  getNodeName,
  getRingVoters,
  type RingRecord,
} from '../../record/record.js'
import type { CleanupPermission, ObsoleteRange } from '../../ring-event.js'
import type { RingOutbox } from '../state/ring-outbox.js'
import { getAppliedEpoch, type LocalAcks } from './acks.js'
import type { RingDeps } from '../state/ring-deps.js'

interface RangeCleanupOptions {
  readonly self: HostId
  /** Whether this node has no data plane, and so has nothing to delete. */
  readonly hasNoStore: boolean
  /** How long rows are retained after this node has stopped owning them. */
  readonly grace: Millis
}

/**
 * The ranges to delete at one epoch, once the new owners have confirmed and the grace period is
 * over.
 */
interface ScheduledCleanup {
  readonly permission: CleanupPermission
  /**
   * When the grace period ends; NEVER until all new owners have confirmed these ranges for the
   * first time.
   */
  readonly at: Millis
  readonly isConfirmed: boolean
}

/** The last thing that a cleanup waits for, as shown by `status` and `doctor`. */
const WAITING_FOR_GRACE = 'the grace period (cleanupDelay)'

export class RangeCleanup {
  private readonly self: HostId
  private readonly hasNoStore: boolean
  private readonly grace: Millis
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private scheduledCleanup: ScheduledCleanup | undefined
  /** The ranges that the data plane was last allowed to delete. */
  private droppable: CleanupPermission | undefined
  /**
   * Describes what the cleanup is waiting for; null if it is not waiting or has nothing to delete.
   */
  waitsFor: string | null = null

  constructor({ self, hasNoStore, grace }: RangeCleanupOptions, { outbox, peers }: RingDeps) {
    this.self = self
    this.hasNoStore = hasNoStore
    this.grace = grace
    this.outbox = outbox
    this.peers = peers
  }

  get wakeAt(): Millis {
    return this.scheduledCleanup?.isConfirmed === true ? this.scheduledCleanup.at : NEVER
  }

  /**
   * Returns what the data plane may delete under this record, or undefined if cleanup has not been
   * allowed yet.
   */
  getDroppable(record: RingRecord | undefined): CleanupPermission | undefined {
    return this.droppable?.epoch === record?.epoch ? this.droppable : undefined
  }

  /**
   * Allows the data plane to delete obsolete ranges, once that is safe.
   *
   * @param isStateCurrent whether the record is known to be the latest and the disk not to be stale
   */
  advance(record: RingRecord, localAcks: LocalAcks, isStateCurrent: boolean, now: Millis): void {
    const { epoch } = record
    if (this.hasNoStore || this.droppable?.epoch === epoch) return
    const previous = this.scheduledCleanup
    // A node is briefly behind whenever another node gets the next record first. That must not
    // reset the grace period.
    const isPaused = previous !== undefined && !isStateCurrent && record.moves.length === 0
    this.scheduledCleanup = isPaused ? { ...previous, isConfirmed: false } : undefined
    this.waitsFor = this.findCleanupObstacle(record, isStateCurrent)
    if (this.waitsFor !== null) return
    const permission =
      previous?.permission.epoch === epoch
        ? previous.permission
        : computeCleanupPermission(record, this.self)
    const unconfirmed = this.describeMissingAcks(record, permission.spares, localAcks)
    const isConfirmed = unconfirmed === null
    // Settings may change more often than the grace period lasts, so the deadline carries over to
    // records with the same obsolete ranges.
    const previousDeadline =
      previous !== undefined && isSamePermission(previous.permission, permission)
        ? previous.at
        : NEVER
    const at = isConfirmed ? Math.min(previousDeadline, now + this.grace) : previousDeadline
    if (!isConfirmed || at > now) {
      this.scheduledCleanup = { permission, at, isConfirmed }
      this.waitsFor = unconfirmed ?? WAITING_FOR_GRACE
      return
    }
    this.droppable = permission
    this.outbox.emit({ kind: 'ring.drop', ...this.droppable })
  }

  /** Describes what in the local state or the record blocks the cleanup; null if nothing does. */
  private findCleanupObstacle(record: RingRecord, isStateCurrent: boolean): string | null {
    if (!isStateCurrent) return 'this node to confirm that it has the latest record'
    if (record.moves.length > 0) return 'the range movements in progress'
    return findRingMember(record, this.self)?.state === 'normal'
      ? null
      : 'this node to be a full member'
  }

  /** Describes the nodes whose confirmation the cleanup still needs; null if there are none. */
  private describeMissingAcks(
    record: RingRecord,
    obsoleteRanges: readonly ObsoleteRange[],
    localAcks: LocalAcks,
  ): string | null {
    const voters = getRingVoters(record).map(({ hostId }) => hostId)
    const presentVoters = voters.filter((id) => id === this.self || this.peers.isPresent(id))
    if (presentVoters.length < majority(voters.length)) return 'a majority of the voters'
    const owners = new Set(obsoleteRanges.flatMap((range) => range.owners))
    const lagging = [...owners].filter(
      (id) => getAppliedEpoch(id, this.peers, localAcks) < record.epoch,
    )
    const names = lagging
      .map((id) => this.peers.getCurrentName(id) ?? getNodeName(record, id))
      .sort()
    return lagging.length === 0 ? null : `${names.join(', ')} to apply epoch ${record.epoch}`
  }
}

function computeCleanupPermission(record: RingRecord, self: HostId): CleanupPermission {
  const { epoch, keyspaces } = record
  return {
    epoch,
    spares: findObsoleteRanges(record, self),
    keyspaces: keyspaces.map(getKeyspaceLabel),
  }
}

function isSamePermission(a: CleanupPermission, b: CleanupPermission): boolean {
  const serialize = ({ spares, keyspaces }: CleanupPermission): string =>
    JSON.stringify([spares, keyspaces])
  return a === b || serialize(a) === serialize(b)
}

/**
 * Returns the ranges that a member does not replicate, ordered by keyspace and range. Adjacent
 * ranges with the same owners are merged.
 */
export function findObsoleteRanges(record: RingRecord, self: HostId): ObsoleteRange[] {
  return record.keyspaces.flatMap((keyspace) => {
    const placement = getPlacement(getTokenRing(record), keyspace.replication)
    const { ring, width } = placement
    const obsolete: ObsoleteRange[] = []
    // The keyspace has no replicas anywhere: these rows may be the only copy, so they stay.
    if (width === 0) return obsolete
    for (let i = 0; i < ring.size; i++) {
      const owners = placement.replicasAt(i).map(({ id }) => id)
      if (owners.includes(self)) continue
      const range = ring.rangeAt(i)
      const last = obsolete.at(-1)
      const isAdjacent = last !== undefined && sameToken(last.range.right, range.left)
      if (isAdjacent && hasOwners(last, owners))
        obsolete[obsolete.length - 1] = {
          ...last,
          range: { left: last.range.left, right: range.right },
        }
      else obsolete.push({ keyspace: getKeyspaceLabel(keyspace), range, owners })
    }
    return obsolete
  })
}

function hasOwners({ owners }: ObsoleteRange, others: readonly HostId[]): boolean {
  return owners.every((id) => others.includes(id))
}
