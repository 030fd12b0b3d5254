/**
 * Decides when this node may delete the ranges that it no longer owns, like `nodetool cleanup` in
 * Cassandra. The data plane does the deleting. It is allowed once
 * - the latest record assigns them to other nodes and has no movement in progress;
 * - all new owners have applied that record;
 * - a majority of the voters is up, since a partitioned node may have missed a newer record;
 * - the grace period `cleanupDelay` has passed since then.
 */
import { memoize } from '../../../base/collections/cache.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { getPlacement, listReplicatedPositions } from '../../../ring/placement.ts'
import { describeReplication } from '../../../ring/replication.ts'
import type { Peers } from '../state/peers.ts'
import { getTokenRing } from '../../plan/layout.ts'
import {
  getKeyspaceLabel,
  majority,
  findRingMember,
  getNodeName,
  getRingVoters,
  type RingRecord,
} from '../../record/record.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { CleanupPermission, ObsoleteRange } from '../../ring-event.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import { getAppliedEpoch, type LocalAcks } from './acks.ts'
import { findDrops, listDeletable } from './dropped-keyspaces.ts'
import type { RingDeps } from '../state/ring-deps.ts'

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
  readonly record: RingRecord
  readonly localAcks: LocalAcks
  readonly permission: CleanupPermission
  /**
   * When the grace period ends; NEVER until all new owners have confirmed these ranges for the
   * first time.
   */
  readonly at: Millis
  readonly isConfirmed: boolean
  /** The new owners that are awaited. The last one has not confirmed; the others may have. */
  readonly awaitedOwners: HostId[]
}

/** The last thing that a cleanup waits for, as shown by `status` and `doctor`. */
const WAITING_FOR_GRACE = 'the grace period (cleanupDelay)'

/** A store that is away for more drops keeps the oldest keyspaces, and reports them. */
const MAX_KNOWN_DROPS = 1024

export class RangeCleanup {
  private readonly self: HostId
  private readonly hasNoStore: boolean
  private readonly grace: Millis
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private scheduledCleanup: ScheduledCleanup | undefined
  /** The ranges that the data plane was last allowed to delete. */
  private droppable: CleanupPermission | undefined
  /** The ranges that were listed last. Most records leave them unchanged. */
  private lastListing:
    | { readonly record: RingRecord; readonly spares: readonly ObsoleteRange[] }
    | undefined
  /** Describes what blocks the cleanup, other than its new owners and the grace period. */
  private obstacle: string | null = null
  /** The labels of dropped keyspaces, oldest first. A cleanup may wait longer than the history lasts. */
  private drops: readonly string[] = []
  /** The record up to which `drops` is complete. */
  private dropsKnownTo: EncodedRecord | undefined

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
   * Describes what the cleanup is waiting for; null if it is not waiting or has nothing to delete.
   */
  get waitsFor(): string | null {
    if (this.obstacle !== null || this.scheduledCleanup === undefined) return this.obstacle
    const { record, localAcks, awaitedOwners } = this.scheduledCleanup
    const names = awaitedOwners
      .filter((id) => this.isLagging(id, record, localAcks))
      .map((id) => this.peers.getCurrentName(id) ?? getNodeName(record, id))
      .sort()
    return names.length === 0
      ? WAITING_FOR_GRACE
      : `${names.join(', ')} to apply epoch ${record.epoch}`
  }

  /**
   * Returns what the data plane may delete under this record, or undefined if cleanup has not been
   * allowed yet.
   */
  getDroppable(record: RingRecord | undefined): CleanupPermission | undefined {
    return this.droppable?.epoch === record?.epoch ? this.droppable : undefined
  }

