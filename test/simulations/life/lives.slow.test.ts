/** Short simulated lives must be quiet. The soak runs months. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { NO_BUG } from '../swarm/planted-task.ts'
import { openLifePool, type LifePool } from './life-pool.ts'
import { DAYS, EPHEMERAL_SEED, SEED_WITH_ROWS } from './short-lives.ts'

const TIMEOUT_MS = 900_000

let pool: LifePool
beforeAll(async () => {
  pool = await openLifePool([])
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
