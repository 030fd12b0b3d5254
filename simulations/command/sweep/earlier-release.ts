/**
 * The data that releases up to 0.4.0 stored. Their folders hold one sweep, whose runs are known only
 * by their numbers. The files move to a subfolder, where no later sweep overwrites them.
 */
import { createReadStream, existsSync } from 'node:fs'
import { mkdir, readFile, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import * as v from 'valibot'
import { measureDeclarations } from '../../scenarios/measures/declarations.ts'
import type { SeriesLine } from '../series.ts'
import { readCompleteLines, seriesSchema, type ByteRange, type SavedRun } from './run-store.ts'

export const EARLIER_RELEASE_FOLDER = 'earlier-release'
export const COMMAND_FILE = 'command.txt'

/** The command comes last, so that an interrupted move is repeated. */
const FILES = [
  ...['series.csv', 'runs.csv', 'runs.jsonl', 'summary.csv', 'ahead.jsonl', 'basis.txt'],
  COMMAND_FILE,
]

const rowSchema = v.looseObject({
  run: v.number(),
  protocol: v.string(),
  seed: v.optional(v.number()),
  traceHash: v.string(),
  violation: v.nullable(v.string()),
})
const rowLineSchema = v.pipe(v.string(), v.parseJson(), rowSchema)
/** A run that finished before an earlier one, when the sweep was interrupted. */
const aheadLineSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ row: rowSchema, series: seriesSchema }),
)

const SERIES_LINE = /^\d+,("(?:[^"]|"")*"|[^,]*),("(?:[^"]|"")*"|[^,]*),([^,]*),([^,]*)$/

export interface EarlierRun {
  /** Zero-based. */
  readonly run: number
  readonly protocol: string
  readonly seed: number | undefined
  readonly summary: SavedRun['summary']
  readonly load: () => Promise<SavedRun>
}

export async function moveEarlierRelease(dataPath: string): Promise<void> {
  await mkdir(join(dataPath, EARLIER_RELEASE_FOLDER), { recursive: true })
  for (const file of FILES)
    if (existsSync(join(dataPath, file)))
      await rename(join(dataPath, file), join(dataPath, EARLIER_RELEASE_FOLDER, file))
}

/** Returns the runs that an earlier release stored for this command, whichever measures it names. */
export async function readEarlierRuns(dataPath: string, command: string): Promise<EarlierRun[]> {
  const path = join(dataPath, EARLIER_RELEASE_FOLDER)
  const [storedCommand] = await readLines(join(path, COMMAND_FILE))
  if (storedCommand?.trim() !== command.replaceAll(/ --(measure|against) \S+/g, '')) return []
  const seriesFile = join(path, 'series.csv')
  const ranges = await indexSeries(seriesFile)
  const inOrder = (await readLines(join(path, 'runs.jsonl'))).flatMap((line) => {
    const { success, output: row } = v.safeParse(rowLineSchema, line)
    return success ? toEarlierRun(row, () => readSeries(seriesFile, ranges.get(row.run))) : []
  })
  const ahead = (await readLines(join(path, 'ahead.jsonl'))).flatMap((line) => {
    const { success, output } = v.safeParse(aheadLineSchema, line)
    return success ? toEarlierRun(output.row, () => Promise.resolve(output.series)) : []
  })
  return [...inOrder, ...ahead]
}

function toEarlierRun(
  row: v.InferOutput<typeof rowSchema>,
  loadSeries: () => Promise<readonly SeriesLine[]>,
): EarlierRun {
  const { run, protocol, seed, traceHash, violation } = row
  const summary = Object.fromEntries(
    Object.keys(measureDeclarations).flatMap((name): [string, number | null][] => {
      const value = row[name]
      return typeof value === 'number' || value === null ? [[name, value]] : []
    }),
  )
  return {
    run: run - 1,
    protocol,
    seed,
    summary,
    load: async () => ({ scope: 'all', summary, traceHash, violation, series: await loadSeries() }),
  }
}

async function readLines(file: string): Promise<string[]> {
  return existsSync(file) ? (await readFile(file, 'utf8')).split('\n') : []
}

/** Finds the lines of each run, by its number, because the file may not fit into memory. */
async function indexSeries(file: string): Promise<Map<number, ByteRange>> {
  const ranges = new Map<number, ByteRange>()
  if (!existsSync(file)) return ranges
  let start = 0
  for await (const line of readCompleteLines(file)) {
    const run = Number.parseInt(line)
    const end = start + line.length
    ranges.set(run, { start: ranges.get(run)?.start ?? start, end })
    start = end + 1
  }
  return ranges
}

async function readSeries(file: string, range: ByteRange | undefined): Promise<SeriesLine[]> {
  if (range === undefined) return []
  const lines = (await readText(createReadStream(file, range))).split(/\r?\n/)
  return lines.flatMap((line): SeriesLine[] => {
    const [, measure, about = '', ms = '', value = ''] = SERIES_LINE.exec(line) ?? []
    if (measure === undefined) return []
    return [[unquote(measure), unquote(about), ms && Number(ms), value && Number(value)]]
  })
}

function unquote(cell: string): string {
  return cell.startsWith('"') ? cell.slice(1, -1).replaceAll('""', '"') : cell
}
