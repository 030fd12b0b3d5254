/**
 * The data plane of an agent with the embedded key-value store (`--kv`). Wires together the store
 * and log on disk, the RPC transport on the agent's port, and `RowServices`. This module is loaded
 * only with `--kv`.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import { errorText } from '../../base/thrown.js'
import { type Advice, type AdvisedStep } from '../../base/advice.js'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { VersionedStore } from '../../rows/store/versioned-store.js'
import { StorageError } from '../../rows/storage.js'
import { Hints } from '../../rows/repair/hints.js'
import type { Address } from '../../base/machine.js'
import type { Node, NodeCommand } from '../../cluster/node.js'
import type { HostId } from '../../gossip/identity.js'
import { formerOf, renewedHere, startAnew } from '../configuration/come-back.js'
import type { Configuration } from '../configuration/configuration.js'
import type { Wires } from '../net/wires.js'
import { engineFrom } from './engine-from.js'
import { rpcOf } from './node-rpc.js'
import type { Counter } from '../system/counter.js'
import type { AgentDataPlane } from './agent-data-plane.js'
import { machineClock, monotonic, wallTime } from '../system/clock.js'
import { OperatorError } from '../failure.js'
import type { Log } from '../events/log.js'
import type { OwnFindings } from '../health/own-findings.js'
import { earlierIn, ifLost, noteEarlier, rowsIn } from '../disk/rows-directory.js'
import { BufferedHash } from './buffered-hash.js'
import { openCopyLog } from './copy-log.js'
import { NodeSight } from '../../rows/node-sight.js'
import { LoadReport, reportCopies, reportRepair } from './fact-reports.js'
import { LostRows } from './lost-rows.js'
import { openMissedLog } from './missed-file.js'
import { openStorage, type OpenEngine } from './open-storage.js'
import { HINTS_WAIT, RowServices } from '../../rows/row-services.js'
import { RowsHealth } from './rows-health.js'
import type { Traffic } from './rpc-wire.js'

const MIB = 1024 * 1024

/**
 * Opens the store and creates the services that use it.
 * @param storage an engine that overrides the one in the settings
 * @throws {OperatorError} rows.locked, rows.damaged, rows.full, rows.failed, rows.missing,
 *   rows.other-engine
 */
export async function openData(
  configuration: Configuration,
  node: Node,
  wires: Wires,
  address: Address,
  hostId: HostId,
  log: Log,
  storage?: OpenEngine,
): Promise<AgentDataPlane> {
  const { cluster, dc, dataDir, copyRate, copyLinkRate, copyParallel } = configuration
  const say: Log['say'] = (level, text, steps) => log.say(level, text, steps)
  const renewed = (): AdvisedStep[] => renewedHere(configuration, node.record?.record, hostId)
  const health = new RowsHealth(say, renewed)
  const anew = startAnew(configuration, formerOf(node.record?.record, hostId))
  const sight = new NodeSight(node, hostId, dc)
  const time = (): number => sight.time(monotonic())
  const lost = new LostRows(dataDir, say)
  const onDisk = await openRows(configuration, storage, health, lost, anew, time, say)
  const { stored, wal, misses, hints, earlier } = onDisk
  const rpc = rpcOf(node, wires, cluster, address)
  wires.streams.share((socket, first) => rpc.claim(socket, first))
  let command: (command: NodeCommand) => void = () => undefined
  let findings: OwnFindings | undefined
  let load: LoadReport | undefined
  /** Functions that stop the periodic reports; bounded: one for streaming and one for repair. */
  let reports: readonly (() => void)[] = []

  const tellEarlier = (): Advice => {
    const finding = createFinding('rows.old-disk', {}, renewed())
    findings?.tell(finding)
    return finding
  }
  const services = new RowServices({
    ...onDisk,
    sight,
    rpc,
    say,
    settings: { rate: copyRate * MIB, linkRate: copyLinkRate * MIB, parallel: copyParallel },
    // Yield for one event-loop tick, so that writes from many clients and nodes share a batch.
    versions: new VersionedStore(stored, () => machineClock.sleep(0)),
    time: machineClock,
    hash: () => new BufferedHash(),
    life: wallTime(),
    size: () => load?.told ?? 0,
    command: (given) => command(given),
    tell: (finding) => findings?.tell(finding),
    onEarlier: (found) => {
      const { next, steps } = tellEarlier()
      say(
        'error',
        `The disk of this node is stale: it is missing writes that it had acknowledged. ${next}`,
        steps,
      )
      void noteEarlier(dataDir, found).catch((error: unknown) =>
        say(
          'warn',
          `Cannot record that the disk is stale, so a restart will forget it: ${errorText(error)}`,
        ),
      )
    },
  })
  const { keyValue, snapshots, repairNow, cleaner, mover, repairer } = services
  // Adds checksums to legacy rows in the background. If the disk is full or corrupt, the next start
  // resumes the migration.
  const ending = new AbortController()
  const summing = stored.addChecksums(ending.signal).catch(() => undefined)

  return {
    keyValue,
    snapshots,
    repairNow,
    changePace: (rate) => services.changePace(rate),
    get cleaned() {
      return cleaner.cleaned
    },
    get counters() {
      return totalsOf(services, health, rpc.traffic)
    },
    serve: (prefix, service) => services.serve(prefix, service),
    hear: (event) => services.hear(event),
    connect: (given, own) => {
      command = given
      findings = own
      if (earlier !== undefined) tellEarlier()
      lost.begin(own, () => services.regain())
      health.begin(own, () => stored.probe())
      misses.connect(given)
      keyValue.mender.tell = (finding) => own.tell(finding)
      load = new LoadReport(() => stored.size(), given)
      const onWait = (move: string, why: string): void =>
        say('warn', `Streaming for range movement ${move} is waiting for ${why}`)
      reports = [
        reportCopies(() => mover.progress(), given, onWait),
        reportRepair(() => ({ proofs: repairer.proofs, hints: hints.all }), given),
      ]
      repairer.begin()
    },
    close: async () => {
      for (const end of reports) end()
      load?.end()
      health.end()
      ending.abort()
      await services.close()
      await summing
      try {
        await stored.close()
      } finally {
        await wal.close()
        await misses.close(hints.isStored)
      }
    },
  }
}

