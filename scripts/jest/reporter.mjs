/**
 * The reporter of `npm test`. It shows the progress, the files that fail with their console output,
 * and the warnings of the others.
 */
import { relative } from 'node:path'

const IS_TERMINAL = process.stderr.isTTY
const CLEAR_LINE = IS_TERMINAL ? '\r\x1b[K' : ''
const PROGRESS_INTERVAL_MS = IS_TERMINAL ? 1000 : 30_000
const BAR_WIDTH = 30

/**
 * @typedef {{
 *   testFilePath: string,
 *   failureMessage?: string | null,
 *   console?: { type: string, message: string }[]
 * }} FileResult
 */

export default class QuietReporter {
  #files = { total: 0, finished: 0, failed: 0 }
  #startedAt = performance.now()
  #progressTimer = setInterval(() => this.#printProgress(), PROGRESS_INTERVAL_MS).unref()

  /** @param {{ numTotalTestSuites: number }} totals */
  onRunStart({ numTotalTestSuites }) {
    this.#files.total = numTotalTestSuites
  }

  /**
   * @param {unknown} _test
   * @param {FileResult} result
   */
  onTestResult(_test, { testFilePath, failureMessage, console: logged = [] }) {
    const path = relative('.', testFilePath)
    this.#files.finished++
    if (failureMessage) {
      this.#files.failed++
      print([`FAIL ${path}`, ...logged.map(({ message }) => message), failureMessage])
      return
    }
    for (const { type, message } of logged) if (type === 'warn') print([`WARN ${path}`, message])
  }

  onRunComplete() {
    clearInterval(this.#progressTimer)
    process.stderr.write(CLEAR_LINE)
  }

  #printProgress() {
    const { total, finished, failed } = this.#files
    const seconds = Math.round((performance.now() - this.#startedAt) / 1000)
    const text = `${finished} of ${total} files, ${failed} failed, ${seconds} s`
    const bar = '#'.repeat(Math.floor((BAR_WIDTH * finished) / total)).padEnd(BAR_WIDTH, '.')
    process.stderr.write(IS_TERMINAL ? `${CLEAR_LINE}[${bar}] ${text}` : `${text}\n`)
  }
}

/** @param {readonly string[]} lines */
function print(lines) {
  process.stderr.write(`${CLEAR_LINE}${lines.join('\n')}\n`)
}
