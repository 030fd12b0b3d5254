/** Runs simulations and sweeps for programs, with the same results as `murmur simulate`. */
import { assertDefined, at } from '../../../src/base/assert.ts'
import { ignoresSetting } from '../../protocols/configurations.ts'
import { collectOwnMeasures } from '../../scenarios/measures/declarations.ts'
import type { Summary } from '../../scenarios/measures/summary.ts'
import { getClusterSize } from '../../engine/scenario.ts'
import { estimateMemory, findMemoryProblem, maxConcurrentRuns, shortenToScope } from '../memory.ts'
import { estimateWork, executeBatch, type RunBatch } from '../runner/runner.ts'
import { createRunTask, findProtocolProblem, type RunResult, type RunTask } from '../runner/task.ts'
import { toSeriesLines, type SeriesLine } from '../series.ts'
import { GroupTally } from '../sweep/tally.ts'
import {
  rejectUnknownFields,
  resolveProtocolChoice,
  resolveScenario,
  resolveScope,
  type ResolvedProtocol,
} from './resolve.ts'
import type {
  ParameterSweepOptions,
  ParameterValues,
  SimulationOptions,
  SimulationResult,
  SweepGroup,
} from './types.ts'

const SHARED_FIELDS = [
  'scenario',
  'options',
  'profile',
  'settings',
  'measures',
  'signal',
  'onProgress',
]
const DEFAULT_SEEDS = [1, 2, 3, 4, 5]

/**
 * Runs a scenario once, in the calling thread. It yields to the event loop between slices of work.
 * A violated invariant does not reject; check `passed`.
 *
 * @throws {RangeError} if an option is invalid, or the cluster cannot fit into memory
 */
export async function simulate(options: SimulationOptions): Promise<SimulationResult> {
  rejectUnknownFields(options, [...SHARED_FIELDS, 'seed', 'protocol'])
  const { seed = 1, protocol = 'murmur', ...shared } = options
  const groups = await sweep({ ...shared, seeds: [seed], protocols: [protocol], threads: 0 })
  return at(at(groups, 0).runs, 0)
}

/**
 * Runs every combination of values with every protocol and seed, on all cores.
 *
 * @returns one group per combination and protocol; the protocol varies fastest, then the last
 *   parameter
 * @throws {RangeError} before any run, if an option is invalid or a cluster cannot fit into memory
 */
export function sweep<P extends string = never>(
  options: ParameterSweepOptions<P>,
): Promise<SweepGroup<P>[]>
export async function sweep(options: ParameterSweepOptions): Promise<SweepGroup[]> {
  const { vary = {}, protocols = ['murmur'], threads = Infinity, signal, onProgress } = options
  validateSweep(options)
  // A seed that is listed again would give the same run.
  const seeds = [...new Set(options.seeds ?? DEFAULT_SEEDS)]
  const groups = await Promise.all(
    expandParameters(vary).flatMap((parameters) =>
      protocols.map(async (choice) => ({
        parameters,
        protocol: await resolveProtocolChoice(choice, parameters),
      })),
    ),
  )
  const own = collectOwnMeasures(groups.map(({ protocol }) => protocol.variant))
  const createTask = ({ parameters, protocol }: PlannedGroup, seed: number): RunTask => {
    const scenario = resolveScenario(options, parameters, seed)
    const problem = findProtocolProblem(scenario, protocol.variant)
    if (problem !== undefined) throw new RangeError(problem)
    return createRunTask(scenario, seed, protocol.variant, resolveScope(options, scenario, own))
  }
  function* generateTasks(): Generator<[number, RunTask]> {
    let run = 0
    for (const group of groups) for (const seed of seeds) yield [run++, createTask(group, seed)]
  }

  const samples = groups.map((group) => createTask(group, at(seeds, 0)))
  const finished = new Map<number, FinishedRun>()
  const batch: RunBatch = {
    tasks: generateTasks(),
    totalWork: samples.reduce((sum, task) => sum + estimateWork(task) * seeds.length, 0),
    maxThreads: samples.reduce(
      (limit, task, i) => Math.min(limit, getThreadLimit(task, at(groups, i).protocol)),
      threads,
    ),
    onResult: (run, result) => {
      const index = Math.floor(run / seeds.length)
      const { scenario } = at(samples, index)
      const identity = {
        scenario: scenario.name,
        protocol: at(groups, index).protocol.name,
        nodes: getClusterSize(scenario),
        seed: at(seeds, run % seeds.length),
      }
      finished.set(run, {
        result: { ...identity, ...extractOutcome(result) },
        summary: result.summary,
        series: toSeriesLines(result.recorded),
      })
    },
  }
  await executeBatch(batch, { signal, onProgress })
  signal?.throwIfAborted()
  return groups.map((group, index) =>
    summarizeGroup(
      group,
      seeds.map((_, offset) =>
        assertDefined(finished.get(index * seeds.length + offset), 'a result of each run'),
      ),
    ),
  )
}