/**
 * Opens the row store, streaming log, hints and missed-write log. On failure, closes everything
 * that was opened.
 * @param time returns the cluster time
 */
async function openRows(
  { dataDir, dataReserve, storage: name }: Configuration,
  open: OpenEngine | undefined,
  { hear, cut }: RowsHealth,
  { found: onLoss, back: onBack }: LostRows,
  anew: readonly AdvisedStep[],
  time: () => number,
  say: Log['say'],
) {
  const reserve = dataReserve * MIB
  const opened: { close(): Promise<void> }[] = []
  try {
    const given = open && { name: name || '(supplied by the application)', open }
    const engine = given ?? (name === '' ? undefined : await engineFrom(name))
    const told = { heard: hear, onCut: cut, onLoss, onBack }
    const kept = { directory: rowsIn(dataDir), reserve, anew, ...told }
    const stored = await openStorage(kept, engine)
    opened.push(stored)
    const warn = (text: string): void => say('warn', text)
    const log = await openCopyLog(join(dataDir, 'copies'), reserve, warn)
    opened.push(log.wal)
    const hints = await Hints.open(stored, { pause: () => sleep(HINTS_WAIT), time })
    const misses = await openMissedLog(dataDir)
    return { stored, ...log, hints, misses, earlier: await earlierIn(dataDir) }
  } catch (error) {
    for (const each of opened) await each.close()
    if (!(error instanceof StorageError)) throw error
    const { trouble, message, next } = error
    const steps = trouble === 'damaged' ? ifLost(anew) : next
    throw new OperatorError(`rows.${trouble}`, message, steps, error)
  }
}

function totalsOf(
  { keyValue, cleaner, repairer, answers, player }: RowServices,
  health: RowsHealth,
  { bytesIn, bytesOut, junk }: Traffic,
): readonly Counter[] {
  const { dropped, handed } = cleaner.counts
  const { damaged, mended } = keyValue.mender.counts
  const { rounds, given } = repairer.counts
  const { forgotten } = answers
  return [
    { name: 'data_bytes_received', value: bytesIn },
    { name: 'data_bytes_sent', value: bytesOut },
    { name: 'data_junk', value: junk },
    { name: 'rows_refusals', value: health.refusals },
    { name: 'rows_damaged', value: damaged },
    { name: 'rows_mended', value: mended },
    { name: 'rows_dropped', value: dropped },
    { name: 'rows_handed', value: handed },
    { name: 'repair_rounds', value: rounds },
    { name: 'marks_forgotten', value: forgotten },
    { name: 'repair_rows', value: given },
    { name: 'rows_given', value: player.given },
    { name: 'writes_missed', value: keyValue.missed },
  ]
}
