/**
 * Opens the write-ahead log that records streaming progress (see `streaming-journal.ts`). A corrupt
 * log is deleted, which is safe: streaming then restarts from the beginning.
 */
import { rm } from 'node:fs/promises'
import type { LevelOptions } from '../../../agent/disk/leveldb/level-file.ts'
import { StorageError } from '../../../base/storage.ts'
import { StreamingJournal } from '../core/streaming/streaming-journal.ts'
import { LevelWal } from './leveldb/level-wal.ts'

export interface StreamingLog {
  readonly wal: LevelWal
  readonly journal: StreamingJournal
}

/**
 * Size of each of LevelDB's two write buffers. Far below the default, because journal records are
 * small and rare.
 */
const WRITE_BUFFER_BYTES = 65_536

/**
 * Opens the log and its journal, replacing the log if it is corrupt.
 * @param reserve bytes that must stay free on the disk
 * @param warn called if the log has lost records, or is corrupt and deleted
 * @throws {StorageError} locked, full or failed
 */
export async function openStreamingLog(
  directory: string,
  reserve: number,
  warn: (text: string) => void,
): Promise<StreamingLog> {
  const onLoss = (): Promise<void> => {
    warn(`${directory} has lost its latest streaming progress, so some rows are streamed again.`)
    return Promise.resolve()
  }
  const options = { reserve, onLoss, allowsZeroedRecords: true, writeBuffer: WRITE_BUFFER_BYTES }
  try {
    return await openLogAndJournal(directory, options)
  } catch (error) {
    if (!(error instanceof StorageError) || error.kind !== 'damaged') throw error
    warn(
      `${error.message} It only records streaming progress, so it is deleted ` +
        'and streaming restarts.',
    )
    await rm(directory, { recursive: true })
    return openLogAndJournal(directory, options)
  }
}

async function openLogAndJournal(directory: string, options: LevelOptions): Promise<StreamingLog> {
  const wal = await LevelWal.open(directory, options)
  try {
    return { wal, journal: await StreamingJournal.open(wal) }
  } catch (error) {
    await wal.close()
    throw error
  }
}
