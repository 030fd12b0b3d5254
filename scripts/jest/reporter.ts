/**
 * The reporter of `npm test`. It shows the progress, the files that fail with their console output,
 * and the warnings of the others.
 */
import { relative } from 'node:path'
import { COMMITTED_COSTS, readCosts } from './cost-table.ts'
import { Progress } from './progress.ts'

const IS_TERMINAL = process.stderr.isTTY
const CLEAR_LINE = IS_TERMINAL ? '\r\x1b[K' : ''
const PROGRESS_INTERVAL_MS = IS_TERMINAL ? 1000 : 30_000
const BAR_WIDTH = 30

interface FileResult {
  testFilePath: string
  failureMessage?: string | null
  console?: { type: string; message: string }[]
}

export default class QuietReporter {
  #root
  #progress
  #failedFiles = 0
  #startedAt = performance.now()
  #progressTimer = setInterval(() => this.#printProgress(), PROGRESS_INTERVAL_MS).unref()

  /** @param config `npm test` names each file */
  constructor({ rootDir, nonFlagArgs }: { rootDir: string; nonFlagArgs: readonly string[] }) {
    this.#root = rootDir
    this.#progress = new Progress(nonFlagArgs, readCosts(rootDir, COMMITTED_COSTS))
  }

  onTestResult(_test: unknown, { testFilePath, failureMessage, console: logged = [] }: FileResult) {
    const path = relative(this.#root, testFilePath)
    this.#progress.finish(path)
    if (failureMessage) {
      this.#failedFiles++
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
    const { share } = this.#progress
    const seconds = Math.round((performance.now() - this.#startedAt) / 1000)
    const text = `${Math.floor(100 * share)} %, ${this.#failedFiles} failed, ${seconds} s`
    const bar = '#'.repeat(Math.floor(BAR_WIDTH * share)).padEnd(BAR_WIDTH, '.')
    process.stderr.write(IS_TERMINAL ? `${CLEAR_LINE}[${bar}] ${text}` : `${text}\n`)
  }
}

function print(lines: readonly string[]) {
  process.stderr.write(`${CLEAR_LINE}${lines.join('\n')}\n`)
}
