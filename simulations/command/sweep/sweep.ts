/** Runs a sweep on all cores, and writes its outcome as text, data and plots. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { at } from '../../../src/base/assert.ts'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { createColours, type CommandContext } from '../../../src/cli/command-context.ts'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { describeSweepConditions } from '../conditions.ts'
import { warn } from '../ignored-input.ts'
import { shortenToScope } from '../memory.ts'
import type { SimulateOptions } from '../options.ts'
import { writeOutputFile } from '../output-files.ts'
import type { SimulationPlan } from '../plan.ts'
import type { SweepDetails } from '../report/sweep-page.ts'
import { limitThreadsByMemory, runBatch, runPlan, type VariantResult } from '../run-plan.ts'
import { estimateWork, type RunBatch } from '../runner/runner.ts'
import type { RunResult, RunTask } from '../runner/task.ts'
import { formatCsvLine, toSeriesLines } from '../series.ts'
import { formatTranscript, toTranscriptFilter } from '../show.ts'
import { SweepCollector } from './collector.ts'
import { DataFolder, type RunRow, type SweepIdentity } from './data-folder.ts'
import { EARLIER_RELEASE_FOLDER, readEarlierRuns } from './earlier-release.ts'
import { findGroupTheory } from './group-theory.ts'
import { identifyBuild, SweepRuns } from './runs.ts'
import { formatSweepResult } from './sweep-text.ts'
import { toUpdateLines } from './update-lines.ts'
import type { Sweep, SweepOutcome } from './plan.ts'

interface SweepOptions extends SimulateOptions {
  /** The command that reproduces the plot. */
  readonly plotCommand: string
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
    plans.map(({ scenario }) => shortenToScope(scenario, sweep.scope)),
    variants,
  )
  const first = { ...at(plans, 0), variants }
  const runs = new SweepRuns(sweep)
  const identity = { command: sweep.command, build: identifyBuild(), columns: runs.columns }
  const collector = new SweepCollector(
    sweep,
    runs,
    createRowPrinter(identity.columns, options, context),
  )
  const { data } = options
  const backup = data === undefined ? await startBackup(identity, collector) : undefined
  const folder =
    data === undefined ? backup : await DataFolder.open(resolve(context.cwd, data), identity)
  let keptBackup: string | undefined
  let outcome: SweepOutcome
  let warnings: string[]
  const transcript = runs.count === 1 ? toTranscriptFilter(options) : undefined
  // The messages of a run and its replay in a report need more than a data folder holds.
  const isReplayed = (options.report ?? transcript) !== undefined && runs.count === variants.length
  const recorded = new Map<number, RunResult>()
  try {
    if (data !== undefined && folder !== undefined)
      await resumeFrom(folder, data, identity, runs, collector, context)
    const batch = { ...planMissingRuns(sweep, plans, runs, collector, transcript), maxThreads }
    const onResult: RunBatch['onResult'] = (run, result) => {
      if (isReplayed) recorded.set(run, result)
      return batch.onResult(run, result)
    }
    warnings = await runBatch(
      { ...batch, onResult },
      () => `${collector.finished} of ${runs.count} runs`,
      context,
    )
    outcome = await collector.finish((group) => findGroupTheory(sweep, group)?.rounds)
    const isPartlyDone = outcome.runs > 0 && outcome.runs < outcome.planned
    if (collector.isSaving && isPartlyDone) keptBackup = backup?.path
  } finally {
    await (backup === undefined ? folder?.close() : closeBackup(backup, keptBackup !== undefined))
  }

  if (outcome.runs === outcome.planned) outcome = { ...outcome, ...(await sweep.followUp?.(sweep)) }
  const results =
    isReplayed && outcome.runs === outcome.planned
      ? await completeResults(first, sweep, recorded, transcript, context)
      : undefined
  if (transcript) context.out.write(formatTranscript(results?.[0]?.measured.transcript ?? []))
  await writeOutcome(first, sweep, outcome, { ...options, details: { warnings, results } }, context)
  if (data !== undefined) warn([describeSavedData(data, folder?.hasOwnTables === true)], context)
  if (outcome.runs < outcome.planned)
    throw createInterruptedError(options.data, keptBackup && formatResumeFlags(keptBackup, sweep))
  if (outcome.failures.length > 0)
    throw new CommandFailure('some runs failed: see the commands that reproduce them.')
}

/** Returns the run of each protocol. If a data folder has supplied any, they are made again. */
async function completeResults(
  plan: SimulationPlan,
  { scope }: Sweep,
  recorded: ReadonlyMap<number, RunResult>,
  transcript: RunTask['transcript'],
  context: CommandContext,
): Promise<VariantResult[]> {
  const results = plan.variants.flatMap((variant, run) => {
    const measured = recorded.get(run)
    return measured === undefined ? [] : { variant, measured }
  })
  return results.length === plan.variants.length
    ? results
    : runPlan(plan, scope, transcript, context)
}

