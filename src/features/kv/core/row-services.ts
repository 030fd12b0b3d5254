/**
 * Assembles the services of the embedded key-value store: serving clients and other nodes,
 * streaming and cleaning up ranges, hinted handoff, and repair. Storage, transport and clock are
 * injected, so that the simulator can run the same code in virtual time.
 */
import type { Millis } from '../../../base/machine.js'
import type { DataPlane } from './requests/data-plane.js'
import type { VersionedStore } from './store/versioned-store.js'
import type { NodeSight } from './cluster-view.js'
import type { Rpc, Service } from '../../../base/rpc.js'
import type { Hash } from './digester.js'
import type { Storage } from '../../../base/storage.js'
import type { NodeCommand, NodeEvent } from '../../../cluster/node.js'
import { CLEANED_METADATA_KEY, encodeNumberMetadata } from './repair/cleanup-metadata.js'
import type { Hints } from './repair/hints.js'
import type { Finding } from '../../../cluster/reports/finding.js'
import { CatchUp } from './repair/catch-up.js'
import { RangeCleaner, type RangeCleanerDeps } from './streaming/range-cleaner.js'
import { StreamingSource } from './streaming/streaming-source.js'
import type { StreamingJournal } from './streaming/streaming-journal.js'
import { HintReplayer } from './repair/hint-replayer.js'
import { KeyValue, type ReplyCallback } from './requests/key-value.js'
import { SelfRepairingStorage } from './store/self-repairing-storage.js'
import type { MissedLog } from './requests/missed-log.js'
import { RangeStreamer, type RangeStreamerSettings } from './streaming/range-streamer.js'
import { AdaptiveRateLimiter } from './rate-limiter.js'
import { RepairReplica } from './repair/repair-replica.js'
import { RepairNow } from './repair/repair-now.js'
import { RepairService } from './repair/repair-service.js'
import { Repairer, type RepairTimes } from './repair/repairer.js'
import { ServiceRouter } from '../../../base/service-router.js'
import { Snapshots } from './streaming/snapshots.js'
import { StopSignal, type ServiceClock } from '../../../base/timers.js'
import { ALL_ROWS } from './row.js'

/** How long hints accumulate before they are written in one batch. */
export const HINT_FLUSH_DELAY_MS: Millis = 100

const RECOVERY_POLL_INTERVAL_MS: Millis = 1000

export interface RowServicesDeps {
  readonly sight: NodeSight
  /** The underlying store, which does not repair corrupt rows. */
  readonly stored: Storage
  readonly versions: VersionedStore
  /** Replaces `versions` for the cleanup of rows that other nodes now own. */
  readonly cleanupStore?: RangeCleanerDeps['versions']
  readonly journal: StreamingJournal
  readonly hints: Hints
  readonly misses: MissedLog
  readonly rpc: Rpc
  readonly settings: RangeStreamerSettings
  readonly time: ServiceClock
  /** Overrides the default data plane. */
  readonly plane?: DataPlane<ReplyCallback>
  /** Creates the SHA-256 for row digests. The default is slower on large ranges. */
  readonly hash?: () => Hash
  /** Must differ after each start, so that repair rounds begun before a restart are rejected. */
  readonly sessionId: number
  readonly repairTimes?: RepairTimes
  /** Returns the total size of the rows in bytes. */
  readonly size: () => number
  readonly command: (command: NodeCommand) => void
  readonly say: (level: 'info' | 'warn', text: string) => void
  /** Reports a finding to `murmur doctor`. */
  readonly tell: (finding: Finding) => void
  /**
   * Called once if the disk is found to be stale, for example restored from a backup, with the time
   * that repair must reach.
   */
  readonly onEarlier: (earlier: Millis) => void
  /** The time passed to `onEarlier` in a previous run. */
  readonly earlier?: Millis | undefined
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
  private readonly deps: RowServicesDeps
  private readonly services = new ServiceRouter()
  private readonly catchUp: CatchUp
  /** Limits the rate at which this node sends rows to other nodes. */
  private readonly outboundLimiter: AdaptiveRateLimiter
  /** Cancels the latest call to `recoverLostRows`. */
  private recoveryStop = new StopSignal()

