/**
 * Decides which ranges this node streams in and which it deletes after a range movement, and when.
 * The data plane does the actual streaming and deleting.
 *
 * Streaming starts after the first barrier. Once all rows of a movement are on the local disk, the
 * node acknowledges the movement.
 *
 * An external store validates requests against its own ring record, and accepts writes by the old
 * ring until it applies the new record. Barriers therefore count a node only up to the epoch of its
 * store. That epoch is persisted, because the store may keep running while the agent restarts.
 *
 * Ranges that the node no longer owns may be deleted, like `nodetool cleanup` in Cassandra, once
 * - the latest record assigns them to other nodes and has no movement in progress;
 * - all new owners have applied that record;
 * - a majority of the voters is up, since a partitioned node may have missed a newer record;
 * - the grace period `dropGrace` has passed since then.
 *
 * A barrier is a wait until enough replicas have applied an epoch; see `plan/stages.ts`. A refill
 * streams a range to a node that already replicates it but may have missed writes.
 */
import { STORE_EPOCH_METADATA_KEY, STREAMED_METADATA_KEY } from '../../base/metadata-keys.js'
import { groupBy } from '../../base/group-by.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { getPlacement, getEffectiveLocation } from '../../ring/placement.js'
import { listImportedRanges, type ImportedRange } from '../../ring/prefill.js'
import { rangeContains } from '../../ring/range.js'
import type { Refill } from '../../ring/refill.js'
import type { Replication } from '../../ring/replication.js'
import { sameToken } from '../../ring/token.js'
import type { Transfer } from '../../ring/transfer.js'
import { ringKeys } from '../durable-ring.js'
import type { Peers } from '../peers.js'
import {
  getAffectedReplicas,
  computeMoveRefills,
  computeMoveTransfers,
  getMovePlacements,
  mustMergeSources,
} from '../plan/affected-ranges.js'
import { getTokenRing } from '../plan/layout.js'
import {
  countQuorumOverlap,
  excuseRemoteReplicas,
  isLocalReplacement,
} from '../plan/local-replacement.js'
import { getLockHandoverId, getStaleLockVoterAckId } from '../plan/lock-voter-reports.js'
import { filterSurvivors } from '../plan/stages.js'
import { getLastStreamId, listStreamIds, toMoveId } from '../record/batch.js'
import type { EncodedRecord } from '../record/record-codec.js'
import {
  type RecordKeyspace,
  findKeyspaceByLabel,
  getKeyspaceLabel,
  majority,
  findRingMember,
  type Move,
  getNodeName,
  type RingRecord,
  getRingVoters,
} from '../record/record.js'
import {
  getTaskKey,
  type RangeStreamTask,
  type CleanupPermission,
  type PendingStream,
  type SourceQuorum,
  type ObsoleteRange,
} from '../ring-event.js'
import { encodeStreamedMoves, encodeEpoch } from '../ring-metadata.js'
import { type MetadataPublisher, type RingOutbox, DurableMetadata } from '../ring-outbox.js'
import { getAppliedEpoch, type LocalAcks } from './acks.js'
import { planStreams } from './batch-streams.js'

interface RangeStreamingOptions {
  readonly self: HostId
  /** Whether this node has no data plane, and so has nothing to stream or delete. */
  readonly hasNoStore: boolean
  /** How long rows are retained after this node has stopped owning them. */
  readonly grace: Millis
  readonly restored: {
    readonly streamedMoves: readonly string[]
    readonly storeEpoch: number | null
  }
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

export class RangeStreaming {
  private readonly self: HostId
  private readonly hasNoStore: boolean
  private readonly grace: Millis
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private readonly publisher: MetadataPublisher

  /**
   * Streams requested from the data plane since this process started, by movement ID. Bounded by
   * the record's movements.
   */
  private readonly requestedStreams = new Map<string, PendingStream>()
  /** IDs of the movements that this node has fully streamed. Bounded by the record's movements. */
  private readonly streamedMoves: DurableMetadata<readonly string[]>
  /** The epoch that the store last reported. If null, barriers use the node's epoch alone. */
  private readonly storeEpoch: DurableMetadata<number | null>
  private scheduledCleanup: ScheduledCleanup | undefined
  /** The ranges that the data plane was last allowed to delete. */
  private droppable: CleanupPermission | undefined
  /**
   * Describes what the cleanup is waiting for; null if it is not waiting or has nothing to delete.
   */
  cleanupWaitsFor: string | null = null

