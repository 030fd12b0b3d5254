/**
 * Counts the synced writes, repair requests and connections of agents with their real timings. A restart
 * may cause one round for each segment of the restarted agent. Without evidence of missing rows, no
 * other event may cause more than repair at its steady pace.
 */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { isDataFrame } from '../../../simulations/swarm/ring/simulated-parts/frames.ts'
import { at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { REPAIR_METHOD } from '../../../src/features/kv/core/repair/repair-service.ts'
import { createRepairStatus } from '../../../src/reports/repair-status.ts'
import {
  changeSetting,
  createKeyspace,
  cutPower,
  importRows,
  join,
  restart,
  startAll,
} from '../../harness/fleet/operations.ts'
import { SimulatedFleet } from '../../harness/fleet/simulated-fleet.ts'
import { killZone, restartZone } from '../../harness/fleet/zone-events.ts'

const AGENTS = 6
const STEADY_GAP_MS: Millis = 20_000
/** A round sends two requests to each other replica, and each of the three syncs twice. */
const PER_ROUND = { requests: 4, syncs: 6 }
/** An agent leads about 17 segments. */
const PASS_MS: Millis = 30 * STEADY_GAP_MS
/** An agent is a replica of about half of all segments. */
const SEGMENTS_PER_AGENT = 52
const AFTERMATH_MS: Millis = 40_000

/** The work of all agents. */
interface Work {
  readonly requests: number
  readonly syncs: number
  readonly connections: number
  /** The most rounds that the steady pace allows in that time. */
  readonly steadyRounds: number
}

class CountedFleet extends SimulatedFleet {
  private requests = 0

  constructor() {
    super({ seed: 1, agents: AGENTS, limit: PASS_MS })
    const { network } = this.world
    const sendFrame = network.sendFrame.bind(network)
    network.sendFrame = (from, to, bytes, ...rest) => {
      if (isDataFrame(bytes) && Buffer.from(bytes).includes(REPAIR_METHOD)) this.requests++
      return sendFrame(from, to, bytes, ...rest)
    }
  }

  get repairStatus() {
    const { node } = at(this.world.live, 0)
    return node?.record && createRepairStatus(node.view(this.world.now), node.record.record)
  }

  async count(act: () => unknown, aftermath = AFTERMATH_MS): Promise<Work> {
    const { world, totals: before } = this
    const start = world.now
    await act()
    await world.runAsync(aftermath)
    const { requests, syncs, connections } = this.totals
    return {
      requests: requests - before.requests,
      syncs: syncs - before.syncs,
      connections: connections - before.connections,
      steadyRounds: world.live.length * Math.ceil((world.now - start) / STEADY_GAP_MS),
    }
  }

  private get totals(): Omit<Work, 'steadyRounds'> {
    const { hosts } = this.world
    return {
      requests: this.requests,
      syncs: hosts.reduce((sum, host) => sum + this.getDisk(host).syncs, 0),
      connections: hosts.reduce((sum, { cpu }) => sum + (cpu.amounts.connection ?? 0), 0),
    }
  }
}

async function startFleet(): Promise<CountedFleet> {
  const fleet = new CountedFleet()
  await startAll(fleet)
  return fleet
}

/** @param otherSyncs the writes that the event itself needs */
function expectSteadyPace({ requests, syncs, steadyRounds }: Work, otherSyncs = 0): void {
  expect(requests).toBeGreaterThan(0)
  expect(requests).toBeLessThanOrEqual(steadyRounds * PER_ROUND.requests)
  expect(syncs).toBeLessThanOrEqual(steadyRounds * PER_ROUND.syncs + otherSyncs)
}

test('a new keyspace is repaired once, at the steady pace, and a setting then costs nothing', async () => {
  const fleet = await startFleet()
  const first = await fleet.count(() => createKeyspace(fleet))
  expectSteadyPace(first)
  const rest = await fleet.count(() => undefined, PASS_MS)
  expect(fleet.repairStatus?.keyspaces).toMatchObject([{ provedTo: expect.any(Number) }])
  // The range that wraps around has two segments.
  expect(first.requests + rest.requests).toBe((AGENTS * 16 + 1) * PER_ROUND.requests)

  const idle = await fleet.count(() => undefined)
  expect(idle).toMatchObject({ requests: 0, syncs: 0 })
  expect(idle.connections).toBeLessThanOrEqual(4 * AGENTS)
  expect(await fleet.count(() => changeSetting(fleet))).toMatchObject({ requests: 0, syncs: 0 })
})

const pause = async (fleet: SimulatedFleet): Promise<void> => {
  const measure = fleet.startMeasuring()
  injectFault(fleet.world, { kind: 'stall', nodes: [at(fleet.world.hosts, 5).name], span: 12_000 })
  expect((await measure(() => true, 12_000)).falseDowns).toBeGreaterThan(0)
}

test.each([
  { event: 'a pause', act: pause },
  // The joiner stores each of its ranges.
  { event: 'a join', act: (fleet: SimulatedFleet) => join(fleet, fleet.addHosts(1)), syncs: 100 },
])('$event without writes leaves repair at its steady pace', async ({ act, syncs }) => {
  const fleet = await startFleet()
  await createKeyspace(fleet)
  const work = await fleet.count(() => act(fleet))
  expectSteadyPace(work, syncs)
  // Both ends count a connection.
  expect(work.connections).toBeLessThanOrEqual(30 * AGENTS)
})

async function restartInTurn(fleet: SimulatedFleet): Promise<void> {
  for (const host of fleet.world.hosts) await restart(fleet, host)
}

async function restartLastZone(fleet: SimulatedFleet): Promise<void> {
  await killZone(fleet)
  await restartZone(fleet)
}

test.each([
  {
    event: 'a restart',
    act: (fleet: SimulatedFleet) => restart(fleet, at(fleet.world.hosts, 5)),
    restarts: 1,
  },
  { event: 'a rolling restart', act: restartInTurn, restarts: AGENTS },
  // Replicas that return together share their rounds, and each zone has one replica of each segment.
  { event: "a zone's return", act: restartLastZone, restarts: 2 },
  { event: 'a power cut', act: cutPower, restarts: 2 },
])('$event compares the segments of the restarted agents once', async ({ act, restarts }) => {
  const fleet = await startFleet()
  await createKeyspace(fleet)
  const work = await fleet.count(() => act(fleet))
  expectSteadyPace({ ...work, steadyRounds: work.steadyRounds + restarts * SEGMENTS_PER_AGENT })
  expect(work.connections).toBeLessThanOrEqual(30 * AGENTS * restarts)
})

/** Makes the last agent miss the writes of the second, and returns both. */
async function missWrites(fleet: CountedFleet) {
  const { world } = fleet
  const holder = at(world.hosts, 1)
  const replica = at(world.hosts, 5)
  await createKeyspace(fleet)
  fleet.kill([replica])
  await fleet.waitFor(() => fleet.areViewsRight)
  await importRows(fleet)
  const peer = at(world.hosts, 2)
  const isBehind = () => ({
    inStatus: fleet.repairStatus?.behind.some(({ hostId }) => hostId === replica.hostId),
    forReads: at(world.hosts, 0).node?.isUpToDate(replica.hostId) === false,
  })
  // The two hosts of a zone hold one replica of each row.
  const hasAllRows = (): boolean =>
    fleet.getDisk(peer).measure() + fleet.getDisk(replica).measure() ===
    fleet.getDisk(at(world.hosts, 0)).measure() + fleet.getDisk(at(world.hosts, 3)).measure()
  expect(hasAllRows()).toBe(false)
  return { holder, replica, isBehind, hasAllRows }
}

test('a replica that gets its hints needs no more repair than after any restart', async () => {
  const fleet = await startFleet()
  const { replica, isBehind, hasAllRows } = await missWrites(fleet)
  const { requests, steadyRounds } = await fleet.count(() => fleet.start([replica]), 30_000)
  expect(requests).toBeLessThanOrEqual((steadyRounds + SEGMENTS_PER_AGENT) * PER_ROUND.requests)
  expect(hasAllRows()).toBe(true)
  expect(isBehind()).toEqual({ inStatus: false, forReads: false })
})

test('a replica whose hints are on a stopped agent is repaired at once, and is behind until that returns', async () => {
  const fleet = await startFleet()
  const { holder, replica, isBehind, hasAllRows } = await missWrites(fleet)
  fleet.kill([holder])
  await fleet.waitFor(() => fleet.areViewsRight)
  fleet.start([replica])
  await fleet.world.runAsync(15_000)
  expect(hasAllRows()).toBe(true)
  expect(isBehind()).toEqual({ inStatus: true, forReads: true })
  // No further round can end that state.
  expectSteadyPace(await fleet.count(() => undefined, 150_000))

  fleet.start([holder])
  // The killed agent may have lost hints, so repair must pass the time of its start.
  expect(await fleet.waitFor(() => !isBehind().forReads, 150_000)).toBe(true)
  await fleet.world.runAsync(10_000)
  expect(isBehind()).toEqual({ inStatus: false, forReads: false })
})
