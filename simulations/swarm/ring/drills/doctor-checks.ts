/** Acts on the doctor's verdicts: how many ranges are unavailable, and that nothing is wrong. */
import { at } from '../../../../src/base/assert.ts'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { getMovePlacements } from '../../../../src/cluster/plan/affected-ranges.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import {
  getNodeName,
  getRingVoters,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import type { Member } from '../../../../src/ring/member.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import { majority } from '../checkers/quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { LAYOUT_CODES } from '../simulated-parts/advice-follower.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { getFindings } from './agent-verdicts.ts'
import { describeRequest, findKeyPerRange, listRequests, type Probes } from './probes.ts'

/** These findings say nothing about what works, so they count as none. */
const HARMLESS_CODES = new Set([...LAYOUT_CODES, 'ring.uneven', 'data.uneven', 'clock.differs'])
/** A voter that is slower than the majority can miss a ballot, but not this many. */
const MAX_BALLOTS = 3

export async function checkDoctor(cluster: RingCluster, probes: Probes): Promise<void> {
  const { world, checks, members } = cluster
  const { newest } = checks
  const [coordinator] = probes.pickCoordinators()
  if (newest === undefined || coordinator === undefined) return
  checks.combinations.record('doctor')
  const reports = members.map((host) => ({ host, findings: getFindings(world, host) }))
  const keys = checks.isEphemeral ? [] : findKeyPerRange(newest, 'probe')

  if (keys.length > 0) {
    const failed = await probes.send(listRequests(coordinator, keys, 'QUORUM'))
    const failing = new Set(failed.map(({ key }) => key))
    if (failing.size > 0) checks.count('outages compared')
    // The count and the keys must be of the same ring.
    if (checks.newest === newest)
      for (const { host, findings } of reports) {
        const problem = compareOutage(newest, readOutage(findings), keys, failing)
        if (problem !== undefined) checks.reportViolation('ranges', host, problem)
      }
  }

  const content = reports.find(({ findings }) => findings.every(isHarmless))
  if (content === undefined) return
  checks.count('clean diagnoses')
  const failed = await probes.send(listRequests(coordinator, keys, 'ALL'))
  const problems = [
    ...failed.slice(0, 1).map((request) => `${describeRequest(request)} fails`),
    ...(await findSilentVoters(cluster, probes, newest, coordinator)),
  ]
  for (const problem of problems)
    checks.reportViolation('doctor', content.host, `finds nothing, but ${problem}`)
}

function isHarmless({ code }: Finding<string>): boolean {
  return HARMLESS_CODES.has(code)
}

interface ReportedOutage {
  /** The number of unavailable ranges. */
  readonly count: number
  /** The names of the nodes that the doctor gives as the cause. */
  readonly absent: readonly string[]
}

function readOutage(findings: readonly Finding<string>[]): ReportedOutage {
  const { evidence = {} } = findings.find(({ code }) => code === 'ranges.unavailable') ?? {}
  const fields = new Map<string, unknown>(Object.entries(evidence))
  return {
    count: Number(fields.get('unavailable') ?? 0),
    absent: ['down', 'rejectingWrites', 'storesDown']
      .flatMap((name) => fields.get(name) ?? [])
      .map(String),
  }
}

/**
 * Describes how a reported outage differs from the observed one. The doctor names no ranges, so they
 * are taken to be those that have no quorum without the nodes that it names. Requests must fail
 * exactly there, and the count must be theirs: in the current ring, or else in one that a movement leads to.
 *
 * @param keys one key in each range, except in tiny ones
 * @param failing those whose requests failed
 */
function compareOutage(
  record: RingRecord,
  { count, absent }: ReportedOutage,
  keys: readonly string[],
  failing: ReadonlySet<string>,
): string | undefined {
  const lacksQuorum = (replicas: readonly Member[]): boolean =>
    replicas.filter(({ id }) => !absent.includes(getNodeName(record, id))).length <
    majority(replicas.length)
  const keyspace = at(record.keyspaces, 0)
  const placements = [
    getPlacement(getTokenRing(record), keyspace.replication),
    ...record.moves.map((move) => getMovePlacements(record, move, keyspace)[1]),
  ]
  const outage = `an outage of [${absent.join(', ')}]`
  const misjudged = keys.find(
    (key) => placements.some((each) => lacksQuorum(each.replicasOfKey(key))) !== failing.has(key),
  )
  if (misjudged !== undefined) {
    const outcome = failing.has(misjudged) ? 'fail' : 'succeed'
    return `reports ${outage}, but requests for ${misjudged} ${outcome}`
  }
  const counts = placements.map(
    (each) =>
      Array.from({ length: each.ring.size }, (_, i) => each.replicasAt(i)).filter(lacksQuorum)
        .length,
  )
  const expected = counts.find((each) => each > 0) ?? 0
  return count === expected
    ? undefined
    : `reports ${count} unavailable ranges, but ${outage} costs ${expected}`
}

/** Changes a setting and takes a lock, and describes the voters on whose disks no vote appears. */
async function findSilentVoters(
  cluster: RingCluster,
  probes: Probes,
  record: RingRecord,
  client: VirtualHost,
): Promise<string[]> {
  const findHosts = (hostIds: readonly string[]): VirtualHost[] =>
    cluster.world.hosts.filter(({ hostId }) => hostIds.includes(hostId))
  let ringVoters = findHosts(getRingVoters(record).map(({ hostId }) => hostId))
  let lockVoters = findHosts(record.locks?.voters ?? [])
  for (let i = 0; i < MAX_BALLOTS && ringVoters.length + lockVoters.length > 0; i++) {
    const votes = new Map(ringVoters.map((host) => [host, host.disk.get(ringKeys.vote)]))
    await probes.changeSetting(client)
    const lock = await probes.acquireLock(client)
    ringVoters = ringVoters.filter((host) => host.disk.get(ringKeys.vote) === votes.get(host))
    if (lock !== undefined)
      lockVoters = lockVoters.filter(
        ({ disk }) => ![...disk.keys()].some((key) => key.endsWith(lock)),
      )
  }
  return [
    ...ringVoters.map(({ name }) => `${name} does not vote on ring changes`),
    ...lockVoters.map(({ name }) => `${name} does not vote on locks`),
  ]
}