interface PlannedGroup {
  readonly parameters: ParameterValues
  readonly protocol: ResolvedProtocol
}

interface FinishedRun {
  readonly result: SimulationResult
  readonly summary: Summary
  readonly series: readonly SeriesLine[]
}

function validateSweep(options: ParameterSweepOptions): void {
  rejectUnknownFields(options, [...SHARED_FIELDS, 'vary', 'seeds', 'protocols', 'threads'])
  const { vary = {}, seeds = DEFAULT_SEEDS, protocols = ['murmur'], threads = 0 } = options
  const lists: [string, unknown][] = [
    ...Object.entries(vary),
    ['seeds', seeds],
    ['protocols', protocols],
  ]
  if (options.measures !== undefined) lists.push(['measures', options.measures])
  for (const [name, list] of lists)
    if (!Array.isArray(list) || list.length === 0)
      throw new RangeError(`${name} must be a list of at least one value`)
  const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0
  if (!seeds.every(isCount)) throw new RangeError('a seed must be a non-negative integer')
  if (!isCount(threads)) throw new RangeError('threads must be a non-negative integer')
}

/** Returns the Cartesian product of the lists. */
function expandParameters(vary: NonNullable<ParameterSweepOptions['vary']>): ParameterValues[] {
  return Object.entries(vary).reduce<ParameterValues[]>(
    (combinations, [name, values]) =>
      combinations.flatMap((combination) =>
        values.map((value) => ({ ...combination, [name]: value })),
      ),
    [{}],
  )
}

/** Returns how many such runs can use worker threads at once. */
function getThreadLimit(
  { scenario: whole, scope, implementation }: RunTask,
  { variant }: ResolvedProtocol,
): number {
  const scenario = shortenToScope(whole, scope)
  const protocols = [variant]
  const problem = findMemoryProblem(scenario, protocols)
  if (problem !== undefined) throw new RangeError(problem)
  // Functions cannot be sent to another thread.
  if (implementation !== undefined && 'module' in implementation) return 0
  return maxConcurrentRuns(estimateMemory(scenario, protocols))
}

function extractOutcome({ traceHash, outcome, summary, warnings = [] }: RunResult) {
  const violations = outcome?.violations ?? []
  const measures = Object.entries(summary).flatMap(([name, value]) =>
    value === null ? [] : [[name, value] as const],
  )
  return {
    traceHash,
    passed: violations.length === 0,
    violations,
    measures: Object.fromEntries(measures),
    ...(warnings.length > 0 && { warnings }),
  }
}

function summarizeGroup(
  { parameters, protocol }: PlannedGroup,
  finished: readonly FinishedRun[],
): SweepGroup {
  const tally = new GroupTally(protocol.name, {}, [], { own: protocol.variant.own })
  for (const { summary, series } of finished) tally.add(summary, series)
  const { spreads: measures, informed, unfinished, own } = tally.group
  const runs = finished.map(({ result }) => result)
  return {
    parameters,
    protocol: protocol.name,
    passed: runs.every(({ passed }) => passed),
    runs,
    ignored: Object.keys(parameters).filter((key) => ignoresSetting(protocol.variant, key)),
    measures,
    unfinished,
    informed,
    ...(own && { own }),
  }
}
