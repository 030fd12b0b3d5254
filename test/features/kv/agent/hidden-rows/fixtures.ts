/** Stores of version 0.9.0 in which LevelDB has put two versions of one key into different tables. */
import { createHash } from 'node:crypto'
import { join } from 'node:path'

export const FIXTURES = ['split-deletion', 'hidden-deletion', 'hidden-value'] as const
export type Fixture = (typeof FIXTURES)[number]

/** LevelDB cannot compress these bytes, but the archive can compress their repetitions. */
export const NOISE = createHash('shake256', { outputLength: 4096 }).update('').digest()

/** Its values were `old` and then `new` or a deletion. It fills a block, so a table can end after it. */
export const KEY = Buffer.concat([Buffer.from('k'), NOISE])

export function getArchivePath(fixture: Fixture): string {
  return join(import.meta.dirname, `${fixture}.tgz`)
}
