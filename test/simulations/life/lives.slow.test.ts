/** Short simulated lives must be quiet, and must not be if a bug is planted. The soak runs months. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { NO_BUG } from '../swarm/planted-task.js'
import { openLifePool, type LifePool } from './life-pool.js'
import { lifeBugs } from './planted-life.js'

const DAYS = 2
const SEED_WITH_ROWS = 2
const EPHEMERAL_SEED = 5
/** Some bugs need a certain order of events, so the next seeds are tried too. */
const TRIES = [0, 10, 20]
const TIMEOUT_MS = 900_000

let pool: LifePool
beforeAll(async () => {
  pool = await openLifePool(lifeBugs)
}, TIMEOUT_MS)
afterAll(() => pool.close())

test.each([SEED_WITH_ROWS, EPHEMERAL_SEED])(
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
    const { episodes, check, names = [] } = planted
    const bug = lifeBugs.indexOf(planted)
    const first = episodes.includes('ephemeral deployment') ? EPHEMERAL_SEED : SEED_WITH_ROWS
    let found: string[] = []
    for (const seed of TRIES.map((offset) => first + offset)) {
      const { violations } = await pool.run({ seed, days: DAYS, episodes, bug })
      found = violations.flatMap((violation) => (violation.check === check ? violation.what : []))
      if (found.length > 0) break
    }
    expect(found).not.toEqual([])
    for (const name of names) expect(found.join()).toContain(name)
  },
  TIMEOUT_MS,
)
