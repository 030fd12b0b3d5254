/**
 * Turns a group of tasks into one atomic write. The write includes the metadata that must be durable
 * with its rows: a raised timestamp bound, and the marker of the first fenced row.
 */
import { partitionPoint } from '../../../../base/collections/binary-search.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { Change, Entry, Storage } from '../../../../base/storage.ts'
import { decodeRowVersion, hasGuardOrToken } from '../version.ts'
import type { BatchFailure, FinalUpdate, QueuedTask } from './commit-queue.ts'
import type { LatestTimestampTracker } from './latest-timestamp.ts'
import { mergeVersions } from './row-fence.ts'
import { MAX_CONCURRENT_LOOKUPS } from './stored-row-reader.ts'
import type { StoredWatermarks } from './stored-watermarks.ts'

const EMPTY = new Uint8Array()
/** `!g`, which sorts before all row keys. It is written with the store's first fenced row. */
export const HAS_FENCED_ROWS_MARKER: Entry = {
  key: Uint8Array.of(0x21, 0x67),
  value: Uint8Array.of(1),
}

interface BatchWriterDeps {
  readonly storage: Storage
  readonly watermarks: StoredWatermarks
  readonly timestamps: LatestTimestampTracker
  /** Called before a batch is written. */
  readonly onWriting: (changes: readonly Change[]) => void
  /** Called when a batch is durable, before its tasks are resolved. */
  readonly onWritten: (changes: readonly Change[]) => void
}

export class BatchWriter {
  /** Whether `HAS_FENCED_ROWS_MARKER` is known to be in the store. */
  hasFencedRows = false
  private readonly deps: BatchWriterDeps

  constructor(deps: BatchWriterDeps) {
    this.deps = deps
  }

  /**
   * Commits some tasks in one batch.
   * @returns the tasks and the error, if the store's write failed
   */
  async commit(group: readonly QueuedTask[]): Promise<BatchFailure | undefined> {
    const { storage, watermarks, timestamps, onWriting, onWritten } = this.deps
    try {
      await watermarks.resolveDoubt()
      await watermarks.ensureLoaded()
    } catch (error) {
      for (const { reject } of group) reject(error)
      return undefined
    }
    const { tasks, planned } = await collectChanges(group)
    try {
      const changes = coalesceChanges(planned)
      for (const { task } of tasks)
        if (task.finalUpdate !== undefined) applyFinalUpdate(changes, task.finalUpdate)
      const hasFirstFencedRow = !this.hasFencedRows && changes.some(isGuarded)
      const raisedBound = timestamps.prepareWrite(changes)
      if (hasFirstFencedRow && !changes.includes(HAS_FENCED_ROWS_MARKER))
        changes.unshift(HAS_FENCED_ROWS_MARKER)
      if (raisedBound !== undefined) changes.unshift(raisedBound)

      onWriting(changes)
      if (changes.length > 0) await storage.write(changes)

      this.hasFencedRows ||= hasFirstFencedRow
      if (raisedBound !== undefined) timestamps.commitBound(raisedBound)
      onWritten(changes)
    } catch (error) {
      watermarks.isInDoubt ||= tasks.some(({ task }) => task.onWatermarksStored !== undefined)
      return { tasks, error }
    }
    for (const queued of tasks) completeTask(queued)
    return undefined
  }
}

function completeTask({ task, resolve, reject }: QueuedTask): void {
  try {
    task.onWatermarksStored?.()
    resolve()
  } catch (error) {
    reject(error)
  }
}

/**
 * Computes the changes of a batch's tasks, and returns them with the tasks that succeeded. A
 * corrupt row fails only its own task.
 */
async function collectChanges(
  group: readonly QueuedTask[],
): Promise<{ tasks: readonly QueuedTask[]; planned: readonly Change[] }> {
  const tasks: QueuedTask[] = []
  const planned: Change[] = []
  let lookups: Promise<void>[] = [] // at most MAX_CONCURRENT_LOOKUPS
  const collect = (queued: QueuedTask, changes: readonly Change[]): void => {
    tasks.push(queued)
    for (const change of changes) planned.push(change)
  }
  for (const queued of group) {
    try {
      const changes = queued.task.changes()
      if (!(changes instanceof Promise)) collect(queued, changes)
      else lookups.push(changes.then((found) => collect(queued, found), queued.reject))
    } catch (error) {
      queued.reject(error)
    }
    if (lookups.length < MAX_CONCURRENT_LOOKUPS) continue
    await Promise.all(lookups)
    lookups = []
  }
  await Promise.all(lookups)
  return { tasks, planned }
}

function isGuarded({ value }: Change): boolean {
  return value !== null && hasGuardOrToken(value) && decodeRowVersion(value) !== undefined
}

/** @param changes sorted by key, and updated in place so that they stay sorted */
function applyFinalUpdate(changes: Change[], { key, value }: FinalUpdate): void {
  const index = partitionPoint(changes, (change) => compareBytes(change.key, key) < 0)
  const found = changes[index]
  const pending = found && compareBytes(found.key, key) === 0 ? found : undefined
  const next = value(pending)
  if (next !== undefined) changes.splice(index, pending ? 1 : 0, { key, value: next })
}

/**
 * Sorts the changes of several tasks, and keeps the newest version of each key. A write beats a
 * deletion, which targeted an older version.
 */
function coalesceChanges(changes: readonly Change[]): Change[] {
  const sorted = [...changes].sort(
    (a, b) => compareBytes(a.key, b.key) || compareBytes(b.value ?? EMPTY, a.value ?? EMPTY),
  )
  const kept: Change[] = []
  for (const change of sorted) {
    const last = kept.at(-1)
    if (last === undefined || compareBytes(last.key, change.key) !== 0) kept.push(change)
    else if (last.value !== null && change.value !== null && hasGuardOrToken(change.value))
      kept[kept.length - 1] = { key: last.key, value: mergeVersions(last.value, change.value) }
  }
  return kept
}
