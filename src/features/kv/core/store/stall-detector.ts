/** Detects a disk that hangs: one that neither completes nor fails a write. */
import type { Millis } from '../../../../base/machine.js'
import { StopSignal, type WorkerClock } from '../../../../base/timers.js'
import type { VersionedStore } from './versioned-store.js'

/** A store is stalled once a batch has taken this long. A custom engine has as long for a call. */
export const STALL_TIMEOUT_MS: Millis = 10_000
const POLL_INTERVAL_MS: Millis = 1000

export class StallDetector {
  private readonly store: Pick<VersionedStore, 'batchInFlight'>
  private readonly shutdown = new StopSignal()
  private lastSeenBatch: number | undefined
  /** Counted in polls, so that a pause of the process is not blamed on the disk. */
  private waitedMs: Millis = 0

  constructor(store: Pick<VersionedStore, 'batchInFlight'>) {
    this.store = store
  }

  /** Becomes false as soon as the batch ends. */
  get isStalled(): boolean {
    return this.waitedMs >= STALL_TIMEOUT_MS && this.store.batchInFlight === this.lastSeenBatch
  }

  /** Watches the store until `stop` is called. */
  async run(time: WorkerClock, onPoll?: (isStalled: boolean) => void): Promise<void> {
    while (!this.shutdown.isStopped) {
      const batch = this.store.batchInFlight
      const isSameBatch = batch !== undefined && batch === this.lastSeenBatch
      this.waitedMs = isSameBatch ? this.waitedMs + POLL_INTERVAL_MS : 0
      this.lastSeenBatch = batch
      onPoll?.(this.isStalled)
      await time.sleep(POLL_INTERVAL_MS, this.shutdown)
    }
  }

  stop(): void {
    this.shutdown.stop()
  }
}
