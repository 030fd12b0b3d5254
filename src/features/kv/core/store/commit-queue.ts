/**
 * Groups the writes to a store into batches, and commits one batch at a time (group commit).
 *
 * Queued writes are stored together in the next batch, so a store that takes a
 * millisecond per sync can accept thousands of rows per second from clients that each wait for
 * their own write. Batches of client rows alternate with batches from streaming and repair, so
 * neither kind waits for more than one batch of the other.
 */
import { countItemsThatFit } from '../../../../base/wire/batch-size.ts'
import {
  mayBeSingleRowFailure,
  StorageError,
  type Change,
  type Storage,
} from '../../../../base/storage.ts'

/**
 * Limits the keys and values in one batch, unless a single call has more. The store copies the
 * whole batch, so this bounds its memory.
 */
export const MAX_GROUP_COMMIT_BYTES = 4 * 1024 * 1024
/**
 * After this many tasks in a row have failed, the store is assumed to be at fault, and batches are
 * no longer bisected.
 */
const MAX_CONSECUTIVE_FAILURES = 8
/** Approximate memory per task, in addition to its keys and values. */
const TASK_OVERHEAD_BYTES = 512

/** One queued write operation. */
export interface Task {
  /** `rows` for single-row traffic, `ranges` for streaming and repair. */
  readonly lane: 'rows' | 'ranges'
  /** An upper bound on the bytes that the task writes. */
  readonly bytes: number
  /** Reads the store and returns the changes to make, synchronously if the rows are cached. */
  readonly changes: () => readonly Change[] | Promise<readonly Change[]>
  /** The task needs its own batch, because its changes depend on those of all earlier tasks. */
  readonly isExclusive?: true
  /** Updates one row after all other tasks in the batch, based on their combined result. */
  readonly finalUpdate?: FinalUpdate
  /**
   * Present if the task writes repair watermarks. Called once the batch is durable, before the next
   * batch reads the store.
   */
  readonly onWatermarksStored?: () => void
}

export interface FinalUpdate {
  readonly key: Uint8Array
  /**
   * @param pending the batch's change to the row, if any
   * @returns the new value, or undefined for no further change
   */
  readonly value: (pending: Change | undefined) => Uint8Array | undefined
}

export interface QueuedTask {
  readonly task: Task
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

export interface BatchFailure {
  readonly tasks: readonly QueuedTask[]
  readonly error: unknown
}

/** Commits tasks in one batch and settles them, except for those that it returns as failed. */
type CommitBatch = (group: readonly QueuedTask[]) => Promise<BatchFailure | undefined>

export class CommitQueue {
  /** Identifies the batch that the store is working on; undefined between batches. */
  batchInFlight: number | undefined
  /** Limits the memory of the tasks that are queued or being committed. Further ones are rejected. */
  maxPendingBytes = Infinity
  private pendingBytes = 0
  private batchCount = 0
  private readonly storage: Storage
  private readonly commitBatch: CommitBatch
  private readonly awaitMoreWrites: (() => Promise<unknown>) | undefined
  /** Tasks not yet assigned to a batch; bounded by `maxPendingBytes`. */
  private readonly lanes: Record<Task['lane'], QueuedTask[]> = { rows: [], ranges: [] }
  private isCommitting = false

  /** @param awaitMoreWrites waits briefly for more rows, so that they share a batch */
  constructor(
    storage: Storage,
    commitBatch: CommitBatch,
    awaitMoreWrites?: () => Promise<unknown>,
  ) {
    this.storage = storage
    this.commitBatch = commitBatch
    this.awaitMoreWrites = awaitMoreWrites
  }

  /** Resolves when the task's changes are durable. */
  enqueue(task: Task): Promise<void> {
    return new Promise((resolve, reject) => this.add({ task, resolve, reject }))
  }

  /** Like `enqueue`, with callbacks instead of a promise. */
  add(queued: QueuedTask): void {
    const bytes = estimateMemory(queued.task)
    if (bytes > 0 && this.pendingBytes + bytes > this.maxPendingBytes)
      return queued.reject(
        new StorageError(
          'failed',
          'Too many writes are waiting for the disk.',
          'Write more slowly, or check the disk.',
        ),
      )
    this.pendingBytes += bytes
    this.lanes[queued.task.lane].push(queued)
    if (!this.isCommitting) void this.runCommitLoop()
  }

  private async runCommitLoop(): Promise<void> {
    const { rows, ranges } = this.lanes
    this.isCommitting = true
    while (rows.length + ranges.length > 0) {
      if (ranges.length > 0) await this.commitWithBisection(takeBatch(ranges))
      if (rows.length === 0) continue
      if (this.awaitMoreWrites !== undefined) await this.awaitMoreWrites()
      await this.commitWithBisection(takeBatch(rows))
    }
    this.isCommitting = false
  }

  /**
   * Commits a group of tasks, in one batch if possible. An engine may reject a batch because of one
   * row, such as an oversized key. The batch is then bisected until only the offending tasks fail.
   */
  private async commitWithBisection(group: readonly QueuedTask[]): Promise<void> {
    const batches = [group]
    let failures = 0
    for (let batch = batches.pop(); batch !== undefined; batch = batches.pop()) {
      this.batchInFlight = ++this.batchCount
      const failed = await this.commitBatch(batch)
      this.batchInFlight = undefined
      if (failed === undefined) {
        failures = 0
        continue
      }
      const { tasks, error } = failed
      const half = tasks.length >> 1
      if (
        half > 0 &&
        failures < MAX_CONSECUTIVE_FAILURES &&
        mayBeSingleRowFailure(this.storage, error)
      )
        batches.push(tasks.slice(half), tasks.slice(0, half))
      else {
        failures++
        for (const { reject } of tasks) reject(error)
      }
    }
    for (const { task } of group) this.pendingBytes -= estimateMemory(task)
  }
}

/** A task without rows, such as a flush, counts as nothing, so that it is never rejected. */
function estimateMemory({ bytes }: Task): number {
  return bytes === 0 ? 0 : bytes + TASK_OVERHEAD_BYTES
}

/** Removes the tasks of the next batch from a lane. */
function takeBatch(lane: QueuedTask[]): readonly QueuedTask[] {
  const size = countItemsThatFit(lane, MAX_GROUP_COMMIT_BYTES, ({ task }) => task.bytes)
  const firstExcluded = lane.findIndex(({ task }, i) => task.isExclusive === true || i >= size)
  return lane.splice(0, firstExcluded < 0 ? size : Math.max(1, firstExcluded))
}
