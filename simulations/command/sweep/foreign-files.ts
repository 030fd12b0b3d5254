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
  'updates.csv': /^run,protocol,seed,number,key,sender,/,
  'summary.csv': /^(?:.*,)?protocol,figure,/,
} as const

type SweepFile = keyof typeof SIGNATURES

/** The files that show that a sweep has used a folder. */
const MARKERS = ['command.txt', 'results.jsonl'] as const

const INSPECTED_BYTES = 1024 * 1024

/**
 * Returns the files that a sweep would change in the folder, although no sweep wrote them there. The
 * content of a table does not prove that alone, because `--csv` prints the same as `runs.csv` holds.
 */
export async function listForeignFiles(
  folder: string,
  tables: readonly SweepFile[],
): Promise<SweepFile[]> {
  const markers = await Promise.all(MARKERS.map((file) => inspect(folder, file)))
  const isUsed = markers.includes('sweep')
  const foreign: SweepFile[] = MARKERS.filter((_, i) => markers[i] === 'foreign')
  for (const table of tables) {
    const origin = await inspect(folder, table)
    if (origin === 'foreign' || (origin === 'sweep' && !isUsed)) foreign.push(table)
  }
  return foreign
}

async function inspect(folder: string, file: SweepFile): Promise<'empty' | 'sweep' | 'foreign'> {
  const path = join(folder, file)
  const start = existsSync(path) ? await text(createReadStream(path, { end: INSPECTED_BYTES })) : ''
  if (start === '') return 'empty'
  return SIGNATURES[file].test(start) ? 'sweep' : 'foreign'
}
