/**
 * Runs a sweep on all cores. Results are processed in run order rather than arrival order, so the
 * same command always writes the same data, and an interrupted sweep can resume after its last
 * complete run.
 */
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { getVersion } from '../../../src/agent/system/release.js'
import { at } from '../../../src/base/assert.js'
import { measureLabels } from '../../measures/labels.js'
import { DEFAULT_VARIANT, type ProtocolVariant } from '../../configurations.js'
import type { Summary } from '../../measures/summary.js'
import { createColours, type CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { maxConcurrentRuns, getWorstCaseCluster, assertFitsInMemory } from '../memory.js'
import { writeReport, type SimulateOptions } from '../options.js'
import type { SimulationPlan } from '../plan.js'
import { formatCsvLine, type SeriesLine } from '../series.js'
import { DataFolder, type RunRow } from './data-folder.js'
import { formatSweepResult } from './sweep-text.js'
import type { Sweep, SweepOutcome } from './plan.js'
import { GroupTally } from './tally.js'
import type { SweepResult, SweepTask } from '../runner/task.js'
import { runInThreads } from '../runner/runner.js'

/** Further failures usually have the same cause. */
const MAX_REPORTED_FAILURES = 10

/**
 * Hashes the release, the scenarios, and the custom protocol files, but not what those files
 * import.
 */
async function computeInputDigest({
  combinations,
  configurations,
  buildPlan,
  seeds,
}: Sweep): Promise<string> {
  const plans = combinations.map((combination) => buildPlan(combination, seeds.at(0)))
  const hash = createHash('sha256').update(JSON.stringify([getVersion(), plans]))
  for (const { own } of configurations)
    if (own !== undefined && 'url' in own) hash.update(await readFile(new URL(own.url)))
  return hash.digest('hex')
}

/**
 * Runs a sweep and writes its outcome. With `--data`, skips the runs that the folder already has.
 *
 * @throws {CommandFailure} if a run fails or the sweep is interrupted
 */
export async function runSweep(
  sweep: Sweep,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  const { combinations, configurations, seeds } = sweep
  let maxConcurrent = Infinity
  for (const combination of combinations) {
    const cluster = getWorstCaseCluster(
      sweep.buildPlan(combination, seeds.at(0)).scenario,
      configurations,
    )
    assertFitsInMemory(cluster)
    maxConcurrent = Math.min(maxConcurrent, maxConcurrentRuns(cluster))
  }
  const tallies = combinations.flatMap(({ varied }) =>
    configurations.map(({ name }) => new GroupTally(name, varied)),
  )
  const planned = tallies.length * seeds.count
  const first = sweep.buildPlan(at(combinations, 0), seeds.at(0))
  const columns = listColumns(first)
  const failures: { what: string; repeat: string }[] = []
  let runs = 0
  const print = (cells: Parameters<typeof formatCsvLine>[0]): void => {
    if (options.csv) context.out.write(formatCsvLine(cells))
  }
  const count = (row: RunRow): void => {
    // The header is printed lazily, so that a folder of another sweep is rejected before any
    // output.
    if (runs === 0) print(columns)
    print(columns.map((column) => row[column] ?? null))
    tallies[Math.floor(runs++ / seeds.count)]?.add(extractSummary(row))
    if (row['violation'] === null || failures.length >= MAX_REPORTED_FAILURES) return
    failures.push({ what: String(row['violation']), repeat: String(row['repeat']) })
  }
  const folder =
    options.data === undefined
      ? undefined
      : await DataFolder.open(
          resolve(context.cwd, options.data),
          sweep.command,
          await computeInputDigest(sweep),
          columns,
          count,
        )
  if (folder?.isOutdated === true)
    context.err.write(
      `${options.data} holds runs from another version of the protocol, the scenario or ` +
        'murmur. They are reused; use another folder to measure again.\n',
    )
  const add = async (row: RunRow, series: readonly SeriesLine[]): Promise<void> => {
    count(row)
    await folder?.add(row, series)
  }
  await runInThreads(
    {
      from: runs,
      runs: planned,
      sideBySide: maxConcurrent,
      createTask: (run) => createTask(sweep, run, folder !== undefined),
      onResult: async (run, result) => {
        const { plan, configuration } = resolveRun(sweep, run)
        await add(toRunRow(run + 1, plan, configuration, result), result.series)
      },
    },
    context,
  )
  const outcome = { groups: tallies.map(({ group }) => group), runs, planned, failures }
  await folder?.summarize(outcome.groups)
  await writeOutcome(first, sweep, outcome, options, context)
  if (runs < planned) throw new CommandFailure('interrupted.')
  if (failures.length > 0)
    throw new CommandFailure('some runs failed: see the commands that reproduce them.')
}

async function writeOutcome(
  plan: SimulationPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
  { report, figure, json, csv }: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  const { command } = sweep
  if (report !== undefined) {
    const { renderSweepReport } = await import('../report/sweep-page.js')
    await writeReport(report, renderSweepReport(plan, sweep, outcome), context)
  }
  if (figure !== undefined) {
    const [{ createSweepPlots }, { writeFigure }] = await Promise.all([
      import('../report/sweep-drawings.js'),
      import('../report/figure.js'),
    ])
    await writeFigure(figure, createSweepPlots(plan, outcome.groups), command, context)
  }
  if (json) context.out.write(`${JSON.stringify({ command, ...outcome })}\n`)
  else if (!csv) context.out.write(formatSweepResult(plan, sweep, outcome, createColours(context)))
}

function createTask(sweep: Sweep, run: number, series: boolean): SweepTask {
  const { plan, configuration } = resolveRun(sweep, run)
  const settings = { ...plan.scenario.settings, ...configuration.settings }
  const scenario = { ...plan.scenario, settings }
  const { own } = configuration
  return { scenario, seed: plan.seed, checked: configuration === DEFAULT_VARIANT, own, series }
}

/**
 * Maps a run number to its plan and variant. The seed varies fastest, then the variant, then the
 * combination.
 */
function resolveRun(
  { combinations, configurations, seeds, buildPlan }: Sweep,
  run: number,
): { plan: SimulationPlan; configuration: ProtocolVariant } {
  const group = Math.floor(run / seeds.count)
  const combination = at(combinations, Math.floor(group / configurations.length))
  const configuration = at(configurations, group % configurations.length)
  return { plan: buildPlan(combination, seeds.at(run % seeds.count)), configuration }
}

/** All runs have the same columns, so a dummy run suffices. */
function listColumns(plan: SimulationPlan): string[] {
  return Object.keys(
    toRunRow(0, plan, DEFAULT_VARIANT, { summary: {}, traceHash: '', violation: null }),
  )
}

function toRunRow(
  run: number,
  plan: SimulationPlan,
  { name }: ProtocolVariant,
  { summary, traceHash, violation }: Omit<SweepResult, 'series'>,
): RunRow {
  const { scenario, options, profile, seed, settings, command } = plan
  return {
    run,
    scenario: scenario.name,
    protocol: name,
    seed,
    ...Object.fromEntries(options.map(toTypedEntry)),
    profile,
    ...Object.fromEntries(Object.entries(settings).map(toTypedEntry)),
    ...Object.fromEntries(Object.keys(measureLabels).map((key) => [key, summary[key] ?? null])),
    traceHash,
    violation,
    repeat: command,
  }
}

/** Converts numeric strings to numbers, so that they are unquoted in JSON. */
function toTypedEntry([name, text]: readonly [string, string]): [string, string | number] {
  return [name, text === '' || Number.isNaN(Number(text)) ? text : Number(text)]
}

/** Extracts the measures from a row, which may have been read from a file. */
function extractSummary(row: RunRow): Summary {
  const figures = Object.keys(measureLabels).flatMap((key): [string, number][] => {
    const value = row[key]
    return typeof value === 'number' ? [[key, value]] : []
  })
  return Object.fromEntries(figures)
}
