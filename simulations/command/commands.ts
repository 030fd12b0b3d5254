/**
 * Defines the subcommands of `murmur simulate`: one per named scenario with its declared options,
 * one for the running cluster, one for scenario files, and the swarm. Their implementations are imported lazily.
 */
import { Argument, InvalidArgumentError, Option, type Command } from 'commander'
import { flagName } from '../../src/base/settings/settings.ts'
import { usageError } from '../../src/cli/failure.ts'
import { apiOption } from '../../src/cli/query-options.ts'
import { profiles } from '../../src/gossip/protocol-settings.ts'
import { namedScenarios } from '../scenarios/built-in/catalogue.ts'
import { commonOptions } from '../scenarios/built-in/common-options.ts'
import { MAX_NODES, type NamedScenario } from '../scenarios/built-in/named.ts'
import { createSettingOption } from '../../src/cli/agent-command.ts'
import type { CommandContext } from '../../src/cli/command-context.ts'
import {
  AXIS_SCALES,
  type AxisRange,
  type ClusterOptions,
  type SimulateOptions,
} from './options.ts'
import { addScenarioHelp } from './scenario-help.ts'
import { addShowOptions } from './show.ts'
import { parseSeeds, type SeedSeries } from './sweep/seeds.ts'
import type { SwarmOptions } from './swarm/options.ts'

/** Duplicated here so that help and completion need not load the experiments. */
const PAPER_NAMES = ['swim', 'lifeguard', 'phi-accrual', 'cassandra', 'rapid', 'rapid-conflicts']

/** Adds the subcommands to the program's existing `simulate` command. */
export function addSimulations(program: Command, context: CommandContext): void {
  const simulate = program.commands.find((command) => command.name() === 'simulate')
  if (simulate === undefined) return
  simulate.commandsGroup('Scenarios:')
  for (const scenario of namedScenarios) addScenarioCommand(simulate, scenario, context)
  addClusterCommand(simulate, context)
  addFileCommand(simulate, context)
  simulate
    .command('protocols')
    .description('list the protocols and settings that --compare accepts')
    .action(async () => {
      const { formatProtocolList } = await import('./protocols-text.ts')
      context.out.write(formatProtocolList())
    })
  simulate
    .command('schema')
    .description('print the JSON schema of scenario files, for editors')
    .action(async () => {
      const { scenarioSchema } = await import('./schema.ts')
      context.out.write(`${JSON.stringify(scenarioSchema(), null, 2)}\n`)
    })
  simulate
    .command('paper')
    .description('reproduce a published experiment and compare the results')
    // Not `choices()`, whose error would preempt the one that suggests the nearest name.
    .addArgument(
      Object.assign(new Argument('[NAME]', 'the experiment; omit it to list them'), {
        argChoices: PAPER_NAMES,
      }),
    )
    .option('--json', 'print JSON')
    .option('--figure <FILE>', 'plot both results, as SVG or PDF')
    .action(async (name: string | undefined, options: Pick<SimulateOptions, 'json' | 'figure'>) => {
      const { simulatePaper } = await import('./paper.ts')
      await simulatePaper(name, options, context)
    })
  addSwarmCommand(simulate, context)
}

function addScenarioCommand(
  simulate: Command,
  scenario: NamedScenario,
  context: CommandContext,
): void {
  const command = simulate.command(scenario.name).description(scenario.question)
  for (const [key, setting] of Object.entries(scenario.options))
    command.addOption(createSettingOption(key, setting))
  addScenarioHelp(command, scenario)
  addCommonOptions(command).action(async (options: SimulateOptions & Record<string, unknown>) => {
    const { simulateNamed } = await import('./simulation.ts')
    await simulateNamed(scenario, applyShorthands(options, command), context)
  })
}

/** Expands `--fanout` and a list of profiles, and notes whether `--seed` was given or is the default. */
function applyShorthands<O extends SimulateOptions>(options: O, command: Command): O {
  const { fanout, profile, set = [] } = options
  const hasSeed = command.getOptionValueSource('seed') !== 'default'
  const expand = (flag: string, name: string, values: string | undefined): string[] => {
    if (values === undefined) return []
    if (set.some((text) => text.replace(/^settings\./, '').startsWith(`${name}=`)))
      throw usageError(`${flag} and --set ${name} name the same setting: use only one.`)
    return [`${name}=${values}`]
  }
  const profileList = profile?.includes(',') === true ? profile : undefined
  const added = [
    ...expand('--fanout', 'gossipFanout', fanout),
    ...expand('--profile', 'profile', profileList),
  ]
  return {
    ...options,
    hasSeed,
    ...(profileList !== undefined && { profile: undefined }),
    ...(added.length > 0 && { set: [...added, ...set] }),
  }
}

