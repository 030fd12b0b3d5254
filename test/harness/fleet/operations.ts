/** The steps of `bench/operations.py`, an operator's routine, for a simulated fleet. */
import { KEYSPACE } from '../../../simulations/swarm/ring/keyspace.ts'
import type { RowCoordinator } from '../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import { StoreClient } from '../../../simulations/swarm/ring/simulated-parts/store-client.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { MIN_HLC_TIME } from '../../../src/features/kv/core/hybrid-clock.ts'
import type { KeyValue } from '../../../src/features/kv/core/requests/key-value.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { FleetAgent } from './fleet-agent.ts'
import type { FleetResult, SimulatedFleet } from './simulated-fleet.ts'

/** Enough to make every agent a replica of several rows. */
const ROWS = Array.from({ length: 1000 }, (_, i) => ({
  keyspace: KEYSPACE,
  key: encodeUtf8(`k${i}`),
  level: 'QUORUM' as const,
}))
const VALUE = new Uint8Array(200)
const REQUEST_TIMEOUT_MS: Millis = 30_000
const IDLE_MS: Millis = 15_000

export function startAll(fleet: SimulatedFleet): Promise<FleetResult> {
  const measure = fleet.startMeasuring()
  fleet.start(fleet.world.hosts)
  return measure(() => isSettled(fleet))
}

export function createKeyspace(fleet: SimulatedFleet): Promise<FleetResult> {
  const replication = networkTopologyStrategy({ dc1: 3 })
  return changeRing(fleet, { kind: 'create', name: KEYSPACE, replication })
}

export function changeSetting(fleet: SimulatedFleet): Promise<FleetResult> {
  return changeRing(fleet, { kind: 'configure', name: 'app.color', value: 'blue' })
}

export function importRows(fleet: SimulatedFleet): Promise<FleetResult> {
  const measure = fleet.startMeasuring()
  const puts = ROWS.map((row) => ({ ...row, value: VALUE, seen: MIN_HLC_TIME }))
  let isWritten = false
  coordinate(fleet, async (keyValue) => {
    const results = await keyValue.putAll(puts, REQUEST_TIMEOUT_MS)
    isWritten = results.every((each) => each.kind === 'ended' && each.outcome.kind === 'written')
  })
  return measure(() => isWritten)
}

/**
 * Returns the number of imported rows that a read does not return.
 *
 * @param mayBeSlow repeats each read that times out, until the fleet's time limit
 */
export async function countMissingRows(
  fleet: SimulatedFleet,
  { mayBeSlow = false } = {},
): Promise<number> {
  let missing: number | undefined
  coordinate(fleet, async (keyValue) => {
    const isFound = async (row: (typeof ROWS)[number]): Promise<boolean> => {
      const result = await keyValue.getMerged(row, REQUEST_TIMEOUT_MS)
      if (result.kind !== 'ended') return false
      const { outcome } = result
      if (mayBeSlow && outcome.kind === 'failed' && outcome.trouble === 'timeout')
        return isFound(row)
      return outcome.kind === 'row' && outcome.value !== null
    }
    missing = (await Promise.all(ROWS.map(isFound))).filter((found) => !found).length
  })
  await fleet.waitFor(() => missing !== undefined)
  return missing ?? ROWS.length
}

export function idle(fleet: SimulatedFleet): Promise<FleetResult> {
  return fleet.startMeasuring()(() => true, IDLE_MS)
}

/** Stops an agent once that is safe, and starts it again. */
export async function restart(fleet: SimulatedFleet, host: VirtualHost): Promise<FleetResult> {
  const { world } = fleet
  const measure = fleet.startMeasuring()
  const requestStop = (): void =>
    void getAgent(host)
      .requestSafeStop()
      .then((isApproved) => isApproved || world.after(1000, requestStop))
  requestStop()
  const hasStopped = await fleet.waitFor(() => !host.hasProcess)
  fleet.start([host])
  return measure(() => hasStopped && isSettled(fleet))
}

export function join(fleet: SimulatedFleet, hosts: readonly VirtualHost[]): Promise<FleetResult> {
  const measure = fleet.startMeasuring()
  fleet.start(hosts)
  return measure(() => isSettled(fleet))
}

export function decommission(
  fleet: SimulatedFleet,
  hosts: readonly VirtualHost[],
): Promise<FleetResult> {
  const { world } = fleet
  const measure = fleet.startMeasuring()
  for (const { hostId } of hosts) request(fleet, { kind: 'leave', hostId, force: false })
  const previous = world.onEvent
  // A bare node does not leave gossip by itself once it is out of the ring.
  world.onEvent = (entry) => {
    previous(entry)
    if (entry.event.kind === 'ring.decommissioned' && world.host(entry.by).agent === undefined)
      world.after(0, () => world.sendCommand(world.host(entry.by), { kind: 'leave' }))
  }
  return measure(() => hosts.every((host) => !host.hasProcess) && isSettled(fleet))
}

export function cutPower(fleet: SimulatedFleet): Promise<FleetResult> {
  const measure = fleet.startMeasuring()
  const { live } = fleet.world
  fleet.kill(live)
  fleet.start(live)
  return measure(() => isSettled(fleet))
}

function changeRing(fleet: SimulatedFleet, change: RingChange): Promise<FleetResult> {
  const measure = fleet.startMeasuring()
  const getEpoch = (): number => getOperatorHost(fleet).node?.record?.record.epoch ?? 0
  const before = getEpoch()
  request(fleet, change)
  return measure(() => getEpoch() > before && isSettled(fleet))
}

/** Whether the running agents are the members of one ring without movements, and all are current. */
function isSettled(fleet: SimulatedFleet): boolean {
  const hosts = fleet.world.hosts.filter(({ hasProcess }) => hasProcess)
  const current = getOperatorHost(fleet).node?.record
  if (current?.record.members.length !== hosts.length || current.record.moves.length > 0)
    return false
  const isReady = ({ node, hostId }: VirtualHost): boolean =>
    node?.record?.digest === current.digest && node.isUpToDate(hostId)
  return hosts.every(isReady) && fleet.areViewsRight
}

function request(fleet: SimulatedFleet, change: RingChange): void {
  fleet.world.sendCommand(getOperatorHost(fleet), { kind: 'intend', change })
}

function coordinate(fleet: SimulatedFleet, run: (keyValue: KeyValue) => Promise<void>): void {
  const host = getOperatorHost(fleet)
  const begin = (coordinator: RowCoordinator): void => {
    if (coordinator instanceof StoreClient) throw new Error('a fleet has no external stores')
    void run(coordinator)
  }
  getAgent(host).coordinate(begin)
}

/** The host on which the operator runs all commands. */
function getOperatorHost({ world }: SimulatedFleet): VirtualHost {
  return at(world.hosts, 1)
}

function getAgent({ agent, name }: VirtualHost): FleetAgent {
  if (agent instanceof FleetAgent) return agent
  throw new Error(`${name} is not running.`)
}
