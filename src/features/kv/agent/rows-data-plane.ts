/**
 * The data plane of an agent with the embedded key-value store (`--kv`). Connects the disk, the RPC
 * transport and `RowServices` to each other and to the agent. Real and simulated agents run this
 * assembly, each on its own platform.
 */
import { adviseStopAndFreshStart } from '../../../agent/configuration/rejoin-advice.ts'
import { getRowsDirectory } from '../../../agent/disk/rows-directory.ts'
import type { Log } from '../../../agent/events/log.ts'
import type { DataPlaneHooks } from '../../../agent/feature.ts'
import type { Counter } from '../../../agent/system/counter.ts'
import type { Advice, AdvisedStep } from '../../../base/text/advice.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Millis } from '../../../base/machine.ts'
import type { Service } from '../../../base/rpc.ts'
import { withTimeout } from '../../../base/timers.ts'
import { getStreamingReserve } from '../../../cluster/changes/streaming/streaming-space.ts'
import { isLockEvent } from '../../../locks/lock-event.ts'
import type { NodeEvent } from '../../../node/node.ts'
import { createFinding } from '../../../reports/finding.ts'
import type { ReplicaState } from '../../../reports/replica-state.ts'
import type { Traffic } from '../../common/agent/rpc/rpc-socket.ts'
import { ClusterView } from '../core/cluster-view.ts'
import { mustAwaitRepair } from '../core/local-state.ts'
import { Hints } from '../core/repair/hints.ts'
import { MissedLog } from '../core/requests/missed-log.ts'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../core/row-services.ts'
import { VersionedStore } from '../core/store/versioned-store.ts'
import type { CompactedDisk } from '../core/streaming/space-reclaimer.ts'
import { BufferedHash } from './buffered-hash.ts'
import type { DataPlaneHost, EmbeddedPlatform, RowDisk } from './data-plane-platform.ts'
import type { KvState } from './kv-sources.ts'
import { LostRowsTracker } from './lost-rows.ts'
import { createLowDiskCheck, LOW_DISK_CHECK_INTERVAL_MS } from './low-disk-warning.ts'
import {
  LoadReporter,
  publishStoreKind,
  reportUnlistedKeyspaces,
  startRepairReports,
  startStreamingReports,
} from './metadata-reports.ts'
import { StorageHealth } from './storage-health.ts'
import { createStreamingSpaceCheck } from './streaming-space-check.ts'

const MIB = 1024 * 1024
/** With this much space for streaming, cleanup may take its time to return more. */
const AMPLE_SPACE_BYTES = 1024 * MIB
const NO_TRAFFIC: Traffic = { bytesIn: 0, bytesOut: 0, junk: 0 }

interface EmbeddedDataPlaneDeps {
  readonly host: DataPlaneHost
  readonly platform: EmbeddedPlatform
  readonly clusterView: ClusterView
  readonly health: StorageHealth
  readonly lostRows: LostRowsTracker
  readonly disk: RowDisk
  readonly hints: Hints
  readonly missedLog: MissedLog
}

/** It closes with the agent's storage scope. */
export class EmbeddedDataPlane implements DataPlaneHooks {
  readonly isExternal = false
  readonly deps: EmbeddedDataPlaneDeps
  readonly store: VersionedStore
  readonly services: RowServices
  private readonly rpc: ReturnType<EmbeddedPlatform['openRpc']>
  /** Until `connect`, the node is not running, and takes no commands or findings. */
  private isConnected = false
  private loadReporter: LoadReporter | undefined

  /** Opens the disk and creates the services that use it. On failure, the disk is closed. */
  static async open(host: DataPlaneHost, platform: EmbeddedPlatform): Promise<EmbeddedDataPlane> {
    const { configuration, node, clock, log } = host
    const say: Log['say'] = (level, text, steps) => log.say(level, text, steps)
    const clusterView = new ClusterView(node, node.self, configuration.dc)
    const health = new StorageHealth(say, () => adviseDiskReplacement(host, clusterView))
    const lostRows = new LostRowsTracker(platform.lossMarker, say, () =>
      mustAwaitRepair(clusterView.record),
    )
    const disk = await platform.openDisk({
      onWriteResult: health.onWriteResult,
      onTruncatedRange: health.onTruncatedRange,
      onLoss: lostRows.onLogCorrupt,
      onEngineRestored: lostRows.onEngineRestored,
    })
    const hints = await Hints.open(disk.storage, {
      pause: () => clock.sleep(HINT_FLUSH_DELAY_MS),
      time: () => clusterView.time(clock.now()),
    }).catch(async (error: unknown) => {
      await disk.close()
      throw error
    })
    const missedLog = new MissedLog(disk.storedMisses, {
      write: disk.writeMisses,
      after: clock.after,
      wallTime: () => clock.wall(),
    })
    await missedLog.waitForWrite()
    const parts = { clusterView, health, lostRows, disk, hints, missedLog }
    return new EmbeddedDataPlane({ host, platform, ...parts })
  }

