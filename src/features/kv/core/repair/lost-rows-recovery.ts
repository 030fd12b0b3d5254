/**
 * Recovers after the disk has lost unknown rows. With its purge watermarks, this node would treat
 * them as deleted, and with two replicas the other one would delete them too. It therefore resets
 * its purge watermarks, and counts in no quorum until it has compared each of its ranges with all
 * other replicas. Meanwhile streaming adopts no purge watermarks, and moving ranges are repaired
 * only after their movements end.
 */
import type { Millis } from '../../../../base/machine.ts'
import { StopSignal, type WorkerClock } from '../../../../base/timers.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { MissedLog } from '../requests/missed-log.ts'
import { ALL_ROWS } from '../row.ts'
import type { VersionedStore } from '../store/versioned-store.ts'
import type { Hints } from './hints.ts'
import type { RepairReplica } from './repair-replica.ts'
import type { Repairer } from './repairer.ts'

const POLL_INTERVAL_MS: Millis = 1000

interface LostRowsRecoveryDeps {
  readonly cluster: ClusterView
  readonly store: VersionedStore
  readonly time: WorkerClock
  readonly hints: Hints
  readonly missedLog: MissedLog
  readonly repairReplica: RepairReplica
  readonly repairer: Repairer
  /** Takes the local replica out of all quorums, or lets it count again. */
  readonly setRowsLost: (hasLost: boolean) => void
}

export class LostRowsRecovery {
  private readonly deps: LostRowsRecoveryDeps
  /** Cancels the latest call to `run`. */
  private latestRun = new StopSignal()

  constructor(deps: LostRowsRecoveryDeps) {
    this.deps = deps
  }

  /** @returns false if the node stops first, or loses rows again */
  async run(): Promise<boolean> {
    const { store, cluster, time, hints, missedLog, repairReplica, repairer, setRowsLost } =
      this.deps
    const moves = cluster.record?.moves ?? []
    this.stop()
    const stop = (this.latestRun = new StopSignal())
    const waitFor = async (isDone: () => Promise<boolean>): Promise<void> => {
      // If the store fails, for example on a full disk, try again.
      while (!stop.isStopped && !(await isDone().catch(() => false)))
        await time.sleep(POLL_INTERVAL_MS, stop)
    }
    setRowsLost(true)
    // Hints are stored with the rows, so they may be lost even after a clean shutdown.
    hints.markHintsLost(missedLog.laggingReplicas)
    repairReplica.leaveRounds()
    await waitFor(async () => {
      await store.updateWatermarks([ALL_ROWS], ({ writeBarrier }) => ({
        writeBarrier,
        purgeWatermark: 0,
      }))
      return true
    })
    repairer.startRecovery()
    // Rows that these movements have streamed to this node may be lost too.
    const hasOldMove = (): boolean => moves.some(({ id }) => cluster.isMoveInProgress(id))
    await waitFor(() => Promise.resolve(!hasOldMove() && repairer.endRecovery()))
    if (!stop.isStopped) setRowsLost(false)
    return !stop.isStopped
  }

  stop(): void {
    this.latestRun.stop()
  }
}
