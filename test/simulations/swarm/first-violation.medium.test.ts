/** Tests where a ring run ends after a violation. */
import { expect, test } from '@jest/globals'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import { RingRun } from '../../../simulations/swarm/ring/ring-run.ts'
import { Transcript, type TranscriptFilter } from '../../../simulations/swarm/transcript.ts'

const SEED = 1

/** Runs a scenario that has a violation from its start, and returns the time at which it ends. */
async function runFailing(during: TranscriptFilter['during']): Promise<number> {
  const run = new RingRun(drawRingScenario(SEED), SEED)
  const outcome = run.run(true, new Transcript({ of: [], during }))
  run.cluster.reportViolation('waits', 'planted')
  expect((await outcome).violations).toHaveLength(1)
  return run.cluster.world.now
}

test('a ring run ends at its first violation, but not before the time range that --during shows', async () => {
  expect(await runFailing(null)).toBeLessThan(1000)
  const endedAt = await runFailing({ from: 1000, to: 2000 })
  expect(endedAt).toBeGreaterThan(2000)
  expect(endedAt).toBeLessThan(3000)
})
