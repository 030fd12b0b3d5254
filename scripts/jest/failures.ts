/** Names the failures of a run, for the last lines of `npm test`, which survive a truncated log. */
import { relative } from 'node:path'
import { stripVTControlCharacters } from 'node:util'

const MAX_CAUSE_LENGTH = 400

/** `testExecError` is an error outside the tests: in loading, `afterAll` or the worker */
interface FileResult {
  testFilePath: string
  testExecError?: unknown
  testResults: readonly { status: string; fullName: string; failureMessages: readonly string[] }[]
}

/** @returns one line for each failure, with the start of a test's error */
export function listFailures(files: readonly FileResult[]): string[] {
  return files.flatMap(({ testFilePath, testExecError, testResults }) => {
    const path = relative('.', testFilePath)
    const tests = testResults
      .filter(({ status }) => status === 'failed')
      .map(
        ({ fullName, failureMessages: [cause = ''] }) =>
          `${path}: ${toLine(fullName)} (${toLine(cause).slice(0, MAX_CAUSE_LENGTH)})`,
      )
    return testExecError ? [...tests, `${path}, outside its tests`] : tests
  })
}

function toLine(text: string) {
  return stripVTControlCharacters(text).replaceAll(/\s+/g, ' ')
}
