/** Simulates Patroni's store under restarts, process pauses and partitions. */
import { expect, test } from '@jest/globals'
import { runPatroni } from './patroni-simulation.ts'
import { sample } from '../../harness/soak.ts'

const SEED_COUNT = sample(300, 1)
const DURATION_MS = 300_000

test('a leader keeps the leader key while its session lasts, and reads never go back in time', async () => {
  let leaders = 0
  let reads = 0
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    const outcome = await runPatroni(seed, DURATION_MS)
    expect({ seed, violations: outcome.violations }).toEqual({ seed, violations: [] })
    leaders += outcome.leaders
    reads += outcome.reads
  }
  // Guards against runs in which too little happened to check anything.
  expect(leaders).toBeGreaterThan(SEED_COUNT)
  expect(reads).toBeGreaterThan(SEED_COUNT * 100)
})
