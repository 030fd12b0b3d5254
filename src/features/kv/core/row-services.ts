/**
 * Assembles the services of the embedded key-value store: serving clients and other nodes,
 * streaming and cleaning up ranges, hinted handoff, and repair. Storage, transport and clock are
 * injected, so that the simulator can run the same code in virtual time.
 */
import { CLEANED_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { MAX_IN_FLIGHT_ROW_BYTES } from './row.ts'
import type { Millis } from '../../../base/machine.ts'
import type { DataPlane } from './requests/data-plane.ts'
import type { VersionedStore } from './store/versioned-store.ts'
import type { ClusterView } from './cluster-view.ts'
import type { Rpc, Service } from '../../../base/rpc.ts'
import type { Hash } from './digester.ts'
import type { Storage } from '../../../base/storage.ts'
import type { NodeCommand, NodeEvent } from '../../../node/node.ts'
import { encodeNumberMetadata } from './repair/cleanup-metadata.ts'
import type { Hints } from './repair/hints.ts'
import { CatchUp } from './repair/catch-up.ts'
import { RangeCleaner, type RangeCleanerDeps } from './streaming/range-cleaner.ts'
import type { SpaceCheck } from './streaming/span-transfer.ts'
import { StreamingSource } from './streaming/streaming-source.ts'
import type { StreamingJournal } from './streaming/streaming-journal.ts'
import { HintBatches } from './repair/hint-batches.ts'
import { HintReplayer } from './repair/hint-replayer.ts'
import { KeyValue, type ReplyCallback } from './requests/key-value.ts'
import { SelfRepairingStorage } from './store/self-repairing-storage.ts'
import type { MissedLog } from './requests/missed-log.ts'
import {
  RangeStreamer,
  type RangeStreamerDeps,
  type RangeStreamerSettings,
} from './streaming/range-streamer.ts'
import { AdaptiveRateLimiter } from './rate-limiter.ts'
import { TimeSlicer } from './time-slicer.ts'
import { RepairReplica } from './repair/repair-replica.ts'
import { findReplicasAwaitingRepair } from './repair/missed-write-reports.ts'
import { ReplicaRestarts } from './repair/replica-restarts.ts'
import { RepairNow } from './repair/repair-now.ts'
import { RepairService } from './repair/repair-service.ts'
import { Repairer, type RepairTimes } from './repair/repairer.ts'
import { ServiceRouter } from '../../common/core/rpc/service-router.ts'
import { SnapshotScans } from './streaming/snapshot-scans.ts'
import { Snapshots } from './streaming/snapshots.ts'
import type { ServiceClock } from '../../../base/timers.ts'
import type { Range } from '../../../ring/range.ts'
import { StatePublisher } from './local-state.ts'
import { DiskMonitor, type DiskMonitorDeps } from './disk-monitor.ts'
import { LostRowsRecovery } from './repair/lost-rows-recovery.ts'

/** How long hints accumulate before they are written in one batch. */
export const HINT_FLUSH_DELAY_MS: Millis = 100

/**
 * Limits all rows that wait for the disk. `Replica` admits two thirds of this, which leaves room for
 * repair, hints, handovers and streaming.
 */
export const MAX_PENDING_STORE_BYTES = 3 * MAX_IN_FLIGHT_ROW_BYTES

export interface RowServicesDeps extends DiskMonitorDeps {
  readonly cluster: ClusterView
  /** The underlying store, which does not repair corrupt rows. */
  readonly rawStorage: Storage
  readonly store: VersionedStore
  /** Replaces `store` for the cleanup of rows that other nodes now own. */
  readonly cleanupStore?: RangeCleanerDeps['store']
  readonly journal: StreamingJournal
  readonly hints: Hints
  readonly missedLog: MissedLog
  readonly rpc: Rpc
  readonly settings: RangeStreamerSettings
  readonly time: ServiceClock
  /** Overrides the default data plane. */
  readonly plane?: DataPlane<ReplyCallback>
  /** Creates the SHA-256 for row digests. The default is slower on large ranges. */
  readonly hash?: () => Hash
  /**
   * Each loss of rows increments this ID. It must differ from all IDs of earlier starts, so that
   * repair rounds begun before a restart are rejected.
   */
  readonly sessionId: number
  readonly repairTimes?: RepairTimes | undefined
  /** Returns the total size of the rows in bytes. */
  readonly getStoredBytes: () => number
  readonly onSpaceReclaimed?: RangeCleanerDeps['onSpaceReclaimed']
  readonly compactedDisk?: RangeCleanerDeps['disk']
  /** Pauses streaming before the disk is full. */
  readonly checkStreamingSpace?: SpaceCheck
  readonly onMoveStreamed?: RangeStreamerDeps['onMoveStreamed']
  readonly sendCommand: (command: NodeCommand) => void
  readonly log: (level: 'info' | 'warn', text: string) => void
  /**
   * Called when repair finds that the disk is stale. The recovery has begun. The host must remember the
   * loss until it has ended, and call `recoverLostRows` after a restart in between.
   *
   * @param recovery the result of `recoverLostRows`
   */
  readonly onStaleDisk: (recovery: Promise<boolean>) => void
  readonly onUnlistedKeyspaces?: RangeCleanerDeps['onUnlistedKeyspaces']
  /** Called when repair finds that rows of one segment are missing. It restores them by itself. */
  readonly onRowsMissing: (keyspace: string, range: Range) => void
}

/** The dependencies that all services have in common. */
interface CommonDeps extends Pick<RowServicesDeps, 'store' | 'rpc' | 'cluster' | 'time' | 'hash'> {
  readonly storage: Storage
  readonly rateLimiter: AdaptiveRateLimiter
}

export class RowServices {
  /** Repairs corrupt rows from other replicas as it reads them. */
  readonly storage: Storage
  readonly keyValue: KeyValue
  readonly streamer: RangeStreamer
  readonly cleaner: RangeCleaner
  readonly hintReplayer: HintReplayer
  readonly repairReplica: RepairReplica
  readonly repairer: Repairer
  readonly repairNow: RepairNow
  readonly snapshots: Snapshots
  readonly snapshotScans: SnapshotScans
  readonly statePublisher: StatePublisher
  private readonly deps: RowServicesDeps
  private readonly diskMonitor: DiskMonitor
  private readonly router = new ServiceRouter()
  private readonly catchUp: CatchUp
  private readonly restarts: ReplicaRestarts
  /** Limits the rate at which this node sends rows to other nodes. */
  private readonly outboundLimiter: AdaptiveRateLimiter
  private readonly lostRowsRecovery: LostRowsRecovery

  constructor(deps: RowServicesDeps) {
    const { cluster, rawStorage, store, hints, missedLog, rpc, settings, time, hash } = deps
    this.deps = deps
    store.limitPendingBytes(MAX_PENDING_STORE_BYTES)
    this.diskMonitor = new DiskMonitor(deps)
    cluster.connectDiskMonitor(this.diskMonitor)
    this.statePublisher = new StatePublisher({
      getState: () => cluster.replicaState,
      sendCommand: deps.sendCommand,
      after: time.after,
    })
    this.storage = new SelfRepairingStorage(
      rawStorage,
      (key) => this.keyValue.corruptRows.restore(key),
      hash,
    )
    this.outboundLimiter = new AdaptiveRateLimiter(
      settings.rate,
      time,
      () => this.keyValue.requestsPerMs,
    )
    const common: CommonDeps = {
      storage: this.storage,
      store,
      rpc,
      cluster,
      rateLimiter: this.outboundLimiter,
      time,
      ...(hash && { hash }),
    }
    this.keyValue = this.createKeyValue(common)
    this.streamer = this.createStreamer(common)
    this.cleaner = this.createCleaner(common)
    this.repairReplica = this.createRepairReplica(common)
    this.repairer = this.createRepairer(common)
    this.restarts = new ReplicaRestarts(cluster, this.repairer)
    const hintBatches = new HintBatches({ ...common, storage: rawStorage })
    this.hintReplayer = this.createHintReplayer(common, hintBatches)
    this.catchUp = this.createCatchUp(common)
    this.lostRowsRecovery = this.createLostRowsRecovery(common)
    this.repairNow = new RepairNow({ rpc, cluster, repairer: this.repairer })
    this.snapshotScans = this.createSnapshotScans(common)
    this.snapshots = new Snapshots({ ...common, localScans: this.snapshotScans })
    this.serve('copy', new StreamingSource(common))
    this.serve('prefill', this.streamer)
    this.serve('repair', new RepairService(this.repairReplica))
    this.serve('hints', this.catchUp)
    this.serve('hinted', hintBatches)
    this.serve('hasten', this.repairNow)
    this.serve('snapshot', this.snapshotScans)
    this.serve('kv', this.keyValue)
    rpc.serve(this.router)
    hints.markHintsLost(missedLog.replicasWithLostHints)
  }

  /**
   * Registers a service that handles all RPC methods whose names start with `prefix` and a slash.
   */
  serve(prefix: string, service: Partial<Service>): void {
    this.router.add(prefix, service)
  }

  handleEvent(event: NodeEvent): void {
    const { missedLog, cluster } = this.deps
    if (event.kind === 'gossip.started') this.diskMonitor.start()
    this.statePublisher.handleEvent(event)
    if (event.kind === 'ring.changed') cluster.forgetFormerMembers()
    missedLog.handleEvent(event, cluster.record)
    if (event.kind === 'member.up' || event.kind === 'ring.changed') this.hintReplayer.retryNow()
    this.catchUp.handleEvent(event)
    if (event.kind === 'ring.copy') this.streamer.startMove(event)
    else if (event.kind === 'ring.drop') this.cleaner.enqueue(event)
    else if (event.kind === 'ring.changed' || event.kind === 'member.down') this.keyValue.tick()
    this.restarts.handleEvent(event)
  }

  /**
   * Recovers after the disk has lost unknown rows.
   * @returns false if the node stops first, or loses rows again
   */
  recoverLostRows(): Promise<boolean> {
    return this.lostRowsRecovery.run()
  }

  /** @param rate streaming bytes per second, inbound and outbound; 0 for no limit */
  setStreamingRate(rate: number): void {
    this.streamer.setRate(rate)
    this.outboundLimiter.setRate(rate)
  }

  async close(): Promise<void> {
    this.lostRowsRecovery.stop()
    this.statePublisher.close()
    this.diskMonitor.stop()
    this.repairer.stop()
    this.snapshotScans.close()
    this.keyValue.close()
    this.streamer.close()
    this.hintReplayer.close()
    this.catchUp.close()
    await this.deps.hints.close()
    await this.deps.rpc.close()
    await this.cleaner.close()
  }

  private createKeyValue(common: CommonDeps): KeyValue {
    const { plane, rawStorage, sendCommand, missedLog, hints, log } = this.deps
    return new KeyValue({
      ...common,
      ...(plane && { plane }),
      storage: rawStorage,
      sendCommand,
      missedLog,
      hints,
      warn: (text) => log('warn', text),
      onDeletionDisputed: (key) => this.repairer.onDeletionDisputed(key),
    })
  }

  private createSnapshotScans(common: CommonDeps): SnapshotScans {
    const { rawStorage, sessionId, log } = this.deps
    const { ackGate, corruptRows } = this.keyValue
    return new SnapshotScans({
      ...common,
      rawStorage,
      restoreRow: (key) => corruptRows.restore(key),
      ackGate,
      sessionId,
      warn: (text) => log('warn', text),
    })
  }

  private createStreamer(common: CommonDeps): RangeStreamer {
    const { journal, settings, getWriteError, log, sendCommand } = this.deps
    return new RangeStreamer({
      ...common,
      journal,
      settings,
      getRequestsPerMs: () => this.keyValue.requestsPerMs,
      checkSpace: this.deps.checkStreamingSpace,
      getDiskFullError: () => {
        const error = getWriteError?.()
        return error?.kind === 'full' ? error : undefined
      },
      onMoveStreamed: (move, bytesBySource) => {
        log('info', `Streaming for range movement ${move} is complete on this node.`)
        this.deps.onMoveStreamed?.(move, bytesBySource)
        sendCommand({ kind: 'copied', move })
      },
    })
  }

  private createCleaner(common: CommonDeps): RangeCleaner {
    const { cleanupStore, store, sendCommand } = this.deps
    return new RangeCleaner({
      ...common,
      store: cleanupStore ?? store,
      getStoredBytes: this.deps.getStoredBytes,
      onSpaceReclaimed: this.deps.onSpaceReclaimed,
      disk: this.deps.compactedDisk,
      isSnapshotActive: () => this.snapshotScans.isBeingRead,
      onUnlistedKeyspaces: this.deps.onUnlistedKeyspaces,
      onCleaned: (epoch) =>
        sendCommand({
          kind: 'publish',
          key: CLEANED_METADATA_KEY,
          value: encodeNumberMetadata(epoch),
        }),
    })
  }

  private createRepairReplica(common: CommonDeps): RepairReplica {
    const { sessionId, onStaleDisk, onRowsMissing } = this.deps
    return new RepairReplica({
      ...common,
      timeSlicer: new TimeSlicer(common.time, () => this.keyValue.isBusy),
      sessionId,
      isSnapshotActive: () => this.snapshotScans.isBeingRead,
      onStaleDisk: () => onStaleDisk(this.recoverLostRows()),
      onRowsMissing: (keyspace, range) => {
        this.repairer.recoverRange(keyspace, range)
        onRowsMissing(keyspace, range)
      },
    })
  }

  private createRepairer(common: CommonDeps): Repairer {
    const { repairTimes, getStoredBytes } = this.deps
    return new Repairer({
      ...common,
      times: repairTimes,
      responder: this.repairReplica,
      getStoredBytes,
      findAwaitingRepair: () => findReplicasAwaitingRepair(common.cluster),
      isBusy: () => this.keyValue.isBusy,
      hasWriters: () => this.keyValue.hasWriters,
    })
  }

  private createLostRowsRecovery(common: CommonDeps): LostRowsRecovery {
    const { hints, missedLog } = this.deps
    return new LostRowsRecovery({
      ...common,
      hints,
      missedLog,
      repairReplica: this.repairReplica,
      repairer: this.repairer,
      setRowsLost: (hasLost) => {
        this.catchUp.setRowsLost(hasLost)
        this.statePublisher.publish()
      },
    })
  }

  private createHintReplayer(common: CommonDeps, hintBatches: HintBatches): HintReplayer {
    const { hints, missedLog } = this.deps
    return new HintReplayer({
      ...common,
      hints,
      deliverBatch: (hostId, keys) => hintBatches.deliver(hostId, keys),
      deliverRow: (hostId, key) => this.keyValue.deliverHintedRow(hostId, key),
      onCaughtUp: (hostId) => missedLog.onCaughtUp(hostId),
      onHintsChecked: () => this.catchUp.pollIfMissingOwnWrites(),
    })
  }

  private createCatchUp(common: CommonDeps): CatchUp {
    const { hints, missedLog, sendCommand } = this.deps
    return new CatchUp({
      ...common,
      hints,
      repairer: this.repairer,
      sendCommand,
      startHintReplay: () => this.hintReplayer.startPendingReplays(),
      onCaughtUp: (hostId) => missedLog.onCaughtUp(hostId),
    })
  }
}
