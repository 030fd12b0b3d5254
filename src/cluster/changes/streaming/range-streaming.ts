/**
 * Decides when this node streams the ranges that it gains in a movement, and what it acknowledges.
 * `stream-tasks.ts` lists the ranges, and the data plane does the streaming.
 *
 * Streaming starts after the first barrier. Once all rows of a movement are on the local disk, the
 * node acknowledges the movement.
 *
 * An external store validates requests against its own ring record, and accepts writes by the old
 * ring until it applies the new record. Barriers therefore count a node only up to the epoch of its
 * store. That epoch is persisted, because the store may keep running while the agent restarts.
 *
 * A barrier is a wait until enough replicas have applied an epoch; see `plan/barriers.ts`.
 */
import { STORE_EPOCH_METADATA_KEY, STREAMED_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { ringKeys } from '../wire/durable-ring.ts'
import type { Peers } from '../state/peers.ts'
import { getAffectedReplicas } from '../../plan/affected-ranges.ts'
import { excuseRemoteReplicas } from '../../plan/local-replacement.ts'
import { getLockHandoverId, getStaleLockVoterAckId } from '../../plan/lock-voter-reports.ts'
import { filterSurvivors } from '../../plan/barriers.ts'
import { getLastStreamId, listStreamIds, toMoveId } from '../../record/batch.ts'
import { findKeyspaceByLabel, majority, type Move, type RingRecord } from '../../record/record.ts'
import { getTaskKey, type PendingStream } from '../../ring-event.ts'
import { encodeStreamedMoves, encodeEpoch } from '../wire/ring-metadata.ts'
import { DurableMetadata, type MetadataPublisher, type RingOutbox } from '../state/ring-outbox.ts'
import { getAppliedEpoch, type LocalAcks } from './acks.ts'
import { planStreams } from './batch-streams.ts'
import { planStreamTasks } from './stream-tasks.ts'

interface RangeStreamingOptions {
  readonly self: HostId
  /** Whether this node has no data plane, and so has nothing to stream. */
  readonly hasNoStore: boolean
  readonly restored: {
    readonly streamedMoves: readonly string[]
    readonly storeEpoch: number | null
  }
}

export class RangeStreaming {
  private readonly self: HostId
  private readonly hasNoStore: boolean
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

  constructor(
    { self, hasNoStore, restored }: RangeStreamingOptions,
    outbox: RingOutbox,
    peers: Peers,
    publisher: MetadataPublisher = outbox,
  ) {
    this.publisher = publisher
    this.self = self
    this.hasNoStore = hasNoStore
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
    const { targets, oldReplicas, oldGroups } = getAffectedReplicas(record, move)
    if (!targets.includes(this.self)) return false
    const isLagging = (hostId: HostId): boolean =>
      getAppliedEpoch(hostId, this.peers, localAcks) < move.since
    const lagging = excuseRemoteReplicas(record, move, new Set(oldReplicas.filter(isLagging)))
    return oldGroups.every((group) => {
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
}

function encodeStreamedOrNull(moves: readonly string[]): Uint8Array | null {
  return moves.length === 0 ? null : encodeStreamedMoves(moves)
}

function encodeEpochOrNull(epoch: number | null): Uint8Array | null {
  return epoch === null ? null : encodeEpoch(epoch)
}
