/** Finds LevelDB's fault in a manifest, with a decoder that the product does not use. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { readManifestName } from '../../../../src/agent/disk/leveldb/level-manifest.ts'
import { readLog } from '../../../../src/agent/disk/leveldb/log-check.ts'
import { Reader } from '../../../../src/base/wire/bytes.ts'

const TAG_NEW_TABLE = 7
/** The fields that follow each tag: n for a number, and b for bytes. */
const FIELDS = ['', 'b', 'n', 'n', 'n', 'nb', 'nn', 'nnnbb', '', 'n']
/** Follows the key in a table: its sequence number and type. */
const KEY_SUFFIX_BYTES = 8

export interface TableBoundaries {
  /** The boundaries between two tables that one compaction has written. */
  readonly count: number
  /** The keys, in hexadecimal, that have versions on both sides of such a boundary. */
  readonly splitKeys: readonly string[]
}

/** Covers the compactions since the database was last opened. */
export async function readTableBoundaries(directory: string): Promise<TableBoundaries> {
  const manifest = await readFile(join(directory, await readManifestName(directory)))
  const splitKeys: string[] = []
  let count = 0
  for (const edit of readLog(manifest).records) {
    const reader = new Reader(edit)
    const readField = (kind: string) =>
      kind === 'n'
        ? String(reader.varint())
        : Buffer.from(reader.view(Infinity).subarray(0, -KEY_SUFFIX_BYTES)).toString('hex')
    let previous: string[] | undefined
    while (reader.remaining > 0 && !reader.failed) {
      const tag = reader.varint()
      const fields = Array.from(FIELDS[tag] ?? '', readField)
      if (tag !== TAG_NEW_TABLE) continue
      const [level, , , smallest = ''] = fields
      // The tables of level 0 may overlap.
      if (level !== '0' && previous !== undefined && previous[0] === level) {
        count++
        if (previous[4] === smallest) splitKeys.push(smallest)
      }
      previous = fields
    }
  }
  return { count, splitKeys }
}