  constructor(deps: RowServicesDeps) {
    const { sight, stored, versions, hints, misses, rpc, settings, time } = deps
    const { command, say, tell } = deps
    this.deps = deps
    const isBusy = (): boolean => this.keyValue.isBusy
    const storage = new SelfRepairingStorage(
      stored,
      (key) => this.keyValue.mender.restore(key),
      deps.hash,
    )
    const pace = new AdaptiveRateLimiter(settings.rate, time, isBusy)
    const hash = deps.hash && { hash: deps.hash }
    const common = { storage, versions, rpc, sight, pace, time, ...hash }
    this.storage = storage
    this.outboundLimiter = pace
    this.keyValue = new KeyValue({
      ...common,
      ...(deps.plane && { plane: deps.plane }),
      storage: stored,
      command,
      misses,
      hints,
      warn: (text) => say('warn', text),
      dispute: (key) => this.repairer.dispute(key),
    })
    this.streamer = new RangeStreamer({
      ...common,
      journal: deps.journal,
      settings,
      isBusy,
      hasLostRows: () => this.catchUp.hasLostRows,
      onMoveStreamed: (move) => {
        say('info', `Streaming for range movement ${move} is complete on this node.`)
        command({ kind: 'copied', move })
      },
    })
    this.cleaner = new RangeCleaner({
      ...common,
      versions: deps.cleanupStore ?? versions,
      isSnapshotActive: () => this.snapshots.isBeingRead,
      onCleaned: (epoch) =>
        command({ kind: 'publish', key: CLEANED_METADATA_KEY, value: encodeNumberMetadata(epoch) }),
    })
    const answers = (this.repairReplica = new RepairReplica({
      ...common,
      sessionId: deps.sessionId,
      reportFinding: tell,
      onStaleDisk: () => {
        const earlier = this.catchUp.markStale()
        if (earlier !== undefined) deps.onEarlier(earlier)
      },
    }))
    this.repairer = new Repairer({
      ...common,
      ...(deps.repairTimes && { times: deps.repairTimes }),
      answers,
      size: deps.size,
      isBusy,
    })
    this.hintReplayer = new HintReplayer({
      ...common,
      hints,
      deliverRow: (hostId, key) => this.keyValue.deliverHintedRow(hostId, key),
      onCaughtUp: (hostId) => misses.onCaughtUp(hostId),
      onHintsChecked: () => this.catchUp.pollIfMissingOwnWrites(),
    })
    this.catchUp = new CatchUp({
      ...common,
      staleRepairTarget: deps.earlier,
      hints,
      proving: this.repairer,
      command,
      startHintReplay: () => this.hintReplayer.startPendingReplays(),
      onCaughtUp: (hostId) => misses.onCaughtUp(hostId),
    })
    this.repairNow = new RepairNow({ rpc, sight, proving: this.repairer })
    this.snapshots = new Snapshots(common)
    this.serve('copy', new StreamingSource(common))
    this.serve('repair', new RepairService(answers))
    this.serve('hints', this.catchUp)
    this.serve('hasten', this.repairNow)
    this.serve('snapshot', this.snapshots)
    this.serve('kv', this.keyValue)
    rpc.serve(this.services)
    hints.markHintsLost(misses.replicasWithLostHints)
  }

  /**
   * Registers a service that handles all RPC methods whose names start with `prefix` and a slash.
   */
  serve(prefix: string, service: Partial<Service>): void {
    this.services.add(prefix, service)
  }

  handleEvent(event: NodeEvent): void {
    const { misses, sight } = this.deps
    misses.handleEvent(event, sight.record)
    if (event.kind === 'member.up' || event.kind === 'ring.changed') this.hintReplayer.retryNow()
    this.catchUp.handleEvent(event)
    if (event.kind === 'ring.copy') this.streamer.startMove(event)
    else if (event.kind === 'ring.drop') this.cleaner.enqueue(event)
    else if (event.kind === 'ring.changed' || event.kind === 'member.down') this.keyValue.tick()
    else if (event.kind === 'member.up') this.repairer.onReplicaReturned(event.member.hostId)
  }

  /**
   * Recovers after the disk has lost unknown rows. With its purge watermarks, this node would treat
   * them as deleted, and with two replicas the other one would delete them too. It therefore resets
   * its purge watermarks, and counts as behind until repair has raised them all again. Meanwhile
   * streaming adopts no purge watermarks, and moving ranges are repaired only after their movements
   * end.
   *
   * @returns false if the node stops first, or loses rows again
   */
  async recoverLostRows(): Promise<boolean> {
    const { versions, sight, time } = this.deps
    const moves = sight.record?.moves ?? []
    this.recoveryStop.stop()
    const stop = (this.recoveryStop = new StopSignal())
    const waitFor = async (isDone: () => Promise<boolean>): Promise<void> => {
      // If the store fails, for example on a full disk, try again.
      while (!stop.isStopped && !(await isDone().catch(() => false)))
        await time.sleep(RECOVERY_POLL_INTERVAL_MS, stop)
    }
    this.catchUp.setRowsLost(true)
    this.repairReplica.leaveRounds()
    await waitFor(async () => {
      await versions.bind([ALL_ROWS], ({ promise }) => ({ promise, floor: 0 }))
      return true
    })
    this.repairer.hasten()
    await waitFor(async () => {
      await this.repairer.refreshWatermarks()
      const isRepaired = this.catchUp.repairedUpTo > 0 && !this.repairer.isOutdated
      return isRepaired && !moves.some(({ id }) => sight.isUnderWay(id))
    })
    if (!stop.isStopped) this.catchUp.setRowsLost(false)
    return !stop.isStopped
  }

  /** @param rate streaming bytes per second, inbound and outbound; 0 for no limit */
  setStreamingRate(rate: number): void {
    this.streamer.setRate(rate)
    this.outboundLimiter.setRate(rate)
  }

  async close(): Promise<void> {
    this.recoveryStop.stop()
    this.repairer.stop()
    this.keyValue.close()
    this.streamer.close()
    this.hintReplayer.close()
    this.catchUp.close()
    await this.deps.hints.close()
    await this.deps.rpc.close()
    await this.cleaner.close()
  }
}
