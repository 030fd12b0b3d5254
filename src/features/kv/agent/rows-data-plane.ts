/**
 * The data plane of an agent with the embedded key-value store (`--kv`). Wires together the store
 * and log on disk, the RPC transport on the agent's port, and `RowServices`. This module is loaded
 * only with `--kv`.
 */
import { createFinding } from '../../../reports/finding.js'
import { getFreeBytes } from '../../../agent/disk/free-space.js'
import { getStreamingReserve } from '../../../cluster/changes/streaming/streaming-space.js'
import { errorMessage } from '../../../base/error-details.js'
import { type Advice, type AdvisedStep } from '../../../base/advice.js'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- hints are still flushed after the scope closes
import { setTimeout as sleep } from 'node:timers/promises'
import { VersionedStore } from '../core/store/versioned-store.js'
import { StorageError, type Span } from '../../../base/storage.js'
import { Hints } from '../core/repair/hints.js'
import { isLockEvent } from '../../../locks/lock-event.js'
import {
  getPreviousMembership,
  adviseStopAndFreshStart,
  adviseFreshStart,
} from '../../../agent/configuration/rejoin-advice.js'
import { loadEngine } from './load-engine.js'
import { createNodeRpc } from '../../common/agent/rpc/node-rpc.js'
import type { Counter } from '../../../agent/system/counter.js'
import type { KvState, RowStores } from './kv-sources.js'
import { machineClock, monotonic, wallTime } from '../../../agent/system/clock.js'
import { OperatorError } from '../../../agent/failure.js'
import type { Log } from '../../../agent/events/log.js'
import {
  readStaleDiskMarker,
  withRowsLostCondition,
  writeStaleDiskMarker,
  getRowsDirectory,
} from '../../../agent/disk/rows-directory.js'
import { BufferedHash } from './buffered-hash.js'
import { openStreamingLog } from './streaming-log.js'
import { createStreamingSpaceCheck } from './streaming-space-check.js'
import { ClusterView } from '../core/cluster-view.js'
import {
  LoadReporter,
  publishStoreKind,
  startStreamingReports,
  startRepairReports,
} from './metadata-reports.js'
import { hasFeature } from '../../../cluster/record/features.js'
import type { ReplicaState } from '../../../reports/replica-state.js'
import { mustAwaitRepair } from '../core/local-state.js'
import { createLowDiskCheck, LOW_DISK_CHECK_INTERVAL_MS } from './low-disk-warning.js'
import { LostRowsTracker } from './lost-rows.js'
import { openMissedLog } from './missed-file.js'
import { openStorage } from './open-storage.js'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../core/row-services.js'
import { StorageHealth } from './storage-health.js'
import type { Traffic } from '../../common/agent/rpc/rpc-socket.js'
import type { DataPlaneHooks, Host } from '../../../agent/feature.js'
import type { Service } from '../../../base/rpc.js'
import type { NodeEvent } from '../../../node/node.js'

const MIB = 1024 * 1024

/**
 * Opens the store and creates the services that use it.
 * @throws {OperatorError} rows.locked, rows.damaged, rows.full, rows.failed, rows.missing,
 *   rows.other-engine
 */
export async function openEmbeddedDataPlane(host: Host): Promise<KvState> {
  const { configuration, node, log } = host
  const say: Log['say'] = (level, text, steps) => log.say(level, text, steps)
  const clusterView = new ClusterView(node, node.self, configuration.dc)
  const health = new StorageHealth(say, () => adviseDiskReplacement(host, clusterView))
  const time = (): number => clusterView.time(monotonic())
  const lostRows = new LostRowsTracker(configuration.dataDir, say, () =>
    mustAwaitRepair(clusterView.record),
  )
  const onDisk = await openPersistentState(host, health, lostRows, time)
  const dataPlane = new EmbeddedDataPlane({ host, clusterView, health, lostRows, onDisk })
  return { stores: dataPlane.stores, onEvent: (event) => dataPlane.handleEvent(event), dataPlane }
}

interface EmbeddedDataPlaneDeps {
  readonly host: Host
  readonly clusterView: ClusterView
  readonly health: StorageHealth
  readonly lostRows: LostRowsTracker
  readonly onDisk: Awaited<ReturnType<typeof openPersistentState>>
}

