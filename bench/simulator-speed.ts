/**
 * Compares the CPU time and memory of `murmur simulate convergence` with an earlier release:
 *
 *     npm run build
 *     node --import tsx bench/simulator-speed.ts [--released COMMAND] [--large NODES]
 *
 * `--released` names a built `dist/murmur.js`; by default the release is built from the history.
 * The small cluster runs several times, with the builds alternating. The large one runs once with
 * each build, which takes the release 10 to 30 minutes.
 */
import { spawnSync } from 'node:child_process'
import { parseArgs } from 'node:util'
import { quantile, sortAscending } from '../simulations/measures/statistics.js'
import { buildCommit } from '../test/harness/release-builds.js'

const RELEASED_COMMIT = 'c9db32be'
const SMALL_NODES = 1000
const SMALL_ROUNDS = 3

interface Cost {
  /** User and system time of all threads. Unlike wall time, it excludes waiting for a core. */
  readonly cpuSeconds: number
  readonly peakGigabytes: number
}

/** Preloaded into the command, to write its resource usage to descriptor 3 on exit. */
const USAGE_REPORTER = `
  import { writeSync } from 'node:fs'
  import { isMainThread } from 'node:worker_threads'
  if (isMainThread) process.on('exit', () => {
    const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage()
    writeSync(3, [userCPUTime + systemCPUTime, maxRSS].join())
  })`

function measure(command: string, nodes: number): Cost {
  const reporter = `data:text/javascript,${encodeURIComponent(USAGE_REPORTER)}`
  const args = ['--import', reporter, command, 'simulate', 'convergence', '--nodes', String(nodes)]
  const { status, output } = spawnSync(process.execPath, args, {
    stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
  })
  if (status !== 0) throw new Error(`${command} failed with ${nodes} nodes`)
  const [cpuMicros = NaN, peakKibibytes = NaN] = String(output[3]).split(',').map(Number)
  const cost = { cpuSeconds: cpuMicros / 1e6, peakGigabytes: (peakKibibytes * 1024) / 1e9 }
  console.error(`${command}, ${nodes} nodes: ${formatCost(cost)}`)
  return cost
}

function computeMedian(costs: readonly Cost[]): Cost {
  const median = (key: keyof Cost): number =>
    quantile(sortAscending(costs.map((cost) => cost[key])), 0.5) ?? NaN
  return { cpuSeconds: median('cpuSeconds'), peakGigabytes: median('peakGigabytes') }
}

function formatCost({ cpuSeconds, peakGigabytes }: Cost): string {
  return `${cpuSeconds.toFixed(1)} s, ${peakGigabytes.toFixed(2)} GB`
}

function formatRatio(slow: Cost, fast: Cost): string {
  return (slow.cpuSeconds / fast.cpuSeconds).toFixed(1)
}

function compare(current: string, released: string, largeNodes: number): void {
  const rounds = Array.from({ length: SMALL_ROUNDS }, () => ({
    current: measure(current, SMALL_NODES),
    released: measure(released, SMALL_NODES),
  }))
  const small = {
    current: computeMedian(rounds.map((round) => round.current)),
    released: computeMedian(rounds.map((round) => round.released)),
  }
  const large = { current: measure(current, largeNodes), released: measure(released, largeNodes) }
  const formatRow = (nodes: number, costs: typeof small): string[] => [
    `${nodes} nodes`,
    formatCost(costs.current),
    formatCost(costs.released),
    formatRatio(costs.released, costs.current),
  ]
  const table = [
    ['', 'This build', RELEASED_COMMIT, 'Speedup'],
    ['---', '--:', '--:', '--:'],
    formatRow(SMALL_NODES, small),
    formatRow(largeNodes, large),
    [
      'Large / small',
      formatRatio(large.current, small.current),
      formatRatio(large.released, small.released),
      '',
    ],
  ]
  for (const row of table) console.log(`| ${row.join(' | ')} |`)
}

const { values } = parseArgs({
  options: { released: { type: 'string' }, large: { type: 'string', default: '10000' } },
})
compare('dist/murmur.js', values.released ?? buildCommit(RELEASED_COMMIT), Number(values.large))
