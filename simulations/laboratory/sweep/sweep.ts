/** Runs a sweep on all cores, and writes its outcome as text, data and plots. */
import { createHash } from 'node:crypto'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { getVersion } from '../../../src/agent/system/release.js'
import { at } from '../../../src/base/assert.js'
import { measureLabels } from '../../measures/labels.js'
import { DEFAULT_VARIANT, ignoresSetting, type ProtocolVariant } from '../../configurations.js'
import { createColours, type CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { writeReport, type SimulateOptions } from '../options.js'
import type { SimulationPlan } from '../plan.js'
import { limitThreadsByMemory, runBatch } from '../run-plan.js'
import { estimateWork, type RunBatch } from '../runner/runner.js'
import { createRunTask, type RunResult, type RunTask } from '../runner/task.js'
import { formatCsvLine, toSeriesLines } from '../series.js'
import { SweepCollector } from './collector.js'
import { DataFolder, type RunRow } from './data-folder.js'
import { formatSweepResult } from './sweep-text.js'
import type { Sweep, SweepOutcome } from './plan.js'

interface SweepOptions extends SimulateOptions {
  /** The command that reproduces the plot. */
  readonly plotCommand: string
}

type FolderOpener = (path: string, onRow: (row: RunRow) => void) => Promise<DataFolder>

/**
 * Hashes the release, the scenarios, and the custom protocol files, but not what those files
 * import.
 */
async function computeInputDigest(
  { variants }: Sweep,
  plans: readonly SimulationPlan[],
): Promise<string> {
  const hash = createHash('sha256').update(JSON.stringify([getVersion(), plans]))
  for (const { implementation } of variants)
    if (implementation !== undefined && 'url' in implementation)
      hash.update(await readFile(new URL(implementation.url)))
  return hash.digest('hex')
}

/**
 * Runs a sweep and writes its outcome. With `--data`, skips the runs that the folder already has.
 * Without it, the runs go to a temporary folder, which remains only if the sweep is interrupted.
 *
 * @throws {CommandFailure} if a run fails or the sweep is interrupted
 */
export async function runSweep(
  sweep: Sweep,
  options: SweepOptions,
  context: CommandContext,
): Promise<void> {
  const { combinations, variants, seeds } = sweep
  const plans = combinations.map((combination) => sweep.buildPlan(combination, seeds.at(0)))
  const maxThreads = limitThreadsByMemory(
    plans.map(({ scenario }) => scenario),
    variants,
  )
  const first = at(plans, 0)
  const columns = listColumns(first)
  const collector = new SweepCollector(sweep, createRowPrinter(columns, options, context))
  const digest = await computeInputDigest(sweep, plans)
  const openFolder: FolderOpener = (path, onRow) =>
    DataFolder.open(path, sweep.command, digest, columns, onRow)
  if (options.data !== undefined) await resumeFrom(options.data, collector, openFolder, context)

  const batch = { ...planMissingRuns(sweep, plans, collector), maxThreads }
  const backupPath =
    options.data === undefined ? await startBackup(collector, openFolder) : undefined
  let keptBackup: string | undefined
  let outcome: SweepOutcome
  try {
    await runBatch(batch, () => `${collector.finished} of ${collector.planned} runs`, context)
    outcome = await collector.finish()
    const isPartlyDone = outcome.runs > 0 && outcome.runs < outcome.planned
    if (collector.isSaving && isPartlyDone) keptBackup = backupPath
  } finally {
    if (backupPath !== undefined && keptBackup === undefined) await removeFolder(backupPath)
  }

  const { runs, planned, failures } = outcome
  await writeOutcome(first, sweep, outcome, options, context)
  if (runs < planned) throw createInterruptedError(options.data, keptBackup)
  if (failures.length > 0)
    throw new CommandFailure('some runs failed: see the commands that reproduce them.')
}

/** Gives the collector the runs of a data folder, and warns if their inputs have changed since. */
async function resumeFrom(
  dataPath: string,
  collector: SweepCollector,
  openFolder: FolderOpener,
  context: CommandContext,
): Promise<void> {
  const path = resolve(context.cwd, dataPath)
  const folder = await collector.resume((onRow) => openFolder(path, onRow))
  if (folder.isOutdated)
    context.err.write(
      `${dataPath} holds runs from another version of the protocol, the scenario or ` +
        'murmur. They are reused; use another folder to measure again.\n',
    )
}

/**
 * Returns the runs that the collector lacks, as a batch that adds each result to it.
 * @param plans one for each combination
 */
function planMissingRuns(
  sweep: Sweep,
  plans: readonly SimulationPlan[],
  collector: SweepCollector,
): Omit<RunBatch, 'maxThreads'> {
  const runsPerCombination = sweep.seeds.count * sweep.variants.length
  const workByCombination = plans.map(estimateWork)
  let totalWork = 0
  for (const run of collector.listMissing())
    totalWork += at(workByCombination, Math.floor(run / runsPerCombination))
  return {
    tasks: generateTasks(sweep, collector.listMissing()),
    totalWork,
    onResult: async (run, result) => {
      if (!result.complete) return
      const { plan, variant } = resolveRun(sweep, run)
      const row = toRunRow(run + 1, plan, variant, result)
      await collector.add(run, { row, series: toSeriesLines(result.recorded) })
    },
  }
}

/**
 * Makes the collector store its runs in a new temporary folder, in case of an interruption.
 * @returns the folder's path, or undefined if it cannot be created
 */
async function startBackup(
  collector: SweepCollector,
  openFolder: FolderOpener,
): Promise<string | undefined> {
  let path: string | undefined
  try {
    path = await mkdtemp(join(tmpdir(), 'murmur-sweep-'))
    collector.backUpTo(await openFolder(path, () => undefined))
  } catch {
    // The sweep itself needs no writable temporary directory.
  }
  return path
}

/** Retries, because a write of a failed sweep may still be in flight. */
function removeFolder(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 })
}

