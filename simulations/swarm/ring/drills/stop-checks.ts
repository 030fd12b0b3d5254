/** Acts on the verdicts "safe to stop" and `mayFail`: what worked before must still work. */
import type { ConsistencyLevel } from '../../../../src/base/consistency-level.js'
import type { Millis } from '../../../../src/base/machine.js'
import type { Random } from '../../../../src/base/random.js'
import type { VirtualHost } from '../../../engine/host.js'
import type { RingCluster } from '../ring-cluster.js'
import {
  GOSSIP_SPREAD_MS,
  getMayFail,
  requestSafeStops,
  seemsSafeToStop,
} from './agent-verdicts.js'
import { findBrokenQuorumExemption, findUntestedLinkExemption } from './drill-exemptions.js'
import {
  describeRequest,
  findKeyPerRange,
  listRequests,
  type Probes,
  type RowRequest,
} from './probes.js'
import { RESTART_TIMEOUT_MS } from './replica-faults.js'

/** Stop safety promises nothing at TWO and ALL, which ask for more than a quorum. */
const LEVELS: readonly ConsistencyLevel[] = ['QUORUM', 'LOCAL_QUORUM', 'EACH_QUORUM']

/** The times between two requests to stop: none, about a round trip, and until the first is approved. */
const REQUEST_GAPS_MS: readonly Millis[] = [0, 0, 1, 20, 1000]

interface ProbeOptions {
  /** The size of the values that are written before and after the stop. */
  readonly valueBytes?: number
  /** Nodes whose requests succeed only by chance. They coordinate no probe. */
  readonly avoided?: readonly VirtualHost[]
  /** The ends of a link that was blocked too recently to have been reported. */
  readonly unreportedLink?: readonly VirtualHost[]
}

interface Stop extends ProbeOptions {
  /** The nodes that may stop. They coordinate no probe. */
  readonly candidates: readonly VirtualHost[]
  readonly verdict: string
  /** Stops nodes, and returns them. */
  readonly perform: () => Promise<readonly VirtualHost[]>
}

/**
 * Requests the safe stop of two nodes at once, or crashes as many as the most confident agent says
 * may fail. Then starts them again.
 *
 * @param impaired a node whose stop is the least likely to cost anything, so it is tried less often
 */
export async function checkStopSafety(
  cluster: RingCluster,
  probes: Probes,
  random: Random,
  impaired?: VirtualHost,
): Promise<void> {
  const { world, checks, members } = cluster
  checks.combinations.record('stop')
  const triesImpaired = random.int(3) === 0
  const candidates = members.filter((host) => triesImpaired || host !== impaired)
  const mayFail = Math.max(...members.map((host) => getMayFail(world, host)))
  const safe = candidates.filter((host) => seemsSafeToStop(world, host))
  if (mayFail > 0 && (safe.length === 0 || random.int(2) === 0)) {
    checks.count('tolerated failures')
    const hosts = random.sample(candidates, mayFail)
    const perform = () => Promise.resolve(hosts)
    await checkStop(cluster, probes, { candidates: hosts, verdict: `${mayFail} may fail`, perform })
  } else await checkSafeStops(cluster, probes, random, safe)
}

/**
 * Requests safe stops in a ring without faulty replicas. Two replicas first cannot exchange data,
 * which gossip does not notice.
 */
export async function checkStopsInHealthyRing(
  cluster: RingCluster,
  probes: Probes,
  random: Random,
): Promise<void> {
  if (!cluster.checks.isEphemeral) {
    const ends = random.sample(cluster.tokenOwners, 2)
    cluster.blockedDataLink = ends
    const others = listSafeToStop(cluster).filter((host) => !ends.includes(host))
    await checkSafeStops(cluster, probes, random, others, { unreportedLink: ends })
    cluster.blockedDataLink = []
    await cluster.advance(GOSSIP_SPREAD_MS)
  }
  await checkSafeStops(cluster, probes, random, listSafeToStop(cluster))
}

export function listSafeToStop({ world, members }: RingCluster): VirtualHost[] {
  return members.filter((host) => seemsSafeToStop(world, host))
}

