/** Short simulated lives must be quiet, and must not be if a bug is planted. The soak runs months. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { NO_BUG } from '../swarm/planted-task.js'
import { openLifePool, type LifePool } from './life-pool.js'
import { lifeBugs } from './planted-life.js'

const DAYS = 2
const SEEDS_WITH_ROWS = [1, 2]
const EPHEMERAL_SEEDS = [5]
const TIMEOUT_MS = 900_000

let pool: LifePool
beforeAll(async () => {
  pool = await openLifePool(lifeBugs)
}, TIMEOUT_MS)
afterAll(() => pool.close())

test.each([...SEEDS_WITH_ROWS, ...EPHEMERAL_SEEDS])(
  'in the life of seed %i, warnings are true, waits end, state returns to its level and nothing slows down',
  async (seed) => {
    const { violations, warnings } = await pool.run({ seed, days: DAYS, bug: NO_BUG })
    expect(violations).toEqual([])
    // The checks have seen the log and the doctor.
    expect(Object.keys(warnings)).toEqual(
      expect.arrayContaining(['log member.down', 'finding node.down']),
    )
  },
  TIMEOUT_MS,
)

test.each(lifeBugs)(
  'a short life detects the planted bug: $bug',
  async (planted) => {
    const { episode } = planted
    const bug = lifeBugs.indexOf(planted)
    const failedChecks: string[] = []
    for (const seed of episode === 'ephemeral deployment' ? EPHEMERAL_SEEDS : SEEDS_WITH_ROWS) {
      const { violations } = await pool.run({ seed, days: DAYS, episode, bug })
      failedChecks.push(...violations.map(({ check }) => check))
      if (failedChecks.includes(planted.check)) break
    }
    expect(failedChecks).toContain(planted.check)
  },
  TIMEOUT_MS,
)
