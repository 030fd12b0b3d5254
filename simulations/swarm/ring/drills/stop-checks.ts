/**
 * Acts on the verdicts "safe to stop" and `mayFail`, and demands the safe stop's guarantee: no lock,
 * ring change, or quorum request for a writable row fails for lack of the stopped nodes. Only what
 * clients see decides: what worked before, what fails without the nodes, and what works once they are back.
 */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import { getRingVoters, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { locateRow } from '../checkers/data-loss.ts'
import { majority } from '../checkers/quorums.ts'
import type { RingCluster } from '../ring-cluster.ts'
import {
  GOSSIP_SPREAD_MS,
  getMayFail,
  requestSafeStops,
  seemsSafeToStop,
} from './agent-verdicts.ts'
import {
  describeRequest,
  findKeyPerRange,
  listRequests,
  type Probes,
  type RowRequest,
} from './probes.ts'
import { RESTART_TIMEOUT_MS } from './replica-faults.ts'

/** Stop safety promises nothing at TWO and ALL, which ask for more than a quorum. */
const LEVELS: readonly ConsistencyLevel[] = ['QUORUM', 'LOCAL_QUORUM', 'EACH_QUORUM']

/** The times between two requests to stop: none, about a round trip, and until the first is approved. */
const REQUEST_GAPS_MS: readonly Millis[] = [0, 0, 1, 20, 1000]

/** The manual says that a stop tests every link within each of its node's quorums up to this size. */
const MAX_TESTED_QUORUM = 10

interface ProbeOptions {
  /** The size of the values that are written before and after the stop. */
  readonly valueBytes?: number
  /** Faulty nodes, whose requests prove nothing. They coordinate no probe. */
  readonly avoided?: readonly VirtualHost[]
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
 * which nobody has reported yet, so the guarantee covers the stops that test this link.
 */
export async function checkStopsInHealthyRing(
  cluster: RingCluster,
  probes: Probes,
  random: Random,
): Promise<void> {
  const { isEphemeral, newest } = cluster.checks
  if (!isEphemeral && newest !== undefined) {
    const ends = random.sample(cluster.tokenOwners, 2)
    cluster.blockedDataLink = ends
    const others = listSafeToStop(cluster).filter(
      (host) => !ends.includes(host) && shareTestedQuorum(newest, [host, ...ends]),
    )
    await checkSafeStops(cluster, probes, random, others)
    cluster.blockedDataLink = []
    await cluster.advance(GOSSIP_SPREAD_MS)
  }
  await checkSafeStops(cluster, probes, random, listSafeToStop(cluster))
}

function shareTestedQuorum(record: RingRecord, hosts: readonly VirtualHost[]): boolean {
  const ring = getTokenRing(record)
  const replicaSets = record.keyspaces.flatMap(({ replication }) => {
    const placement = getPlacement(ring, replication)
    return Array.from({ length: ring.size }, (_, i) => placement.replicasAt(i).map(({ id }) => id))
  })
  const ringVoters = getRingVoters(record).map(({ hostId }) => hostId)
  return [...replicaSets, ringVoters, record.locks?.voters ?? []].some(
    (quorum) =>
      quorum.length <= MAX_TESTED_QUORUM && hosts.every(({ hostId }) => quorum.includes(hostId)),
  )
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
  const { checks } = cluster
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
  { candidates, verdict, perform, valueBytes = 0, avoided = [] }: Stop,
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
  const failedBefore = await probes.send(requests)
  const hadLocks = (await probes.acquireLock(client)) !== undefined
  const hadRingChanges = await probes.changeSetting(client)

  const hosts = await perform()
  if (hosts.length === 0) return
  for (const host of hosts) world.crash(host)
  await cluster.advance(GOSSIP_SPREAD_MS)

  const isExcused = (request: RowRequest): boolean =>
    dependsOnFault(record, request, avoided, hosts) &&
    checks.exemptions.allow('a request needs an impaired replica, with or without the stop')
  const failed = await probes.send(
    requests.filter((each) => !failedBefore.includes(each) && !isExcused(each)),
  )
  const losesLocks = hadLocks && (await probes.acquireLock(client)) === undefined
  const losesRingChanges = hadRingChanges && !(await probes.changeSetting(client))

  for (const host of hosts) {
    if (checks.isEphemeral) world.loseDisk(host)
    cluster.startHost(host)
  }
  const errorsBefore = new Set(failedBefore.map(describeRequest))
  const ofWritableRows = failed.filter(
    (request) => !errorsBefore.has(describeRequest({ ...request, kind: 'write' })),
  )
  const causedByStop = await selectCausedByStop(cluster, probes, ofWritableRows)

  const failures = causedByStop.slice(0, 1).map(describeRequest)
  if (losesLocks) failures.push('a lock')
  if (losesRingChanges) failures.push('a ring change')
  const names = hosts.map(({ name }) => name).join(' and ')
  for (const what of failures)
    checks.reportViolation('stop', client, `${what} fails without ${names}, although ${verdict}`)
}

/**
 * Returns the requests that work again now that the stopped nodes are back, or all of them if those
 * nodes do not return to service. A movement that advances can make a request fail with or without them.
 */
async function selectCausedByStop(
  cluster: RingCluster,
  probes: Probes,
  failed: readonly RowRequest[],
): Promise<RowRequest[]> {
  if (failed.length === 0) return []
  if (!(await cluster.waitFor(() => cluster.isServing, RESTART_TIMEOUT_MS))) return [...failed]
  await cluster.advance(GOSSIP_SPREAD_MS)
  const stillFailing = await probes.send(failed)
  const isExcused = (request: RowRequest): boolean =>
    stillFailing.includes(request) &&
    cluster.checks.exemptions.allow('a request still fails after the stopped nodes have returned')
  return failed.filter((request) => !isExcused(request))
}

/**
 * Whether a request needs a faulty node in a quorum of which no replica has stopped. It can then fail at
 * any time, so it cannot show what the stop causes. LOCAL_QUORUM tests its quorums in other datacenters.
 */
function dependsOnFault(
  record: RingRecord,
  { coordinator, key, level }: RowRequest,
  faulty: readonly VirtualHost[],
  stopped: readonly VirtualHost[],
): boolean {
  const replicas = locateRow(record, key)?.plan.reads.members ?? []
  const quorums =
    level === 'QUORUM'
      ? [replicas]
      : [...Map.groupBy(replicas, ({ dc }) => dc)]
          .filter(([dc]) => level === 'EACH_QUORUM' || dc === coordinator.dc)
          .map(([, members]) => members)
  return quorums.some((members) => {
    const count = (hosts: readonly VirtualHost[]): number =>
      hosts.filter(({ hostId }) => members.some(({ id }) => id === hostId)).length
    return count(stopped) === 0 && members.length - count(faulty) < majority(members.length)
  })
}
