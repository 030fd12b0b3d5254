/**
 * The order of the test files in `npm test`: those that take longest come first, so that no core is
 * left alone with one of them at the end. By itself jest goes by size before it has seen them run, and
 * these are small files with much to do.
 */
import { statSync } from 'node:fs'

/**
 * By path, the longest first; all others by their size. What waits for programs that .ci/run installs
 * comes after what does not.
 */
const LONG = [
  ...['test/book.', 'test/cli/cluster.', 'test/cli/rows.', 'test/agent/advice.'],
  ...['test/agent/api/dashboard.', 'test/agent/consul/postgresql.', 'test/pages.'],
  ...[
    'test/examples/engines.',
    'test/cli/three-agents.',
    'test/cli/package.',
    'test/released/data.',
  ],
  ...['test/course.', 'test/swarm/', 'test/library.', 'test/world/'],
]

/** @param {string} path */
function place(path) {
  const found = LONG.findIndex((part) => path.replaceAll('\\', '/').includes(part))
  return found < 0 ? LONG.length : found
}

/** What jest asks of a sequencer in a run of all tests. */
export default class LongestFirst {
  /**
   * @template {{ readonly path: string }} Test
   * @param {readonly Test[]} tests
   * @returns {Test[]}
   */
  sort(tests) {
    const ranked = tests.map((test) => ({
      test,
      place: place(test.path),
      size: statSync(test.path).size,
    }))
    ranked.sort((a, b) => a.place - b.place || b.size - a.size)
    return ranked.map(({ test }) => test)
  }

  cacheResults() {
    // The order needs none.
  }
}
