/**
 * The reporter of `npm test`: prints only the files that fail, with their console output, and a
 * progress line if there is a terminal. In CI it also prints the slowest files.
 */
import { relative } from 'node:path'

const CLEAR_LINE = process.stderr.isTTY ? '\r\x1b[K' : ''
const SLOWEST_FILE_COUNT = 10

/** @typedef {{ testFilePath: string, perfStats: { runtime: number } }} FileResult */

export default class QuietReporter {
  #finishedFiles = 0

  /**
   * @param {{ path: string }} test
   * @param {{ failureMessage?: string | null, console?: { message: string }[] }} result
   * @param {{ numTotalTestSuites: number }} totals
   */
  onTestResult({ path }, { failureMessage, console: logged = [] }, { numTotalTestSuites }) {
    this.#finishedFiles++
    if (failureMessage) {
      const lines = [`FAIL ${relative('.', path)}`, ...logged.map((entry) => entry.message)]
      process.stderr.write(`${CLEAR_LINE}${lines.join('\n')}\n${failureMessage}\n`)
    }
    if (process.stderr.isTTY)
      process.stderr.write(`${CLEAR_LINE}${this.#finishedFiles} of ${numTotalTestSuites} files`)
  }

  /**
   * @param {unknown} _contexts
   * @param {{ testResults: readonly FileResult[] }} results
   */
  onRunComplete(_contexts, { testResults }) {
    process.stderr.write(CLEAR_LINE)
    if (process.env['CI'] === 'true') process.stderr.write(formatSlowestFiles(testResults))
  }
}

/** @param {readonly FileResult[]} results */
function formatSlowestFiles(results) {
  const lines = results
    .toSorted((a, b) => b.perfStats.runtime - a.perfStats.runtime)
    .slice(0, SLOWEST_FILE_COUNT)
    .map(({ testFilePath, perfStats }) => {
      const seconds = (perfStats.runtime / 1000).toFixed(0)
      return `${seconds.padStart(6)} s  ${relative('.', testFilePath)}\n`
    })
  return `The slowest files:\n${lines.join('')}`
}
