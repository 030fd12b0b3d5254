/** Agents that are merely slow must keep their connections, and report no blocked link. */
import { expect, test } from '@jest/globals'
import { at } from '../../../src/base/assert.ts'
import { FleetAgent } from '../../harness/fleet/fleet-agent.ts'
import { createKeyspace, importRows, startAll } from '../../harness/fleet/operations.ts'
import { MIN_CORES_PER_AGENT, SimulatedFleet } from '../../harness/fleet/simulated-fleet.ts'

const AGENTS = 12

test('a slow fleet with a paused member replaces fewer connections than it has agents, and reports no link', async () => {
  const fleet = new SimulatedFleet({
    seed: 1,
    agents: AGENTS,
    coresPerAgent: MIN_CORES_PER_AGENT,
    limit: 900_000,
  })
  const { world } = fleet
  const listAgents = () =>
    world.hosts.flatMap(({ agent }) => (agent instanceof FleetAgent ? [agent] : []))
  const reporters = new Set<string>()
  world.onStep = ({ name, agent }) => {
    if (agent instanceof FleetAgent && agent.findings.get('tcp.blocked')) reporters.add(name)
  }
  const results = [await startAll(fleet), await createKeyspace(fleet)]
  world.stall(at(world.hosts, 5), 10_000)
  results.push(await importRows(fleet))
  await world.runAsync(30_000)
  expect(results.map(({ seconds }) => seconds)).not.toContain(undefined)
  expect([...reporters]).toEqual([])
  expect(listAgents().reduce((sum, { process }) => sum + process.rpc.stalls, 0)).toBeLessThan(
    AGENTS,
  )
}, 120_000)