  constructor(
    { self, hasNoStore, grace, restored }: RangeStreamingOptions,
    outbox: RingOutbox,
    peers: Peers,
    publisher: MetadataPublisher = outbox,
  ) {
    this.publisher = publisher
    this.self = self
    this.hasNoStore = hasNoStore
    this.grace = grace
    this.outbox = outbox
    this.peers = peers
    const { streamedMoves, storeEpoch } = restored
    const streamedKeys = { disk: ringKeys.streamedMoves, gossip: STREAMED_METADATA_KEY }
    const storeEpochKeys = { disk: ringKeys.storeEpoch, gossip: STORE_EPOCH_METADATA_KEY }
    this.streamedMoves = new DurableMetadata(
      outbox,
      streamedKeys,
      streamedMoves,
      encodeStreamedOrNull(streamedMoves),
      publisher,
    )
    this.storeEpoch = new DurableMetadata(
      outbox,
      storeEpochKeys,
      storeEpoch,
      encodeEpochOrNull(storeEpoch),
      publisher,
    )
  }

  get wakeAt(): Millis {
    return this.scheduledCleanup?.isConfirmed === true ? this.scheduledCleanup.at : NEVER
  }

  /** Called when the streamed movements or the store's epoch have been persisted under `key`. */
  handlePersisted(key: string): void {
    if (key === ringKeys.streamedMoves) return this.streamedMoves.handlePersisted()
    this.storeEpoch.handlePersisted()
    this.emitStoreEpoch()
  }

  /**
   * Returns what this node can durably acknowledge. The epoch is the lower of the node's and the
   * store's.
   */
  getLocalAcks({ clusterId, epoch }: Pick<LocalAcks, 'clusterId' | 'epoch'>): LocalAcks {
    const { published, value } = this.storeEpoch
    const applied = Math.min(epoch, published ?? value ?? epoch)
    return {
      hostId: this.self,
      clusterId,
      epoch: applied,
      streamedMoves: this.streamedMoves.published,
    }
  }

  // Streaming to this node.

  /** The streams that were requested from the data plane and are not complete yet. */
  get pending(): readonly PendingStream[] {
    return [...this.requestedStreams.values()].filter(
      ({ move }) => !this.streamedMoves.value.includes(move),
    )
  }

  /** Requests from the data plane every stream that may start under this record. */
  requestStreams(record: RingRecord, localAcks: LocalAcks): void {
    for (const move of record.moves) {
      const unfinished = this.listUnfinishedStreamIds(move)
      if (unfinished.length === 0 || unfinished.some((id) => this.requestedStreams.has(id)))
        continue
      if (
        !this.canStartStreaming(record, move, localAcks) ||
        (this.hasNoStore && this.involvesStore(record, move))
      )
        continue
      const stream = this.planStreams(record, move).find(
        ({ move: id, tasks }) => unfinished.includes(id) && tasks.length > 0,
      )
      this.forgetEarlierStreams(move, unfinished.length)
      if (stream === undefined) this.acknowledge(getLastStreamId(move))
      else {
        this.requestedStreams.set(stream.move, stream)
        this.outbox.emit({ kind: 'ring.copy', ...stream })
      }
    }
  }

  /** The streams of a movement run in order, so an acknowledgement covers all earlier ones. */
  private listUnfinishedStreamIds(move: Move): readonly string[] {
    const ids = listStreamIds(move)
    return ids.slice(ids.findLastIndex((id) => this.streamedMoves.value.includes(id)) + 1)
  }

  /** Keeps only the latest acknowledgement of a movement, because their number is limited. */
  private forgetEarlierStreams(move: Move, unfinishedCount: number): void {
    const earlier = listStreamIds(move).slice(0, -unfinishedCount - 1)
    for (const id of earlier) this.requestedStreams.delete(id)
    const remaining = this.streamedMoves.value.filter((id) => !earlier.includes(id))
    if (remaining.length < this.streamedMoves.value.length) this.persistStreamedMoves(remaining)
  }

  private planStreams(record: RingRecord, move: Move): readonly PendingStream[] {
    return planStreams(record, move, (...version) =>
      this.hasNoStore ? [] : planStreamTasks(...version, this.self),
    )
  }

