/**
 * Bounds the work of an agent with a store, for each step of an operator's routine. Only a step in
 * which all members publish may cause more metadata updates in a larger cluster.
 */
import { expect, test } from '@jest/globals'
import { countMissingRows, cutPower, decommission, join } from '../../harness/fleet/operations.ts'
import { MIN_CORES_PER_AGENT, SimulatedFleet } from '../../harness/fleet/simulated-fleet.ts'
import { expectWithin, runStableSteps } from './fleet-work.ts'

test.each([1, MIN_CORES_PER_AGENT])(
  '30 agents with %d cores each do bounded work in each step of a routine, and lose no row',
  async (coresPerAgent) => {
    const fleet = new SimulatedFleet({ seed: 1, agents: 30, coresPerAgent, limit: 300_000 })
    await runStableSteps(fleet, 30)
    const joiners = fleet.addHosts(6)
    const movement = { messages: 1500, connections: 150, scans: 200, metadataUpdates: 800 }
    expectWithin(await join(fleet, joiners), movement)
    expectWithin(await decommission(fleet, joiners), movement)
    const start = { messages: 800, connections: 80, scans: 150, metadataUpdates: 500 }
    expectWithin(await cutPower(fleet), start)
    expect(await countMissingRows(fleet)).toBe(0)
  },
  600_000,
)