/** Connects `RowServices` to the agent. It closes with the agent's storage scope. */
class EmbeddedDataPlane implements DataPlaneHooks {
  readonly isExternal = false
  private readonly deps: EmbeddedDataPlaneDeps
  private readonly rpc: ReturnType<typeof createNodeRpc>
  private readonly services: RowServices
  /** Until `connect`, the node is not running, and takes no commands or findings. */
  private isConnected = false
  private loadReporter: LoadReporter | undefined

  constructor(deps: EmbeddedDataPlaneDeps) {
    const { configuration, node, transport, address, storageScope } = deps.host
    this.deps = deps
    this.rpc = createNodeRpc(node, transport, configuration.cluster, address)
    transport.streams.setInterceptor((socket, first) => this.rpc.claim(socket, first))
    this.services = this.createServices()
    // Adds checksums to legacy rows in the background. If the disk is full or corrupt, the next
    // start resumes the migration.
    const checksumMigration = deps.onDisk.rawStorage
      .addChecksums(storageScope.signal)
      .catch(() => undefined)
    storageScope.deferTask(() => this.close(checksumMigration))
  }

  get stores(): RowStores {
    const { keyValue, snapshots, repairNow } = this.services
    return { kv: keyValue, snapshots, triggerRepair: (name) => repairNow.triggerRepair(name) }
  }

