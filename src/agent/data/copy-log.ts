/** Opens the log of `copy-journal.ts`. A damaged one is deleted, and copies begin anew, which does no harm. */
import { rm } from 'node:fs/promises'
import { StorageError } from '../../rows/storage.js'
import { CopyJournal } from '../../rows/copying/copy-journal.js'
import { LevelWal } from './level-wal.js'

export interface CopyLog {
  readonly wal: LevelWal
  readonly journal: CopyJournal
}

/** Bytes of LevelDB's write buffer, of which it keeps two. Far below its default: notes are small and rare. */
const WRITE_BUFFER = 65_536

/**
 * @param reserve bytes that must stay free on the disk
 * @param warn is told that a damaged log was deleted
 * @throws {StorageError} locked, full or failed
 */
export async function openCopyLog(
  directory: string,
  reserve: number,
  warn: (text: string) => void,
): Promise<CopyLog> {
  try {
    return await opened(directory, reserve)
  } catch (error) {
    if (!(error instanceof StorageError) || error.trouble !== 'damaged') throw error
    warn(
      `${error.message} It only records streaming progress, so it is deleted ` +
        'and streaming restarts.',
    )
    await rm(directory, { recursive: true })
    return opened(directory, reserve)
  }
}

async function opened(directory: string, reserve: number): Promise<CopyLog> {
  const wal = await LevelWal.open(directory, { reserve, writeBuffer: WRITE_BUFFER })
  try {
    return { wal, journal: await CopyJournal.open(wal) }
  } catch (error) {
    await wal.close()
    throw error
  }
}