const CLUSTER_HELP = `
Asks one agent for the members, their settings and its round trips, and changes nothing. The table
has the present settings and those that you name, from the seeds 1-10.

Examples:
  murmur simulate cluster --set phiThreshold=4,12 --profile wan
  murmur simulate cluster --set phiAcceptablePause=3000,7000 --since 30d
  murmur simulate cluster --nodes 600 --save fleet.yaml
`

function addClusterCommand(simulate: Command, context: CommandContext): void {
  const parseCount = createIntegerParser(2, MAX_NODES)
  const command = simulate
    .command('cluster')
    .description('which settings suit the running cluster?')
    .addOption(apiOption())
    .option(
      '--nodes <N,...>',
      "simulate this many nodes, in the proportions of the cluster's datacenters",
      (text) => text.split(',').map((each) => parseCount(each.trim())),
    )
    .option('--save <FILE>', 'write the scenario to a YAML file, which runs without the cluster')
    .addOption(
      new Option(
        '--since <TIME>',
        "also replay the silences in the cluster's history since then, such as 30d",
      ).conflicts(['csv', 'measure', 'allMeasures']),
    )
    .addHelpText('after', CLUSTER_HELP)
  addCommonOptions(command).action(async (options: ClusterOptions) => {
    const { simulateCluster } = await import('./cluster/simulate-cluster.ts')
    await simulateCluster(applyShorthands(options, command), context)
  })
}

function addFileCommand(simulate: Command, context: CommandContext): void {
  const command = simulate
    .command('file', { isDefault: true })
    .description('run a scenario from a YAML or JSON file')
    .argument('[FILE]', 'the scenario file; murmur simulate FILE works too')
    .allowExcessArguments(false)
  // A mistyped scenario arrives here too, with its options.
  const foreign = [...new Set(namedScenarios.flatMap(({ options }) => Object.keys(options)))]
  for (const key of foreign) command.addOption(new Option(`${flagName(key)} <VALUE>`).hideHelp())
  addCommonOptions(command).action(async (file: string | undefined, options: SimulateOptions) => {
    const given = foreign.find((key) => key in options)
    if (file === undefined) {
      if (given !== undefined)
        throw usageError(
          `${flagName(given)} needs a scenario. \`murmur simulate --help\` lists them.`,
        )
      // A bare `murmur simulate` lists what can be run.
      context.out.write(simulate.helpInformation())
      return
    }
    if (given !== undefined) {
      const { readScenarioFile } = await import('./scenario-file.ts')
      await readScenarioFile(file, context.cwd)
      throw usageError(
        `${flagName(given)} is an option of built-in scenarios. For a file, set one of its fields, ` +
          'as in --set nodes=50 or --set links.0.link.loss=30%.',
      )
    }
    const { simulateFile } = await import('./simulation.ts')
    await simulateFile(file, applyShorthands(options, command), context)
  })
}

function addCommonOptions(command: Command): Command {
  const common = command
    .optionsGroup('Options for every scenario:')
    .option('--seed <N>', 'random seed (0 to 9007199254740991)', parseSeedOption, 1)
    .option(
      '--seeds <N-N>',
      'run a sweep with one run per seed, such as 1-100 (default for the plot of a sweep: 1-5)',
      parseSeedsOption,
    )
    .addOption(
      Object.assign(new Option('--profile <NAME,...>', 'failure detection profile of the nodes'), {
        argChoices: Object.keys(profiles),
      }).argParser(parseProfileOption),
    )
    .option(
      '--fanout <N,...>',
      'members that receive each gossip round; short for --set gossipFanout',
    )
    .option('--delay <TIME,...>', commonOptions.delay.why)
    .option('--duration <TIME,...>', commonOptions.duration.why)
    .option(
      '--set <KEY=VALUE>',
      'override a setting of the nodes (suspicionFactor=2) or a field of a scenario file ' +
        '(steps.0.fault.every=5s); repeatable. A list of values ' +
        "(1,1.4,2), here or in a scenario's option, runs a sweep",
      (text: string, before: readonly string[] | undefined) => [...(before ?? []), text],
    )
    .option(
      '--compare <all|none|NAME,...>',
      'other protocols to run, with optional settings: swim:suspicionMult=4,cassandra,rapid ' +
        '(default: those that differ in the scenario, or all with --json and --csv; none above ' +
        '128 nodes and in sweeps). A list of values (phi-accrual:threshold=1,4,8) runs a sweep',
    )
    .addOption(
      new Option(
        '--protocols <NAME,...>',
        'run a sweep of only these protocols, written as for --compare: push,pull,push-pull',
      ).conflicts('compare'),
    )
    .option('--measure <NAME,...>', 'run a sweep, print these measures, and plot the first')
    .option(
      '--against <NAME>',
      'run a sweep, and put this swept option, setting, field or parameter of a protocol, or this measure, on the x axis',
    )
    .addOption(
      new Option('--all-measures', 'run to the end, and print every measure').conflicts('measure'),
    )
    .addOption(
      new Option(
        '--end-early',
        'with --json, --csv, --data or --report: end each run once the main measures, or those ' +
          'of --measure, are known, and omit the others',
      ).conflicts('allMeasures'),
    )
    .option('--dry-run', 'describe the scenario without running it')
    .option('--json', 'print JSON (stable; see docs/simulator-reference.md)')
    .option('--report <FILE>', 'write a self-contained HTML report with plots')
    .option('--figure <FILE>', "write the scenario's main plot, as SVG or PDF")
    .option('--title <TEXT>', 'the title of the figure; an empty one leaves it out')
    .option('--x-label <TEXT>', "the label of the figure's x axis")
    .option('--y-label <TEXT>', "the label of the figure's y axis")
    .option('--x-range <MIN,MAX>', "the ends of the figure's x axis, in its unit", parseRangeOption)
    .option('--y-range <MIN,MAX>', "the ends of the figure's y axis, in its unit", parseRangeOption)
    .addOption(
      new Option('--x-scale <SCALE>', "the scale of the figure's x axis").choices(AXIS_SCALES),
    )
    .addOption(
      new Option('--y-scale <SCALE>', "the scale of the figure's y axis").choices(AXIS_SCALES),
    )
    .option(
      '--curve-label <TEXT>',
      'the name of a curve of the figure; repeat it in the order of the legend',
      (text: string, before: readonly string[] | undefined) => [...(before ?? []), text],
    )
    .option(
      '--csv',
      'print all time series as CSV; for a sweep, one row per run; with --show, every message',
    )
    .option(
      '--data <FOLDER>',
      "save a sweep's results as CSV and JSON lines, and reuse the runs that are already there",
    )
  return addShowOptions(common)
}

