/**
 * With TESTS_SEED_SHIFT=N, every seed of the tests and the simulator is N higher. `npm run soak --
 * shifted` uses that to find tests which pass only on the seed that their author chose.
 */
import { afterAll, beforeAll } from '@jest/globals'

const VARIABLE = 'TESTS_SEED_SHIFT'

/**
 * Exempts the tests of the calling file or `describe` block from the shift.
 * @param _reason why they need their exact seeds, such as to replay a recorded bug
 */
export function keepSeeds(_reason: string): void {
  let shift: string | undefined
  beforeAll(() => {
    shift = process.env[VARIABLE]
    if (shift !== undefined) process.env[VARIABLE] = '0'
  })
  afterAll(() => {
    if (shift !== undefined) process.env[VARIABLE] = shift
  })
}