  /** Takes note of the keyspaces that were dropped since the last call. Call it before `advance`. */
  noteDrops(history: readonly EncodedRecord[]): void {
    const current = history.at(-1)
    if (this.hasNoStore || current?.digest === this.dropsKnownTo?.digest) return
    this.drops = [...this.drops, ...findDrops(history, this.dropsKnownTo)].slice(-MAX_KNOWN_DROPS)
    this.dropsKnownTo = current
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
    this.obstacle = this.findCleanupObstacle(record, isStateCurrent)
    if (this.obstacle !== null) return
    const current = previous?.permission.epoch === epoch ? previous : undefined
    const permission = current?.permission ?? this.computePermission(record)
    const isLagging = (id: HostId): boolean => this.isLagging(id, record, localAcks)
    let awaitedOwners = current?.awaitedOwners ?? []
    dropConfirmed(awaitedOwners, isLagging)
    this.obstacle = this.hasVoterMajority(record) ? null : 'a majority of the voters'
    // An owner may return with an older disk, so the grace period begins and ends with a check of
    // all of them. Any other tick only continues with those that are awaited.
    const isInGrace = current?.isConfirmed === true && now < current.at
    if (this.obstacle === null && awaitedOwners.length === 0 && !isInGrace)
      awaitedOwners = listOwners(permission.spares).filter(isLagging)
    const isConfirmed = this.obstacle === null && awaitedOwners.length === 0
    // Settings may change more often than the grace period lasts, so the deadline carries over to
    // records with the same obsolete ranges.
    const previousDeadline =
      previous !== undefined && isSamePermission(previous.permission, permission)
        ? previous.at
        : NEVER
    const at = isConfirmed ? Math.min(previousDeadline, now + this.grace) : previousDeadline
    if (!isConfirmed || at > now) {
      this.scheduledCleanup = { record, localAcks, permission, at, isConfirmed, awaitedOwners }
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

  private hasVoterMajority(record: RingRecord): boolean {
    const voters = getRingVoters(record).map(({ hostId }) => hostId)
    const presentVoters = voters.filter((id) => id === this.self || this.peers.isPresent(id))
    return presentVoters.length >= majority(voters.length)
  }

  private isLagging(id: HostId, record: RingRecord, localAcks: LocalAcks): boolean {
    return getAppliedEpoch(id, this.peers, localAcks) < record.epoch
  }

  private computePermission(record: RingRecord): CleanupPermission {
    const { lastListing } = this
    const spares =
      lastListing !== undefined && hasSamePlacement(lastListing.record, record)
        ? lastListing.spares
        : findObsoleteRanges(record, this.self)
    this.lastListing = { record, spares }
    const keyspaces = record.keyspaces.map(getKeyspaceLabel)
    return { epoch: record.epoch, spares, keyspaces, dropped: listDeletable(record, this.drops) }
  }
}

/** Removes owners from the end of the list, up to one that is lagging. */
function dropConfirmed(owners: HostId[], isLagging: (id: HostId) => boolean): void {
  owners.length = owners.findLastIndex(isLagging) + 1
}

const listOwners = memoize((ranges: readonly ObsoleteRange[]): readonly HostId[] => {
  const all = new Set<HostId>()
  for (const { owners } of ranges) for (const id of owners) all.add(id)
  return [...all]
})

function hasSamePlacement(a: RingRecord, b: RingRecord): boolean {
  const describe = ({ keyspaces }: RingRecord): string =>
    keyspaces
      .map((each) => `${getKeyspaceLabel(each)} ${describeReplication(each.replication)}`)
      .join()
  return getTokenRing(a) === getTokenRing(b) && describe(a) === describe(b)
}

function isSamePermission(a: CleanupPermission, b: CleanupPermission): boolean {
  return (
    a.keyspaces.join() === b.keyspaces.join() &&
    a.dropped?.join() === b.dropped?.join() &&
    (a.spares === b.spares || JSON.stringify(a.spares) === JSON.stringify(b.spares))
  )
}

/**
 * Returns the ranges that a member does not replicate, ordered by keyspace and range. Adjacent
 * ranges with the same owners are merged.
 */
export function findObsoleteRanges(record: RingRecord, self: HostId): ObsoleteRange[] {
  return record.keyspaces.flatMap((keyspace) => {
    const placement = getPlacement(getTokenRing(record), keyspace.replication)
    const { ring, width } = placement
    const label = getKeyspaceLabel(keyspace)
    const obsolete: ObsoleteRange[] = []
    // The keyspace has no replicas anywhere: these rows may be the only copy, so they stay.
    if (width === 0) return obsolete
    const replicated = new Set(listReplicatedPositions(placement, self))
    /** The range that ends where the next one begins. */
    let adjacent: ObsoleteRange | undefined
    for (let i = 0; i < ring.size; i++) {
      if (replicated.has(i)) {
        adjacent = undefined
        continue
      }
      const owners = placement.replicasAt(i).map(({ id }) => id)
      const right = ring.tokenAt(i)
      if (adjacent !== undefined && hasOwners(adjacent, owners)) {
        adjacent = { ...adjacent, range: { left: adjacent.range.left, right } }
        obsolete.pop()
      } else {
        const left = adjacent?.range.right ?? ring.rangeAt(i).left
        adjacent = { keyspace: label, range: { left, right }, owners }
      }
      obsolete.push(adjacent)
    }
    return obsolete
  })
}

function hasOwners({ owners }: ObsoleteRange, others: readonly HostId[]): boolean {
  return owners.every((id) => others.includes(id))
}
