/** Names the failures of a run, for the last lines of `npm test`, which survive a truncated log. */
import { relative } from 'node:path'

/**
 * @typedef {{
 *   testFilePath: string,
 *   testExecError?: unknown,
 *   testResults: readonly { status: string, fullName: string }[]
 * }} FileResult `testExecError` is an error outside the tests: in loading, `afterAll` or the worker
 */

/**
 * @param {readonly FileResult[]} files
 * @returns {string[]} one line for each failure
 */
export function listFailures(files) {
  return files.flatMap(({ testFilePath, testExecError, testResults }) => {
    const path = relative('.', testFilePath)
    const tests = testResults
      .filter(({ status }) => status === 'failed')
      .map(({ fullName }) => `${path}: ${fullName.replaceAll(/\s+/g, ' ')}`)
    return testExecError ? [...tests, `${path}, outside its tests`] : tests
  })
}
