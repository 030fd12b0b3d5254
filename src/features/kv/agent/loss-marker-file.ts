/** The file in the data directory that marks a loss of rows. */
import { existsSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile, syncDirectory } from '../../../agent/disk/atomic-file.ts'
import type { LossMarker } from './lost-rows.ts'

const MARKER_FILE = 'rows-were-lost'

export function createLossMarkerFile(directory: string): LossMarker {
  const path = join(directory, MARKER_FILE)
  return {
    read() {
      if (!existsSync(path)) return undefined
      try {
        return readFileSync(path, 'utf8').trim()
      } catch {
        // The marker's existence is what matters, even if it is unreadable.
        return ''
      }
    },
    async write(cause) {
      await replaceFile(path, `${cause}\n`)
      await syncDirectory(directory)
    },
    remove: () => rm(path),
  }
}
