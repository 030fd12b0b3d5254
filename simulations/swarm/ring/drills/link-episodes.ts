/** Faults of links that gossip does not notice. Each episode acts on the stops that are approved. */
import type { Millis } from '../../../../src/base/machine.ts'
import { findMetadataValue, FINDINGS_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { GOSSIP_SPREAD_MS, listReportedLinks } from './agent-verdicts.ts'
import { findKeyPerRange, type EpisodeSite, type RowRequest } from './probes.ts'
import { checkSafeStops, listSafeToStop } from './stop-checks.ts'

/** That of WireGuard. */
const PACKET_LIMIT_BYTES = 1420
/** Allows for the headers of IP, TCP and gossip. */
const PACKET_OVERHEAD_BYTES = 120
const LARGE_VALUE_BYTES = 4000
/** A link that requests need must be reported within this time. */
const REPORT_TIMEOUT_MS: Millis = 30_000
/** A write that starts this long after a firewall forgot all connections must succeed. */
const RECONNECT_TIMEOUT_MS: Millis = 4000

/**
 * Large packets to or from one replica vanish. Stops are requested before any request has met the
 * fault, or once it must have been reported.
 */
export async function checkPacketLimit(site: EpisodeSite): Promise<void> {
  const { cluster, probes, random } = site
  const subject = random.pick(cluster.tokenOwners)
  const way = random.pick(['in', 'out', 'both'] as const)
  const stopsFirst = random.int(2) === 0
  const checkStops = () =>
    checkSafeStops(cluster, probes, random, listSafeToStop(cluster), {
      valueBytes: LARGE_VALUE_BYTES,
      avoided: [subject],
    })
  const nodes = [subject.name]
  const end = cluster.paths.add({ kind: 'packet limit', nodes, way, bytes: PACKET_LIMIT_BYTES })
  if (stopsFirst) await checkStops()
  await checkReported(
    site,
    cluster.tokenOwners,
    (ends) => ends.includes(subject),
    way === 'out' ? subject : undefined,
  )
  if (!stopsFirst) await checkStops()
  end()
  await checkReportsEnd(cluster)
}

/** Two replicas cannot exchange data for so long that every stop must allow for it. */
export async function checkLastingBlock(site: EpisodeSite): Promise<void> {
  const { cluster, probes, random } = site
  const ends = random.sample(cluster.tokenOwners, 2)
  cluster.blockedDataLink = ends
  await checkReported(site, ends, (reported) => reported.every((host) => ends.includes(host)))
  const others = listSafeToStop(cluster).filter((host) => !ends.includes(host))
  await checkSafeStops(cluster, probes, random, others)
  cluster.blockedDataLink = []
  await checkReportsEnd(cluster)
}

/** A firewall forgets all connections. New ones work, so no link is blocked. */
export async function checkDeadConnections(site: EpisodeSite): Promise<void> {
  const { cluster, probes, random } = site
  const { world, checks } = cluster
  const writes = listWrites(cluster, cluster.tokenOwners)
  await probes.send(writes)
  const end = cluster.paths.add({
    kind: 'dead connections',
    nodes: world.hosts.map(({ name }) => name),
  })
  const deadline = world.now + RECONNECT_TIMEOUT_MS
  checks.count('writes on dead connections', (await probes.send(writes)).length)
  await cluster.advance(deadline - world.now)
  const [failed] = await probes.send(writes)
  if (failed !== undefined)
    checks.reportViolation('connections', failed.coordinator, 'keeps using a dead connection')
  await checkSafeStops(cluster, probes, random, listSafeToStop(cluster))
  checkReportsAreTrue(cluster, () => false)
  end()
}

type IsFaulty = (ends: readonly VirtualHost[]) => boolean

/**
 * Writes large rows, and waits for the report. Only faulty links may be reported.
 * @param soleWitness the only node whose writes meet the fault, which also limits its gossip
 */
async function checkReported(
  { cluster, probes }: EpisodeSite,
  coordinators: readonly VirtualHost[],
  isFaulty: IsFaulty,
  soleWitness?: VirtualHost,
): Promise<void> {
  const { world, checks } = cluster
  const deadline = world.now + REPORT_TIMEOUT_MS
  const writes = listWrites(cluster, coordinators)
  await probes.send(writes.map((write) => ({ ...write, valueBytes: LARGE_VALUE_BYTES })))
  await cluster.advance(deadline - world.now)
  if (listReportedLinks(cluster).some(isFaulty)) checks.count('blocked links reported')
  else if (soleWitness === undefined || !excusesUnsentReport(cluster, soleWitness))
    cluster.reportViolation('doctor', 'finds no blocked link, although writes have met one')
  checkReportsAreTrue(cluster, isFaulty)
}

/** Whether a node reports its blocked link, but in an entry that exceeds its packet limit. */
function excusesUnsentReport(cluster: RingCluster, host: VirtualHost): boolean {
  const { facts = [] } = host.node?.view(cluster.world.now).members.find(({ self }) => self) ?? {}
  const bytes = findMetadataValue(facts, FINDINGS_METADATA_KEY)?.length ?? 0
  return (
    bytes > PACKET_LIMIT_BYTES - PACKET_OVERHEAD_BYTES &&
    listReportedLinks(cluster, host).some(([from]) => from === host) &&
    cluster.checks.exemptions.allow(
      'a large report does not cross the packet limit that it reports',
    )
  )
}

async function checkReportsEnd(cluster: RingCluster): Promise<void> {
  await cluster.advance(GOSSIP_SPREAD_MS)
  checkReportsAreTrue(cluster, () => false)
}

/** Checks that the doctor reports no link that works. */
export function checkReportsAreTrue(cluster: RingCluster, isFaulty: IsFaulty): void {
  const ends = listReportedLinks(cluster).find((each) => !isFaulty(each))
  if (ends === undefined) return
  const link = ends.map(({ name }) => name).join(' to ')
  cluster.reportViolation('doctor', `reports the link from ${link} as blocked, but it works`)
}

function listWrites({ checks }: RingCluster, coordinators: readonly VirtualHost[]): RowRequest[] {
  const keys = checks.newest === undefined ? [] : findKeyPerRange(checks.newest, 'probe')
  return coordinators.flatMap((coordinator) =>
    keys.map((key) => ({ coordinator, kind: 'write', key, level: 'QUORUM' }) as const),
  )
}