/** Requests the stop of up to two of these nodes, and acts on every approval. */
export async function checkSafeStops(
  cluster: RingCluster,
  probes: Probes,
  random: Random,
  hosts: readonly VirtualHost[],
  options: ProbeOptions = {},
): Promise<void> {
  const { world, checks } = cluster
  // The stop of a replica is the better test.
  const owners = hosts.filter(({ isTieBreaker }) => !isTieBreaker)
  const preferred = owners.length > 0 ? owners : hosts
  const candidates = random.sample(preferred, Math.min(2, preferred.length))
  if (candidates.length === 0) return
  const perform = async (): Promise<VirtualHost[]> => {
    const approved = await requestSafeStops(cluster, candidates, random.pick(REQUEST_GAPS_MS))
    const refused = candidates.length - approved.length
    checks.count('safe stops', approved.length)
    if (cluster.blockedDataLink.length > 0)
      checks.count('stops refused for a blocked link', refused)
    else if (approved.length > 0) checks.count('stops refused beside another', refused)
    for (const host of approved) world.sendCommand(host, { kind: 'drain' })
    await cluster.advance(1000)
    return approved
  }
  await checkStop(cluster, probes, {
    ...options,
    candidates,
    verdict: 'the stop was approved',
    perform,
  })
}

async function checkStop(
  cluster: RingCluster,
  probes: Probes,
  { candidates, verdict, perform, valueBytes = 0, avoided = [], unreportedLink = [] }: Stop,
): Promise<void> {
  const { world, checks } = cluster
  const coordinators = [
    ...probes.pickCoordinators([...candidates, ...avoided]),
    ...cluster.blockedDataLink,
  ]
  const [client] = coordinators
  const record = checks.newest
  if (client === undefined || record === undefined) return
  const keys = checks.isEphemeral ? [] : findKeyPerRange(record, 'probe')
  // With one datacenter, the three levels are the same.
  const levels = coordinators.some(({ dc }) => dc !== client.dc) ? LEVELS : LEVELS.slice(0, 1)
  const requests = coordinators
    .flatMap((host) => levels.flatMap((level) => listRequests(host, keys, level)))
    .map((request): RowRequest => ({ ...request, valueBytes }))
  const stagesBefore = formatMoveStages(cluster)
  const failedBefore = await probes.send(requests)
  const hadLocks = (await probes.acquireLock(client)) !== undefined
  const hadRingChanges = await probes.changeSetting(client)

  const hosts = await perform()
  if (hosts.length === 0) return
  const hung = cluster.tokenOwners
    .map(({ hostId }) => hostId)
    .filter((hostId) => checks.getRowStore(hostId).hangsUntil > world.now)
  for (const host of hosts) world.crash(host)
  await cluster.advance(GOSSIP_SPREAD_MS)

  let failed = await probes.send(requests.filter((request) => !failedBefore.includes(request)))
  const stopped = hosts.map(({ hostId }) => hostId)
  const blockedLink = unreportedLink.map(({ hostId }) => hostId)
  const impaired = [...hung, ...avoided.map(({ hostId }) => hostId)]
  const failuresBefore = new Set(failedBefore.map(describeRequest))
  failed = failed.filter((request) => {
    const failure = { key: request.key, coordinator: request.coordinator.hostId, stopped }
    const wasUnwritable = failuresBefore.has(describeRequest({ ...request, kind: 'write' }))
    const exemption =
      findUntestedLinkExemption(record, { ...failure, blockedLink }) ??
      findBrokenQuorumExemption(record, {
        ...failure,
        level: request.level,
        impaired,
        wasUnwritable,
      })
    return exemption === undefined || !checks.exemptions.allow(exemption)
  })
  const losesLocks = hadLocks && (await probes.acquireLock(client)) === undefined
  const losesRingChanges = hadRingChanges && !(await probes.changeSetting(client))

  for (const host of hosts) {
    if (checks.isEphemeral) world.loseDisk(host)
    cluster.startHost(host)
  }
  if (failed.length > 0 && formatMoveStages(cluster) !== stagesBefore)
    failed = await selectCausedByStop(cluster, probes, failed)

  const failures = failed.slice(0, 1).map(describeRequest)
  if (losesLocks) failures.push('a lock')
  if (losesRingChanges) failures.push('a ring change')
  const names = hosts.map(({ name }) => name).join(' and ')
  for (const what of failures)
    checks.reportViolation('stop', client, `${what} fails without ${names}, although ${verdict}`)
}

/**
 * Returns the requests that work again now that the stopped nodes are back. A movement that
 * advances changes the replicas, and can make a request fail with or without those nodes.
 */
async function selectCausedByStop(
  cluster: RingCluster,
  probes: Probes,
  failed: readonly RowRequest[],
): Promise<RowRequest[]> {
  if (!(await cluster.waitFor(() => cluster.isServing, RESTART_TIMEOUT_MS))) return [...failed]
  await cluster.advance(GOSSIP_SPREAD_MS)
  const stillFailing = await probes.send(failed)
  if (stillFailing.length > 0)
    cluster.checks.exemptions.allow('a movement, and not the stop, makes a request fail')
  return failed.filter((request) => !stillFailing.includes(request))
}

function formatMoveStages({ checks }: RingCluster): string {
  return checks.newest?.moves.map(({ id, stage }) => `${id} ${stage}`).join() ?? ''
}
