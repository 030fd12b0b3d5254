/**
 * Tests agents far below the supported CPU time. They may be slow and be marked down, so this demands
 * only that every step ends without an operator's help, and that no row is lost.
 */
import { expect, test } from '@jest/globals'
import {
  countMissingRows,
  createKeyspace,
  cutPower,
  importRows,
  join,
  startAll,
} from '../../harness/fleet/operations.ts'
import { MIN_CORES_PER_AGENT, SimulatedFleet } from '../../harness/fleet/simulated-fleet.ts'

test('12 agents with a tenth of the supported CPU time start, grow, recover from a power cut, and lose no row', async () => {
  const coresPerAgent = MIN_CORES_PER_AGENT / 10
  const fleet = new SimulatedFleet({ seed: 1, agents: 12, coresPerAgent, limit: 900_000 })
  const results = [
    await startAll(fleet),
    await createKeyspace(fleet),
    await importRows(fleet),
    await join(fleet, fleet.addHosts(3)),
    await cutPower(fleet),
  ]
  expect(results.map(({ seconds }) => seconds)).not.toContain(undefined)
  expect(await countMissingRows(fleet, { mayBeSlow: true })).toBe(0)
}, 300_000)
