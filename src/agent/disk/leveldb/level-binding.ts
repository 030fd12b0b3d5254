/** Loads classic-level, the binding of LevelDB, and writes batches with it. */
import type { ClassicLevel } from 'classic-level'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Change } from '../../../base/storage.ts'
import { OperatorError } from '../../failure.ts'
import { adviseOnPermissionModel } from '../disk-fault.ts'

export type LevelClass = typeof ClassicLevel
export type LevelDatabase = ClassicLevel<Uint8Array, Uint8Array>

/** Options passed through to LevelDB. */
export interface LevelTuning {
  readonly writeBufferSize: number
  readonly cacheSize: number
  readonly blockSize: number
  readonly maxFileSize: number
  readonly maxOpenFiles: number
}

/**
 * Loads the native module. A failure (a package built for another platform, or missing
 * dependencies) gets its own error, so that it is not blamed on the disk.
 */
export async function loadLevel(): Promise<LevelClass> {
  try {
    return (await import('classic-level')).ClassicLevel
  } catch (error) {
    const [reason] = errorMessage(error).split('\n')
    throw new OperatorError(
      'data.unwritable',
      `Cannot store data, because the package classic-level failed to load (${reason}).`,
      adviseOnPermissionModel(error) ?? 'Reinstall murmur and its dependencies on this host.',
      error,
    )
  }
}

/**
 * Applies the changes atomically, and resolves when they are durable. Uses a chained batch, because
 * passing an array of objects takes two to three times as long. The batch's native memory is
 * released only by garbage collection.
 */
export function writeBatch(level: LevelDatabase, changes: Iterable<Change>): Promise<void> {
  const batch = level.batch()
  for (const { key, value } of changes)
    if (value === null) batch.del(key)
    else batch.put(key, value)
  return batch.write({ sync: true })
}