function createInterruptedError(
  dataPath: string | undefined,
  backupPath: string | undefined,
): CommandFailure {
  if (dataPath !== undefined)
    return new CommandFailure(
      `interrupted. ${dataPath} holds the finished runs; the same command resumes.`,
    )
  if (backupPath === undefined) return new CommandFailure('interrupted. No runs were saved.')
  return new CommandFailure(
    `interrupted. The finished runs are saved; to resume, add --data ${backupPath}`,
  )
}

/** Returns a function that prints a run for `--csv`. */
function createRowPrinter(
  columns: readonly string[],
  { csv }: SimulateOptions,
  context: CommandContext,
): (row: RunRow) => void {
  // The header waits for the first row, so that a folder of another sweep is rejected before any
  // output.
  let header = formatCsvLine(columns)
  return (row) => {
    if (csv) context.out.write(header + formatCsvLine(columns.map((name) => row[name] ?? null)))
    header = ''
  }
}

async function writeOutcome(
  plan: SimulationPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
  { report, figure, json, csv, allMeasures, plotCommand }: SweepOptions,
  context: CommandContext,
): Promise<void> {
  const { command } = sweep
  const style = { colours: createColours(context), allMeasures: allMeasures === true }
  // Print first, so that the results survive a file that cannot be written.
  if (json) context.out.write(`${JSON.stringify({ command, ...outcome })}\n`)
  else if (!csv) context.out.write(formatSweepResult(plan, sweep, outcome, style))
  if (report !== undefined) {
    const { renderSweepReport } = await import('../report/sweep-page.js')
    await writeReport(report, renderSweepReport(plan, sweep, outcome), context)
  }
  if (figure !== undefined && outcome.runs > 0) {
    const [{ createSweepPlots }, { writeFigure }] = await Promise.all([
      import('../report/sweep-drawings.js'),
      import('../report/figure.js'),
    ])
    await writeFigure(figure, createSweepPlots(plan, sweep, outcome.groups), plotCommand, context)
  }
}

function* generateTasks(sweep: Sweep, runs: Iterable<number>): Generator<[number, RunTask]> {
  for (const run of runs) {
    const { plan, variant } = resolveRun(sweep, run)
    yield [run, createRunTask(plan.scenario, plan.seed, variant)]
  }
}

/**
 * Maps a run number to its plan and variant. The seed varies fastest, then the variant, then the
 * combination.
 */
function resolveRun(
  { combinations, variants, seeds, buildPlan }: Sweep,
  run: number,
): { plan: SimulationPlan; variant: ProtocolVariant } {
  const group = Math.floor(run / seeds.count)
  const combination = at(combinations, Math.floor(group / variants.length))
  const variant = at(variants, group % variants.length)
  return {
    plan: buildPlan(combination, seeds.at(run % seeds.count), variant),
    variant,
  }
}

/** All runs have the same columns, so a dummy run suffices. */
function listColumns(plan: SimulationPlan): string[] {
  return Object.keys(toRunRow(0, plan, DEFAULT_VARIANT, { summary: {}, traceHash: '' }))
}

function toRunRow(
  run: number,
  plan: SimulationPlan,
  variant: ProtocolVariant,
  { summary, traceHash, outcome }: Pick<RunResult, 'summary' | 'traceHash' | 'outcome'>,
): RunRow {
  const { scenario, options, profile, seed, settings, command } = plan
  const [violation] = outcome?.violations ?? []
  return {
    run,
    scenario: scenario.name,
    protocol: variant.name,
    seed,
    ...Object.fromEntries(options.map(toTypedEntry)),
    profile: variant.implementation === undefined ? profile : null,
    ...Object.fromEntries(
      Object.entries(settings).map(([key, value]) =>
        ignoresSetting(variant, key, value) ? [key, null] : toTypedEntry([key, value]),
      ),
    ),
    ...Object.fromEntries(Object.keys(measureLabels).map((key) => [key, summary[key] ?? null])),
    traceHash,
    violation: violation === undefined ? null : `${violation.host}: ${violation.what}`,
    repeat: command,
  }
}

/** Converts numeric strings to numbers, so that they are unquoted in JSON. */
function toTypedEntry([name, text]: readonly [string, string]): [string, string | number] {
  return [name, text === '' || Number.isNaN(Number(text)) ? text : Number(text)]
}
