/**
 * Runs the benchmarks that count in virtual time, through `murmur simulate`.
 *
 *   node --import tsx bench/simulated.ts noise|heavy-loss [SEEDS, such as 1-5]
 */
import { execFileSync } from 'node:child_process'
import * as v from 'valibot'
import { assertDefined, at } from '../src/base/assert.js'
import { printRecord } from './publish/records.js'

/** With these, a fixed timeout detects a death about as fast as phi, if the noise does not move. */
const SUSPICION_FACTORS = { pauses: 2.1, jitter: 3, 'moving-pauses': 2.1 }
const NOISY_FRACTION = 1 / 6

const Spread = v.object({
  median: v.number(),
  worst: v.number(),
  mean: v.number(),
  meanHigh: v.nullish(v.number()),
})
/** A measure has no spread if a run did not reach it. */
const Group = v.object({ protocol: v.string(), spreads: v.record(v.string(), Spread) })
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

function compareDetectors(seeds = '1-20'): void {
  for (const [noise, factor] of Object.entries(SUSPICION_FACTORS))
    for (const [detector, flags] of [
      ['phi 8', '--set phiThreshold=8'],
      ['phi 12', '--set phiThreshold=12'],
      ['fixed timeout', `--set slowMemberTimeout=0 --set suspicionFactor=${factor}`],
    ] as const)
      printRecord('noise', { noise, detector, ...measureNoise(noise, `${flags} --seeds ${seeds}`) })
}

function compareUnderHeavyLoss(seeds = '1-40'): void {
  const scenario = 'convergence --nodes 32 --loss 50 --fanout 3 --measure factLastMs,messages'
  const groups = simulate(`${scenario} --protocols murmur,push,push-pull --seeds ${seeds}`)
  for (const { protocol, spreads } of groups) {
    const time = spreads['factLastMs']
    printRecord('heavy-loss', {
      protocol,
      medianSeconds: time === undefined ? null : time.median / 1000,
      worstSeconds: time === undefined ? null : time.worst / 1000,
      messagesPerNode: spreads['factMessages']?.mean ?? null,
    })
  }
}

const [name, seeds] = process.argv.slice(2)
if (name === 'noise') compareDetectors(seeds)
else if (name === 'heavy-loss') compareUnderHeavyLoss(seeds)
else {
  console.error('usage: bench/simulated.ts noise|heavy-loss [SEEDS]')
  process.exitCode = 2
}
