/** Situations in which acknowledged writes, or all knowledge of who lacks them, are out of reach. */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { performAction } from '../ring-scenario.ts'
import { GOSSIP_SPREAD_MS } from './agent-verdicts.ts'
import type { DrillEpisode } from './drill-plan.ts'
import { checkDeadConnections, checkLastingBlock, checkPacketLimit } from './link-episodes.ts'
import { findKeyPerRange, type EpisodeSite } from './probes.ts'
import { RECORD_MISSES_MS, RESTART_TIMEOUT_MS } from './replica-faults.ts'
import { checkRepairStatus, checkSnapshotAt } from './row-checks.ts'

/** Each starts in a healthy ring, and restarts the nodes that it has stopped. */
export const EPISODES: Readonly<Record<DrillEpisode, (site: EpisodeSite) => Promise<void>>> = {
  'coordinator leaves': checkStatusWithoutCoordinator,
  'datacenter outage': checkSnapshotWithoutDatacenter,
  'packet limit': checkPacketLimit,
  'dead connections': checkDeadConnections,
  'blocked link': checkLastingBlock,
}

/**
 * A replica misses writes, and their coordinator leaves the ring with its hints. Only a node without
 * ranges can leave while a replica is down.
 */
async function checkStatusWithoutCoordinator(site: EpisodeSite): Promise<void> {
  const { cluster, random } = site
  const { world, checks } = cluster
  const coordinator = cluster.members.find(({ isTieBreaker }) => isTieBreaker)
  if (coordinator === undefined) return
  const replica = random.pick(cluster.tokenOwners)
  world.crash(replica)
  await writeToEachRange(site, coordinator, 'QUORUM')
  const request = { kind: 'decommission', node: coordinator.name, force: true } as const
  performAction(world, { kind: 'request', by: coordinator.name, request })
  await cluster.advance(GOSSIP_SPREAD_MS)
  if (!cluster.members.includes(coordinator)) checks.count('hints left with their coordinator')
  checkRepairStatus(cluster)
  cluster.startHost(replica)
}

/** The datacenters take turns: dc2 acknowledges writes alone, and dc1 then takes a snapshot. */
async function checkSnapshotWithoutDatacenter(site: EpisodeSite): Promise<void> {
  const { cluster, random } = site
  const { world } = cluster
  const listOwners = (name: string) => cluster.tokenOwners.filter(({ dc }) => dc === name)
  const dc1 = listOwners('dc1')
  const dc2 = listOwners('dc2')
  for (const host of dc1) world.crash(host)
  await writeToEachRange(site, random.pick(dc2), 'LOCAL_QUORUM')
  for (const host of dc2) world.crash(host)
  for (const host of dc1) cluster.startHost(host)
  await cluster.waitFor(() => cluster.isServing, RESTART_TIMEOUT_MS)
  await cluster.advance(GOSSIP_SPREAD_MS)
  await checkSnapshotAt(cluster, random.pick(dc1))
  for (const host of dc2) cluster.startHost(host)
}

async function writeToEachRange(
  { cluster, probes }: EpisodeSite,
  coordinator: VirtualHost,
  level: ConsistencyLevel,
): Promise<void> {
  const { newest } = cluster.checks
  const keys = newest === undefined ? [] : findKeyPerRange(newest, 'episode')
  await probes.send(keys.map((key) => ({ coordinator, kind: 'write', key, level })))
  await cluster.advance(RECORD_MISSES_MS)
}
