/**
 * Orders the test files of `npm test` slowest first, so that no slow file runs alone at the end.
 * Without cached timings Jest orders by file size, but the slowest files are small.
 */
import { statSync } from 'node:fs'

/**
 * Path fragments, slowest first; other files follow by size. Tests that wait for .ci/run's system
 * packages come after those that do not.
 */
const SLOW_TESTS = [
  ...['test/book.', 'test/cli/cluster.', 'test/agent/advice.', 'test/released/data.'],
  ...['test/agent/api/dashboard.', 'test/deploy/chart.'],
  ...['test/course.', 'test/swarm/'],
  ...['test/library.', 'test/world/', 'test/spec/', 'test/released/planner.'],
]

/** @param {string} path */
function slownessRank(path) {
  const found = SLOW_TESTS.findIndex((part) => path.replaceAll('\\', '/').includes(part))
  return found < 0 ? SLOW_TESTS.length : found
}

/** The part of Jest's sequencer interface that a full run uses. */
export default class LongestFirst {
  /**
   * @template {{ readonly path: string }} Test
   * @param {readonly Test[]} tests
   * @returns {Test[]}
   */
  sort(tests) {
    const ranked = tests.map((test) => ({
      test,
      place: slownessRank(test.path),
      size: statSync(test.path).size,
    }))
    ranked.sort((a, b) => a.place - b.place || b.size - a.size)
    return ranked.map(({ test }) => test)
  }

  cacheResults() {
    // The order does not depend on earlier results.
  }
}
