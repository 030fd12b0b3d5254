/**
 * The data plane of an agent with the embedded key-value store (`--kv`). Wires together the store
 * and log on disk, the RPC transport on the agent's port, and `RowServices`. This module is loaded
 * only with `--kv`.
 */
import { createFinding } from '../../../cluster/reports/finding.js'
import { errorMessage } from '../../../base/error-details.js'
import { type Advice, type AdvisedStep } from '../../../base/advice.js'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { VersionedStore } from '../core/store/versioned-store.js'
import { StorageError } from '../../../base/storage.js'
import { Hints } from '../core/repair/hints.js'
import type { Address } from '../../../base/machine.js'
import type { Node, NodeCommand } from '../../../cluster/node.js'
import type { HostId } from '../../../gossip/identity.js'
import {
  getPreviousMembership,
  adviseStopAndFreshStart,
  adviseFreshStart,
} from '../../../agent/configuration/rejoin-advice.js'
import type { Configuration } from '../../../agent/configuration/configuration.js'
import type { AgentTransport } from '../../../agent/net/transport.js'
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
import { NodeSight } from '../core/cluster-view.js'
import { LoadReporter, startStreamingReports, startRepairReports } from './metadata-reports.js'
import { LostRowsTracker } from './lost-rows.js'
import { openMissedLog } from './missed-file.js'
import { openStorage } from './open-storage.js'
import type { OpenEngine } from '../../../base/storage.js'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../core/row-services.js'
import { StorageHealth } from './storage-health.js'
import type { Traffic } from '../../../agent/rpc/rpc-socket.js'

const MIB = 1024 * 1024

/**
 * Opens the store and creates the services that use it.
 * @param storage an engine that overrides the one in the settings
 * @throws {OperatorError} rows.locked, rows.damaged, rows.full, rows.failed, rows.missing,
 *   rows.other-engine
 */
