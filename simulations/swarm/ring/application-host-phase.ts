/**
 * The last phase of some runs: application hosts join the sound ring, which then restarts, recovers
 * or is rebuilt. The hosts must hold up nothing but a rebuild, and the doctor must name them then.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { findRingMember, getClusterId } from '../../../src/cluster/record/record.ts'
import { injectFault } from '../../engine/fault.ts'
import type { VirtualHost } from '../../engine/host.ts'
import { checkDatacenterRemoval } from './checkers/final-removal-check.ts'
import { computeWaitBounds } from './checkers/wait-bounds.ts'
import { canRunRemovalEpisode } from './datacenter-removal/removal-episode.ts'
import type { RingCluster } from './ring-cluster.ts'
import type { ApplicationHostPlan } from './ring-scenario.ts'
import { listHostFindings } from './simulated-parts/virtual-agent.ts'

const POLL_INTERVAL_MS: Millis = 1000
/** A node retries the members that are down only now and then. */
const RETRY_MS: Millis = 45_000
/** Several times as long as a bootstrap takes. */
const REFUSAL_MS: Millis = 10_000

export async function runApplicationHostPhase(
  cluster: RingCluster,
  plan: ApplicationHostPlan,
): Promise<void> {
  if (cluster.checks.violations.length > 0 || !cluster.isSound()) return
  await new ApplicationHostPhase(cluster, plan.count).run(plan.episodes)
}

class ApplicationHostPhase {
  private readonly cluster: RingCluster
  private readonly random: Random
  private readonly hosts: readonly VirtualHost[]
  private readonly bound: Millis

  constructor(cluster: RingCluster, count: number) {
    const { world, members, scenario } = cluster
    this.cluster = cluster
    this.random = Random.from(cluster.seed).fork('application hosts')
    this.hosts = Array.from({ length: count }, (_, index) =>
      world.add(`web${index + 1}`, { dc: this.random.pick(members).dc, standby: true }),
    )
    for (const host of this.hosts) cluster.applicationHosts.add(host)
    const { detection, settling } = computeWaitBounds(members.length + count, scenario.tokens)
    this.bound = detection + settling + RETRY_MS
  }

  async run(episodes: ApplicationHostPlan['episodes']): Promise<void> {
    const { cluster } = this
    cluster.isIdle = true
    cluster.endDelays()
    this.startHosts(this.hosts, cluster.members)
    await this.expectToFollow(cluster.members)
    for (const episode of episodes) {
      if (cluster.checks.violations.length > 0 || cluster.isRingAbandoned) return
      if (episode === 'restart') await this.restartMembers()
      else if (episode === 'recovery') await this.removeDatacenter()
      else await this.rebuild()
    }
  }

  /** Each start of a host has a new host ID. */
  private startHosts(hosts: readonly VirtualHost[], seeds: readonly VirtualHost[]): void {
    const { world } = this.cluster
    for (const host of hosts) {
      world.crash(host)
      world.loseDisk(host)
      world.start(
        host,
        seeds.map(({ address }) => address),
      )
    }
  }

  /** All members stop, and some hosts restart before they return. */
  private async restartMembers(): Promise<void> {
    const { cluster, random, hosts } = this
    const { world, checks, members } = cluster
    checks.count('restarts beside hosts')
    this.stop(members, random.pick(['crash', 'outage']))
    const restarted = random.sample(hosts, random.int(hosts.length + 1))
    this.startHosts(restarted, [...members, ...hosts])
    await cluster.advance(random.pick([500, 5000, 20_000]))
    for (const host of restarted)
      if (host.node?.knowsCluster === true)
        checks.reportViolation('hosts', host, 'would deny services before it has met a member')
    const seeds = members.map(({ address }) => address)
    for (const host of members) world.start(host, seeds)
    await this.expectToFollow(members)
    await this.expectOfAll(members, 'does not serve', ({ node }) => node?.trusted === true)
  }

  private async removeDatacenter(): Promise<void> {
    const { cluster } = this
    const { world, checks } = cluster
    if (!canRunRemovalEpisode(world)) return
    const recoveries = checks.counts['rings recovered online']
    await checkDatacenterRemoval(cluster)
    checks.count('recoveries beside hosts', checks.counts['rings recovered online'] - recoveries)
    if (checks.violations.length === 0) await this.expectToFollow(cluster.members)
  }

  /** All members are lost, and new ones start at their addresses. The operator follows the doctor. */
  private async rebuild(): Promise<void> {
    const { cluster, random, hosts } = this
    const { world, checks, scenario } = cluster
    const members = cluster.tokenOwners.filter((it) => !it.isStandby).slice(0, scenario.initialSize)
    if (members.length < scenario.initialSize) return
    checks.count('rebuilds beside hosts')
    this.stop(
      world.live.filter((host) => !hosts.includes(host)),
      'crash',
    )
    cluster.abandonRing(members)
    await cluster.advance(random.pick([0, 3000, 20_000]))
    // With a host among their seeds, the new members cannot bootstrap before they have met one.
    const seeds = [...members, ...hosts].map(({ address }) => address)
    for (const host of members) world.start(host, seeds)
    if (!(await this.expectOfAll(members, 'does not name the hosts', (it) => this.namesHosts(it))))
      return
    await cluster.advance(REFUSAL_MS)
    for (const host of members)
      if (host.node?.record) checks.reportViolation('hosts', host, 'has bootstrapped a second ring')

    this.stop(hosts, random.pick(['crash', 'outage', 'leave']))
    if (!(await this.expectOfAll(members, 'has no ring', ({ node }) => !!node?.record))) return
    this.startHosts(hosts, members)
    await this.expectToFollow(members)
  }

  private stop(hosts: readonly VirtualHost[], kind: 'crash' | 'outage' | 'leave'): void {
    injectFault(this.cluster.world, { kind, nodes: hosts.map(({ name }) => name) })
  }

  private namesHosts(member: VirtualHost): boolean {
    const names = this.hosts.map(({ name }) => name).sort()
    return listHostFindings(member).some(
      ({ evidence }) =>
        'applicationHosts' in evidence &&
        Array.isArray(evidence.applicationHosts) &&
        evidence.applicationHosts.toSorted().join() === names.join(),
    )
  }

  /** The hosts get the members' record, but are not in it, and nobody reports a second ring. */
  private async expectToFollow(members: readonly VirtualHost[]): Promise<void> {
    const { hosts } = this
    const getRing = ({ node }: VirtualHost): string | undefined =>
      node?.record && getClusterId(node.record.record, node.record.digest)
    const follows = (host: VirtualHost): boolean => {
      const { node, hostId } = host
      if (node?.record === undefined || findRingMember(node.record.record, hostId)) return false
      const isMet = (member: VirtualHost): boolean =>
        getRing(member) === getRing(host) && member.node?.isPresent(hostId) === true
      return node.knowsCluster && members.every(isMet)
    }
    if (!(await this.expectOfAll(hosts, 'does not follow the ring', follows))) return
    await this.expectOfAll([...members, ...hosts], 'reports a second ring', (host) =>
      listHostFindings(host).every(({ code }) => code !== 'ring.foreign'),
    )
  }

  private async expectOfAll(
    hosts: readonly VirtualHost[],
    what: string,
    holds: (host: VirtualHost) => boolean,
  ): Promise<boolean> {
    const { cluster, bound } = this
    await cluster.waitFor(() => hosts.every(holds), bound, POLL_INTERVAL_MS)
    const late = hosts.find((host) => !holds(host))
    if (late) cluster.checks.reportViolation('hosts', late, `${what} after ${Math.round(bound)} ms`)
    return late === undefined
  }
}
