/** Zeros in the log of a LevelDB, and what is left of its entries. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { known } from '../../../src/base/assert.js'
import type { Entry, Span, Storage } from '../../../src/rows/storage.js'

/** Overwrites one sector of the log of a store with zeros. @param at its place, given the length of the log */
export function zero(directory: string, at: (length: number) => number): void {
  const name = readdirSync(directory).find((each) => /^\d+\.log$/.test(each))
  const path = join(directory, known(name, 'a log'))
  const log = readFileSync(path)
  const from = at(log.length)
  writeFileSync(path, log.fill(0, from, from + 512))
}

export async function entriesOf(storage: Storage, span: Span): Promise<Entry[]> {
  const all: Entry[] = []
  for await (const batch of storage.scan(span)) all.push(...batch)
  return all
}
