/**
 * Starts the longest test files first, so that no core is idle at the end of a run. Jest does so
 * only for files that it has timed on this machine. In a fresh clone it starts with the largest
 * files, and the longest tests are in small ones.
 */
import { createRequire } from 'node:module'
import { relative } from 'node:path'
import { root } from '../run.mjs'
import { LONG_FILES } from './long-files.mjs'

/** @type {typeof import('@jest/test-sequencer')} */
const { default: JestSequencer } = createRequire(import.meta.url)('@jest/test-sequencer')

/** @typedef {Parameters<InstanceType<typeof JestSequencer>['sort']>[0]} Tests */

export default class LongestFirstSequencer extends JestSequencer {
  /**
   * @override
   * @param {Tests} tests
   */
  async sort(tests) {
    const sorted = await super.sort(tests)
    return sorted.toSorted((a, b) => rank(a.path) - rank(b.path))
  }
}

/** @param {string} path */
function rank(path) {
  const index = LONG_FILES.indexOf(relative(root, path))
  return index < 0 ? LONG_FILES.length : index
}
