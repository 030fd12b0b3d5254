/** Activates each bug of `planted-directed.ts` while the test that must find it is running. */
import { expect } from '@jest/globals'
import { at } from '../../../src/base/assert.ts'
import { directedBugs } from './planted-directed.ts'

/** @public The code that switches.ts generates calls this. */
export function isBugActive(bug: number): boolean {
  const [path, title] = at(directedBugs, bug).foundBy
  // The name of a file's last test stays current while the next file loads.
  const { currentTestName = '', testPath = '' } = expect.getState()
  return currentTestName.includes(title) && testPath.endsWith(path)
}
