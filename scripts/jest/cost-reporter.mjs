/**
 * The second reporter of `npm test`. It saves the elapsed time of each test file, and ends the run with the
 * costliest files. It never fails a run, because times vary.
 */
import { relative } from 'node:path'
import { MEASURED_COSTS, updateCosts } from './cost-table.mjs'
import { OrphanSampler } from './cpu-time.mjs'

const COSTLIEST_FILE_COUNT = process.env['CI'] === 'true' ? 30 : 5

/**
 * @typedef {{
 *   testFilePath: string,
 *   perfStats: { runtime: number },
 *   cpuSeconds?: number,
 *   numPendingTests?: number,
 *   failureMessage?: string | null
 * }} FileResult framework.mjs adds `cpuSeconds`, unless the file crashes its worker
 * @typedef {{ file: string, cpuSeconds: number, elapsedSeconds: number, isComplete: boolean }} Time
 */

export default class CostReporter {
  #root
  #orphans = new OrphanSampler()

  /** @param {{ rootDir: string }} config */
  constructor({ rootDir }) {
    this.#root = rootDir
  }

  /**
   * @param {unknown} _contexts
   * @param {{ testResults: readonly FileResult[] }} results
   */
  onRunComplete(_contexts, { testResults }) {
    this.#orphans.stop()
    const times = testResults.map((result) => ({
      file: relative(this.#root, result.testFilePath),
      cpuSeconds: (result.cpuSeconds ?? 0) + this.#orphans.getSeconds(result.testFilePath),
      elapsedSeconds: result.perfStats.runtime / 1000,
      isComplete: !result.failureMessage && !result.numPendingTests,
    }))
    const complete = times.filter(({ isComplete }) => isComplete)
    const measured = new Map(complete.map(({ file, elapsedSeconds }) => [file, elapsedSeconds]))
    updateCosts(this.#root, MEASURED_COSTS, measured)
    process.stderr.write(`${formatCostliestFiles(times).join('\n')}\n`)
  }
}

/** @param {readonly Time[]} times */
function formatCostliestFiles(times) {
  const total = times.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)
  const costliest = times
    .toSorted((a, b) => b.cpuSeconds - a.cpuSeconds)
    .slice(0, COSTLIEST_FILE_COUNT)
  return [
    '  CPU time   elapsed  the costliest files',
    ...costliest.map((time) => formatRow([time.cpuSeconds, time.elapsedSeconds], time.file)),
    formatRow([total], 'all files'),
  ]
}

/**
 * @param {readonly number[]} seconds the CPU time, and the elapsed time if there is one
 * @param {string} label
 */
function formatRow(seconds, label) {
  const cells = seconds.map((each) => `${each.toFixed(1)} s`.padStart(10))
  return `${cells.join('').padEnd(20)}  ${label}`
}
