/** Tells the files that a sweep has written from the user's own files of the same names. */
import { createReadStream, existsSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

/** What the beginning of each file contains, if a sweep of any release wrote it. */
const SIGNATURES = {
  'command.txt': /^murmur simulate /,
  // Any line suffices, because the first may be corrupt.
  'results.jsonl': /\{"key":"\w+","build":"/,
  'runs.csv': /^run,scenario,protocol,seed,/,
  'runs.jsonl': /^\{"run":\d+,"scenario":/,
  'series.csv': /^run,measure,about,ms,value\r?\n/,
  'summary.csv': /^(?:.*,)?protocol,figure,/,
} as const

export type SweepFile = keyof typeof SIGNATURES

const INSPECTED_BYTES = 1024 * 1024

/** Returns those of the files that exist in the folder with content that no sweep wrote. */
export async function listForeignFiles(
  folder: string,
  files: readonly SweepFile[],
): Promise<SweepFile[]> {
  const foreign: SweepFile[] = []
  for (const file of files) {
    const path = join(folder, file)
    const start = existsSync(path)
      ? await text(createReadStream(path, { end: INSPECTED_BYTES }))
      : ''
    if (start !== '' && !SIGNATURES[file].test(start)) foreign.push(file)
  }
  return foreign
}
