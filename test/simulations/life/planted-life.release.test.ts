/** The checks of a simulated life must find each planted bug. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { openLifePool, type LifePool } from './life-pool.ts'
import { lifeBugs } from './planted-life.ts'
import { DAYS, EPHEMERAL_SEED, SEED_WITH_ROWS } from './short-lives.ts'

/** Some bugs need a certain order of events, so the next seeds are tried too. */
const TRIES = [0, 10, 20]
const TIMEOUT_MS = 900_000

let pool: LifePool
beforeAll(async () => {
  pool = await openLifePool(lifeBugs)
}, TIMEOUT_MS)
afterAll(() => pool.close())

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