function parseProfileOption(text: string): string {
  const names = text.split(',').map((name) => name.trim())
  if (names.every((name) => Object.hasOwn(profiles, name))) return names.join()
  throw new InvalidArgumentError(`Allowed choices are ${Object.keys(profiles).join(', ')}.`)
}

function parseSeedOption(text: string): number {
  const seed = Number(text)
  if (/^\d+$/.test(text) && Number.isSafeInteger(seed)) return seed
  throw new InvalidArgumentError(
    'Expected an integer from 0 to 9007199254740991. For several seeds, use --seeds 1-100.',
  )
}

function parseRangeOption(text: string): AxisRange {
  const [min = NaN, max = NaN, ...rest] = text
    .split(',')
    .map((end) => (end.trim() ? Number(end) : NaN))
  if (rest.length === 0 && min < max && Number.isFinite(max - min)) return [min, max]
  throw new InvalidArgumentError('Expected two rising numbers without units, such as 90,100.')
}

function parseSeedsOption(text: string): SeedSeries {
  const seeds = parseSeeds(text)
  if (seeds !== undefined) return seeds
  throw new InvalidArgumentError('Expected seeds such as 1-100 or 1-10,50-59, at most ten million.')
}

const SWARM_HELP = `
Each seed generates a small cluster with random links, settings and faults. After the faults, all
live nodes must converge. A failing run is shrunk to a few steps, saved as a scenario file, and
printed with the command that reproduces it.

Examples:
  murmur simulate swarm --runs 10000
  murmur simulate swarm --ring --runs 1000        ring changes under client reads and writes
  murmur simulate swarm --locks --runs 10000      agents that compete for locks
  murmur simulate swarm --runs 1 --seed 4711      repeat one seed
  murmur simulate swarm --runs 1 --seed 4711 --show messages --of n3
`

function addSwarmCommand(simulate: Command, context: CommandContext): void {
  const swarm = simulate
    .command('swarm')
    .description("run many random scenarios and check the protocol's invariants")
    .option('--runs <N>', 'number of runs', createIntegerParser(1, 10_000_000), 1000)
    .option('--seed <N>', 'seed of the first run', createIntegerParser(0, 2 ** 52), 1)
    .option('--ring', 'test ring changes under client reads and writes')
    .addOption(
      new Option('--locks', 'test locks while lock voters change, restart and pause').conflicts(
        'ring',
      ),
    )
    .option('--workers <N>', 'worker threads (default: one per CPU)', createIntegerParser(1, 256))
    .option('--json', 'print JSON (stable; see docs/simulator-reference.md)')
    .addHelpText('after', SWARM_HELP)
  addShowOptions(swarm).action(async (options: SwarmOptions) => {
    const { runSwarm } = await import('./swarm/swarm.ts')
    await runSwarm(options, context)
  })
}

function createIntegerParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = Number(text)
    if (/^\d+$/.test(text) && number >= min && number <= max) return number
    throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`)
  }
}
