/**
 * Bounds the work of an agent with a store, for each step of an operator's routine. Only a step in
 * which all members publish may cause more metadata updates in a larger cluster.
 */
import { expect, test } from '@jest/globals'
import { at } from '../../../src/base/assert.js'
import {
  changeSetting,
  countMissingRows,
  createKeyspace,
  cutPower,
  decommission,
  idle,
  importRows,
  join,
  restart,
  startAll,
} from '../../harness/fleet/operations.js'
import {
  MIN_CORES_PER_AGENT,
  SimulatedFleet,
  type FleetResult,
  type Work,
} from '../../harness/fleet/simulated-fleet.js'

function expectWithin({ seconds, work }: FleetResult, limits: Work): void {
  expect(seconds).toBeDefined()
  expect(work.messages).toBeLessThanOrEqual(limits.messages)
  expect(work.connections).toBeLessThanOrEqual(limits.connections)
  expect(work.scans).toBeLessThanOrEqual(limits.scans)
  expect(work.metadataUpdates).toBeLessThanOrEqual(limits.metadataUpdates)
}

/** Runs the steps that move no range. */
async function runStableSteps(fleet: SimulatedFleet, agents: number): Promise<void> {
  const start = { messages: 600, connections: 50, scans: 5, metadataUpdates: 13 * agents }
  expectWithin(await startAll(fleet), start)
  // The repair and the cleanup of a new keyspace last through these three steps.
  const repair = { messages: 350, connections: 70, scans: 100, metadataUpdates: 100 + 2 * agents }
  expectWithin(await createKeyspace(fleet), repair)
  expectWithin(await importRows(fleet), repair)
  expectWithin(await idle(fleet), repair)
  const bystander = { messages: 250, connections: 35, scans: 40, metadataUpdates: 180 }
  expectWithin(await changeSetting(fleet), bystander)
  expectWithin(await restart(fleet, at(fleet.world.hosts, 5)), bystander)
}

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

test('99 agents that share a tenth of a core per agent do bounded work in each step that moves no range, and lose no row', async () => {
  const cores = 99 * MIN_CORES_PER_AGENT
  const fleet = new SimulatedFleet({ seed: 1, agents: 99, cores, limit: 300_000 })
  await runStableSteps(fleet, 99)
  const start = { messages: 800, connections: 150, scans: 150, metadataUpdates: 13 * 99 }
  expectWithin(await cutPower(fleet), start)
  expect(await countMissingRows(fleet)).toBe(0)
}, 600_000)