  /**
   * The first barrier: a majority of the old replicas must have applied the movement's epoch. From
   * then on the epoch fence rejects writes addressed only to the old replicas, so any write that
   * the stream misses reaches the new replicas directly.
   */
  private canStartStreaming(record: RingRecord, move: Move, localAcks: LocalAcks): boolean {
    if (move.stage !== 'prepare') return false
    const { targets, oldGroups: oldReplicas } = getAffectedReplicas(record, move)
    if (!targets.includes(this.self)) return false
    const isLagging = (hostId: HostId): boolean =>
      getAppliedEpoch(hostId, this.peers, localAcks) < move.since
    const lagging = excuseRemoteReplicas(
      record,
      move,
      new Set(oldReplicas.flat().filter(isLagging)),
    )
    return oldReplicas.every((group) => {
      const replicas = move.loseData ? filterSurvivors(group, move) : group
      // All old replicas are being removed with data loss, so there is no source to wait for.
      if (replicas.length === 0) return true
      const ready = replicas.filter((hostId) => !lagging.has(hostId))
      return ready.length >= majority(replicas.length)
    })
  }

  /**
   * Whether any node involved in the movement has a data plane. If so, a node without one must not
   * acknowledge the movement, since it would become a replica of rows that it does not have.
   */
  private involvesStore(record: RingRecord, move: Move): boolean {
    return getAffectedReplicas(record, move).participants.some(
      (hostId) => this.peers.getStoreKind(hostId) !== '',
    )
  }

  /** Records that all data this node gains from a movement or lock handover is on its disk. */
  acknowledge(move: string): void {
    if (!this.streamedMoves.value.includes(move))
      this.persistStreamedMoves([...this.streamedMoves.value, move])
  }

  /**
   * Takes the ranges that a withdrawal from a batch has affected out of the running stream. Their
   * source may be the withdrawn node, and may never respond.
   */
  private narrowStream(record: RingRecord, move: Move): void {
    const running = this.pending.find((stream) => toMoveId(stream.move) === move.id)
    if (running === undefined || running.epoch === move.since) return
    const planned = this.planStreams(record, move).find((each) => each.move === running.move)
    const needed = new Set(planned?.tasks.map(getTaskKey))
    const tasks = running.tasks.filter((task) => needed.has(getTaskKey(task)))
    if (tasks.length === running.tasks.length) return
    this.requestedStreams.set(running.move, { ...running, tasks })
    this.outbox.emit({ kind: 'ring.copy', ...running, tasks })
    if (tasks.length === 0) this.acknowledge(running.move)
  }

  /** Forgets movements that have ended, and stops waiting for streams of dropped keyspaces. */
  applyRecord(record: RingRecord): void {
    for (const move of record.moves) if (move.batch !== undefined) this.narrowStream(record, move)
    const moves = record.moves.flatMap(listStreamIds)
    const ids = new Set([...moves, getLockHandoverId(record), getStaleLockVoterAckId(record)])
    for (const [id, stream] of this.requestedStreams) {
      const tasks = stream.tasks.filter(({ keyspace }) => findKeyspaceByLabel(record, keyspace))
      if (!ids.has(id)) this.requestedStreams.delete(id)
      else if (tasks.length < stream.tasks.length) {
        this.requestedStreams.set(id, { ...stream, tasks })
        if (tasks.length === 0) this.acknowledge(id)
      }
    }
    const remaining = this.streamedMoves.value.filter((id) => ids.has(id))
    if (remaining.length < this.streamedMoves.value.length) this.persistStreamedMoves(remaining)
  }

  private persistStreamedMoves(moveIds: readonly string[]): void {
    this.streamedMoves.persist(moveIds, encodeStreamedOrNull(moveIds))
  }

  // The store's epoch.

  /** The persisted epoch that the store reported, or null if there is none. */
  get servedEpoch(): number | null {
    return this.storeEpoch.value === null ? null : this.storeEpoch.published
  }

