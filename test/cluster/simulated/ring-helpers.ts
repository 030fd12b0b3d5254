/**
 * Helpers for ring tests in the simulated cluster: bootstrap, submit changes, inspect records and
 * wait for agreement.
 */
import { assertDefined } from '../../../src/base/assert.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import type { RingView } from '../../../src/reports/ring-view.ts'
import type { RecordMember, RingRecord } from '../../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World, type WorldOptions } from '../../../simulations/engine/world.ts'
import type { PlanReason } from '../../../src/cluster/record/reason.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'

export interface BootstrappedCluster {
  readonly world: World
  readonly hosts: readonly VirtualHost[]
}

/** Starts `count` nodes and runs until they have bootstrapped a ring. */
export function bootstrapCluster(
  count: number,
  options: Omit<WorldOptions, 'expect'>,
): BootstrappedCluster {
  const world = new World({ ...options, expect: count })
  const hosts = world.boot(count)
  const elapsedMs = world.until(() => hosts.every((host) => getRingEpoch(host) === 1), 20_000)
  if (elapsedMs === undefined)
    throw new Error(`seed ${options.seed}: ${count} nodes did not bootstrap a ring`)
  return { world, hosts }
}

export function getRingView(host: VirtualHost): RingView {
  return assertDefined(host.node, `running node of ${host.name}`).ringView()
}

export function getRingRecord(host: VirtualHost): RingRecord {
  return assertDefined(host.node?.record?.record, `record of ${host.name}`)
}

/** Returns 0 if the host has no ring record. */
export function getRingEpoch(host: VirtualHost): number {
  return host.node?.record?.record.epoch ?? 0
}

/** Returns the sorted member names, each followed by its state unless that is `normal`. */
export function listRingMembers(record: RingRecord): string[] {
  const formatMember = ({ name, state }: RecordMember): string =>
    state === 'normal' ? name : `${name} ${state}`
  return record.members.map(formatMember).sort()
}

/** Returns whether the hosts have the same record, with no movement in progress. */
export function isRingStable(hosts: readonly VirtualHost[]): boolean {
  const digests = new Set(hosts.map((host) => host.node?.record?.digest ?? ''))
  return digests.size === 1 && hosts[0]?.node?.record?.record.moves.length === 0
}

/**
 * Runs until the hosts agree on a record that has no movements and satisfies the predicate. Throws
 * on timeout.
 * @returns the elapsed milliseconds
 */
export function waitForRingRecord(
  world: World,
  hosts: readonly VirtualHost[],
  predicate: (record: RingRecord) => boolean,
  timeoutMs = 20_000,
): number {
  const first = assertDefined(hosts[0], 'at least one host')
  const elapsedMs = world.until(
    () => isRingStable(hosts) && predicate(getRingRecord(first)),
    timeoutMs,
  )
  if (elapsedMs === undefined) {
    const summary = hosts
      .map((host) => `${host.name} ${getRingEpoch(host)} ${describeBlockers(host)}`)
      .join('; ')
    throw new Error(`no matching record after ${timeoutMs} ms: ${summary}`)
  }
  return elapsedMs
}

function describeBlockers(host: VirtualHost): string {
  const blockedChanges = host.node?.ringView().blockedChanges ?? []
  return blockedChanges.map(({ why }) => why).join(', ')
}

export function submitChange(world: World, host: VirtualHost, change: RingChange): void {
  world.sendCommand(host, { kind: 'intend', change })
}

/** Creates the keyspace `shop`, replicated in dc1, so that joins and leaves move data. */
export function createShopKeyspace(
  world: World,
  hosts: readonly VirtualHost[],
  replicas = 3,
): void {
  const [first] = hosts
  if (first === undefined) return
  submitChange(world, first, {
    kind: 'create',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: replicas }),
  })
  waitForRingRecord(world, hosts, ({ keyspaces }) => keyspaces.length === 1)
}

/** Adds and starts a host that uses existing hosts as seeds. */
export function startJoiningHost(world: World, name: string): VirtualHost {
  const host = world.add(name)
  world.start(host, world.seedsOf(host))
  return host
}

/** Blocks all traffic between the given hosts and the others. */
export function partitionHosts(world: World, side: readonly VirtualHost[]): void {
  const inside = new Set(side)
  world.network.passes = (from, to) => inside.has(from) === inside.has(to)
}

export function healPartition(world: World): void {
  world.network.passes = () => true
}

/** Returns the reasons of all records after the first, in epoch order. */
export function listRecordedReasons(world: World): PlanReason[] {
  const byEpoch = new Map(
    findEvents(world, 'ring.changed').map(({ event }) => [event.epoch, event.reasons]),
  )
  return [...byEpoch]
    .sort(([a], [b]) => a - b)
    .flatMap(([epoch, reasons]) => (epoch > 1 ? reasons : []))
}
