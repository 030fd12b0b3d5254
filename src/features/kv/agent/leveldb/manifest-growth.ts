/**
 * Decides when the row store reopens to shorten its manifest. LevelDB appends to that file with every
 * compaction, and replaces it only when it opens. It then needs about four times the file's size in
 * memory, so that an agent could not start again after months of uptime.
 */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { readManifestName } from '../../../../agent/disk/leveldb/level-manifest.ts'
import { measureLogBytes } from './log-preallocator.ts'

/** Compaction writes about 700 GiB for this growth. Requests wait while an open reads it. */
export const MAX_MANIFEST_GROWTH_BYTES = 16 * 1024 * 1024
/** An open also verifies the logs. They are this short after every flush of the write buffer. */
const MAX_LOG_BYTES = 4 * 1024 * 1024

export class ManifestGrowth {
  private readonly directory: string
  /** The current manifest at its first check. A large store's is long from the start. */
  private initial: { readonly name: string; readonly size: number } | undefined

  constructor(directory: string) {
    this.directory = directory
  }

  async isReopenDue(): Promise<boolean> {
    const { directory } = this
    const name = await readManifestName(directory)
    const { size } = await stat(join(directory, name))
    if (this.initial?.name !== name) this.initial = { name, size }
    if (size - this.initial.size < MAX_MANIFEST_GROWTH_BYTES) return false
    return (await measureLogBytes(directory)) <= MAX_LOG_BYTES
  }
}
