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
import { measureWords } from '../../measures/words.js'
import { SHIPPED, type ProtocolVariant } from '../../configurations.js'
import type { Summary } from '../../measures/summary.js'
import { createColours, type CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { fitSideBySide, largestOf, refuseTooLarge } from '../memory.js'
import { writeReport, type SimulateOptions } from '../options.js'
import type { RehearsalPlan } from '../plan.js'
import { csvLine, type SeriesLine } from '../series.js'
import { DataFolder, type RunRow } from './data-folder.js'
import { sweepText } from './sweep-text.js'
import type { Sweep, SweepOutcome } from './plan.js'
import { GroupTally } from './tally.js'
import type { SweepAnswer, SweepTask } from './task.js'
import { runInThreads } from './threads.js'

/** Further failures usually have the same cause. */
const FAILURES_MAX = 10

/**
 * Hashes the release, the scenarios, and the custom protocol files, but not what those files
 * import.
 */
async function basisOf({ combinations, configurations, planOf, seeds }: Sweep): Promise<string> {
  const plans = combinations.map((combination) => planOf(combination, seeds.at(0)))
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
  let sideBySide = Infinity
  for (const combination of combinations) {
    const cluster = largestOf(sweep.planOf(combination, seeds.at(0)).scenario, configurations)
    refuseTooLarge(cluster)
    sideBySide = Math.min(sideBySide, fitSideBySide(cluster))
  }
  const tallies = combinations.flatMap(({ varied }) =>
    configurations.map(({ name }) => new GroupTally(name, varied)),
  )
  const planned = tallies.length * seeds.count
  const first = sweep.planOf(at(combinations, 0), seeds.at(0))
  const columns = columnsOf(first)
  const failures: { what: string; repeat: string }[] = []
  let runs = 0
  const print = (cells: Parameters<typeof csvLine>[0]): void => {
    if (options.csv) context.out.write(csvLine(cells))
  }
  const count = (row: RunRow): void => {
    // The header is printed lazily, so that a folder of another sweep is rejected before any
    // output.
    if (runs === 0) print(columns)
    print(columns.map((column) => row[column] ?? null))
    tallies[Math.floor(runs++ / seeds.count)]?.add(summaryIn(row))
    if (row['violation'] === null || failures.length >= FAILURES_MAX) return
    failures.push({ what: String(row['violation']), repeat: String(row['repeat']) })
  }
  const folder =
    options.data === undefined
      ? undefined
      : await DataFolder.open(
          resolve(context.cwd, options.data),
          sweep.command,
          await basisOf(sweep),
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
      sideBySide,
      taskOf: (run) => taskOf(sweep, run, folder !== undefined),
      take: async (run, answer) => {
        const { plan, configuration } = runAt(sweep, run)
        await add(rowOf(run + 1, plan, configuration, answer), answer.series)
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
  plan: RehearsalPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
  { report, figure, json, csv }: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  const { command } = sweep
  if (report !== undefined) {
    const { sweepPage } = await import('../report/sweep-page.js')
    await writeReport(report, sweepPage(plan, sweep, outcome), context)
  }
  if (figure !== undefined) {
    const [{ sweepDrawings }, { writeFigure }] = await Promise.all([
      import('../report/sweep-drawings.js'),
      import('../report/figure.js'),
    ])
    await writeFigure(figure, sweepDrawings(plan, outcome.groups), command, context)
  }
  if (json) context.out.write(`${JSON.stringify({ command, ...outcome })}\n`)
  else if (!csv) context.out.write(sweepText(plan, sweep, outcome, createColours(context)))
}

function taskOf(sweep: Sweep, run: number, series: boolean): SweepTask {
  const { plan, configuration } = runAt(sweep, run)
  const settings = { ...plan.scenario.settings, ...configuration.settings }
  const scenario = { ...plan.scenario, settings }
  const { own } = configuration
  return { scenario, seed: plan.seed, checked: configuration === SHIPPED, own, series }
}

/**
 * Maps a run number to its plan and variant. The seed varies fastest, then the variant, then the
 * combination.
 */
function runAt(
  { combinations, configurations, seeds, planOf }: Sweep,
  run: number,
): { plan: RehearsalPlan; configuration: ProtocolVariant } {
  const group = Math.floor(run / seeds.count)
  const combination = at(combinations, Math.floor(group / configurations.length))
  const configuration = at(configurations, group % configurations.length)
  return { plan: planOf(combination, seeds.at(run % seeds.count)), configuration }
}

/** All runs have the same columns, so a dummy run suffices. */
function columnsOf(plan: RehearsalPlan): string[] {
  return Object.keys(rowOf(0, plan, SHIPPED, { summary: {}, traceHash: '', violation: null }))
}

function rowOf(
  run: number,
  plan: RehearsalPlan,
  { name }: ProtocolVariant,
  { summary, traceHash, violation }: Omit<SweepAnswer, 'series'>,
): RunRow {
  const { scenario, options, profile, seed, settings, command } = plan
  return {
    run,
    scenario: scenario.name,
    protocol: name,
    seed,
    ...Object.fromEntries(options.map(asData)),
    profile,
    ...Object.fromEntries(Object.entries(settings).map(asData)),
    ...Object.fromEntries(Object.keys(measureWords).map((key) => [key, summary[key] ?? null])),
    traceHash,
    violation,
    repeat: command,
  }
}

/** Converts numeric strings to numbers, so that they are unquoted in JSON. */
function asData([name, text]: readonly [string, string]): [string, string | number] {
  return [name, text === '' || Number.isNaN(Number(text)) ? text : Number(text)]
}

/** Extracts the measures from a row, which may have been read from a file. */
function summaryIn(row: RunRow): Summary {
  const figures = Object.keys(measureWords).flatMap((key): [string, number][] => {
    const value = row[key]
    return typeof value === 'number' ? [[key, value]] : []
  })
  return Object.fromEntries(figures)
}
