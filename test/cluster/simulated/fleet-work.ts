/** The bounds on an agent's work that hold for a fleet of any size. */
import { expect } from '@jest/globals'
import { at } from '../../../src/base/assert.ts'
import {
  changeSetting,
  createKeyspace,
  idle,
  importRows,
  restart,
  startAll,
} from '../../harness/fleet/operations.ts'
import type { FleetResult, SimulatedFleet, Work } from '../../harness/fleet/simulated-fleet.ts'

export function expectWithin({ seconds, work }: FleetResult, limits: Work): void {
  expect(seconds).toBeDefined()
  expect(work.messages).toBeLessThanOrEqual(limits.messages)
  expect(work.connections).toBeLessThanOrEqual(limits.connections)
  expect(work.scans).toBeLessThanOrEqual(limits.scans)
  expect(work.metadataUpdates).toBeLessThanOrEqual(limits.metadataUpdates)
}

/** Runs the steps that move no range. */
export async function runStableSteps(fleet: SimulatedFleet, agents: number): Promise<void> {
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
