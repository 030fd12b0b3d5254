/**
 * Runs the benchmarks that count in virtual time, in the simulator.
 *
 *   node bench/simulated.ts noise [SEEDS, such as 1-5]
 *   node bench/simulated.ts heavy-loss
 */
import { execFileSync } from 'node:child_process'
import * as v from 'valibot'
import { assertDefined, at } from '../src/base/assert.ts'
import { sweep } from '../src/entry/simulate.ts'
import { quantile } from '../simulations/engine/statistics.ts'
import {
  HEAVY_LOSS_CASES,
  HEAVY_LOSS_PROTOCOLS,
  PHI_THRESHOLDS,
  printRecord,
} from './publish/records.ts'

const NOISES = ['pauses', 'jitter', 'moving-pauses']
/** Two detection times count as equal if they differ by no more than this. */
const MATCH_TOLERANCE_SECONDS = 0.04
const MAX_MATCH_STEPS = 20
const NOISY_FRACTION = 1 / 6

const Spread = v.object({ mean: v.number(), meanHigh: v.nullish(v.number()) })
/** A measure has no spread if a run did not reach it. */
const Group = v.object({ spreads: v.record(v.string(), Spread) })
type Group = v.InferOutput<typeof Group>

function simulate(commandLine: string): Group[] {
  const args = ['dist/murmur.js', 'simulate', ...commandLine.split(' '), '--json']
  const output = execFileSync(process.execPath, args, { encoding: 'utf8', maxBuffer: 1 << 26 })
  return v.parse(v.object({ groups: v.array(Group) }), JSON.parse(output)).groups
}

function measureNoise(noise: string, flags: string) {
  // If the noise moves, all hosts are alike.
  const victims = noise === 'moving-pauses' ? 'regular' : 'regular,noisy'
  const groups = simulate(`noise --noise ${noise} --victim ${victims} ${flags}`)
  const regular = at(groups, 0)
  const noisy = groups[1] ?? regular
  const read = ({ spreads }: Group, name: string) => assertDefined(spreads[name], name)
  const toSeconds = (group: Group): number => read(group, 'detectionMedianMs').mean / 1000
  const counts = [read(regular, 'troubledCalledDown'), read(regular, 'falseAlarms')]
  return {
    detectionSeconds: (1 - NOISY_FRACTION) * toSeconds(regular) + NOISY_FRACTION * toSeconds(noisy),
    falseDowns: counts.reduce((sum, { mean }) => sum + mean, 0),
    // Adding the confidence intervals can only overstate that of the sum.
    margin: counts.reduce((sum, { mean, meanHigh }) => sum + (meanHigh ?? mean) - mean, 0),
  }
}

/**
 * Finds the fixed timeout that detects a death in the given time. Each factor gives other runs, so
 * neighbouring results scatter too much for a measured slope.
 */
function matchFixedTimeout(noise: string, seeds: string, seconds: number) {
  const tried = new Set<number>()
  // A dead host is suspected after about a second, and each unit of the factor adds another.
  let suspicionFactor = roundFactor(seconds - 1)
  while (tried.size < MAX_MATCH_STEPS) {
    const flags = `--set slowMemberTimeout=0 --set suspicionFactor=${suspicionFactor}`
    const result = measureNoise(noise, `${flags} --seeds ${seeds}`)
    const gap = seconds - result.detectionSeconds
    if (Math.abs(gap) <= MATCH_TOLERANCE_SECONDS) return { suspicionFactor, ...result }
    tried.add(suspicionFactor)
    suspicionFactor = roundFactor(suspicionFactor + gap)
    while (tried.has(suspicionFactor)) suspicionFactor = roundFactor(suspicionFactor + 0.01)
  }
  throw new Error(`no fixed timeout detects a death after ${seconds} s with ${noise}`)
}

function roundFactor(factor: number): number {
  return Number(factor.toFixed(2))
}

function compareDetectors(seeds = '1-20'): void {
  for (const noise of NOISES)
    for (const phiThreshold of PHI_THRESHOLDS) {
      const phi = measureNoise(noise, `--set phiThreshold=${phiThreshold} --seeds ${seeds}`)
      const fixed = matchFixedTimeout(noise, seeds, phi.detectionSeconds)
      printRecord('noise', { noise, phiThreshold, phi, fixed })
    }
}

async function compareUnderHeavyLoss(): Promise<void> {
  for (const { nodes, runs, rounds } of HEAVY_LOSS_CASES)
    for (const { protocol, isLimited } of HEAVY_LOSS_PROTOCOLS) {
      const groups = await sweep({
        scenario: 'convergence',
        options: { nodes, loss: 50 },
        settings: { gossipFanout: 3 },
        protocols: [{ use: protocol, ...(isLimited && { settings: { rounds } }) }],
        measures: ['factLastMs'],
        seeds: Array.from({ length: runs }, (_, i) => i + 1),
      })
      // A run that did not finish counts as the slowest.
      const times = at(groups, 0).runs.map(({ measures }) => measures.factLastMs ?? Infinity)
      const sorted = Array.from(Float64Array.from(times).sort())
      const toSeconds = (share: number): number | null => {
        const time = quantile(sorted, share) ?? Infinity
        return time === Infinity ? null : time / 1000
      }
      printRecord('heavy-loss', {
        nodes,
        protocol,
        isLimited,
        medianSeconds: toSeconds(0.5),
        p99Seconds: toSeconds(0.99),
        unfinishedShare: times.filter((time) => time === Infinity).length / runs,
      })
    }
}

const [name, seeds] = process.argv.slice(2)
if (name === 'noise') compareDetectors(seeds)
else if (name === 'heavy-loss') await compareUnderHeavyLoss()
else {
  console.error('usage: bench/simulated.ts noise [SEEDS] | heavy-loss')
  process.exitCode = 2
}
