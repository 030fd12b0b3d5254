/**
 * Stores a sweep's data in a folder, which sweeps on several hosts may use at once. The `RunStore`
 * keeps every run that any of them has finished. The tables are for tools such as pandas and R, and
 * belong to the sweep that started last: `runs.csv` and `runs.jsonl` have one line per run,
 * `series.csv` one per time-series value, `updates.csv` one per publication, and `summary.csv` one
 * per measure and group of runs.
 */
import { existsSync } from 'node:fs'
import { access, constants, mkdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { formatList } from '../../../src/base/text/format-list.ts'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { writeFileAtomically } from '../../../src/cli/text-files.ts'
import { withFileLock } from '../../../src/features/common/cli/file-lock.ts'
import { failToWrite } from '../output-files.ts'
import { formatCsvLine, SERIES_COLUMNS } from '../series.ts'
import { COMMAND_FILE, EARLIER_RELEASE_FOLDER, moveEarlierRelease } from './earlier-release.ts'
import { listForeignFiles } from './foreign-files.ts'
import { RunStore, STORE_FILE, type SavedRun } from './run-store.ts'
import { TableFile } from './table-file.ts'
import { toStatisticsColumns, type RunGroup } from './tally.ts'
import { RUN_COLUMNS, UPDATE_COLUMNS } from './update-lines.ts'

/** The data of one run; all runs of a sweep have the same columns. */
export type RunRow = Readonly<Record<string, string | number | boolean | null>>

const TABLE_FILES = ['series.csv', 'updates.csv', 'runs.csv', 'runs.jsonl', 'summary.csv'] as const

export interface SweepIdentity {
  /** The sweep's command line. */
  readonly command: string
  /** Identifies the code that runs it. */
  readonly build: string
  /** The columns of `runs.csv`. */
  readonly columns: readonly string[]
}

interface GrowingTables {
  readonly series: TableFile
  readonly updates: TableFile
  readonly runsCsv: TableFile
  readonly runsJson: TableFile
}

export class DataFolder {
  readonly store: RunStore
  /** Whether opening the folder moved the files of an earlier release aside. */
  readonly wasMigrated: boolean
  /** Whether the folder held this sweep's tables when it was summarized. */
  hasOwnTables = false
  readonly path: string
  private readonly columns: readonly string[]
  private readonly tables: GrowingTables

  private constructor(
    path: string,
    columns: readonly string[],
    store: RunStore,
    tables: GrowingTables,
    wasMigrated: boolean,
  ) {
    this.path = path
    this.columns = columns
    this.store = store
    this.tables = tables
    this.wasMigrated = wasMigrated
  }

  /**
   * Opens or creates a folder, and replaces its tables by empty ones. The caller must close it.
   * @throws {CommandFailure} if the folder cannot be written, or holds the data of another scenario or a
   *   file that would be overwritten although no sweep wrote it
   */
  static async open(path: string, { command, build, columns }: SweepIdentity): Promise<DataFolder> {
    await mkdir(path, { recursive: true })
      .then(() => access(path, constants.W_OK))
      .catch(failToWrite(path))
    return withTablesLock(path, async () => {
      const wasMigrated = await prepareFolder(path, command)
      const store = await RunStore.open(path, build)
      await writeFileAtomically(join(path, COMMAND_FILE), `${command}\n`)
      await rm(join(path, 'summary.csv'), { force: true })
      const create = (name: string, header: string) => TableFile.create(join(path, name), header)
      const tables = {
        runsCsv: await create('runs.csv', formatCsvLine(columns)),
        runsJson: await create('runs.jsonl', ''),
        series: await create('series.csv', formatCsvLine(['run', ...SERIES_COLUMNS])),
        updates: await create('updates.csv', formatCsvLine([...RUN_COLUMNS, ...UPDATE_COLUMNS])),
      }
      return new DataFolder(path, columns, store, tables, wasMigrated)
    })
  }

  /** Writes the lines of the sweep's next run. */
  async addRow(row: RunRow, { series, updates = [] }: SavedRun): Promise<void> {
    const { tables, columns } = this
    const lines = series.map((line) => formatCsvLine([row['run'] ?? null, ...line]))
    await tables.series.append(lines.join(''))
    const run = RUN_COLUMNS.map((column) => row[column] ?? null)
    await tables.updates.append(updates.map((line) => formatCsvLine([...run, ...line])).join(''))
    await tables.runsCsv.append(formatCsvLine(columns.map((column) => row[column] ?? null)))
    await tables.runsJson.append(`${JSON.stringify(row)}\n`)
  }

  /** Writes `summary.csv`, unless a later sweep has replaced the other tables. */
  summarize(groups: readonly RunGroup[]): Promise<void> {
    return withTablesLock(this.path, async () => {
      this.hasOwnTables = await this.tables.runsCsv.isCurrent()
      const summary = formatSummaryCsv(groups)
      if (this.hasOwnTables && summary !== '')
        await writeFileAtomically(join(this.path, 'summary.csv'), summary)
    })
  }

  async close(): Promise<void> {
    const { series, updates, runsCsv, runsJson } = this.tables
    await Promise.all([series, updates, runsCsv, runsJson].map((table) => table.close()))
  }
}

/** Makes the tables change hands together. It is held only for a moment, and never during a run. */
function withTablesLock<T>(path: string, work: () => Promise<T>): Promise<T> {
  return withFileLock(join(path, 'tables'), work)
}

/**
 * Checks that a sweep may use the folder.
 * @returns whether it had to move the files of an earlier release aside
 */
async function prepareFolder(path: string, command: string): Promise<boolean> {
  const commandFile = join(path, COMMAND_FILE)
  const storedCommand = existsSync(commandFile) ? (await readFile(commandFile, 'utf8')).trim() : ''
  const isOfEarlierRelease =
    storedCommand !== '' &&
    ![STORE_FILE, join(EARLIER_RELEASE_FOLDER, COMMAND_FILE)].some((file) =>
      existsSync(join(path, file)),
    )
  // The tables of such a release are moved aside, but it had none of updates.
  const overwritten = isOfEarlierRelease ? (['updates.csv'] as const) : TABLE_FILES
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
  return isOfEarlierRelease
}

/** One line per measure and group of runs; empty without runs. */
function formatSummaryCsv(groups: readonly RunGroup[]): string {
  const names = [...new Set(groups.flatMap(({ parameters = {} }) => Object.keys(parameters)))]
  const rows = groups.flatMap(
    ({ varied, ignored, protocol, spreads, unfinished, theory, parameters }) => {
      const values = Object.entries(varied).map(
        ([key, value]) => [key, ignored.includes(key) ? null : value] as const,
      )
      const group = { ...Object.fromEntries(values), protocol }
      return [...Object.keys(spreads), ...Object.keys(unfinished)].map((figure) => {
        // Released columns keep their places, so a newer one comes last.
        const { most = null, ...released } = toStatisticsColumns(spreads[figure])
        return {
          ...group,
          figure,
          ...released,
          unfinished: unfinished[figure] ?? 0,
          most,
          theory: theory?.[figure] ?? null,
          ...Object.fromEntries(names.map((name) => [name, parameters?.[name] ?? null])),
        }
      })
    },
  )
  const [first] = rows
  if (first === undefined) return ''
  const lines = [Object.keys(first), ...rows.map((row) => Object.values(row))]
  return lines.map(formatCsvLine).join('')
}

/** The name of the scenario or its file, however the command spells the path of that file. */
function getScenarioName(command: string): string {
  return command.replace(/'? --.*/s, '').replace(/^murmur simulate '?(?:.*\/)?/, '')
}
