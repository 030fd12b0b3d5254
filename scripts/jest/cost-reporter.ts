/**
 * The second reporter of `npm test`. It saves the elapsed time of each test file, and ends the run with the
 * costliest files. It never fails a run, because times vary.
 */
import { relative } from 'node:path'
import { MEASURED_COSTS, updateCosts } from './cost-table.ts'
import { OrphanSampler } from './cpu-time.ts'

const COSTLIEST_FILE_COUNT = process.env['CI'] === 'true' ? 30 : 5

/** framework.ts adds `cpuSeconds`, unless the file crashes its worker */
interface FileResult {
  testFilePath: string
  perfStats: { runtime: number }
  cpuSeconds?: number
  numPendingTests?: number
  failureMessage?: string | null
}

interface Time {
  file: string
  cpuSeconds: number
  elapsedSeconds: number
  isComplete: boolean
}

export default class CostReporter {
  #root
  #orphans = new OrphanSampler()

  constructor({ rootDir }: { rootDir: string }) {
    this.#root = rootDir
  }

  onRunComplete(_contexts: unknown, { testResults }: { testResults: readonly FileResult[] }) {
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

function formatCostliestFiles(times: readonly Time[]) {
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

/** @param seconds the CPU time, and the elapsed time if there is one */
function formatRow(seconds: readonly number[], label: string) {
  const cells = seconds.map((each) => `${each.toFixed(1)} s`.padStart(10))
  return `${cells.join('').padEnd(20)}  ${label}`
}
