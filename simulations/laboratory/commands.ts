/**
 * The commands of `murmur simulate`: one for each named scenario, with the options that it declares, one
 * for scenarios in files, and the swarm. Their work is imported when they are called.
 */
import { Argument, InvalidArgumentError, Option, type Command } from 'commander'
import { catalogue } from '../scenarios/catalogue.js'
import type { NamedScenario } from '../scenarios/named.js'
import { flagOf } from '../../src/cli/agent-command.js'
import type { CommandContext } from '../../src/cli/command-context.js'
import type { SimulateOptions } from './options.js'
import { addShow } from './show.js'
import { seedsIn, type SeedSeries } from './sweep/seeds.js'
import type { SwarmOptions } from './swarm/options.js'

/** For help and completion, which do not load the experiments. */
const PAPERS = ['swim', 'lifeguard', 'phi-accrual', 'cassandra', 'rapid', 'rapid-conflicts']

/** Adds these commands to the `simulate` that `program` has. */
export function addSimulations(program: Command, context: CommandContext): void {
  const simulate = program.commands.find((command) => command.name() === 'simulate')
  if (simulate === undefined) return
  simulate.commandsGroup('Scenarios:')
  for (const scenario of catalogue) scenarioCommand(simulate, scenario, context)
  fileCommand(simulate, context)
  simulate
    .command('protocols')
    .description('what --compare takes: protocols, and the names of their settings')
    .action(async () => {
      const { protocolsText } = await import('./protocols-text.js')
      context.out.write(protocolsText())
    })
  simulate
    .command('schema')
    .description('the JSON schema of scenario files, with which editors complete them')
    .action(async () => {
      const { scenarioSchema } = await import('./schema.js')
      context.out.write(`${JSON.stringify(scenarioSchema(), null, 2)}\n`)
    })
  simulate
    .command('paper')
    .description('repeats an experiment from the literature, beside its published figures')
    // Not `choices()`, whose refusal would come before that with the nearest name.
    .addArgument(
      Object.assign(new Argument('[NAME]', 'without it they are listed'), { argChoices: PAPERS }),
    )
    .option('--json', 'as JSON')
    .option('--figure <FILE>', 'write a plot of both, as SVG or as FILE.pdf')
    .action(async (name: string | undefined, options: Pick<SimulateOptions, 'json' | 'figure'>) => {
      const { simulatePaper } = await import('./paper.js')
      await simulatePaper(name, options, context)
    })
  swarmCommand(simulate, context)
}

function scenarioCommand(
  simulate: Command,
  scenario: NamedScenario,
  context: CommandContext,
): void {
  const command = simulate.command(scenario.name).description(scenario.asks)
  for (const [key, setting] of Object.entries(scenario.options))
    command.addOption(flagOf(key, setting))
  withCommon(command).action(async (options: SimulateOptions & Record<string, unknown>) => {
    const { simulateNamed } = await import('./simulation.js')
    await simulateNamed(scenario, options, context)
  })
}

function fileCommand(simulate: Command, context: CommandContext): void {
  const command = simulate
    .command('file', { isDefault: true })
    .description('a scenario that you wrote, in YAML or JSON')
    .argument('[FILE]', 'the file; `murmur simulate FILE` does as well')
    .allowExcessArguments(false)
  withCommon(command).action(async (file: string | undefined, options: SimulateOptions) => {
    // `murmur simulate` alone: what there is to run.
    if (file === undefined) {
      context.out.write(simulate.helpInformation())
      return
    }
    const { simulateFile } = await import('./simulation.js')
    await simulateFile(file, options, context)
  })
}

function withCommon(command: Command): Command {
  const common = command
    .optionsGroup('Every simulation:')
    .option('--seed <N>', 'decides all chance (0 to 9007199254740991)', seedOf, 1)
    .option('--seeds <N-N>', 'a sweep: one run for each of these, such as 1-100', seedsOf)
    .addOption(
      new Option('--profile <lan|calm|wan>', 'settings of the nodes').choices([
        'lan',
        'calm',
        'wan',
      ]),
    )
    .option(
      '--set <KEY=VALUE>',
      'another value of a setting of the nodes, such as suspicionFactor=2; may be repeated, and ' +
        'several values (1,1.4,2) are a sweep, as they are of the options above',
      (text: string, before: readonly string[] | undefined) => [...(before ?? []), text],
    )
    .option(
      '--compare <all|none|NAME,...>',
      'also as other protocols, with settings of their own: swim:suspicionMult=4,cassandra,rapid; see ' +
        '`murmur simulate protocols` (default: all up to 128 nodes, none above and in sweeps)',
    )
    .option('--dry-run', 'only say what would happen')
    .option('--json', 'as JSON; the shape is in docs/simulations.md and stable')
    .option('--report <FILE>', 'write a page with plots, complete in itself')
    .option('--figure <FILE>', "write the scenario's own plot, as SVG or as FILE.pdf")
    .option(
      '--csv',
      'every series as CSV: configuration, measure, about, ms, value; of a sweep a row a run',
    )
    .option(
      '--data <FOLDER>',
      'of a sweep: all runs, series and means as CSV and JSON lines; goes on there',
    )
  return addShow(common)
}

function seedOf(text: string): number {
  const seed = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(seed)) return seed
  throw new InvalidArgumentError(
    'Give a whole number from 0 to 9007199254740991; several are --seeds 1-100.',
  )
}

function seedsOf(text: string): SeedSeries {
  const seeds = seedsIn(text)
  if (seeds !== undefined) return seeds
  throw new InvalidArgumentError('Give seeds such as 1-100 or 1-10,50-59, at most ten million.')
}

const NOTES = `
Every seed draws a small cluster, its links and settings, and its faults; after the faults all live
nodes must agree. Failures are reduced to few steps, written as scenario files, and printed with
the command that repeats them.

Examples:
  murmur simulate swarm --runs 10000
  murmur simulate swarm --ring --runs 1000        ring changes while clients write and read
  murmur simulate swarm --locks --runs 10000      locks, and agents that compete for them
  murmur simulate swarm --runs 1 --seed 4711      one seed again
  murmur simulate swarm --runs 1 --seed 4711 --show messages --of n3
`

function swarmCommand(simulate: Command, context: CommandContext): void {
  const swarm = simulate
    .command('swarm')
    .description('many random scenarios, checked for every property of the protocol')
    .option('--runs <N>', 'how many', numberFrom(1, 10_000_000), 1000)
    .option('--seed <N>', 'the first; the others follow it', numberFrom(0, 2 ** 52), 1)
    .option('--ring', 'joins, leaves, removals, replacements and cancels, with clients at work')
    .addOption(
      new Option(
        '--locks',
        'only locks, while their voters change, restart and stand still',
      ).conflicts('ring'),
    )
    .option('--workers <N>', 'threads; as many as there are processors', numberFrom(1, 256))
    .option('--json', 'as JSON; the shape is in docs/simulations.md and stable')
    .addHelpText('after', NOTES)
  addShow(swarm).action(async (options: SwarmOptions) => {
    const { runSwarm } = await import('./swarm/swarm.js')
    await runSwarm(options, context)
  })
}

function numberFrom(least: number, most: number): (text: string) => number {
  return (text) => {
    const number = Number(text)
    if (/^\d+$/.test(text) && number >= least && number <= most) return number
    throw new InvalidArgumentError(`Give a whole number from ${least} to ${most}.`)
  }
}