  private constructor(deps: EmbeddedDataPlaneDeps) {
    const { host, platform, disk } = deps
    this.deps = deps
    this.rpc = platform.openRpc()
    // Yield for one event-loop tick, so that writes from many clients and nodes share a batch.
    const awaitMoreWrites = (): Promise<unknown> => host.clock.sleep(0)
    this.store =
      platform.instruments?.createStore?.(disk.storage, awaitMoreWrites) ??
      new VersionedStore(disk.storage, awaitMoreWrites)
    this.services = this.createServices()
    host.storageScope.deferTask(() => this.close())
  }

  get state(): KvState {
    const { keyValue, snapshots, repairNow } = this.services
    return {
      dataPlane: this,
      onEvent: (event) => this.handleEvent(event),
      stores: { kv: keyValue, snapshots, triggerRepair: (name) => repairNow.triggerRepair(name) },
    }
  }

  get isSnapshotRunning(): boolean {
    return this.services.snapshotScans.isBeingRead
  }

  get cleanedEpoch(): number {
    return this.services.cleaner.cleanedEpoch
  }

  get replicaState(): ReplicaState {
    return this.deps.clusterView.replicaState
  }

  get isStalled(): boolean {
    return this.deps.clusterView.isStalled
  }

  get counters(): readonly Counter[] {
    return collectCounters(this.services, this.deps.health, this.rpc.traffic)
  }

  setStreamingRate(mibPerSecond: number): void {
    this.services.setStreamingRate(mibPerSecond * MIB)
  }

  /** A write that fails changes the state. A disk that is known to hang gets no further probes. */
  async probeStore(timeout: Millis): Promise<boolean> {
    const isServing = (): boolean => this.replicaState === 'serving'
    if (!isServing()) return false
    const written = this.store.probeDisk().then(isServing)
    return (await withTimeout(written, timeout, this.deps.host.clock.after)) === true
  }

  serve(prefix: string, service: Partial<Service>): void {
    this.services.serve(prefix, service)
  }

  connect(): void {
    const { host, health, lostRows, disk, hints, missedLog } = this.deps
    const { keyValue, streamer, repairer } = this.services
    this.isConnected = true
    lostRows.start(host.findings, () => this.services.recoverLostRows())
    if (disk.staleMarker?.isLossRecorded === true) this.reportStaleDisk()
    else if (disk.staleMarker) this.handleStaleDisk(this.services.recoverLostRows())
    health.start(host.storageScope, host.findings, disk.probe)
    this.watchFreeSpace()
    missedLog.connect((command) => host.submitCommand(command))
    keyValue.corruptRows.reportFinding = (finding) => host.findings.report(finding)
    this.loadReporter = this.startLoadReports()
    startStreamingReports(host, () => streamer.progress())
    startRepairReports(host, () => ({ keyspaces: repairer.progress, hints: hints.all }))
    repairer.start()
    this.services.statePublisher.publish()
    publishStoreKind(host, 'kv')
  }

  private handleEvent(event: NodeEvent): void {
    if (!isLockEvent(event)) this.services.handleEvent(event)
    if (event.kind === 'ring.changed') this.deps.lostRows.updateFinding()
  }

  private watchFreeSpace(): void {
    const { configuration, findings, storageScope } = this.deps.host
    const directory = getRowsDirectory(configuration.dataDir)
    const { getFreeBytes } = this.deps.platform
    const check = createLowDiskCheck(
      directory,
      configuration.minFreeDisk * MIB,
      findings,
      getFreeBytes,
    )
    storageScope.every(LOW_DISK_CHECK_INTERVAL_MS, check)
  }

  private createServices(): RowServices {
    const { host, platform, clusterView, health, lostRows, disk, hints, missedLog } = this.deps
    const { streamThroughput, streamPeerThroughput, streamInterDcThroughput, streamConcurrency } =
      host.configuration
    const { dataDir, minFreeDisk } = host.configuration
    return new RowServices({
      ...platform.instruments?.createObservers?.(clusterView, this.store),
      rawStorage: disk.storage,
      journal: disk.journal,
      hints,
      missedLog,
      cluster: clusterView,
      rpc: this.rpc,
      log: (level, text) => host.log.say(level, text),
      settings: {
        rate: streamThroughput * MIB,
        linkRate: streamPeerThroughput * MIB,
        interDcRate: streamInterDcThroughput * MIB,
        parallel: streamConcurrency,
      },
      store: this.store,
      time: host.clock,
      repairTimes: platform.repairTimes,
      hash: () => new BufferedHash(),
      sessionId: host.clock.wall(),
      getStoredBytes: () => this.loadReporter?.publishedBytes ?? 0,
      onSpaceReclaimed: () => this.loadReporter?.publishNextMeasurement(),
      compactedDisk: this.describeCompactedDisk(),
      getWriteError: () => health.writeError,
      checkStreamingSpace: createStreamingSpaceCheck(
        getRowsDirectory(dataDir),
        minFreeDisk * MIB,
        platform.getFreeBytes,
      ),
      onStallCheck: health.onStallCheck,
      sendCommand: (command) => {
        if (this.isConnected) host.submitCommand(command)
      },
      onMoveStreamed: (move, bytesBySource) => {
        const sources = [...bytesBySource].map(([hostId, bytes]) => {
          return { name: clusterView.nameOf(hostId), hostId, bytes }
        })
        host.emit('ring.streamed', { move, sources })
      },
      onUnlistedKeyspaces: (labels) => reportUnlistedKeyspaces(host.findings, labels),
      onStaleDisk: (recovery) => this.handleStaleDisk(recovery),
      onRowsMissing: (keyspace, range) => {
        lostRows.onRowsMissing()
        platform.instruments?.onRowsMissing?.(keyspace, range)
      },
    })
  }