/** Gives the collector the runs of a data folder, and says which of them are not used. */
async function resumeFrom(
  folder: DataFolder,
  dataPath: string,
  identity: SweepIdentity,
  runs: SweepRuns,
  collector: SweepCollector,
  context: CommandContext,
): Promise<void> {
  const stored = await readEarlierRuns(folder.path, identity.command)
  const earlierRuns = stored.filter((run) => runs.accepts(run))
  const outdated = await collector.resume(folder, earlierRuns)
  const earlierPath = join(dataPath, EARLIER_RELEASE_FOLDER)
  const notes = [
    folder.wasMigrated &&
      `${dataPath} held the results of an earlier release. They are now in ${earlierPath}.`,
    earlierRuns.length > 0 &&
      `the results include ${formatCount(earlierRuns.length, 'run')} of an earlier release, from ` +
        `${earlierPath}. Use another folder to measure again.`,
    outdated > 0 &&
      `${dataPath} holds ${formatCount(outdated, 'run')} of this sweep from another build. ` +
        `Those results stay in the folder, but this build measures again.`,
    ...[...runs.uncheckedInputs].map(([name, input]) =>
      escapeText(
        `saved runs of ${name} are never reused, because its code depends on "${input}", which cannot be checked for changes.`,
      ),
    ),
    collector.finished > 0 && `reusing ${formatCount(collector.finished, 'run')} from ${dataPath}.`,
  ]
  warn(
    notes.filter((note) => note !== false),
    context,
  )
}

/**
 * Returns the runs that the collector lacks, as a batch that adds each result to it.
 * @param plans one for each combination
 */
function planMissingRuns(
  sweep: Sweep,
  plans: readonly SimulationPlan[],
  runs: SweepRuns,
  collector: SweepCollector,
  transcript: RunTask['transcript'],
): Omit<RunBatch, 'maxThreads'> {
  const runsPerCombination = sweep.seeds.count * sweep.variants.length
  const { scope } = sweep
  const workByCombination = plans.map(({ scenario }) => estimateWork({ scenario, scope }))
  let totalWork = 0
  for (const run of collector.listMissing())
    totalWork += at(workByCombination, Math.floor(run / runsPerCombination))
  return {
    tasks: collector
      .listMissing()
      .map((run) => [run, { ...runs.createTask(run), transcript }] as const),
    totalWork,
    onResult: async (run, { complete, summary, traceHash, outcome, recorded }) => {
      if (!complete) return
      const [broken] = outcome?.violations ?? []
      const violation = broken === undefined ? null : `${broken.host}: ${broken.what}`
      await collector.add(run, {
        scope,
        summary,
        traceHash,
        violation,
        series: toSeriesLines(recorded),
        updates: toUpdateLines(recorded, scope),
      })
    },
  }
}

/**
 * Makes the collector store its runs in a new temporary folder, in case of an interruption.
 * @returns undefined if the folder cannot be created
 */
async function startBackup(
  identity: SweepIdentity,
  collector: SweepCollector,
): Promise<DataFolder | undefined> {
  let path: string | undefined
  try {
    path = await mkdtemp(join(tmpdir(), 'murmur-sweep-'))
    const folder = await DataFolder.open(path, identity)
    collector.backUpTo(folder)
    return folder
  } catch {
    // The sweep itself needs no writable temporary directory.
    if (path !== undefined) await removeFolder(path)
    return undefined
  }
}

async function closeBackup(backup: DataFolder, shouldKeep: boolean): Promise<void> {
  await backup.close().catch(() => undefined)
  if (!shouldKeep) await removeFolder(backup.path)
}

/** Retries, because a write of a failed sweep may still be in flight. */
function removeFolder(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 })
}

function describeSavedData(dataPath: string, hasOwnTables: boolean): string {
  return hasOwnTables
    ? `wrote the runs and their tables to ${dataPath}.`
    : `wrote the runs to ${dataPath}. Its tables are those of a sweep that started later.`
}

/** `--data` alone would ask for whole runs, and so could not use those that ended early. */
function formatResumeFlags(path: string, { scope }: Sweep): string {
  return scope === 'all' ? `--data ${path}` : `--data ${path} --end-early`
}

function createInterruptedError(
  dataPath: string | undefined,
  resumeFlags: string | undefined,
): CommandFailure {
  if (dataPath !== undefined)
    return new CommandFailure(
      `interrupted. ${dataPath} holds the finished runs; the same command resumes.`,
    )
  if (resumeFlags === undefined) return new CommandFailure('interrupted. No runs were saved.')
  return new CommandFailure(
    `interrupted. The finished runs are saved; to resume, add ${resumeFlags}`,
  )
}

/** Returns a function that prints a run for `--csv`. */
function createRowPrinter(
  columns: readonly string[],
  { csv }: SimulateOptions,
  context: CommandContext,
): (row: RunRow) => void {
  // The header waits for the first row, so that a folder of another scenario is rejected before any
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
  options: SweepOptions & { readonly details: SweepDetails },
  context: CommandContext,
): Promise<void> {
  const { report, figure, json, csv, allMeasures, plotCommand, details } = options
  const { command, scope } = sweep
  const style = { colours: createColours(context), allMeasures: allMeasures === true, scope }
  // Print first, so that the results survive a file that cannot be written.
  if (json) context.out.write(`${JSON.stringify({ command, ...outcome })}\n`)
  else if (!csv) context.out.write(formatSweepResult(plan, sweep, outcome, style))
  if (report !== undefined) {
    const { renderSweepReport } = await import('../report/sweep-page.ts')
    await writeOutputFile(
      report,
      renderSweepReport(plan, sweep, outcome, details, options),
      context,
    )
  }
  if (figure !== undefined && outcome.runs > 0) {
    const [{ createSweepPlots }, { writeFigure }] = await Promise.all([
      import('../report/sweep-drawings.ts'),
      import('../report/figure.ts'),
    ])
    await writeFigure(
      figure,
      createSweepPlots(plan, sweep, outcome.groups),
      { command: plotCommand, conditions: describeSweepConditions(sweep), options },
      context,
    )
  }
}
