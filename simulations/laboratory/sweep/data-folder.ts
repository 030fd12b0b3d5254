/**
 * Stores a sweep's data in a folder, for tools such as pandas and R. `runs.csv` and `runs.jsonl`
 * have one line per run, and `series.csv` one per time-series value. Each line starts with its run
 * number; `summary.csv` is regenerated from all runs. An interrupted sweep resumes after the last
 * complete run. Runs that finished before an earlier one wait in `ahead.jsonl`.
 */
import { createReadStream } from 'node:fs'
import { appendFile, mkdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { errorCodes } from '../../../src/base/error-details.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { writeFileAtomically } from '../../../src/cli/text-files.js'
import { formatCsvLine, SERIES_COLUMNS, type SeriesLine } from '../series.js'
import { toStatisticsColumns, type RunGroup } from './tally.js'

/** The data of one run; all runs of a sweep have the same columns. */
export type RunRow = Readonly<Record<string, string | number | boolean | null>>

/** A finished run with its time series. */
export interface RunRecord {
  readonly row: RunRow
  readonly series: readonly SeriesLine[]
}

/** In write order, so a run is complete once its line is in the last file. */
const DATA_FILES = ['series.csv', 'runs.csv', 'runs.jsonl'] as const

const INPUT_DIGEST_FILE = 'basis.txt'
const AHEAD_FILE = 'ahead.jsonl'

export class DataFolder {
  private readonly path: string
  /** The columns of `runs.csv`. A folder from an older release keeps its own. */
  private columns: readonly string[]
  /** Whether the stored runs were produced from different inputs, and might differ if repeated. */
  isOutdated = false

  private constructor(path: string, columns: readonly string[]) {
    this.path = path
    this.columns = columns
  }

  /**
   * Opens or creates a folder.
   *
   * @param command the sweep's command line
   * @param inputDigest a digest of all other inputs that determine the results
   * @param onRow called with each run already in the folder, in order
   * @throws {CommandFailure} if the folder holds the data of another command
   */
  static async open(
    path: string,
    command: string,
    inputDigest: string,
    columns: readonly string[],
    onRow: (row: RunRow) => void,
  ): Promise<DataFolder> {
    await mkdir(path, { recursive: true })
    const commandFile = join(path, 'command.txt')
    const storedCommand = await readIfExists(commandFile)
    if (storedCommand !== undefined && storedCommand.trim() !== command)
      throw new CommandFailure(
        `${path} holds the results of another sweep (${storedCommand.trim()}). Use another folder.`,
      )
    const folder = new DataFolder(path, columns)
    if (storedCommand === undefined) {
      await writeFile(join(path, 'series.csv'), formatCsvLine(['run', ...SERIES_COLUMNS]))
      await writeFile(join(path, 'runs.csv'), formatCsvLine(columns))
      await writeFile(join(path, 'runs.jsonl'), '')
      await writeFile(join(path, INPUT_DIGEST_FILE), inputDigest)
      await writeFile(commandFile, `${command}\n`)
      return folder
    }
    // Folders written by older releases lack this file.
    const storedDigest = await readFile(join(path, INPUT_DIGEST_FILE), 'utf8').catch(
      () => inputDigest,
    )
    folder.isOutdated = storedDigest !== inputDigest
    await folder.resume(onRow)
    return folder
  }

  /** Writes the data of the next run. */
  async add(row: RunRow, series: readonly SeriesLine[]): Promise<void> {
    const texts = [
      series.map((line) => formatCsvLine([row['run'] ?? null, ...line])).join(''),
      formatCsvLine(this.columns.map((column) => row[column] ?? null)),
      `${JSON.stringify(row)}\n`,
    ]
    for (const [i, file] of DATA_FILES.entries())
      await appendFile(join(this.path, file), texts[i] ?? '')
  }

  /** Replaces the stored runs that cannot be added yet, because an earlier run is missing. */
  async writeAhead(records: readonly RunRecord[]): Promise<void> {
    const path = join(this.path, AHEAD_FILE)
    if (records.length === 0) return rm(path, { force: true })
    await writeFileAtomically(path, records.map((each) => `${JSON.stringify(each)}\n`).join(''))
  }

  async readAhead(): Promise<RunRecord[]> {
    const lines = (await readIfExists(join(this.path, AHEAD_FILE)))?.split('\n') ?? []
    return lines.flatMap((line) => {
      const record: unknown = line.endsWith('}') ? JSON.parse(line) : undefined
      return isRecord(record) ? [record] : []
    })
  }

  /** Reads back the time series of the stored runs. Skips the lines that have quoted cells. */
  async readSeries(onLine: (run: number, line: SeriesLine) => void): Promise<void> {
    for await (const line of readLines(join(this.path, 'series.csv'))) {
      const [run, measure = '', about = '', ms, value] = line.split(',')
      if (run !== 'run' && !line.includes('"'))
        onLine(Number(run), [measure, about, Number(ms), Number(value)])
    }
  }

  /** Writes `summary.csv`, with one line per measure and group of runs. */
  async summarize(groups: readonly RunGroup[]): Promise<void> {
    const rows = groups.flatMap(({ varied, ignored, protocol, spreads, unfinished }) => {
      const values = Object.entries(varied).map(
        ([key, value]) => [key, ignored.includes(key) ? null : value] as const,
      )
      const group = { ...Object.fromEntries(values), protocol }
      return [...Object.keys(spreads), ...Object.keys(unfinished)].map((figure) => ({
        ...group,
        figure,
        ...toStatisticsColumns(spreads[figure]),
        unfinished: unfinished[figure] ?? 0,
      }))
    })
    const [first] = rows
    if (first === undefined) return
    const lines = [Object.keys(first), ...rows.map((row) => Object.values(row))]
    await writeFile(join(this.path, 'summary.csv'), lines.map(formatCsvLine).join(''))
  }

  /** Loads the complete runs, and removes the lines of a partially written one. */
  private async resume(onRow: (row: RunRow) => void): Promise<void> {
    let done = 0
    await this.truncateAtFirstInvalid('runs.jsonl', (line) => {
      const row: unknown = line.endsWith('}') ? JSON.parse(line) : undefined
      if (!isRow(row) || row['run'] !== done + 1) return false
      done++
      onRow(row)
      return true
    })
    for (const file of ['series.csv', 'runs.csv'])
      await this.truncateAtFirstInvalid(file, (line) => {
        if (!line.startsWith('run,')) return Number.parseInt(line) <= done
        if (file === 'runs.csv') this.columns = line.split(',')
        return true
      })
  }

  /** Truncates a file at the first line that is incomplete or fails the predicate. */
  private async truncateAtFirstInvalid(
    file: string,
    isValid: (line: string) => boolean,
  ): Promise<void> {
    const path = join(this.path, file)
    const { size } = await stat(path)
    let bytes = 0
    for await (const line of readLines(path)) {
      const end = bytes + Buffer.byteLength(line) + 1
      // A line without its newline may be cut anywhere: "1" may be the start of run 12.
      if (end > size || !isValid(line)) break
      bytes = end
    }
    await truncate(path, bytes)
  }
}

function readLines(path: string): AsyncIterable<string> {
  return createInterface({ input: createReadStream(path), crlfDelay: Infinity })
}

function readIfExists(path: string): Promise<string | undefined> {
  return readFile(path, 'utf8').catch((thrown: unknown) => {
    if (errorCodes(thrown).includes('ENOENT')) return undefined
    throw thrown
  })
}

function isRecord(value: unknown): value is RunRecord {
  return isRow(value) && isRow(value['row']) && Array.isArray(value['series'])
}

function isRow(value: unknown): value is RunRow {
  return typeof value === 'object' && value !== null
}
