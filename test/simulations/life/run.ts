/**
 * Runs simulated lives, prints a line for each, and exits with 1 if any has a violation.
 *
 *     node test/simulations/life/run.ts [--seed N] [--runs N] [--days N]
 */
import { parseArgs } from 'node:util'
import { NO_BUG } from '../swarm/planted-task.ts'
import { openLifePool } from './life-pool.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    runs: { type: 'string', default: '1' },
    days: { type: 'string', default: '30' },
  },
})

function readCount(name: keyof typeof values): number {
  const count = Number(values[name])
  if (Number.isSafeInteger(count) && count > 0) return count
  console.error(`--${name} must be a positive integer, not ${values[name]}`)
  return process.exit(2)
}

const firstSeed = readCount('seed')
const runs = readCount('runs')
const days = readCount('days')
const pool = await openLifePool([])
const excused: Record<string, number> = {}
for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
  const outcome = await pool.run({ seed, days, bug: NO_BUG })
  const span = `${outcome.days.toFixed(1)} days, ${outcome.simulatedHours.toFixed(1)} h between jumps`
  console.log(`seed ${seed}: ${span}, ${outcome.violations.length === 0 ? 'clean' : 'FAILED'}`)
  for (const { at, check, host, what } of outcome.violations) {
    console.log(`  ${check}, ${host} at ${Math.round(at)} ms, ${what}`)
    process.exitCode = 1
  }
  for (const [reason, count] of Object.entries(outcome.excused))
    excused[reason] = (excused[reason] ?? 0) + count
}
await pool.close()
for (const [reason, count] of Object.entries(excused)) console.log(`excused ${count}: ${reason}`)
