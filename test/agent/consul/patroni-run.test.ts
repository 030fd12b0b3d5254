/** Simulates Patroni's store under restarts, process pauses and partitions. */
import { expect, test } from '@jest/globals'
import { runPatroni } from './patroni-run.js'
import { sample } from '../../soak.js'

const SEEDS = sample(300, 1)
const SPAN = 300_000

test('a leader keeps the leader key while its session lasts, and reads never go back in time', async () => {
  let [leaders, reads] = [0, 0]
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runPatroni(seed, SPAN)
    expect({ seed, violations: outcome.violations }).toEqual({ seed, violations: [] })
    leaders += outcome.leaders
    reads += outcome.reads
  }
  // Guards against runs in which too little happened to check anything.
  expect(leaders).toBeGreaterThan(SEEDS)
  expect(reads).toBeGreaterThan(SEEDS * 100)
})
