/**
 * A child process that writes batches and prints the number of each durable one, until it is killed
 * or the disk has been full three times.
 */
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { batchesForever } from '../../../../src/features/kv/core/contract/engine-contract.ts'
import { StorageError } from '../../../../src/base/storage.ts'

export async function writeBatches(directory: string): Promise<void> {
  const storage = await LevelStorage.open(directory, { reserve: 0 })
  let next = 1
  for (let full = 0; full < 3;) {
    try {
      for await (const number of batchesForever(storage, next)) {
        process.stdout.write(`${number}\n`)
        next = number + 1
      }
    } catch (error) {
      if (!(error instanceof StorageError) || error.kind !== 'full') throw error
      process.stdout.write('full\n')
      full++
    }
  }
}
