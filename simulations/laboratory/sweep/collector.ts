/**
 * Collects the results of a sweep. They arrive in any order, but are tallied, printed and stored in
 * run order, so that the same command always produces the same output.
 */
import { ignoresSetting } from '../../configurations.js'
import { measureLabels } from '../../measures/labels.js'
import type { Summary } from '../../measures/summary.js'
import type { DataFolder, RunRecord, RunRow } from './data-folder.js'
import type { Sweep, SweepOutcome } from './plan.js'
import { GroupTally } from './tally.js'

/** Further failures usually have the same cause. */
const MAX_REPORTED_FAILURES = 10

export class SweepCollector {
  readonly planned: number
  private readonly seedCount: number
  private readonly onRow: (row: RunRow) => void
  /** One per combination and protocol, in run order. */
  private readonly tallies: readonly GroupTally[]
  private readonly failures: { what: string; repeat: string }[] = []
  /** The runs below this zero-based number have been tallied. */
  private next = 0
  /** Runs that finished early, by number; bounded by what finishes during one long run. */
  private readonly ahead = new Map<number, RunRecord>()
  private folder: DataFolder | undefined
  /** Whether the folder is only a backup, whose failure must not end the sweep. */
  private isBackup = false
  /** The last write to the folder. Each write waits for the one before it. */
  private writing: Promise<void> = Promise.resolve()

  /** @param onRow called with each run, in run order */
  constructor(
    { combinations, variants, seeds }: Pick<Sweep, 'combinations' | 'variants' | 'seeds'>,
    onRow: (row: RunRow) => void,
  ) {
    this.tallies = combinations.flatMap(({ varied }) =>
      variants.map(
        (variant) =>
          new GroupTally(
            variant.name,
            varied,
            Object.keys(varied).filter((key) => ignoresSetting(variant, key)),
          ),
      ),
    )
    this.seedCount = seeds.count
    this.planned = this.tallies.length * seeds.count
    this.onRow = onRow
  }

  get finished(): number {
    return this.next + this.ahead.size
  }

  /** Whether the finished runs are stored in a folder. */
  get isSaving(): boolean {
    return this.folder !== undefined
  }

  /** Yields the zero-based numbers of the runs that have no result yet. */
  *listMissing(): Generator<number> {
    for (let run = this.next; run < this.planned; run++)
      if (run >= this.next && !this.ahead.has(run)) yield run
  }

  /**
   * Takes over the runs that a folder already holds, and stores all further runs in it.
   * @param open opens the folder, and passes each stored run to its argument
   */
  async resume(open: (onRow: (row: RunRow) => void) => Promise<DataFolder>): Promise<DataFolder> {
    const folder = await open((row) => this.tally(this.next++, { row, series: [] }))
    await folder.readSeries((run, line) => this.getTally(run - 1)?.addSeriesLine(run - 1, line))
    this.folder = folder
    for (const record of await folder.readAhead()) {
      const run = Number(record.row['run']) - 1
      if (run >= this.next) await this.add(run, record)
    }
    return folder
  }

  /** Stores all runs in an empty folder, and stops doing so if a write fails. */
  backUpTo(folder: DataFolder): void {
    this.folder = folder
    this.isBackup = true
  }

  /** Adds a finished run. Resolves once the runs that are due have been stored. */
  add(run: number, record: RunRecord): Promise<void> {
    this.ahead.set(run, record)
    for (let due = this.ahead.get(this.next); due !== undefined; due = this.ahead.get(this.next)) {
      const { row, series } = due
      this.ahead.delete(this.next)
      this.tally(this.next++, due)
      this.writing = this.writing.then(() => this.write((folder) => folder.add(row, series)))
    }
    return this.writing
  }

  /** Ends the sweep. After an interruption, the runs that finished early count as well. */
  async finish(): Promise<SweepOutcome> {
    await this.writing
    const ahead = [...this.ahead].sort(([one], [other]) => one - other)
    await this.write((folder) => folder.writeAhead(ahead.map(([, record]) => record)))
    for (const [run, record] of ahead) this.tally(run, record)
    const groups = this.tallies.map(({ group }) => group)
    await this.write((folder) => folder.summarize(groups))
    return { groups, runs: this.finished, planned: this.planned, failures: this.failures }
  }

  private async write(operation: (folder: DataFolder) => Promise<void>): Promise<void> {
    if (this.folder === undefined) return
    try {
      await operation(this.folder)
    } catch (error) {
      if (!this.isBackup) throw error
      this.folder = undefined
    }
  }

  private getTally(run: number): GroupTally | undefined {
    return this.tallies[Math.floor(run / this.seedCount)]
  }

  private tally(run: number, { row, series }: RunRecord): void {
    this.onRow(row)
    const tally = this.getTally(run)
    tally?.add(extractSummary(row))
    for (const line of series) tally?.addSeriesLine(run, line)
    if (row['violation'] === null || this.failures.length >= MAX_REPORTED_FAILURES) return
    this.failures.push({ what: String(row['violation']), repeat: String(row['repeat']) })
  }
}

/** Extracts the measures from a row, which may have been read from a file. */
function extractSummary(row: RunRow): Summary {
  const values = Object.keys(measureLabels).flatMap((key): [string, number | null][] => {
    const value = row[key]
    return typeof value === 'number' || value === null ? [[key, value]] : []
  })
  return Object.fromEntries(values)
}
