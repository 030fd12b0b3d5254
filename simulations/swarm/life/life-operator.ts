/**
 * Operates the cluster in a long simulation. Each action records why it disturbs the cluster, and fails
 * the run if it does not finish in time.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { DEFAULT_LOCK_TTL_MS } from '../../../src/cluster/lock-durations.ts'
import { findRingMember, type RingRecord } from '../../../src/cluster/record/record.ts'
import { injectFault } from '../../engine/fault.ts'
import type { VirtualHost } from '../../engine/host.ts'
import { awaitStopApproval } from '../ring/drills/agent-verdicts.ts'
import type { LivingCluster } from './living-cluster.ts'

const SEED_COUNT = 3

export class LifeOperator {
  readonly cluster: LivingCluster
  /** The random numbers of the current episode. The run repeats its routine with the same ones, so that both rounds do equal work. */
  random: Random
  /** Runs the episodes that overlap the current one. An episode that lasts for hours calls it. */
  runOverlapping: () => Promise<void> = () => Promise.resolve()
  /** The gossip-only members of the current release of the application. */
  instances: readonly VirtualHost[] = []
  private sequence = 0

  constructor(cluster: LivingCluster, random: Random) {
    this.cluster = cluster
    this.random = random
  }

  /** Returns a number that no earlier call has returned, for a new name. */
  takeNumber(): number {
    return ++this.sequence
  }

  pickMember(): VirtualHost {
    return this.random.pick(this.cluster.ring.members)
  }

  /** The members that may stop, fail or leave: all but the one that is observed for leaks. */
  get stoppable(): VirtualHost[] {
    const { ring, observedAgent } = this.cluster
    return ring.members.filter((host) => host !== observedAgent)
  }

  isInRing({ hostId }: VirtualHost): boolean {
    const { newest } = this.cluster.ring.checks
    return newest !== undefined && findRingMember(newest, hostId) !== undefined
  }

  start(host: VirtualHost): void {
    const { world, causes } = this.cluster
    causes.begin('start', host.name)()
    world.start(host, this.seeds)
  }

  /** Gives all agents the current seeds, as an updated DNS name would. */
  updateSeeds(): void {
    const { world, ring } = this.cluster
    for (const host of ring.members) world.sendCommand(host, world.resolveSeeds(host, this.seeds))
  }

  private get seeds(): Address[] {
    const members = this.cluster.world.hosts.filter((host) => this.isInRing(host))
    return members.slice(0, SEED_COUNT).map(({ address }) => address)
  }

  /** Starts a host again, and waits until all members see each other. */
  async bringBack(host: VirtualHost): Promise<void> {
    const { cluster } = this
    this.start(host)
    await cluster.expectWithin(
      cluster.bounds.settling,
      `the return of ${host.name}`,
      () => cluster.ring.members.includes(host) && cluster.ring.isServing,
    )
  }

  addHost(rack: string): VirtualHost {
    const { world } = this.cluster
    return world.add(`n${world.hosts.length + 1}`, { rack })
  }

  async addAgent(rack: string): Promise<VirtualHost> {
    const { cluster } = this
    const host = this.addHost(rack)
    this.start(host)
    const { change, settling } = cluster.bounds
    await cluster.expectWithin(settling + change, `the join of ${host.name}`, () =>
      this.isInRing(host),
    )
    await cluster.settle()
    return host
  }

  async decommission(host: VirtualHost): Promise<void> {
    const { cluster } = this
    const end = cluster.causes.begin('change', host.name)
    const change = { kind: 'leave', hostId: host.hostId, force: cluster.life.isEphemeral } as const
    cluster.world.sendCommand(host, { kind: 'intend', change })
    const what = `the decommission of ${host.name}`
    await cluster.expectWithin(cluster.bounds.change, what, () => !host.hasProcess)
    end()
    await cluster.settle()
  }

  async change(change: RingChange, isApplied: (record: RingRecord) => boolean): Promise<void> {
    const { cluster } = this
    const { world, ring, bounds } = cluster
    world.sendCommand(this.pickMember(), { kind: 'intend', change })
    await cluster.expectWithin(bounds.change, `a change of kind ${change.kind}`, () =>
      ring.members.every(({ node }) => node?.record !== undefined && isApplied(node.record.record)),
    )
  }

  configure(name: string, value: string): Promise<void> {
    // The record omits a setting that has its default.
    return this.change(
      { kind: 'configure', name, value },
      ({ config }) => (config.find((entry) => entry.name === name)?.value ?? 'false') === value,
    )
  }

  /** Asks for a safe stop until it is approved, which begins it. Call it only if all other members are healthy. */
  async awaitStopApproval(host: VirtualHost, how?: 'drain' | 'leave'): Promise<void> {
    const { cluster } = this
    if (!(await awaitStopApproval(cluster.ring, host, cluster.bounds.stop, how)))
      cluster.failWait(cluster.bounds.stop, `the safe stop of ${host.name}`)
  }

  /** @returns a function to call once the host is back */
  async stop(host: VirtualHost, how: 'drain' | 'leave'): Promise<() => void> {
    const { cluster } = this
    const end = cluster.causes.begin('stop', host.name)
    cluster.world.sendCommand(host, { kind: how })
    const what = `the stop of ${host.name}`
    await cluster.expectWithin(cluster.bounds.spread, what, () => !host.hasProcess)
    return end
  }

  async restart(host: VirtualHost, downtime: Millis): Promise<void> {
    const end = await this.stop(host, 'drain')
    await this.cluster.advance(downtime)
    await this.bringBack(host)
    end()
  }

  /**
   * Kills a process, or with `outage` its host, and waits until all agents have noticed.
   * @returns a function to call once the host is back, or no longer a member
   */
  async fail(host: VirtualHost, how: 'crash' | 'outage'): Promise<() => void> {
    const { cluster } = this
    const end = cluster.causes.begin('failure', host.name)
    injectFault(cluster.world, { kind: how, nodes: [host.name] })
    await cluster.expectWithin(cluster.bounds.detection, `the detection of ${host.name}`, () =>
      cluster.agents.every(({ node }) => node?.isPresent(host.hostId) === false),
    )
    return end
  }

  /** The ring removes a dead ephemeral member once its locks have expired. */
  async awaitEphemeralRemoval(host: VirtualHost): Promise<void> {
    const { cluster } = this
    const bound = DEFAULT_LOCK_TTL_MS + cluster.bounds.change
    await cluster.expectWithin(bound, `the removal of ${host.name}`, () => !this.isInRing(host))
    await cluster.settle()
  }
}
