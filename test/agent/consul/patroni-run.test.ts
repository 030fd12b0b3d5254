/** Patroni's store in virtual time, with hosts that restart, stand still and are cut off. */
import { expect, test } from '@jest/globals'
import { runPatroni } from './patroni-run.js'
import { sample } from '../../soak.js'

const SEEDS = sample(300, 1)
const SPAN = 300_000

test('a leader keeps its place while its session lasts, and no read is older than another', async () => {
  let [leaders, reads] = [0, 0]
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runPatroni(seed, SPAN)
    expect({ seed, violations: outcome.violations }).toEqual({ seed, violations: [] })
    leaders += outcome.leaders
    reads += outcome.reads
  }
  // The runs have had something to judge.
  expect(leaders).toBeGreaterThan(SEEDS)
  expect(reads).toBeGreaterThan(SEEDS * 100)
})