export async function openEmbeddedDataPlane(
  configuration: Configuration,
  node: Node,
  wires: AgentTransport,
  address: Address,
  hostId: HostId,
  log: Log,
  storage?: OpenEngine,
): Promise<AgentDataPlane> {
  const { cluster, dc, dataDir, copyRate, copyLinkRate, copyParallel } = configuration
  const say: Log['say'] = (level, text, steps) => log.say(level, text, steps)
  const diskReplacementSteps = (): AdvisedStep[] =>
    adviseStopAndFreshStart(configuration, node.record?.record, hostId)
  const health = new StorageHealth(say, diskReplacementSteps)
  const rebuildSteps = adviseFreshStart(
    configuration,
    getPreviousMembership(node.record?.record, hostId),
  )
  const clusterView = new NodeSight(node, hostId, dc)
  const time = (): number => clusterView.time(monotonic())
  const lost = new LostRowsTracker(dataDir, say)
  const onDisk = await openPersistentState(
    configuration,
    storage,
    health,
    lost,
    rebuildSteps,
    time,
    say,
  )
  const { stored, wal, misses, hints, earlier } = onDisk
  const rpc = createNodeRpc(node, wires, cluster, address)
  wires.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  let command: (command: NodeCommand) => void = () => undefined
  let findings: LocalFindings | undefined
  let load: LoadReporter | undefined
  /** Functions that stop the periodic reports; bounded: one for streaming and one for repair. */
  let stopReports: readonly (() => void)[] = []

  const reportStaleDisk = (): Advice => {
    const finding = createFinding('rows.old-disk', {}, diskReplacementSteps())
    findings?.report(finding)
    return finding
  }
  const services = new RowServices({
    ...onDisk,
    sight: clusterView,
    rpc,
    say,
    settings: { rate: copyRate * MIB, linkRate: copyLinkRate * MIB, parallel: copyParallel },
    // Yield for one event-loop tick, so that writes from many clients and nodes share a batch.
    versions: new VersionedStore(stored, () => machineClock.sleep(0)),
    time: machineClock,
    hash: () => new BufferedHash(),
    sessionId: wallTime(),
    size: () => load?.publishedBytes ?? 0,
    command: (nodeCommand) => command(nodeCommand),
    tell: (finding) => findings?.report(finding),
    onEarlier: (found) => {
      const { next, steps } = reportStaleDisk()
      say(
        'error',
        `The disk of this node is stale: it is missing writes that it had acknowledged. ${next}`,
        steps,
      )
      void writeStaleDiskMarker(dataDir, found).catch((error: unknown) =>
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
  const shutdown = new AbortController()
  const checksumMigration = stored.addChecksums(shutdown.signal).catch(() => undefined)

  return {
    keyValue,
    snapshots,
    repairNow,
    changePace: (rate) => services.setStreamingRate(rate),
    get cleaned() {
      return cleaner.cleanedEpoch
    },
    get counters() {
      return collectCounters(services, health, rpc.traffic)
    },
    serve: (prefix, service) => services.serve(prefix, service),
    hear: (event) => services.handleEvent(event),
    connect: (nodeCommand, ownFindings) => {
      command = nodeCommand
      findings = ownFindings
      if (earlier !== undefined) reportStaleDisk()
      lost.start(ownFindings, () => services.recoverLostRows())
      health.start(ownFindings, () => stored.probe())
      misses.connect(nodeCommand)
      keyValue.mender.reportFinding = (finding) => ownFindings.report(finding)
      load = new LoadReporter(() => stored.size(), nodeCommand)
      const onWait = (move: string, reason: string): void =>
        say('warn', `Streaming for range movement ${move} is waiting for ${reason}`)
      stopReports = [
        startStreamingReports(() => streamer.progress(), nodeCommand, onWait),
        startRepairReports(() => ({ proofs: repairer.proofs, hints: hints.all }), nodeCommand),
      ]
      repairer.start()
    },
    close: async () => {
      for (const end of stopReports) end()
      load?.stop()
      health.stop()
      shutdown.abort()
      await services.close()
      await checksumMigration
      try {
        await stored.close()
      } finally {
        await wal.close()
        await misses.close(hints.isFlushed)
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
  { onLogCorrupt: onLoss, onEngineRestored: onBack }: LostRowsTracker,
  rebuildSteps: readonly AdvisedStep[],
  time: () => number,
  say: Log['say'],
) {
  const reserve = dataReserve * MIB
  const opened: { close(): Promise<void> }[] = []
  try {
    const suppliedEngine = open && { name: name || '(supplied by the application)', open }
    const engine = suppliedEngine ?? (name === '' ? undefined : await loadEngine(name))
    const callbacks = { heard: onWriteResult, onCut: onTruncatedRange, onLoss, onBack }
    const storageOptions = {
      directory: getRowsDirectory(dataDir),
      reserve,
      rebuildSteps,
      ...callbacks,
    }
    const stored = await openStorage(storageOptions, engine)
    opened.push(stored)
    const warn = (text: string): void => say('warn', text)
    const log = await openStreamingLog(join(dataDir, 'copies'), reserve, warn)
    opened.push(log.wal)
    const hints = await Hints.open(stored, { pause: () => sleep(HINT_FLUSH_DELAY_MS), time })
    const misses = await openMissedLog(dataDir)
    return { stored, ...log, hints, misses, earlier: await readStaleDiskMarker(dataDir) }
  } catch (error) {
    for (const each of opened) await each.close()
    if (!(error instanceof StorageError)) throw error
    const { trouble, message, next } = error
    const steps = trouble === 'damaged' ? withRowsLostCondition(rebuildSteps) : next
    throw new OperatorError(`rows.${trouble}`, message, steps, error)
  }
}

function collectCounters(
  { keyValue, cleaner, repairer, repairReplica, hintReplayer }: RowServices,
  health: StorageHealth,
  { bytesIn, bytesOut, junk }: Traffic,
): readonly Counter[] {
  const { dropped, handed } = cleaner.counts
  const { damaged, mended } = keyValue.mender.counts
  const { rounds, given } = repairer.counts
  const { purgedTombstones } = repairReplica
  return [
    { name: 'data_bytes_received', value: bytesIn },
    { name: 'data_bytes_sent', value: bytesOut },
    { name: 'data_junk', value: junk },
    { name: 'rows_refusals', value: health.writeFailures },
    { name: 'rows_damaged', value: damaged },
    { name: 'rows_mended', value: mended },
    { name: 'rows_dropped', value: dropped },
    { name: 'rows_handed', value: handed },
    { name: 'repair_rounds', value: rounds },
    { name: 'marks_forgotten', value: purgedTombstones },
    { name: 'repair_rows', value: given },
    { name: 'rows_given', value: hintReplayer.deliveredRows },
    { name: 'writes_missed', value: keyValue.missed },
  ]
}