  /**
   * Records the epoch that the store has applied.
   *
   * @param epoch null if the store stops reporting epochs
   * @param nodeEpoch the epoch of this node's record
   * @returns the reason if the report is rejected
   */
  reportStoreEpoch(epoch: number | null, nodeEpoch: number): string | undefined {
    const { value, published } = this.storeEpoch
    if (epoch !== null && epoch > nodeEpoch) return `this node is only at epoch ${nodeEpoch}`
    // Without a reported epoch, barriers have already counted this node at `nodeEpoch`.
    if (epoch !== null && epoch < nodeEpoch && value === null)
      return `the ring has advanced to epoch ${nodeEpoch}`
    if (epoch === value || (epoch !== null && epoch < (value ?? 0))) {
      if (value === published) this.emitStoreEpoch()
      return undefined
    }
    // The first report is safe to publish before it is durable, because it can only delay barriers.
    if (value === null && published === null)
      this.publisher.publish(STORE_EPOCH_METADATA_KEY, encodeEpochOrNull(epoch))
    this.storeEpoch.persist(epoch, encodeEpochOrNull(epoch))
    return undefined
  }

  private emitStoreEpoch(): void {
    this.outbox.emit({ kind: 'ring.served', epoch: this.storeEpoch.value })
  }

  // Cleanup of obsolete ranges.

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
  advanceCleanup(
    record: RingRecord,
    localAcks: LocalAcks,
    isStateCurrent: boolean,
    now: Millis,
  ): void {
    const { epoch } = record
    if (this.hasNoStore || this.droppable?.epoch === epoch) return
    const previous = this.scheduledCleanup
    // A node is briefly behind whenever another node gets the next record first. That must not
    // reset the grace period.
    const isPaused = previous !== undefined && !isStateCurrent && record.moves.length === 0
    this.scheduledCleanup = isPaused ? { ...previous, isConfirmed: false } : undefined
    this.cleanupWaitsFor = this.findCleanupObstacle(record, isStateCurrent)
    if (this.cleanupWaitsFor !== null) return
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
      this.cleanupWaitsFor = unconfirmed ?? WAITING_FOR_GRACE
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

function encodeStreamedOrNull(moves: readonly string[]): Uint8Array | null {
  return moves.length === 0 ? null : encodeStreamedMoves(moves)
}

function encodeEpochOrNull(epoch: number | null): Uint8Array | null {
  return epoch === null ? null : encodeEpoch(epoch)
}

/**
 * Returns the stream tasks of one node in a movement. Each task names a range and either one source
 * replica or the quorums of replicas to merge.
 */
export function planStreamTasks(record: RingRecord, move: Move, self: HostId): RangeStreamTask[] {
  const isOwn = ({ target }: { readonly target: Member }): boolean => target.id === self
  const requireSurvivingQuorum = (
    task: RangeStreamTask,
    oldReplicas: readonly Member[],
  ): RangeStreamTask => (move.loseData ? addOverlapQuorum(task, oldReplicas) : task)
  return record.keyspaces.flatMap((keyspace) => {
    const imported = listImportedRanges(...getMovePlacements(record, move, keyspace)).filter(
      ({ targets }) => targets.some(({ id }) => id === self),
    )
    const transfers = computeMoveTransfers(record, move, keyspace)
      .filter(isOwn)
      .map((transfer) =>
        mustMergeSources(record, move, keyspace) ? withoutSource(transfer) : transfer,
      )
      .map((transfer) => {
        const oldReplicas = [transfer.source ?? [], transfer.others].flat()
        const task = addPrefills(createTransferTask(keyspace, transfer, move), imported, self)
        return isLocalReplacement(move)
          ? withLocalQuorums(task, transfer, keyspace.replication)
          : requireSurvivingQuorum(task, oldReplicas)
      })
    const refills = computeMoveRefills(record, move, keyspace)
      .filter(isOwn)
      .map((refill) =>
        requireSurvivingQuorum(createRefillTask(keyspace, refill, move), refill.olds),
      )
    return [...transfers, ...refills]
  })
}

/** Lets a task share its first copy with the other new replicas in this node's datacenter. */
function addPrefills(
  task: RangeStreamTask,
  imported: readonly ImportedRange[],
  self: HostId,
): RangeStreamTask {
  const subranges = imported.filter(({ range }) => rangeContains(task.range, range.right))
  if (subranges.every(({ targets }) => targets.length === 1)) return task
  const prefills = subranges.map(({ range, targets }) => {
    const hostIds = targets.map(({ id }) => id)
    return { range, peers: hostIds.slice(0, hostIds.indexOf(self)) }
  })
  return { ...task, prefills }
}

function withoutSource(transfer: Transfer): Transfer {
  return { ...transfer, source: undefined, others: [transfer.source ?? [], transfer.others].flat() }
}

function createTransferTask(
  keyspace: RecordKeyspace,
  transfer: Transfer,
  move: Move,
): RangeStreamTask {
  const { range, source, others, share } = transfer
  const rest = others.filter((member) => isSurvivor(member, move))
  const from = source !== undefined && isSurvivor(source, move) ? source : undefined
  const oldReplicas = from === undefined ? rest : [from, ...rest]
  return {
    keyspace: getKeyspaceLabel(keyspace),
    range,
    source: from?.id ?? null,
    others: rest.map(({ id }) => id),
    quorums: computeDatacenterQuorums(oldReplicas, keyspace.replication),
    share,
  }
}

/** Makes a replacement merge a local majority, and enough others to overlap every QUORUM. */
function withLocalQuorums(
  task: RangeStreamTask,
  { target, source, others }: Transfer,
  replication: Replication,
): RangeStreamTask {
  const getDc = (member: Member): string => getEffectiveLocation(member, replication).dc
  const oldReplicas = source === undefined ? others : [source, ...others]
  const local = oldReplicas.filter((member) => getDc(member) === getDc(target))
  if (local.length === oldReplicas.length) return task
  const overlap = {
    of: oldReplicas.map(({ id }) => id),
    needed: countQuorumOverlap(oldReplicas.length),
  }
  return { ...task, quorums: [...computeDatacenterQuorums(local, replication), overlap] }
}

/**
 * Creates the task for a node that already replicates the range but may have missed writes. The
 * node counts as one of the merged replicas, so fewer sources are needed.
 */
function createRefillTask(keyspace: RecordKeyspace, refill: Refill, move: Move): RangeStreamTask {
  const { range, target, share } = refill
  const oldReplicas = refill.olds.filter((member) => isSurvivor(member, move))
  const quorums = computeDatacenterQuorums(oldReplicas, keyspace.replication).map(
    ({ of, needed }) =>
      of.includes(target.id)
        ? { of: of.filter((hostId) => hostId !== target.id), needed: of.length - needed }
        : { of, needed },
  )
  const others = oldReplicas.flatMap(({ id }) => (id === target.id ? [] : [id]))
  return {
    keyspace: getKeyspaceLabel(keyspace),
    range,
    source: null,
    others,
    quorums,
    share,
    refills: true,
  }
}

/**
 * Makes a task of a movement with data loss merge enough survivors to find the writes that they
 * hold. A majority in each datacenter is too few once a whole datacenter is lost: of five replicas,
 * the two lost ones and a single survivor may have acknowledged a write or fencing token.
 *
 * A new replica overlaps every QUORUM write, as far as the survivors can. A remaining replica
 * merges all the others, which are refilled too and so must be up anyway. It then also gets the
 * writes that the lost datacenter acknowledged by itself.
 */
function addOverlapQuorum(task: RangeStreamTask, oldReplicas: readonly Member[]): RangeStreamTask {
  const overlap = task.refills === true ? Infinity : countQuorumOverlap(oldReplicas.length)
  const needed = Math.min(overlap, task.others.length)
  const merged = task.quorums.reduce((sum, quorum) => sum + quorum.needed, 0)
  if (merged >= needed) return task
  return { ...task, quorums: [...task.quorums, { of: task.others, needed }] }
}

/**
 * Whether a replica can serve as a stream source. A movement with `loseData` never streams from the
 * nodes that it removes.
 */
function isSurvivor({ id }: Member, move: Move): boolean {
  return !move.loseData || !move.nodes.includes(id)
}

/**
 * Requires a majority in each datacenter, because a LOCAL_QUORUM write may have reached only a
 * majority of one datacenter.
 */
function computeDatacenterQuorums(
  members: readonly Member[],
  replication: Replication,
): SourceQuorum[] {
  const byDatacenter = groupBy(members, (member) => getEffectiveLocation(member, replication).dc)
  return Array.from(byDatacenter.values(), (group) => {
    return { of: group.map(({ id }) => id), needed: majority(group.length) }
  })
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

// Notifications for an external data plane. A listener that reconnects receives the current state,
// not the history.

/**
 * Delay before a data plane that has not finished its cleanup is reminded, so that failed deletions
 * are retried. Doubles from `MIN_CLEANUP_REMINDER_MS` up to `MAX_CLEANUP_REMINDER_MS`.
 */
const MIN_CLEANUP_REMINDER_MS: Millis = 30_000
const MAX_CLEANUP_REMINDER_MS: Millis = 600_000

/** What the data plane still has to stream, and what it may delete. */
interface PendingDataWork {
  readonly copies: readonly PendingStream[]
  readonly drop: CleanupPermission | null
  /** The node's ring records, oldest first. */
  readonly history: readonly EncodedRecord[]
}

/**
 * Why a stream is no longer needed: this node has acknowledged it, or its movement has completed
 * ('done') or was cancelled.
 */
type StreamEndReason = 'acknowledged' | 'done' | 'cancelled'

/**
 * An event for an external data plane: stream these ranges ('copy'), a stream is no longer needed
 * ('over'), or delete these ranges ('drop'). The API sends these names, so they are frozen.
 */
export type MoveNotification =
  /** Sent again, with fewer ranges, if a keyspace is dropped or a node leaves a batch. */
  | { readonly kind: 'copy'; readonly copy: PendingStream }
  | { readonly kind: 'over'; readonly move: string; readonly why: StreamEndReason }
  | { readonly kind: 'drop'; readonly drop: CleanupPermission }

/** Tracks what one listener has been sent, and computes the notifications that it still needs. */
export class MoveNotifier {
  /** The number of stream tasks last sent, by movement ID. Bounded by the record's movements. */
  private notifiedTaskCounts: ReadonlyMap<string, number> = new Map<string, number>()
  /** The epoch of the last cleanup notification. */
  private notifiedCleanupEpoch = 0
  /** When the cleanup notification is repeated, unless the listener has finished by then. */
  private remindAt: Millis = 0
  private reminderDelayMs: Millis = MIN_CLEANUP_REMINDER_MS

  /**
   * Returns the changes since the previous call.
   *
   * @param cleanedEpoch the latest epoch for which the data plane has finished its cleanup
   */
  takeNotifications(
    { copies, drop, history }: PendingDataWork,
    cleanedEpoch: number,
    now: Millis,
  ): readonly MoveNotification[] {
    const before = this.notifiedTaskCounts
    this.notifiedTaskCounts = new Map(copies.map(({ move, tasks }) => [move, tasks.length]))
    const notifications: MoveNotification[] = copies
      .filter(({ move, tasks }) => before.get(move) !== tasks.length)
      .map((copy) => ({ kind: 'copy', copy }))
    for (const move of before.keys())
      if (!this.notifiedTaskCounts.has(move))
        notifications.push({
          kind: 'over',
          move,
          why: findStreamEndReason(toMoveId(move), history),
        })
    if (drop !== null && this.tryScheduleReminder(drop, cleanedEpoch, now))
      notifications.push({ kind: 'drop', drop })
    return notifications
  }

  /**
   * Returns true, and schedules the next reminder, if the cleanup is new or is unfinished and due
   * for a reminder.
   */
  private tryScheduleReminder(
    { epoch }: CleanupPermission,
    cleanedEpoch: number,
    now: Millis,
  ): boolean {
    const isNew = epoch !== this.notifiedCleanupEpoch
    if (!isNew && (cleanedEpoch >= epoch || now < this.remindAt)) return false
    this.notifiedCleanupEpoch = epoch
    this.reminderDelayMs = isNew
      ? MIN_CLEANUP_REMINDER_MS
      : Math.min(2 * this.reminderDelayMs, MAX_CLEANUP_REMINDER_MS)
    this.remindAt = now + this.reminderDelayMs
    return true
  }
}

/**
 * Infers why a stream ended from the last recorded stage of its movement. Only a movement that
 * reached `read-new` has completed.
 */
function findStreamEndReason(move: string, history: readonly EncodedRecord[]): StreamEndReason {
  const lastWithMove = history.findLast(({ record }) => record.moves.some(({ id }) => id === move))
  if (lastWithMove !== undefined && lastWithMove === history.at(-1)) return 'acknowledged'
  const stage = lastWithMove?.record.moves.find(({ id }) => id === move)?.stage
  return stage === 'read-new' ? 'done' : 'cancelled'
}