  get isSnapshotRunning(): boolean {
    return this.services.snapshots.isBeingRead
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

  serve(prefix: string, service: Partial<Service>): void {
    this.services.serve(prefix, service)
  }

  connect(): void {
    const { host, health, lostRows, onDisk } = this.deps
    const { keyValue, streamer, repairer } = this.services
    this.isConnected = true
    lostRows.start(host.findings, () => this.services.recoverLostRows())
    if (onDisk.staleDisk?.isLossRecorded === true) this.reportStaleDisk()
    else if (onDisk.staleDisk) this.handleStaleDisk(this.services.recoverLostRows())
    health.start(host.storageScope, host.findings, () => onDisk.rawStorage.probe())
    this.watchFreeSpace()
    onDisk.missedLog.connect((command) => host.sources.command(command))
    keyValue.corruptRows.reportFinding = (finding) => host.findings.report(finding)
    this.loadReporter = this.startLoadReports()
    startStreamingReports(host, () => streamer.progress())
    startRepairReports(host, () => ({ keyspaces: repairer.progress, hints: onDisk.hints.all }))
    repairer.start()
    this.services.statePublisher.publish()
    publishStoreKind(host, 'kv')
  }

  handleEvent(event: NodeEvent): void {
    if (!isLockEvent(event)) this.services.handleEvent(event)
    if (event.kind === 'ring.changed') this.deps.lostRows.updateFinding()
  }

  private watchFreeSpace(): void {
    const { configuration, findings, storageScope } = this.deps.host
    const directory = getRowsDirectory(configuration.dataDir)
    const check = createLowDiskCheck(directory, configuration.minFreeDisk * MIB, findings)
    storageScope.every(LOW_DISK_CHECK_INTERVAL_MS, check)
  }

  private createServices(): RowServices {
    const { host, clusterView, health, onDisk } = this.deps
    const { streamThroughput, streamPeerThroughput, streamInterDcThroughput, streamConcurrency } =
      host.configuration
    const { dataDir, minFreeDisk } = host.configuration
    return new RowServices({
      ...onDisk,
      cluster: clusterView,
      rpc: this.rpc,
      log: (level, text) => host.log.say(level, text),
      settings: {
        rate: streamThroughput * MIB,
        linkRate: streamPeerThroughput * MIB,
        interDcRate: streamInterDcThroughput * MIB,
        parallel: streamConcurrency,
      },
      // Yield for one event-loop tick, so that writes from many clients and nodes share a batch.
      store: new VersionedStore(onDisk.rawStorage, () => machineClock.sleep(0)),
      time: machineClock,
      hash: () => new BufferedHash(),
      sessionId: wallTime(),
      getStoredBytes: () => this.loadReporter?.publishedBytes ?? 0,
      getWriteError: () => health.writeError,
      checkStreamingSpace: createStreamingSpaceCheck(getRowsDirectory(dataDir), minFreeDisk * MIB),
      onStallCheck: health.onStallCheck,
      sendCommand: (command) => {
        if (this.isConnected) host.sources.command(command)
      },
      onMoveStreamed: (move, bytesBySource) => {
        const sources = [...bytesBySource].map(([hostId, bytes]) => {
          return { name: clusterView.nameOf(hostId), hostId, bytes }
        })
        host.emit('ring.streamed', { move, sources })
      },
      onStaleDisk: (recovery) => this.handleStaleDisk(recovery),
      onRowsMissing: () => this.deps.lostRows.onRowsMissing(),
    })
  }

  private startLoadReports(): LoadReporter {
    const { host, clusterView, onDisk } = this.deps
    const { dataDir, minFreeDisk } = host.configuration
    const sources = {
      measureSize: (span?: Span) => onDisk.rawStorage.size(span),
      measureStreamingSpace: () =>
        getFreeBytes(getRowsDirectory(dataDir)).then(
          (free) => Math.max(0, free - getStreamingReserve(minFreeDisk * MIB)),
          () => undefined,
        ),
      listKeyspaces: () => clusterView.record?.keyspaces ?? [],
    }
    return new LoadReporter(host.storageScope, sources, (key, value) => host.publish(key, value))
  }

  /** Reports a stale disk to the operator, and leaves markers for the next start. */
  private handleStaleDisk(recovery: Promise<boolean>): void {
    const { log, configuration } = this.deps.host
    const marked = this.deps.lostRows
      .onFoundByRepair(recovery)
      .then(() => writeStaleDiskMarker(configuration.dataDir))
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

  private async close(checksumMigration: Promise<unknown>): Promise<void> {
    const { rawStorage, wal, missedLog, hints } = this.deps.onDisk
    await this.services.close()
    await checksumMigration
    try {
      await rawStorage.close()
    } finally {
      await wal.close()
      await missedLog.close(hints.isFlushed)
    }
  }
}

function adviseDiskReplacement(
  { configuration, node }: Host,
  { self }: ClusterView,
): AdvisedStep[] {
  return adviseStopAndFreshStart(configuration, node.record?.record, self, (hostId) =>
    node.addressOf(hostId),
  )
}

/**
 * Opens the row store, streaming log, hints and missed-write log. On failure, closes everything
 * that was opened.
 * @param time returns the cluster time
 */
async function openPersistentState(
  { configuration, node, log, options }: Host,
  { onWriteResult, onTruncatedRange }: StorageHealth,
  { onLogCorrupt: onLoss, onEngineRestored }: LostRowsTracker,
  time: () => number,
) {
  const { dataDir, minFreeDisk, storage: name } = configuration
  const membership = getPreviousMembership(node.record?.record, node.self, (hostId) =>
    node.addressOf(hostId),
  )
  const rebuildSteps = adviseFreshStart(configuration, membership)
  const reserve = minFreeDisk * MIB
  const opened: { close(): Promise<void> }[] = []
  try {
    const { storage: open } = options
    const suppliedEngine = open && { name: name || '(supplied by the application)', open }
    const engine = suppliedEngine ?? (name === '' ? undefined : await loadEngine(name))
    const callbacks = {
      heard: onWriteResult,
      onTruncatedRange,
      onLoss,
      onEngineRestored,
      mayPreallocateLog: () => hasFeature(node.record?.record.features ?? 0, 'logPreallocation'),
    }
    const directory = getRowsDirectory(dataDir)
    const rawStorage = await openStorage({ directory, reserve, rebuildSteps, ...callbacks }, engine)
    opened.push(rawStorage)
    const warn = (text: string): void => log.say('warn', text)
    const { wal, journal } = await openStreamingLog(join(dataDir, 'copies'), reserve, warn)
    opened.push(wal)
    const hints = await Hints.open(rawStorage, { pause: () => sleep(HINT_FLUSH_DELAY_MS), time })
    const missedLog = await openMissedLog(dataDir)
    const staleDisk = await readStaleDiskMarker(dataDir)
    return { rawStorage, wal, journal, hints, missedLog, staleDisk }
  } catch (error) {
    for (const each of opened) await each.close()
    if (!(error instanceof StorageError)) throw error
    const { kind, message, next } = error
    const steps = kind === 'damaged' ? withRowsLostCondition(rebuildSteps) : next
    throw new OperatorError(`rows.${kind}`, message, steps, error)
  }
}

function collectCounters(
  { keyValue, cleaner, repairer, repairReplica, hintReplayer }: RowServices,
  health: StorageHealth,
  { bytesIn, bytesOut, junk: protocolErrors }: Traffic,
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
    { name: 'writes_missed', value: keyValue.missedWrites },
  ]
}
