/**
 * Starts the longest test files first, so that no core is idle at the end of a run. Jest does so
 * only for files that it has timed on this machine, which in a fresh clone is none.
 */
import type * as Sequencing from '@jest/test-sequencer'
import { createRequire } from 'node:module'
import { relative } from 'node:path'
import { root } from '../run.ts'
import { COMMITTED_COSTS, readCosts, type Costs } from './cost-table.ts'

const load = createRequire(import.meta.url)
const { default: JestSequencer } = load('@jest/test-sequencer') as typeof Sequencing.default

/**
 * These files run last, with the machine to themselves. They demand that a fleet of real agents
 * serves every request in time, which it cannot do while other fleets take its CPU time.
 */
const EXCLUSIVE_FILES = new Set(['test/released/rolling-upgrade.slow.test.ts'])

/**
 * These files only compute, in virtual time. They run beside the others, in workers of their own and
 * at a low priority, and so use the CPU time that waiting tests leave. A test can then take thirty
 * times its CPU time, so it must be synchronous or have a timeout that allows for that.
 */
const BACKGROUND_FILES = new Set([
  'test/cluster/fencing-model.slow.test.ts',
  'test/cluster/simulated/large-requests.slow.test.ts',
  'test/cluster/simulated/progress-summaries.slow.test.ts',
  'test/cluster/simulated/streaming-summaries.slow.test.ts',
  'test/simulations/swarm/recorded-runs.slow.test.ts',
  'test/simulations/swarm/seeds.slow.test.ts',
])

export default class LongestFirstSequencer extends JestSequencer {
  override sort(tests: Parameters<InstanceType<typeof JestSequencer>['sort']>[0]) {
    return sortLongestFirst(tests, readCosts(root, COMMITTED_COSTS), root)
  }
}

/**
 * A file without a measurement may be long, so it comes first.
 *
 * @param folder the one to which the paths in `costs` are relative
 */
export function sortLongestFirst<Test extends { path: string }>(
  tests: readonly Test[],
  costs: Costs,
  folder: string,
): Test[] {
  const getSeconds = ({ path }: Test) =>
    costs.get(relative(folder, path)) ?? Number.MAX_SAFE_INTEGER
  return tests.toSorted((a, b) => getSeconds(b) - getSeconds(a))
}

/** @param folder the project's root */
export function isBackgroundFile(path: string, folder: string): boolean {
  return BACKGROUND_FILES.has(relative(folder, path))
}

/**
 * Splits the tests into stages that run one after the other. The groups of a stage run at the same
 * time, each in its own workers.
 *
 * @param folder the project's root
 */
export function planStages<Test extends { path: string }>(
  tests: readonly Test[],
  folder: string,
): Test[][][] {
  const exclusive = tests.filter(({ path }) => EXCLUSIVE_FILES.has(relative(folder, path)))
  const background = tests.filter(({ path }) => isBackgroundFile(path, folder))
  const others = tests.filter((test) => !exclusive.includes(test) && !background.includes(test))
  const shared = [others, background].filter((group) => group.length > 0)
  return [shared, ...exclusive.map((test) => [[test]])].filter((stage) => stage.length > 0)
}
