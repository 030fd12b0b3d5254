/**
 * Gives a database one owner among all threads and processes.
 *
 * LevelDB's own lock is not enough. It is released during a reopen. It is also a POSIX record lock,
 * which a process loses when it closes any descriptor of the file, as LevelDB does when it rejects a
 * second open in the same process. So the owner also holds an empty database in a subdirectory. A
 * second open in this process fails there, on any thread, and never touches the real lock file.
 * The binding closes that database if its thread ends.
 */
import { mkdir, realpath, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { errorCodes } from '../../../base/text/error-details.ts'
import type { LevelClass } from './level-binding.ts'
import { openPrivately } from './level-descriptors.ts'
import { toStorageError } from './level-errors.ts'
import { PRIVATE_DIRECTORY_MODE } from '../private-files.ts'

export const OWNER_DIRECTORY = 'owner'

export interface DatabaseLock {
  /** Never rejects. */
  release(): Promise<void>
}

/** @throws an error with the code LEVEL_LOCKED if the database has an owner */
export async function lockDatabase(Level: LevelClass, directory: string): Promise<DatabaseLock> {
  // LevelDB compares paths as strings.
  const path = join(await realpath(directory), OWNER_DIRECTORY)
  await mkdir(path, { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
  const owner = new Level(path)
  await openPrivately(owner).catch(async (error: unknown) => {
    if (toStorageError(path, error).kind !== 'damaged') throw error
    // Without this file, LevelDB creates the database again.
    await rm(join(path, 'CURRENT'), { force: true })
    await openPrivately(owner)
  })
  const release = (): Promise<void> => owner.close().catch(() => undefined)
  try {
    await checkLockFile(Level, directory)
    return { release }
  } catch (error) {
    await release()
    throw error
  }
}

/**
 * Detects an owner that holds only LevelDB's own lock: an older version, or a process that has
 * rejected a second open. With these options, LevelDB takes the lock and then always fails.
 */
async function checkLockFile(Level: LevelClass, directory: string): Promise<void> {
  const probe = new Level(directory, { createIfMissing: false, errorIfExists: true })
  const error = await probe.open().catch((thrown: unknown) => thrown)
  // The attempt has replaced LevelDB's diagnostic log with an empty one.
  await rename(join(directory, 'LOG.old'), join(directory, 'LOG')).catch(() => undefined)
  if (errorCodes(error).includes('LEVEL_LOCKED')) throw error
}
