/** Acts on the doctor's verdicts: how many ranges are unavailable, and that nothing is wrong. */
import { ringKeys } from '../../../src/cluster/durable-ring.js'
import { getTokenRing } from '../../../src/cluster/plan/layout.js'
import { getRingVoters, type RingRecord } from '../../../src/cluster/record/record.js'
import type { Finding } from '../../../src/cluster/reports/finding.js'
import type { VirtualHost } from '../../host.js'
import { TOO_FEW_NODES_CODES } from '../advice-follower.js'
import type { RingCluster } from '../ring-cluster.js'
import { getFindings } from './agent-verdicts.js'
import { describeRequest, findKeyPerRange, listRequests, type Probes } from './probes.js'

/** These findings say nothing about what works, so they count as none. */
const HARMLESS_CODES = new Set([...TOO_FEW_NODES_CODES, 'ring.uneven', 'clock.differs'])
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
    const failing = new Set(failed.map(({ key }) => key)).size
    const unprobed = getTokenRing(newest).size - keys.length
    if (failing > 0) checks.count('outages compared')
    for (const { host, findings } of reports) {
      const reported = countUnavailableRanges(findings)
      if (reported === failing) continue
      const isWithinError = reported > failing && reported <= failing + unprobed
      if (isWithinError && checks.exemptions.allow('a range is too small to find a key in'))
        continue
      const what = `reports ${reported} unavailable ranges, but requests fail in ${failing}`
      checks.reportViolation('ranges', host, what)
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

function countUnavailableRanges(findings: readonly Finding<string>[]): number {
  const { evidence = {} } = findings.find(({ code }) => code === 'ranges.unavailable') ?? {}
  return 'unavailable' in evidence ? Number(evidence.unavailable) : 0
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
