/** `murmur simulate`: builds a plan from the options, runs it, and outputs the measurements. */
import { Random } from '../../src/base/random.js'
import { flagName } from '../../src/base/settings.js'
import { SHIPPED } from '../configurations.js'
import { ProtocolError } from '../own/own-node.js'
import type { Scenario } from '../scenario.js'
import type { NamedScenario } from '../scenarios/named.js'
import { Transcript } from '../transcript.js'
import { CommandFailure, usageError } from '../../src/cli/failure.js'
import { createColours, type CommandContext } from '../../src/cli/command-context.js'
import { largestOf, refuseTooLarge } from './memory.js'
import { writeReport, type SimulateOptions } from './options.js'
import { outcomeOf } from './outcome.js'
import { modulesIn } from './own-protocols.js'
import {
  configurationsFor,
  problemsText,
  unaffected,
  withSettings,
  type RehearsalPlan,
} from './plan.js'
import { combinationsOf, type Combination } from './sweep/combinations.js'
import { onlySeed } from './sweep/seeds.js'
import type { Sweep } from './sweep/plan.js'
import { withProgress } from './progress.js'
import { rehearse } from './rehearsal.js'
import { csvOf } from './series.js'
import { saidText, shownOf } from './show.js'
import { summaryText } from './summary-table.js'

type Given = SimulateOptions & Readonly<Record<string, unknown>>

/**
 * Runs a scenario from the catalogue.
 * @throws {CommandFailure} if the run fails or is interrupted
 */
export async function simulateNamed(
  named: NamedScenario,
  options: Given,
  context: CommandContext,
): Promise<void> {
  const given = pick(options, Object.keys(named.options))
  const planOf = (
    combination: Combination,
    seed: number,
    compare: string | undefined,
  ): RehearsalPlan => {
    const built = named.build(combination.given, Random.from(seed))
    if (built.kind === 'refused') throw usageError(problemsText(built.problems))
    const { name, asks, figure } = named
    const told = Object.entries(named.options).map(
      ([key, setting]) => [key, textOf(combination.given[key] ?? setting.default)] as const,
    )
    const units = Object.entries(named.options).flatMap(([key, setting]) =>
      setting.kind === 'number' ? [[key, setting.unit] as const] : [],
    )
    const described = { asks, figure, options: told, units: Object.fromEntries(units) }
    return planned(
      described,
      built.scenario,
      { ...options, seeds: undefined, set: combination.set, seed, compare },
      (all) => commandOf(name, combination.given, all),
    )
  }
  const combinations = combinationsOf(named.options, given, options.set ?? [])
  await simulateAll(
    { combinations, planOf, command: commandOf(named.name, given, options) },
    options,
    context,
  )
}

/**
 * Runs a scenario from a file.
 * @throws {CommandFailure} if the run fails or is interrupted
 */
export async function simulateFile(
  file: string,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  const { readScenarioFile, strangePlaces } = await import('./scenario-file.js')
  const read = await readScenarioFile(file, context.cwd)
  if (read.kind !== 'scenario') {
    if (options.seeds !== undefined)
      throw usageError(
        `--seeds: ${file} runs with a single seed. For many seeds, use murmur simulate swarm.`,
      )
    const { simulateRing, simulateLocks } = await import('./ring-simulation.js')
    await (read.kind === 'ring'
      ? simulateRing(read.ring, options, context)
      : simulateLocks(read.locks, options, context))
    return
  }
  const { scenarioOf } = read
  const scenario = scenarioOf(options.seeds?.at(0) ?? options.seed)
  for (const text of strangePlaces(scenario)) context.err.write(`murmur: ${file}: ${text}\n`)
  const described = {
    asks: `${file}, ${scenario.steps.length} steps`,
    figure: 'tables',
    options: [['nodes', String(scenario.nodes.length)]],
  } as const
  const planOf = (
    combination: Combination,
    seed: number,
    compare: string | undefined,
  ): RehearsalPlan =>
    planned(
      described,
      scenarioOf(seed),
      { ...options, seeds: undefined, set: combination.set, seed, compare },
      (all) => commandOf(file, {}, all),
    )
  const combinations = combinationsOf({}, {}, options.set ?? [])
  await simulateAll(
    { combinations, planOf, command: commandOf(file, {}, options) },
    options,
    context,
  )
}

