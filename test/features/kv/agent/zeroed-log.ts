/** Helpers for corrupting a LevelDB log and reading the entries that remain. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Entry, Span, Storage } from '../../../../src/base/storage.ts'

/**
 * Overwrites one 512-byte sector of the store's log with zeros.
 * @param getOffset returns the offset, given the length of the log
 */
export function zeroLogSector(directory: string, getOffset: (length: number) => number): void {
  const name = readdirSync(directory).find((each) => /^\d+\.log$/.test(each))
  const path = join(directory, assertDefined(name, 'a log'))
  const log = readFileSync(path)
  const from = getOffset(log.length)
  writeFileSync(path, log.fill(0, from, from + 512))
}

export function deleteLogFiles(directory: string): void {
  for (const name of readdirSync(directory))
    if (/^\d+\.log$/.test(name)) rmSync(join(directory, name))
}

export async function readEntries(storage: Storage, span: Span): Promise<Entry[]> {
  const all: Entry[] = []
  for await (const batch of storage.scan(span)) all.push(...batch)
  return all
}
