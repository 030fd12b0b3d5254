/**
 * Stores a sweep's data in a folder. `results.jsonl` keeps every run that any sweep has finished
 * there. The other files are for tools such as pandas and R, and each sweep writes them again with
 * its own runs: `runs.csv` and `runs.jsonl` have one line per run, `series.csv` one per time-series
 * value, and `summary.csv` one per measure and group of runs.
 */
import { existsSync } from 'node:fs'
import { appendFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { formatList } from '../../../src/base/format-list.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { formatCsvLine, SERIES_COLUMNS, type SeriesLine } from '../series.js'
import { COMMAND_FILE, EARLIER_RELEASE_FOLDER, moveEarlierRelease } from './earlier-release.js'
import { listForeignFiles } from './foreign-files.js'
import { RunStore } from './run-store.js'
import { toStatisticsColumns, type RunGroup } from './tally.js'

/** The data of one run; all runs of a sweep have the same columns. */
export type RunRow = Readonly<Record<string, string | number | boolean | null>>

export const STORE_FILE = 'results.jsonl'
const TABLE_FILES = ['series.csv', 'runs.csv', 'runs.jsonl', 'summary.csv'] as const

export interface SweepIdentity {
  /** The sweep's command line. */
  readonly command: string
  /** Identifies the code that runs it. */
  readonly build: string
  /** The columns of `runs.csv`. */
  readonly columns: readonly string[]
}

export class DataFolder {
  readonly store: RunStore
  /** Whether opening the folder moved the files of an earlier release aside. */
  readonly wasMigrated: boolean
  private readonly path: string
  private readonly columns: readonly string[]

  private constructor(
    path: string,
    columns: readonly string[],
    store: RunStore,
    wasMigrated: boolean,
  ) {
    this.path = path
    this.columns = columns
    this.store = store
    this.wasMigrated = wasMigrated
  }

  /**
   * Opens or creates a folder, and empties the files that the sweep writes again.
   * @throws {CommandFailure} if the folder holds the data of another scenario, or a file that would be
   *   overwritten although no sweep wrote it
   */
  static async open(path: string, { command, build, columns }: SweepIdentity): Promise<DataFolder> {
    await mkdir(path, { recursive: true })
    const commandFile = join(path, COMMAND_FILE)
    const storedCommand = existsSync(commandFile)
      ? (await readFile(commandFile, 'utf8')).trim()
      : ''
    const isOfEarlierRelease =
      storedCommand !== '' &&
      ![STORE_FILE, join(EARLIER_RELEASE_FOLDER, COMMAND_FILE)].some((file) =>
        existsSync(join(path, file)),
      )
    const overwritten = isOfEarlierRelease ? [] : TABLE_FILES
    const foreign = await listForeignFiles(path, overwritten)
    if (foreign.length > 0)
      throw new CommandFailure(
        `the sweep would overwrite ${formatList(foreign)} in ${path}, which no sweep wrote there. Use another folder.`,
      )
    if (storedCommand !== '' && getScenarioName(storedCommand) !== getScenarioName(command))
      throw new CommandFailure(
        `${path} holds the results of another scenario (${storedCommand}). Use another folder.`,
      )
    if (isOfEarlierRelease) await moveEarlierRelease(path)
    const store = await RunStore.open(join(path, STORE_FILE), build)
    await writeFile(commandFile, `${command}\n`)
    await writeFile(join(path, 'series.csv'), formatCsvLine(['run', ...SERIES_COLUMNS]))
    await writeFile(join(path, 'runs.csv'), formatCsvLine(columns))
    await writeFile(join(path, 'runs.jsonl'), '')
    await rm(join(path, 'summary.csv'), { force: true })
    return new DataFolder(path, columns, store, isOfEarlierRelease)
  }

  /** Writes the lines of the sweep's next run. */
  async addRow(row: RunRow, series: readonly SeriesLine[]): Promise<void> {
    const texts = {
      'series.csv': series.map((line) => formatCsvLine([row['run'] ?? null, ...line])).join(''),
      'runs.csv': formatCsvLine(this.columns.map((column) => row[column] ?? null)),
      'runs.jsonl': `${JSON.stringify(row)}\n`,
    }
    for (const [file, text] of Object.entries(texts)) await appendFile(join(this.path, file), text)
  }

  /** Writes `summary.csv`, with one line per measure and group of runs. */
  async summarize(groups: readonly RunGroup[]): Promise<void> {
    const rows = groups.flatMap(({ varied, ignored, protocol, spreads, unfinished }) => {
      const values = Object.entries(varied).map(
        ([key, value]) => [key, ignored.includes(key) ? null : value] as const,
      )
      const group = { ...Object.fromEntries(values), protocol }
      return [...Object.keys(spreads), ...Object.keys(unfinished)].map((figure) => {
        // Released columns keep their places, so a newer one comes last.
        const { most = null, ...released } = toStatisticsColumns(spreads[figure])
        return { ...group, figure, ...released, unfinished: unfinished[figure] ?? 0, most }
      })
    })
    const [first] = rows
    if (first === undefined) return
    const lines = [Object.keys(first), ...rows.map((row) => Object.values(row))]
    await writeFile(join(this.path, 'summary.csv'), lines.map(formatCsvLine).join(''))
  }
}

/** The name of the scenario or its file, however the command spells the path of that file. */
function getScenarioName(command: string): string {
  return command.replace(/'? --.*/s, '').replace(/^murmur simulate '?(?:.*\/)?/, '')
}
