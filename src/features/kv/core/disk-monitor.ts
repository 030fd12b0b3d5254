/** Finds what keeps the local store from completing writes in time, if anything does. */
import type { StorageError } from '../../../base/storage.ts'
import type { WorkerClock } from '../../../base/timers.ts'
import type { WriteFault } from './local-state.ts'
import { StallDetector, type WriteDelay } from './store/stall-detector.ts'
import type { VersionedStore } from './store/versioned-store.ts'

export interface DiskMonitorDeps {
  readonly store: VersionedStore
  readonly time: WorkerClock
  /** Returns an error while the store is known to reject writes, for example on a full disk. */
  readonly getWriteError?: () => StorageError | undefined
  /** Called after each check of whether the disk is slow or hangs. */
  readonly onStallCheck?: (delay: WriteDelay | undefined) => void
}

export class DiskMonitor {
  private readonly deps: DiskMonitorDeps
  private readonly stallDetector: StallDetector

  constructor(deps: DiskMonitorDeps) {
    this.deps = deps
    this.stallDetector = new StallDetector(deps.store)
  }

  start(): void {
    void this.stallDetector.run(this.deps.time, this.deps.onStallCheck)
  }

  stop(): void {
    this.stallDetector.stop()
  }

  get fault(): WriteFault | undefined {
    const { delay } = this.stallDetector
    if (delay === 'stalled') return delay
    return this.deps.getWriteError?.() === undefined ? delay : 'rejecting-writes'
  }
}