  private describeCompactedDisk(): CompactedDisk | undefined {
    const { host, platform, disk } = this.deps
    if (disk.storage.compact === undefined) return undefined
    const reserve = getStreamingReserve(host.configuration.minFreeDisk * MIB)
    return {
      measureSize: disk.measureSize,
      hasAmpleSpace: async () => (await platform.getFreeBytes()) >= reserve + AMPLE_SPACE_BYTES,
    }
  }

  private startLoadReports(): LoadReporter {
    const { host, platform, clusterView, disk } = this.deps
    const { minFreeDisk } = host.configuration
    const sources = {
      measureSize: disk.measureSize,
      measureUnflushed: disk.measureUnflushed,
      measureStreamingSpace: () =>
        platform.getFreeBytes().then(
          (free) => Math.max(0, free - getStreamingReserve(minFreeDisk * MIB)),
          () => undefined,
        ),
      listKeyspaces: () => clusterView.record?.keyspaces ?? [],
    }
    return new LoadReporter(host.storageScope, sources, (key, value) => host.publish(key, value))
  }

  /** Reports a stale disk to the operator, and leaves markers for the next start. */
  private handleStaleDisk(recovery: Promise<boolean>): void {
    const { log } = this.deps.host
    const marked = this.deps.lostRows
      .onFoundByRepair(recovery)
      .then(() => this.deps.disk.writeStaleMarker())
    const { next, steps } = this.reportStaleDisk()
    const text = `The disk of this node is stale: it is missing writes that it had acknowledged.`
    log.say('error', `${text} ${next}`, steps)
    void marked.catch((error: unknown) =>
      log.say(
        'warn',
        `Cannot record the loss of rows, so a restart will forget it: ${errorMessage(error)}`,
      ),
    )
  }

  private reportStaleDisk(): Advice {
    const { host, clusterView } = this.deps
    const finding = createFinding('rows.old-disk', {}, adviseDiskReplacement(host, clusterView))
    if (this.isConnected) host.findings.report(finding)
    return finding
  }

  private async close(): Promise<void> {
    const { disk, missedLog, hints } = this.deps
    await this.services.close()
    await disk.close().finally(() => missedLog.close(hints.isFlushed))
  }
}

function adviseDiskReplacement(host: DataPlaneHost, cluster: ClusterView): AdvisedStep[] {
  return adviseStopAndFreshStart(host.configuration, cluster.record, cluster.self, (hostId) =>
    cluster.addressOf(hostId),
  )
}

function collectCounters(
  { keyValue, cleaner, repairer, repairReplica, hintReplayer }: RowServices,
  health: StorageHealth,
  { bytesIn, bytesOut, junk: protocolErrors }: Traffic = NO_TRAFFIC,
): readonly Counter[] {
  const { dropped, handedOver } = cleaner.counts
  const { corrupt, repaired } = keyValue.corruptRows.counts
  const { rounds, rowsSent } = repairer.counts
  const { purgedTombstones } = repairReplica
  return [
    { name: 'data_bytes_received', value: bytesIn },
    { name: 'data_bytes_sent', value: bytesOut },
    { name: 'data_protocol_errors', value: protocolErrors },
    { name: 'row_storage_errors', value: health.writeFailures },
    { name: 'corrupt_rows_detected', value: corrupt },
    { name: 'corrupt_rows_repaired', value: repaired },
    { name: 'rows_dropped', value: dropped },
    { name: 'cleanup_rows_sent', value: handedOver },
    { name: 'repair_segments', value: rounds },
    { name: 'tombstones_purged', value: purgedTombstones },
    { name: 'repair_rows', value: rowsSent },
    { name: 'hints_delivered', value: hintReplayer.deliveredRows },
    { name: 'replica_requests', value: keyValue.servedRows },
    { name: 'writes_missed', value: keyValue.missedWrites },
  ]
}
