/**
 * The data plane of an agent with the embedded key-value store (`--kv`). Wires together the store
 * and log on disk, the RPC transport on the agent's port, and `RowServices`. This module is loaded
 * only with `--kv`.
 */
import { createFinding } from '../../../cluster/reports/finding.js'
import { getStreamingGossipInterval } from '../../../cluster/changes/streaming-throttle.js'
import { errorMessage } from '../../../base/error-details.js'
import { type Advice, type AdvisedStep } from '../../../base/advice.js'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- hints are still flushed after the scope closes
import { setTimeout as sleep } from 'node:timers/promises'
import { VersionedStore } from '../core/store/versioned-store.js'
import { StorageError, type Span } from '../../../base/storage.js'
import { Hints } from '../core/repair/hints.js'
import { isLockEvent } from '../../../cluster/locks/lock-event.js'
import {
  getPreviousMembership,
  adviseStopAndFreshStart,
  adviseFreshStart,
} from '../../../agent/configuration/rejoin-advice.js'
import { loadEngine } from './load-engine.js'
import { createNodeRpc } from '../../common/agent/rpc/node-rpc.js'
import type { Counter } from '../../../agent/system/counter.js'
import type { KvState } from './kv-sources.js'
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
import { ClusterView } from '../core/cluster-view.js'
import {
  LoadReporter,
  publishStoreKind,
  startStreamingReports,
  startRepairReports,
} from './metadata-reports.js'
import { hasFeature } from '../../../cluster/record/features.js'
import { mustAwaitRepair } from '../core/requests/replica.js'
import { LostRowsTracker } from './lost-rows.js'
import { openMissedLog } from './missed-file.js'
import { openStorage } from './open-storage.js'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../core/row-services.js'
import { StorageHealth } from './storage-health.js'
import type { Traffic } from '../../common/agent/rpc/rpc-socket.js'
import type { Host } from '../../../agent/feature.js'

const MIB = 1024 * 1024

/**
 * Opens the store and creates the services that use it.
 * @throws {OperatorError} rows.locked, rows.damaged, rows.full, rows.failed, rows.missing,
 *   rows.other-engine
 */
export async function openEmbeddedDataPlane(host: Host): Promise<KvState> {
  const { configuration, node, transport, address, log, storageScope: scope } = host
  const hostId = node.self
  const { cluster, dc, dataDir, copyRate, copyLinkRate, copyParallel } = configuration
  const say: Log['say'] = (level, text, steps) => log.say(level, text, steps)
  const diskReplacementSteps = (): AdvisedStep[] =>
    adviseStopAndFreshStart(configuration, node.record?.record, hostId)
  const health = new StorageHealth(say, diskReplacementSteps)
  const clusterView = new ClusterView(node, hostId, dc)
  const time = (): number => clusterView.time(monotonic())
  const lostRows = new LostRowsTracker(dataDir, say, () => mustAwaitRepair(clusterView.record))
  const onDisk = await openPersistentState(host, health, lostRows, time)
  const { rawStorage, wal, missedLog, hints, staleRepairTarget } = onDisk
  const rpc = createNodeRpc(node, transport, cluster, address)
  transport.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  /** Set by `connect`. Until then the node is not running, and takes no commands or findings. */
  let runningHost: Host | undefined
  let load: LoadReporter | undefined

  const reportStaleDisk = (): Advice => {
    const finding = createFinding('rows.old-disk', {}, diskReplacementSteps())
    runningHost?.findings.report(finding)
    return finding
  }
  const services = new RowServices({
    ...onDisk,
    cluster: clusterView,
    rpc,
    log: say,
    settings: {
      rate: copyRate * MIB,
      linkRate: copyLinkRate * MIB,
      interDcRate: configuration.streamInterDcThroughput * MIB,
      parallel: copyParallel,
    },
    // Yield for one event-loop tick, so that writes from many clients and nodes share a batch.
    store: new VersionedStore(rawStorage, () => machineClock.sleep(0)),
    time: machineClock,
    hash: () => new BufferedHash(),
    sessionId: wallTime(),
    getStoredBytes: () => load?.publishedBytes ?? 0,
    getDiskFullError: () => health.diskFullError,
    sendCommand: (command) => runningHost?.sources.command(command),
    reportFinding: (finding) => {
      if (!lostRows.supersedes(finding)) runningHost?.findings.report(finding)
    },
    onStaleDisk: (repairTarget) => {
      const { next, steps } = reportStaleDisk()
      say(
        'error',
        `The disk of this node is stale: it is missing writes that it had acknowledged. ${next}`,
        steps,
      )
      void writeStaleDiskMarker(dataDir, repairTarget).catch((error: unknown) =>
        say(
          'warn',
          `Cannot record that the disk is stale, so a restart will forget it: ${errorMessage(error)}`,
        ),
      )
    },
  })
  const { keyValue, snapshots, repairNow, cleaner, streamer, repairer } = services
  // Adds checksums to legacy rows in the background. If the disk is full or corrupt, the next start
  // resumes the migration.
  const checksumMigration = rawStorage.addChecksums(scope.signal).catch(() => undefined)
  scope.deferTask(async () => {
    await services.close()
    await checksumMigration
    try {
      await rawStorage.close()
    } finally {
      await wal.close()
      await missedLog.close(hints.isFlushed)
    }
  })

  const connect = (): void => {
    runningHost = host
    if (staleRepairTarget !== undefined) reportStaleDisk()
    lostRows.start(host.findings, () => services.recoverLostRows())
    health.start(scope, host.findings, () => rawStorage.probe())
    missedLog.connect((command) => host.sources.command(command))
    keyValue.corruptRows.reportFinding = (finding) => host.findings.report(finding)
    const loadSources = {
      measureSize: (span?: Span) => rawStorage.size(span),
      listKeyspaces: () => clusterView.record?.keyspaces ?? [],
      getGossipInterval: () => getStreamingGossipInterval(clusterView.record),
    }
    load = new LoadReporter(scope, loadSources, (key, value) => host.publish(key, value))
    startStreamingReports(host, () => streamer.progress())
    startRepairReports(host, () => ({ keyspaces: repairer.progress, hints: hints.all }))
    repairer.start()
    publishStoreKind(host, 'kv')
  }
  return {
    stores: { kv: keyValue, snapshots, triggerRepair: (name) => repairNow.triggerRepair(name) },
    onEvent: (event) => {
      if (!isLockEvent(event)) services.handleEvent(event)
      if (event.kind === 'ring.changed') lostRows.updateFinding()
    },
    dataPlane: {
      isExternal: false,
      get isSnapshotRunning() {
        return snapshots.isBeingRead
      },
      get cleanedEpoch() {
        return cleaner.cleanedEpoch
      },
      get counters() {
        return collectCounters(services, health, rpc.traffic)
      },
      setStreamingRate: (mibPerSecond) => services.setStreamingRate(mibPerSecond * MIB),
      serve: (prefix, service) => services.serve(prefix, service),
      connect,
    },
  }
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
  const { dataDir, dataReserve, storage: name } = configuration
  const membership = getPreviousMembership(node.record?.record, node.self)
  const rebuildSteps = adviseFreshStart(configuration, membership)
  const reserve = dataReserve * MIB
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
    const staleRepairTarget = await readStaleDiskMarker(dataDir)
    return { rawStorage, wal, journal, hints, missedLog, staleRepairTarget }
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
