/** Translates the failures of a LevelDB database into coded errors with a remedy. */
import { errorCodes, errorMessage } from '../../../base/text/error-details.ts'
import { StorageError } from '../../../base/storage.ts'
import {
  adviseOnPermissionModel,
  diagnoseDiskFault,
  DISK_FAULTS,
  type DiskFault,
} from '../disk-fault.ts'

export function toStorageError(directory: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const text = errorMessage(error)
  const codes = errorCodes(error)
  if (codes.includes('LEVEL_LOCKED')) {
    const what = `The store ${directory} is in use by another process.`
    return new StorageError('locked', what, 'Stop that process, or use another directory.', error)
  }
  const fault = diagnoseDiskFault(error, directory)
  if (fault !== undefined) return createFaultError(directory, fault, text, error)
  if (codes.includes('LEVEL_CORRUPTION') || /corrupt|no such file|ldb: invalid/i.test(text))
    return createCorruptStoreError(directory, text, error)
  return new StorageError(
    'failed',
    `Cannot use the store ${directory} (${text}).`,
    "Check that it is a directory that the agent's user can write to, and that the disk is healthy.",
    error,
  )
}

/**
 * Names both causes, because LevelDB's statistics cannot tell them apart: a disk may also hang while
 * compaction is behind.
 */
export const WRITE_DELAY_ADVICE =
  'During an import or other heavy writing, write more slowly so that compaction catches up. ' +
  'Otherwise, check the disk'

export function createDiskTimeoutError(directory: string, timeoutMs: number): StorageError {
  return new StorageError(
    'failed',
    `The store ${directory} has not completed a write for ${timeoutMs / 1000} s.`,
    `${WRITE_DELAY_ADVICE}. The agent recovers as soon as the write completes.`,
  )
}

export function createFaultError(
  directory: string,
  fault: DiskFault,
  detail: string,
  error?: unknown,
): StorageError {
  const { cause, remedy } = DISK_FAULTS[fault]
  return new StorageError(
    fault === 'no-space' || fault === 'no-inodes' ? 'full' : 'failed',
    `Cannot use the store ${directory}: ${cause} (${detail}).`,
    adviseOnPermissionModel(error) ?? `${remedy}. A running agent then recovers without a restart.`,
    error,
  )
}

export function createCorruptStoreError(
  directory: string,
  what: string,
  error?: unknown,
): StorageError {
  return new StorageError(
    'damaged',
    `The store ${directory} is corrupt: ${what}. It was not modified.`,
    'If the other nodes are up, replace this node.',
    error,
  )
}

/** Thrown if a write-ahead log has a corrupt record. */
export class CorruptLogError extends StorageError {
  /** The file name of the log. */
  readonly log: string

  constructor(directory: string, log: string) {
    const { message, next } = createCorruptStoreError(directory, `${log} contains a corrupt record`)
    super('damaged', message, next)
    this.log = log
  }
}
