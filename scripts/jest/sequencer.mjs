/**
 * Starts the longest test files first, so that no core is idle at the end of a run. Jest does so
 * only for files that it has timed on this machine, which in a fresh clone is none.
 */
import { createRequire } from 'node:module'
import { relative } from 'node:path'
import { root } from '../run.mjs'
import { COMMITTED_COSTS, readCosts } from './cost-table.mjs'

/** @type {typeof import('@jest/test-sequencer')} */
const { default: JestSequencer } = createRequire(import.meta.url)('@jest/test-sequencer')

/**
 * These files run last, with the machine to themselves. They demand that a fleet of real agents
 * serves every request in time, which it cannot do while other fleets take its CPU time.
 */
const EXCLUSIVE_FILES = new Set(['test/released/rolling-upgrade.slow.test.ts'])

export default class LongestFirstSequencer extends JestSequencer {
  /**
   * @override
   * @param {Parameters<InstanceType<typeof JestSequencer>['sort']>[0]} tests
   */
  sort(tests) {
    return sortLongestFirst(tests, readCosts(root, COMMITTED_COSTS), root)
  }
}

/**
 * A file without a measurement may be long, so it comes first.
 *
 * @template {{ path: string }} Test
 * @param {readonly Test[]} tests
 * @param {import('./cost-table.mjs').Costs} costs
 * @param {string} folder the one to which the paths in `costs` are relative
 * @returns {Test[]}
 */
export function sortLongestFirst(tests, costs, folder) {
  const getSeconds = (/** @type {Test} */ { path }) =>
    costs.get(relative(folder, path)) ?? Number.MAX_SAFE_INTEGER
  return tests.toSorted((a, b) => getSeconds(b) - getSeconds(a))
}

/**
 * Splits the tests into groups that run one after the other.
 *
 * @template {{ path: string }} Test
 * @param {readonly Test[]} tests
 * @param {string} folder the project's root
 * @returns {Test[][]}
 */
export function groupTests(tests, folder) {
  const exclusive = tests.filter(({ path }) => EXCLUSIVE_FILES.has(relative(folder, path)))
  const shared = tests.filter((test) => !exclusive.includes(test))
  return [shared, ...exclusive.map((test) => [test])].filter((group) => group.length > 0)
}
