/** The bounds of `fleet-work.slow.test.ts` in a large fleet. */
import { expect, test } from '@jest/globals'
import { countMissingRows, cutPower } from '../../harness/fleet/operations.ts'
import { MIN_CORES_PER_AGENT, SimulatedFleet } from '../../harness/fleet/simulated-fleet.ts'
import { expectWithin, runStableSteps } from './fleet-work.ts'

test('99 agents that share a tenth of a core per agent do bounded work in each step that moves no range, and lose no row', async () => {
  const cores = 99 * MIN_CORES_PER_AGENT
  const fleet = new SimulatedFleet({ seed: 1, agents: 99, cores, limit: 300_000 })
  await runStableSteps(fleet, 99)
  const start = { messages: 800, connections: 150, scans: 150, metadataUpdates: 13 * 99 }
  expectWithin(await cutPower(fleet), start)
  expect(await countMissingRows(fleet)).toBe(0)
}, 600_000)
