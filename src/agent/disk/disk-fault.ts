/**
 * Finds the real cause of a failed disk operation. The error alone can mislead: a file system
 * without free inodes reports "no space left" although it has space, and Node's recursive `mkdir`
 * reports "no such file or directory" both for that and for a read-only file system.
 */
import { accessSync, constants, existsSync, statfsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'

export type DiskFault =
  | 'no-inodes'
  | 'no-space'
  | 'read-only'
  | 'open-file-limit'
  | 'permission-model'

/** For each fault, a clause that names the cause, and an instruction without a full stop. */
export const DISK_FAULTS: Readonly<Record<DiskFault, { cause: string; remedy: string }>> = {
  'no-inodes': {
    cause: 'the file system has no free inodes',
    remedy: 'Delete files on that file system (`df -i` shows its inodes)',
  },
  'no-space': { cause: 'the disk is full', remedy: 'Free some space on that disk' },
  'read-only': {
    cause: 'the file system is read-only',
    remedy:
      'Mount a writable file system there (`dmesg` shows whether a disk error made it read-only)',
  },
  'open-file-limit': {
    cause: 'too many open files',
    remedy: 'Raise the limit on open files (`ulimit -n`, LimitNOFILE)',
  },
  'permission-model': {
    cause: "Node's permission model forbids it",
    // oxlint-disable-next-line murmur/settings-as-values -- a flag of Node, and no setting of ours
    remedy: 'Run Node without --permission, or see "Supported platforms" in docs/packages.md',
  },
}

/** What the operating system reports about the file system of a directory. */
export interface FileSystemState {
  readonly isReadOnly: boolean
  /** undefined if the file system has no fixed number of inodes. */
  readonly freeInodes: number | undefined
  readonly freeBytes: number
}

// LevelDB uses one code for all system errors, so the patterns also match the text of `strerror`.
const NO_SPACE = /ENOSPC|EDQUOT|EFBIG|no space left|quota exceeded|file too large/i
const OPEN_FILE_LIMIT = /EMFILE|ENFILE|too many open files/i
const READ_ONLY = /EROFS|read-only file system/i
/** The model denies paths and native modules without their flags, and `fsync` whatever the flags are. */
const PERMISSION_MODEL = /ERR_ACCESS_DENIED|ERR_DLOPEN_DISABLED/
const NOT_FOUND = /ENOENT|no such file/i

/** A failed operation may have deleted its temporary files, which frees a few inodes again. */
const MIN_FREE_INODES = 4
/** XFS and ZFS derive their free inodes from free space, so a full disk shows none of either. */
const MIN_FREE_BYTES = 1024 * 1024

export function isDiskFullError(error: unknown): boolean {
  return matchesError(NO_SPACE, error)
}

export function isOpenFileLimitError(error: unknown): boolean {
  return matchesError(OPEN_FILE_LIMIT, error)
}

/** Returns what to do if Node's permission model has caused the error, as a sentence. */
export function adviseOnPermissionModel(error: unknown): string | undefined {
  return matchesError(PERMISSION_MODEL, error)
    ? `${DISK_FAULTS['permission-model'].remedy}.`
    : undefined
}

/** Returns undefined if neither the error nor the file system shows one of the known faults. */
export function diagnoseDiskFault(
  error: unknown,
  directory: string,
  inspect = inspectFileSystem,
): DiskFault | undefined {
  if (matchesError(PERMISSION_MODEL, error)) return 'permission-model'
  if (isOpenFileLimitError(error)) return 'open-file-limit'
  if (matchesError(READ_ONLY, error)) return 'read-only'
  // Only these errors justify blocking calls: the disk has just responded with one of them.
  if (!isDiskFullError(error) && !matchesError(NOT_FOUND, error)) return undefined
  const { isReadOnly = false, freeInodes = Infinity, freeBytes = 0 } = inspect(directory) ?? {}
  if (isReadOnly) return 'read-only'
  if (freeInodes < MIN_FREE_INODES && freeBytes >= MIN_FREE_BYTES) return 'no-inodes'
  return isDiskFullError(error) ? 'no-space' : undefined
}

/** The text of an error, preceded by its real cause if that is known. */
export function describeDiskError(error: unknown, directory: string): string {
  const fault = diagnoseDiskFault(error, directory)
  const text = errorMessage(error)
  return fault === undefined ? text : `${DISK_FAULTS[fault].cause}: ${text}`
}

/** What to do about a failed write, as an instruction without a full stop. */
export function describeDiskRemedy(error: unknown, directory: string): string {
  const fault = diagnoseDiskFault(error, directory)
  return fault === undefined ? 'Check the disk and its permissions' : DISK_FAULTS[fault].remedy
}

/** A failed write of the node's state. */
export interface WriteFailure {
  readonly cause: unknown
  /** See `describeDiskError`. */
  readonly error: string
  /** See `describeDiskRemedy`. */
  readonly remedy: string
  /** Whether the disk has lost writes that it had acknowledged. */
  readonly isStateLost: boolean
}

/** Inspects the nearest existing ancestor if the directory itself could not be created. */
function inspectFileSystem(directory: string): FileSystemState | undefined {
  let path = resolve(directory)
  while (!existsSync(path) && dirname(path) !== path) path = dirname(path)
  try {
    const { files, ffree, bavail, bsize } = statfsSync(path)
    const freeInodes = files > 0 ? ffree : undefined
    return { isReadOnly: isMountedReadOnly(path), freeInodes, freeBytes: bavail * bsize }
  } catch {
    return undefined
  }
}

function isMountedReadOnly(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return false
  } catch (error) {
    return matchesError(READ_ONLY, error)
  }
}

function matchesError(pattern: RegExp, error: unknown): boolean {
  return pattern.test([...errorCodes(error), errorMessage(error)].join(' '))
}