function planned(
  described: Pick<RehearsalPlan, 'asks' | 'figure' | 'options' | 'units'>,
  made: Scenario,
  options: SimulateOptions,
  command: (options: SimulateOptions) => string,
): RehearsalPlan {
  const scenario = withSettings(made, options)
  return {
    ...described,
    scenario,
    seed: options.seed,
    settings: Object.fromEntries(
      (options.set ?? []).map((text): [string, string] => {
        const equals = text.indexOf('=')
        return [text.slice(0, equals), text.slice(equals + 1)]
      }),
    ),
    profile: scenario.settings.profile,
    configurations: [SHIPPED],
    command: command(options),
  }
}

/** One or more runs, and a function that plans each. */
interface Runs extends Pick<Sweep, 'combinations' | 'command'> {
  readonly planOf: (
    combination: Combination,
    seed: number,
    compare: string | undefined,
  ) => RehearsalPlan
}

/** Runs a single simulation, or a sweep if there are several seeds or values. */
async function simulateAll(
  { combinations, planOf, command }: Runs,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  const [first] = combinations
  if (first === undefined) return
  const { seeds, seed, compare } = options
  const isSweep = seeds !== undefined || combinations.length > 1
  const asked = compare ?? (isSweep ? 'none' : undefined)
  const only = planOf(first, seeds?.at(0) ?? seed, asked)
  const modules = await modulesIn(asked, context.cwd)
  const configurations = configurationsFor(asked, only.scenario.nodes.length, modules)
  const plan = { ...only, configurations }
  for (const text of unaffected(options.set ?? [], plan.configurations))
    context.err.write(`murmur: ${text}. Set it with --compare NAME:KEY=VALUE.\n`)
  if (options.dryRun === true) {
    const { dryRunText } = await import('./dry-run.js')
    const extent = { combinations: combinations.length, seeds: seeds?.count ?? 1 }
    context.out.write(dryRunText(plan, extent))
    return
  }
  if (!isSweep) {
    if (options.data !== undefined) throw usageError('--data applies only to sweeps: add --seeds.')
    return simulate(plan, options, context)
  }
  const { runSweep } = await import('./sweep/sweep.js')
  const sweep = {
    combinations,
    seeds: seeds ?? onlySeed(seed),
    configurations,
    planOf: (combination: Combination, of: number) => planOf(combination, of, 'none'),
    command,
  }
  await runSweep(sweep, options, context)
}

async function simulate(
  plan: RehearsalPlan,
  options: SimulateOptions,
  context: CommandContext,
): Promise<void> {
  refuseTooLarge(largestOf(plan.scenario, plan.configurations))
  const shown = shownOf(options)
  const transcript = shown && new Transcript(shown)
  const arms = await withProgress(context, (progress, stopped) =>
    rehearse(plan, transcript, { at: (share, name) => progress.update(share, name), stopped }),
  ).catch((thrown: unknown) => {
    throw thrown instanceof ProtocolError ? new CommandFailure(thrown.message) : thrown
  })
  const outcome = outcomeOf(plan, arms)
  if (options.report !== undefined) {
    const { reportPage } = await import('./report/page.js')
    await writeReport(options.report, reportPage(plan, arms, outcome), context)
  }
  if (options.figure !== undefined) {
    const { drawingsOf } = await import('./report/drawings.js')
    const { writeFigure } = await import('./report/figure.js')
    await writeFigure(options.figure, drawingsOf(plan, arms), plan.command, context)
  }
  if (options.json) context.out.write(`${JSON.stringify(outcome)}\n`)
  else if (options.csv) context.out.write(csvOf(arms))
  else {
    context.out.write(saidText(transcript?.lines() ?? []))
    context.out.write(summaryText(plan, arms, outcome, createColours(context)))
  }
  if (outcome.measures['complete'] !== true) throw new CommandFailure('interrupted.')
  if (!outcome.passed) throw new CommandFailure(`${plan.scenario.name} failed: see the violations.`)
}

function pick(options: Given, keys: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(
    keys.flatMap((key) => (options[key] === undefined ? [] : [[key, options[key]]])),
  )
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

function commandOf(
  name: string,
  given: Readonly<Record<string, unknown>>,
  { seed, seeds, profile, set = [], compare }: SimulateOptions,
): string {
  const own = Object.entries(given).map(([key, value]) => `${flagName(key)} ${textOf(value)}`)
  const flags = [
    ...own,
    seeds === undefined ? `--seed ${seed}` : `--seeds ${seeds.text}`,
    ...(profile === undefined ? [] : [`--profile ${profile}`]),
    ...set.map((each) => `--set ${each}`),
    ...(compare === undefined ? [] : [`--compare ${compare}`]),
  ]
  return `murmur simulate ${name} ${flags.join(' ')}`
}
