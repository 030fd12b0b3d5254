/** Detects a disk that is too slow for the timeout of requests, or that hangs. */
import type { Millis } from '../../../../base/machine.ts'
import { DEFAULT_ROW_TIMEOUT_MS } from '../../../../base/settings/row-timeout.ts'
import { StopSignal, type WorkerClock } from '../../../../base/timers.ts'
import type { VersionedStore } from './versioned-store.ts'

/** A store is stalled once a batch has taken this long. A custom engine has as long for a call. */
export const STALL_TIMEOUT_MS: Millis = 10_000
/** A write waits for the batch in flight and then for its own, so each has half of its timeout. */
const SLOW_BATCH_MS: Millis = DEFAULT_ROW_TIMEOUT_MS / 2

export type WriteDelay = 'slow' | 'stalled'

type WatchedStore = Pick<VersionedStore, 'batchInFlight' | 'probeDisk'>

export class StallDetector {
  private readonly store: WatchedStore
  private readonly shutdown = new StopSignal()
  private lastSeenBatch: number | undefined
  /** Counted in polls, so that a pause of the process is not blamed on the disk. */
  private waitedMs: Millis = 0
  /**
   * One slow batch is only a suspicion. A probe starts once that batch has ended, so that it does not
   * wait for it, and confirms the suspicion if it is still pending at the next poll.
   */
  private slowness: 'none' | 'suspected' | 'probing' | 'confirmed' = 'none'

  constructor(store: WatchedStore) {
    this.store = store
  }

  /** `stalled` ends with the batch that hangs, and `slow` with the first fast probe. */
  get delay(): WriteDelay | undefined {
    if (this.waitedMs >= STALL_TIMEOUT_MS && this.store.batchInFlight === this.lastSeenBatch)
      return 'stalled'
    return this.slowness === 'confirmed' ? 'slow' : undefined
  }

  /** Watches the store until `stop` is called. */
  async run(time: WorkerClock, onPoll?: (delay: WriteDelay | undefined) => void): Promise<void> {
    while (!this.shutdown.isStopped) {
      const batch = this.store.batchInFlight
      const isSameBatch = batch !== undefined && batch === this.lastSeenBatch
      this.waitedMs = isSameBatch ? this.waitedMs + SLOW_BATCH_MS : 0
      this.lastSeenBatch = batch
      if (this.slowness === 'probing') this.slowness = 'confirmed'
      else if (this.slowness === 'none' && isSameBatch) this.slowness = 'suspected'
      else if (this.slowness === 'suspected' && !isSameBatch) void this.probeUntilFast(time)
      onPoll?.(this.delay)
      await time.sleep(SLOW_BATCH_MS, this.shutdown)
    }
  }

  stop(): void {
    this.shutdown.stop()
  }

  /** Clients may have stopped writing, so the detector needs writes of its own to see a recovery. */
  private async probeUntilFast(time: WorkerClock): Promise<void> {
    this.slowness = 'probing'
    while (!this.shutdown.isStopped) {
      const startedAt = time.now()
      await this.store.probeDisk()
      if (time.now() - startedAt < SLOW_BATCH_MS) break
    }
    this.slowness = 'none'
  }
}
