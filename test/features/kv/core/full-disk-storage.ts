import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { StorageError, type Change } from '../../../../src/base/storage.ts'

/**
 * Simulates LevelDB on a full disk: a failed write is invisible to reads, but is applied together
 * with the next successful write.
 */
export class FullDiskStorage extends MemoryStorage {
  isFull = false
  private failedChanges: readonly Change[] = []

  override async write(changes: readonly Change[]): Promise<void> {
    if (this.isFull) {
      this.failedChanges = changes
      throw new StorageError('full', 'no space left on device', 'Free disk space.')
    }
    const { failedChanges } = this
    this.failedChanges = []
    await super.write([...failedChanges, ...changes])
  }
}
