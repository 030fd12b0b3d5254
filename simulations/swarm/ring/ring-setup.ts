/** Brings the cluster of a ring-change run into the state in which clients and faults start. */
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { updateCommittee } from '../../../src/cluster/plan/committee.ts'
import { encodeRecord, type EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { getClusterId, type ConfigEntry } from '../../../src/cluster/record/record.ts'
import { toThresholdEntries } from '../../../src/cluster/record/size-thresholds.ts'
import type { VirtualHost } from '../../engine/host.ts'
import { KEYSPACE } from './keyspace.ts'
import { playPrelude } from './prelude.ts'
import type { RingCluster } from './ring-cluster.ts'
import { createKeyspaceChange, performAction, type RingPrelude } from './ring-scenario.ts'

const SETUP_TIMEOUT_MS: Millis = 20_000
const SETUP_POLL_MS: Millis = 50
/** The time allowed for a change of cluster settings. */
const CONFIGURE_MS: Millis = 8000

export async function setUpRing(cluster: RingCluster): Promise<void> {
  const { thresholds, policies, prelude = {} } = cluster.scenario
  await bootstrapRing(cluster, addHosts(cluster))
  if (thresholds !== undefined) {
    await awaitConvergence(cluster)
    await preloadSettings(cluster, toThresholdEntries(thresholds))
  }
  if (policies !== undefined) await configure(cluster, policies.settings)
  await runPrelude(cluster, prelude)
  if (cluster.checks.usesExternalStores) await awaitStores(cluster)
  if (prelude.rows !== undefined) await writeRows(cluster, prelude.rows)
}

/** Writes rows under keys that the clients' workload does not use. */
async function writeRows(cluster: RingCluster, count: number): Promise<void> {
  const { clients } = cluster
  await cluster.waitFor(() => cluster.isServing, SETUP_TIMEOUT_MS, SETUP_POLL_MS)
  const [coordinator] = cluster.members
  if (coordinator === undefined) return
  for (let i = 0; i < count; i++)
    clients.sendOnce(coordinator, 'write', { key: `once${i}`, level: 'ALL' }, () => undefined)
  await cluster.waitFor(() => clients.isIdle, SETUP_TIMEOUT_MS, SETUP_POLL_MS)
}

/** @returns the hosts that bootstrap the ring */
function addHosts({ world, scenario, initialMembers }: RingCluster): VirtualHost[] {
  const hosts = scenario.nodes.map((node) => world.add(node.name, node))
  for (const host of hosts) host.maxExtraWriteLatency = scenario.maxWriteLatency
  // An initial member with a wrong clock has it from its first start.
  for (const { at, action } of scenario.steps)
    if (at === 0 && action.kind === 'clock offset') performAction(world, action)
  const initialHosts = hosts.slice(0, scenario.initialSize)
  for (const { hostId } of initialHosts) initialMembers.add(hostId)
  return initialHosts
}

/** Starts the initial members, and creates the keyspace that the clients use. */
async function bootstrapRing(cluster: RingCluster, hosts: readonly VirtualHost[]): Promise<void> {
  const { world, scenario } = cluster
  for (const host of hosts) cluster.startHost(host)
  const allHaveRecord = (): boolean => hosts.every(({ node }) => node?.record !== undefined)
  await cluster.waitFor(allHaveRecord, SETUP_TIMEOUT_MS, SETUP_POLL_MS)
  const [first] = hosts
  if (first?.node?.record === undefined) {
    cluster.reportViolation('liveness', 'no agreement on a first record')
    return
  }

  const change = createKeyspaceChange(world, KEYSPACE, scenario.replicationFactor)
  world.sendCommand(first, { kind: 'intend', change })
  if (!(await cluster.waitFor(() => hosts.every(hasKeyspace), SETUP_TIMEOUT_MS, SETUP_POLL_MS)))
    cluster.checks.reportViolation('liveness', first, 'no agreement on a first keyspace')
}

async function configure(
  cluster: RingCluster,
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  const entries = Object.entries(settings)
  if (entries.length === 0) return
  for (const [name, value] of entries) requestSetting(cluster, name, value)
  await cluster.advance(CONFIGURE_MS)
}

function requestSetting({ world }: RingCluster, name: string, value: string): void {
  const [first] = world.live
  const change = { kind: 'configure', name, value } as const
  if (first !== undefined) world.sendCommand(first, { kind: 'intend', change })
}

async function runPrelude(cluster: RingCluster, prelude: RingPrelude): Promise<void> {
  const { world } = cluster
  const { settings, death } = prelude
  await playPrelude(world, prelude, () => awaitConvergence(cluster))
  if (settings !== undefined) await preloadSettings(cluster, createCustomSettings(settings))
  if (death === undefined) return
  requestSetting(cluster, 'autoReplace', 'true')
  await cluster.idle(CONFIGURE_MS)
  world.crash(world.host(death.node))
  await cluster.idle(death.ago)
}

/** Restarts all nodes with a successor record on their disks that also has these settings. */
async function preloadSettings(
  cluster: RingCluster,
  entries: readonly ConfigEntry[],
): Promise<void> {
  const { world, checks } = cluster
  const hosts = world.live
  const current = hosts[0]?.node?.record
  if (current === undefined) return
  const next = createSuccessorRecord(current, entries)
  for (const host of hosts) {
    world.crash(host)
    host.disk.set(ringKeys.record, next.bytes)
    // An external store restarts too, because its agent no longer has the earlier records.
    checks.getRowStore(host.hostId).runningStore = undefined
  }
  checks.preloadRecord(next)
  for (const host of hosts) cluster.startHost(host)
  await awaitConvergence(cluster)
}

async function awaitConvergence(cluster: RingCluster): Promise<void> {
  await cluster.waitFor(() => cluster.isConverged(), SETUP_TIMEOUT_MS, SETUP_POLL_MS)
}

/** A store serves only once its agent has accepted an epoch, and such a report can be seconds late. */
async function awaitStores(cluster: RingCluster): Promise<void> {
  const { checks } = cluster
  const isServing = ({ hostId }: VirtualHost): boolean =>
    checks.getRowStore(hostId).runningStore?.store.servingEpoch === checks.newest?.epoch
  await cluster.waitFor(() => cluster.members.every(isServing), SETUP_TIMEOUT_MS, SETUP_POLL_MS)
}

/** Returns a record with further settings, and with the committee that they call for. */
function createSuccessorRecord(
  { record, digest }: EncodedRecord,
  entries: readonly ConfigEntry[],
): EncodedRecord {
  const successor = {
    ...record,
    epoch: record.epoch + 1,
    parent: digest,
    clusterId: getClusterId(record, digest),
    config: [...record.config, ...entries].sort((a, b) => (a.name < b.name ? -1 : 1)),
  }
  const encoded = encodeRecord(updateCommittee(successor, { seed: digest }))
  return assertDefined(encoded, 'a record within the size limit')
}

function createCustomSettings(count: number): ConfigEntry[] {
  return Array.from({ length: count }, (_, i) => ({
    name: `app.${String(i).padStart(5, '0')}`,
    value: '1',
  }))
}

function hasKeyspace({ node }: VirtualHost): boolean {
  return (node?.record?.record.keyspaces.length ?? 0) > 0
}
