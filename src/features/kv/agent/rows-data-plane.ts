/**
 * The data plane of an agent with the embedded key-value store (`--kv`). Wires together the store
 * and log on disk, the RPC transport on the agent's port, and `RowServices`. This module is loaded
 * only with `--kv`.
 */
import { createFinding } from '../../../cluster/reports/finding.js'
import { errorMessage } from '../../../base/error-details.js'
import { type Advice, type AdvisedStep } from '../../../base/advice.js'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- hints are still flushed after the scope closes
import { setTimeout as sleep } from 'node:timers/promises'
import { VersionedStore } from '../core/store/versioned-store.js'
import { StorageError } from '../../../base/storage.js'
import type { HintTotals } from '../core/repair/hint-codec.js'
import type { RepairMetadata } from '../../../cluster/reports/repair-metadata.js'
import { Hints } from '../core/repair/hints.js'
import type { NodeCommand } from '../../../cluster/node.js'
import {
  getPreviousMembership,
  adviseStopAndFreshStart,
  adviseFreshStart,
} from '../../../agent/configuration/rejoin-advice.js'
import type { Configuration } from '../../../agent/configuration/configuration.js'
import { loadEngine } from './load-engine.js'
import { createNodeRpc } from '../../../agent/rpc/node-rpc.js'
import type { Counter } from '../../../agent/system/counter.js'
import type { AgentDataPlane } from './agent-data-plane.js'
import { machineClock, monotonic, wallTime } from '../../../agent/system/clock.js'
import { OperatorError } from '../../../agent/failure.js'
import type { Log } from '../../../agent/events/log.js'
import type { LocalFindings } from '../../../agent/health/local-findings.js'
import {
  readStaleDiskMarker,
  withRowsLostCondition,
  writeStaleDiskMarker,
  getRowsDirectory,
} from '../../../agent/disk/rows-directory.js'
import { BufferedHash } from './buffered-hash.js'
import { openStreamingLog } from './streaming-log.js'
import { ClusterView } from '../core/cluster-view.js'
import { LoadReporter, startStreamingReports, startRepairReports } from './metadata-reports.js'
import { LostRowsTracker } from './lost-rows.js'
import { openMissedLog } from './missed-file.js'
import { openStorage } from './open-storage.js'
import type { OpenEngine } from '../../../base/storage.js'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../core/row-services.js'
import { StorageHealth } from './storage-health.js'
import type { Traffic } from '../../../agent/rpc/rpc-socket.js'
import type { Host } from '../../../agent/feature.js'

type HintReport = RepairMetadata['hints'][number]

const MIB = 1024 * 1024

/**
 * Opens the store and creates the services that use it.
 * @throws {OperatorError} rows.locked, rows.damaged, rows.full, rows.failed, rows.missing,
 *   rows.other-engine
 */
export async function openEmbeddedDataPlane(host: Host): Promise<AgentDataPlane> {
  const { configuration, node, transport, address, log, storageScope: scope } = host
  const hostId = node.self
  const { cluster, dc, dataDir, copyRate, copyLinkRate, copyParallel } = configuration
  const say: Log['say'] = (level, text, steps) => log.say(level, text, steps)
  const diskReplacementSteps = (): AdvisedStep[] =>
    adviseStopAndFreshStart(configuration, node.record?.record, hostId)
  const health = new StorageHealth(say, diskReplacementSteps)
  const rebuildSteps = adviseFreshStart(
    configuration,
    getPreviousMembership(node.record?.record, hostId),
  )
  const clusterView = new ClusterView(node, hostId, dc)
  const time = (): number => clusterView.time(monotonic())
  const lostRows = new LostRowsTracker(dataDir, say)
  const onDisk = await openPersistentState(
    configuration,
    host.options.storage,
    health,
    lostRows,
    rebuildSteps,
    time,
    say,
  )
  const { rawStorage, wal, missedLog, hints, staleRepairTarget } = onDisk
  const rpc = createNodeRpc(node, transport, cluster, address)
  transport.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  let sendCommand: (sendCommand: NodeCommand) => void = () => undefined
  let findings: LocalFindings | undefined
  let load: LoadReporter | undefined

  const reportStaleDisk = (): Advice => {
    const finding = createFinding('rows.old-disk', {}, diskReplacementSteps())
    findings?.report(finding)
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
    sendCommand: (nodeCommand) => sendCommand(nodeCommand),
    reportFinding: (finding) => findings?.report(finding),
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

  return {
    keyValue,
    snapshots,
    repairNow,
    setStreamingRate: (rate) => services.setStreamingRate(rate),
    get cleanedEpoch() {
      return cleaner.cleanedEpoch
    },
    get counters() {
      return collectCounters(services, health, rpc.traffic)
    },
    serve: (prefix, service) => services.serve(prefix, service),
    handleEvent: (event) => services.handleEvent(event),
    connect: (nodeCommand, ownFindings) => {
      sendCommand = nodeCommand
      findings = ownFindings
      if (staleRepairTarget !== undefined) reportStaleDisk()
      lostRows.start(ownFindings, () => services.recoverLostRows())
      health.start(scope, ownFindings, () => rawStorage.probe())
      missedLog.connect(nodeCommand)
      keyValue.corruptRows.reportFinding = (finding) => ownFindings.report(finding)
      load = new LoadReporter(
        scope,
        {
          measureSize: (span) => rawStorage.size(span),
          listKeyspaces: () => clusterView.record?.keyspaces ?? [],
        },
        nodeCommand,
      )
      const onWait = (move: string, reason: string): void =>
        say('warn', `Streaming for range movement ${move} is waiting for ${reason}`)
      startStreamingReports(scope, () => streamer.progress(), nodeCommand, onWait)
      startRepairReports(
        scope,
        () => ({ keyspaces: repairer.progress, hints: hints.all.map(toHintReport) }),
        nodeCommand,
      )
      repairer.start()
    },
    close: async () => {
      await services.close()
      await checksumMigration
      try {
        await rawStorage.close()
      } finally {
        await wal.close()
        await missedLog.close(hints.isFlushed)
      }
    },
  }
}

/**
 * Opens the row store, streaming log, hints and missed-write log. On failure, closes everything
 * that was opened.
 * @param time returns the cluster time
 */
async function openPersistentState(
  { dataDir, dataReserve, storage: name }: Configuration,
  open: OpenEngine | undefined,
  { onWriteResult, onTruncatedRange }: StorageHealth,
  { onLogCorrupt: onLoss, onEngineRestored }: LostRowsTracker,
  rebuildSteps: readonly AdvisedStep[],
  time: () => number,
  say: Log['say'],
) {
  const reserve = dataReserve * MIB
  const opened: { close(): Promise<void> }[] = []
  try {
    const suppliedEngine = open && { name: name || '(supplied by the application)', open }
    const engine = suppliedEngine ?? (name === '' ? undefined : await loadEngine(name))
    const callbacks = { heard: onWriteResult, onTruncatedRange, onLoss, onEngineRestored }
    const storageOptions = {
      directory: getRowsDirectory(dataDir),
      reserve,
      rebuildSteps,
      ...callbacks,
    }
    const rawStorage = await openStorage(storageOptions, engine)
    opened.push(rawStorage)
    const warn = (text: string): void => say('warn', text)
    const log = await openStreamingLog(join(dataDir, 'copies'), reserve, warn)
    opened.push(log.wal)
    const hints = await Hints.open(rawStorage, { pause: () => sleep(HINT_FLUSH_DELAY_MS), time })
    const missedLog = await openMissedLog(dataDir)
    return {
      rawStorage,
      ...log,
      hints,
      missedLog,
      staleRepairTarget: await readStaleDiskMarker(dataDir),
    }
  } catch (error) {
    for (const each of opened) await each.close()
    if (!(error instanceof StorageError)) throw error
    const { trouble, message, next } = error
    const steps = trouble === 'damaged' ? withRowsLostCondition(rebuildSteps) : next
    throw new OperatorError(`rows.${trouble}`, message, steps, error)
  }
}

function toHintReport({ hostId, count, lastUnhintedMissAt }: HintTotals): HintReport {
  return { hostId, count, lastUnhintedMissAt }
}

function collectCounters(
  { keyValue, cleaner, repairer, repairReplica, hintReplayer }: RowServices,
  health: StorageHealth,
  { bytesIn, bytesOut, junk }: Traffic,
): readonly Counter[] {
  const { dropped, handedOver } = cleaner.counts
  const { corrupt, repaired } = keyValue.corruptRows.counts
  const { rounds, rowsSent } = repairer.counts
  const { purgedTombstones } = repairReplica
  return [
    { name: 'data_bytes_received', value: bytesIn },
    { name: 'data_bytes_sent', value: bytesOut },
    { name: 'data_junk', value: junk },
    { name: 'rows_refusals', value: health.writeFailures },
    { name: 'rows_damaged', value: corrupt },
    { name: 'rows_mended', value: repaired },
    { name: 'rows_dropped', value: dropped },
    { name: 'rows_handed', value: handedOver },
    { name: 'repair_rounds', value: rounds },
    { name: 'marks_forgotten', value: purgedTombstones },
    { name: 'repair_rows', value: rowsSent },
    { name: 'rows_given', value: hintReplayer.deliveredRows },
    { name: 'writes_missed', value: keyValue.missedWrites },
  ]
}
