/**
 * Loses a datacenter, and removes it as operators do. The episode draws address changes, survivors
 * that miss the last writes, a ring change or joins in progress, two operators at once, a survivor
 * that crashes half way, a cancellation, a later alter, and a lost side that keeps running and returns. Its checks
 * add to those that already observe the world.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { RingChange } from '../../../../src/cluster/change-request.ts'
import {
  planDatacenterRemoval,
  type DatacenterRemovalRequest,
} from '../../../../src/cluster/changes/recovery/datacenter-removal.ts'
import { previewDatacenterRemoval } from '../../../../src/cluster/changes/recovery/datacenter-removal-preview.ts'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import {
  findBannedNode,
  findRingMember,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import {
  listReplicationFactors,
  networkTopologyStrategy,
} from '../../../../src/ring/replication.ts'
import { Exemptions } from '../../../checkers/exemptions.ts'
import { injectFault } from '../../../engine/fault.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { CLAIMS, EpisodeLock } from './episode-lock.ts'
import { LaterAlter } from './later-alter.ts'
import { LostSide, RUNNING_NOTICE_MS } from './lost-side.ts'
import {
  findDeviations,
  findLostReplicas,
  findUnannouncedLosses,
  type DryRun,
} from './removal-outcome.ts'

export interface EpisodeResult {
  /** `recovered` if the datacenter took the ring quorum with it; `kept` if it returned in time. */
  readonly outcome: 'removed' | 'recovered' | 'kept'
  readonly violations: readonly string[]
}

/** Clients that run from before the loss until the datacenter is removed. */
export interface EpisodeClients {
  start(mayCoordinate: (host: VirtualHost) => boolean): void
  /** Called at the moment of the loss. */
  onLoss(dc: string): void
  stop(): void
}

const OPERATOR_INTERVAL_MS: Millis = 3000
/** Clients write for this long before the loss, so that some writes have not reached all replicas. */
const CLIENT_LEAD_MS: Millis = 2000
const POLL_INTERVAL_MS: Millis = 250
const RETURN_RETRY_MS: Millis = 50
const RESTART_TIMEOUT_MS: Millis = 30_000
/** Covers the discovery of new nodes, and the window in which joins are collected into a batch. */
const JOIN_START_TIMEOUT_MS: Millis = 10_000
const READ_SWITCH_TIMEOUT_MS: Millis = 15_000
const REMOVAL_TIMEOUT_MS: Millis = 180_000
/** On the slowest disks that a scenario draws, the streaming alone can take three minutes. */
const COMPLETION_TIMEOUT_MS: Millis = 360_000

/**
 * Runs the operator's dry run and then the command on a host.
 * @returns undefined if the removal is rejected
 */
function removeDatacenters(
  world: World,
  host: VirtualHost,
  request: DatacenterRemovalRequest,
): DryRun | undefined {
  const { node } = host
  if (node?.record === undefined) return undefined
  const { record } = node.record
  const plan = planDatacenterRemoval(request, {
    record,
    isUp: (hostId) => node.isPresent(hostId),
    hasUnusableDisk: (hostId) => node.hasUnusableDisk(hostId),
    fenced: node.lazyRingView().recovery?.lost ?? [],
  })
  if (plan.kind === 'refused') return undefined
  const { pendingRequests } = node.lazyRingView()
  const preview = previewDatacenterRemoval(plan, request.datacenters, record, pendingRequests)
  for (const command of plan.commands) world.sendCommand(host, command)
  const isRejected = plan.isRecovery && node.lazyRingView().recovery === undefined
  return isRejected ? undefined : { record, preview }
}

export function removeDatacenter(world: World, host: VirtualHost, dc: string): DryRun | undefined {
  return removeDatacenters(world, host, { datacenters: [dc], alsoRemove: [] })
}

/** Cancels the removals that a host has requested, or whose movements it knows of. */
function cancelRemovals(world: World, host: VirtualHost): void {
  const moves = host.node?.record?.record.moves ?? []
  const requests = host.node?.lazyRingView().localRequests ?? []
  const changes = [...moves, ...requests.map(({ id, change: { kind } }) => ({ id, kind }))]
  for (const { id, kind } of changes)
    if (kind === 'remove')
      world.sendCommand(host, { kind: 'intend', change: { kind: 'cancel', move: id } })
}

/** Whether a host is running, has had its disk confirmed as current, and may vote on locks. */
export function isHealthy({ node }: VirtualHost): boolean {
  return node?.trusted === true && !node.lockVoterStatus?.muted
}

/**
 * Whether the ring is at the needed level, is healthy, and keeps tokens in several datacenters once
 * the requested decommissions have completed. The last datacenter cannot be removed.
 */
export function canRunRemovalEpisode({ live }: World): boolean {
  const record = live[0]?.node?.record?.record
  if (record === undefined) return false
  const healthy = live.filter(isHealthy)
  const leaving = live
    .flatMap(({ node }) => node?.lazyRingView().pendingRequests ?? [])
    .flatMap(({ change }) => (change.kind === 'leave' ? [change.hostId] : []))
  const owners = record.members.filter(
    ({ hostId, state, tokens }) =>
      tokens.length > 0 && state !== 'leaving' && !leaving.includes(hostId),
  )
  return (
    new Set(owners.map(({ dc }) => dc)).size > 1 &&
    record.members.every((member) => healthy.some(({ hostId }) => hostId === member.hostId))
  )
}

/** @param world a converged cluster for which `canRunRemovalEpisode` holds */
export function runRemovalEpisode(
  world: World,
  random: Random,
  clients?: EpisodeClients,
  exemptions = new Exemptions(),
): Promise<EpisodeResult> {
  return new RemovalEpisode(world, random, exemptions).run(clients)
}

class RemovalEpisode {
  private readonly world: World
  private readonly random: Random
  private readonly exemptions: Exemptions
  private readonly initial: RingRecord
  private readonly dc: string
  private readonly lost: LostSide
  /** The members of the other datacenters, without those whose decommission has completed. */
  private survivors: readonly VirtualHost[]
  /** The nodes that the episode has started in the other datacenters. */
  private joiners: readonly VirtualHost[] = []
  /** The joiners that have had a record of the initial ring in which they are members. */
  private readonly admittedByOldRing = new Set<VirtualHost>()
  private readonly violations = new Set<string>()
  private readonly lock: EpisodeLock
  private readonly laterAlter = new LaterAlter()
  private recoveredId: string | undefined
  /** The dry run of the command that took effect. */
  private dryRun: DryRun | undefined
  /** Which nodes the clients use as coordinators. */
  private mayCoordinate: (host: VirtualHost) => boolean = () => true

  constructor(world: World, random: Random, exemptions: Exemptions) {
    this.world = world
    this.random = random
    this.exemptions = exemptions
    const [initial] = world.live.flatMap(({ node }) => node?.record?.record ?? [])
    if (initial === undefined) throw new Error('the episode needs a ring')
    this.initial = initial
    const members = world.live.filter(({ hostId }) => findRingMember(initial, hostId))
    this.dc = random.pick(members).dc
    const lost = members.filter(({ dc }) => dc === this.dc)
    this.lost = new LostSide(world, lost, exemptions, (what) => this.violations.add(what))
    this.lock = new EpisodeLock(world, this.lost, (what) => this.violations.add(what))
    this.survivors = members.filter(({ dc }) => dc !== this.dc)
  }

  async run(clients: EpisodeClients | undefined): Promise<EpisodeResult> {
    const { random, lost } = this
    this.observe()
    if (random.int(4) === 0) await this.changeAddresses()
    await this.lock.acquire(random.pick(this.survivors), CLAIMS.beforeLoss)
    clients?.start((host) => this.mayCoordinate(host))
    await this.prepareLoss(clients !== undefined)
    lost.cutOff()
    if (random.int(2) === 0) lost.crash()
    // Once a datacenter is lost, its clients move to the survivors.
    this.mayCoordinate = (host) => !lost.hosts.includes(host)
    clients?.onLoss(this.dc)
    const datacenter = await this.operate()
    clients?.stop()
    if (datacenter === 'kept') return { outcome: 'kept', violations: [...this.violations] }
    const isRecovery = this.recoveredId !== undefined
    if (this.violations.size === 0) await this.checkRemoval(isRecovery)
    return { outcome: isRecovery ? 'recovered' : 'removed', violations: [...this.violations] }
  }

  /**
   * Runs the command until it takes effect. Some operators go on repeating it.
   * @returns `kept` if the removal was abandoned in time
   */
  private async operate(): Promise<'kept' | 'given up'> {
    const { world, random } = this
    const keepsRepeating = random.int(3) === 0
    const deadline = world.now + COMPLETION_TIMEOUT_MS
    while (!this.isRemoved && world.now < deadline && this.violations.size === 0) {
      const { survivors, hasTakenEffect } = this
      const operatorCount = hasTakenEffect && !keepsRepeating ? 0 : random.pick([1, 2])
      const operators = random.sample(survivors, Math.min(survivors.length, operatorCount))
      const [dryRun] = operators.flatMap((host) => removeDatacenter(world, host, this.dc) ?? [])
      const isFirstAccepted = dryRun !== undefined && this.dryRun === undefined
      if (!hasTakenEffect) this.dryRun = dryRun ?? this.dryRun
      if (isFirstAccepted) {
        const isRecovery = dryRun.preview.recovery
        const isAbandoned = !isRecovery && random.int(3) === 0
        if (isAbandoned && (await this.abandonRemoval(dryRun, operators))) return 'kept'
        if (!isAbandoned) {
          this.disturbRemoval(isRecovery)
          await this.alterKeyspace()
        }
      }
      await world.runAsync(OPERATOR_INTERVAL_MS)
    }
    if (!this.isRemoved) this.violations.add(`datacenter ${this.dc} was not removed`)
    return 'given up'
  }

  /** In half of the episodes, changes the replication before the removal has completed. */
  private async alterKeyspace(): Promise<void> {
    const random = this.random.fork('later alter')
    if (random.int(2) === 0) return
    await this.world.runAsync(random.pick([0, 300, 2000]))
    this.laterAlter.request(this.world, random.pick(this.survivors), this.dc, random)
  }

  /** Whether a survivor is fenced, or has a record that removes the lost nodes. */
  private get hasTakenEffect(): boolean {
    return this.survivors.some(({ disk, node }) => {
      const record = node?.record?.record
      if (record === undefined) return false
      if (disk.has(ringKeys.recoveryFence)) return true
      const isRemoving = record.moves.some(({ kind }) => kind === 'remove')
      // Members that have left by a decommission leave the datacenter in the keyspaces.
      const wasRemoved = ({ hostId }: VirtualHost) =>
        findBannedNode(record, hostId)?.as === 'removed'
      const isEmpty = record.members.every(({ dc }) => dc !== this.dc)
      return isRemoving || (isEmpty && this.lost.hosts.some(wasRemoved))
    })
  }

  /**
   * Brings the datacenter back, usually after the operators have cancelled the removal.
   * @returns whether that was in time
   */
  private async abandonRemoval(
    dryRun: DryRun,
    operators: readonly VirtualHost[],
  ): Promise<boolean> {
    const { world, random, lost } = this
    await world.runAsync(random.pick([0, 300, 1000]))
    const isCancelled = random.int(4) > 0
    if (isCancelled) for (const host of operators) cancelRemovals(world, host)
    await world.runAsync(random.pick([0, OPERATOR_INTERVAL_MS]))
    lost.reconnect()
    await world.runAsync(RUNNING_NOTICE_MS)
    await world.runAsyncUntil(
      () => this.stableRecord !== undefined,
      REMOVAL_TIMEOUT_MS,
      POLL_INTERVAL_MS,
    )
    const outcome = this.stableRecord
    if (outcome === undefined) return false
    if (lost.hosts.some(({ hostId }) => findBannedNode(outcome, hostId)?.as === 'removed'))
      return false
    for (const what of findLostReplicas(dryRun, outcome, this.dc)) this.violations.add(what)
    return true
  }

  /** Checks the ring against the dry run, and that no node stays behind in the old ring. */
  private async checkRemoval(isRecovery: boolean): Promise<void> {
    const { world, random, dryRun, stableRecord, violations, laterAlter } = this
    if (dryRun !== undefined && stableRecord !== undefined) {
      const wasAltered = (name: string): boolean => laterAlter.isAppliedTo(name, stableRecord)
      for (const what of findDeviations(dryRun, stableRecord, wasAltered)) violations.add(what)
    }
    if (isRecovery) await this.lock.acquire(random.pick(this.survivors), CLAIMS.afterRecovery)
    await this.lost.returnAfterRemoval((host) => this.lock.request(host, CLAIMS.ofLostSide))
    const isOutside = ({ node, hostId }: VirtualHost): boolean => {
      const record = this.stableRecord
      return node !== undefined && !(record && findRingMember(record, hostId))
    }
    await world.runAsyncUntil(
      () => !this.joiners.some(isOutside),
      REMOVAL_TIMEOUT_MS,
      POLL_INTERVAL_MS,
    )
    for (const host of this.joiners) {
      if (isOutside(host)) violations.add(`${host.name} runs, but does not join the newest ring`)
      if (host.node !== undefined || dryRun?.preview.cancelledJoins.includes(host.name)) continue
      const wasWaiting = dryRun !== undefined && !findRingMember(dryRun.record, host.hostId)
      if (wasWaiting && this.admittedByOldRing.has(host))
        this.exemptions.allow('a node begins to join the old ring after the dry run')
      else violations.add(`${host.name} has stopped, but the dry run omits it`)
    }
    const outcome = this.stableRecord ?? stableRecord
    if (dryRun !== undefined && outcome !== undefined)
      for (const what of findUnannouncedLosses(dryRun, outcome)) violations.add(what)
    const undone = this.stableRecord && laterAlter.findViolation(this.stableRecord)
    if (undone !== undefined) violations.add(undone)
  }

  private observe(): void {
    const { onStep, onEvent } = this.world
    this.world.onStep = (host) => {
      onStep(host)
      this.dropDepartedSurvivors(host)
      this.checkRecoveredRecord(host)
      const record = host.node?.record?.record
      if (record !== undefined && this.survivors.includes(host)) this.laterAlter.observe(record)
      const isOldRing = record?.generation === this.initial.generation
      if (isOldRing && this.joiners.includes(host) && findRingMember(record, host.hostId))
        this.admittedByOldRing.add(host)
    }
    this.world.onEvent = (emitted) => {
      onEvent(emitted)
      this.lock.handleEvent(emitted)
      const superseded = this.laterAlter.findEventViolation(emitted.by, emitted.event)
      if (superseded !== undefined) this.violations.add(superseded)
    }
  }

  /** Restarts one member after another at a new address, so that the record has only old ones. */
  private async changeAddresses(): Promise<void> {
    const { world } = this
    const members = [...this.survivors, ...this.lost.hosts]
    const isSettled = (host: VirtualHost): boolean =>
      isHealthy(host) &&
      members.every(({ hostId, address }) => host.node?.addressOf(hostId) === address)
    for (const { name } of members) {
      injectFault(world, { kind: 'readdress', nodes: [name] })
      await world.runAsyncUntil(
        () => members.every(isSettled),
        RESTART_TIMEOUT_MS,
        POLL_INTERVAL_MS,
      )
    }
  }

  /** Lets the loss hit a ring change, joins, or survivors that lack the latest writes. */
  private async prepareLoss(hasClients: boolean): Promise<void> {
    const { world, random } = this
    const situation = random.pick(['change', 'joins', hasClients ? 'missed writes' : 'change'])
    if (situation === 'missed writes') {
      const isolated = random.sample(this.survivors, this.survivors.length - 1)
      world.network.passes = (from, to) => isolated.includes(from) === isolated.includes(to)
      // The hints for those survivors are then lost with the datacenter.
      this.mayCoordinate = (host) => this.lost.hosts.includes(host)
    }
    await world.runAsync(hasClients ? CLIENT_LEAD_MS : 0)
    if (situation === 'change' && !(await this.startDecommission())) await this.startRingChange()
    if (situation === 'joins') await this.startJoins()
  }

  /**
   * In half of the calls, decommissions a survivor, and lets that run until its reads switch. A
   * recovery then rolls back a movement that was about to complete.
   * @returns whether it did
   */
  private async startDecommission(): Promise<boolean> {
    const { world } = this
    const random = this.random.fork('decommission')
    const owners = this.survivors.filter(({ isTieBreaker }) => !isTieBreaker)
    const [leaver, operator] = random.sample(owners, Math.min(2, owners.length))
    if (random.int(2) === 0 || operator === undefined || leaver?.dc !== operator.dc) return false
    const change = { kind: 'leave', hostId: leaver.hostId, force: true } as const
    world.sendCommand(operator, { kind: 'intend', change })
    const switchesReads = (): boolean =>
      operator.node?.record?.record.moves[0]?.stage === 'read-new'
    await world.runAsyncUntil(switchesReads, READ_SWITCH_TIMEOUT_MS, 1)
    return true
  }

  /** Starts a range movement or changes a setting, and lets that run to a random stage. */
  private async startRingChange(): Promise<void> {
    const { world, random, initial } = this
    const members = [...this.lost.hosts, ...this.survivors]
    const owners = members.filter(({ isTieBreaker }) => !isTieBreaker)
    const factors = owners.map(({ dc }) => [dc, random.pick([1, 2])] as const)
    const replication = networkTopologyStrategy(Object.fromEntries(factors))
    const changes: RingChange[] = [
      { kind: 'configure', name: 'app.episode', value: 'on' },
      { kind: 'rebalance', bar: 1001 },
      ...initial.keyspaces.map(({ name }) => ({ kind: 'alter', name, replication }) as const),
    ]
    world.sendCommand(random.pick(members), { kind: 'intend', change: random.pick(changes) })
    await this.awaitEpoch(world.live, initial.epoch + random.int(3), OPERATOR_INTERVAL_MS)
  }

  /** Starts one node or a batch, and lets them wait for their turn or reach a random stage. */
  private async startJoins(): Promise<void> {
    const { world, random, initial } = this
    const owners = this.survivors.filter(({ isTieBreaker }) => !isTieBreaker)
    if (owners.length === 0) return
    const seeds = this.survivors.map(({ address }) => address)
    this.joiners = Array.from({ length: random.pick([1, 2]) }, (_, i) =>
      world.add(`new${i + 1}`, { dc: random.pick(owners).dc }),
    )
    for (const host of this.joiners) world.start(host, seeds)
    await this.awaitEpoch(this.joiners, initial.epoch + random.int(3), JOIN_START_TIMEOUT_MS)
  }

  private async awaitEpoch(hosts: readonly VirtualHost[], epoch: number, timeout: Millis) {
    const hasEpoch = ({ node }: VirtualHost): boolean => (node?.record?.record.epoch ?? 0) >= epoch
    await this.world.runAsyncUntil(() => hosts.some(hasEpoch), timeout, 1)
  }

  /** Schedules the crash of a survivor and, during a recovery, the return of the lost side. */
  private disturbRemoval(isRecovery: boolean): void {
    const { world, random } = this
    const victim = random.pick(this.survivors)
    const crashAfter = random.between(0, random.pick([2, 10, 300, 2000]))
    const downtime = random.pick([100, 3000, 15_000])
    if (random.int(4) > 0)
      world.after(crashAfter, () => {
        world.crash(victim)
        world.after(downtime, () => void world.start(victim, world.seedsOf(victim)))
      })
    if (isRecovery && random.int(3) > 0)
      world.after(random.pick([0, 1000, 20_000]), () => this.returnLostSide())
  }

  /** Waits for a fence on some disk. Before that, a crash would simply cancel the removal. */
  private returnLostSide(): void {
    if (this.survivors.some(({ disk }) => disk.has(ringKeys.recoveryFence))) this.lost.reconnect()
    else this.world.after(RETURN_RETRY_MS, () => this.returnLostSide())
  }

  /** A decommission that was requested before the loss may complete in the old ring. */
  private dropDepartedSurvivors(host: VirtualHost): void {
    const record = host.node?.record?.record
    if (record?.generation !== this.initial.generation || record.epoch <= this.initial.epoch) return
    if (!this.survivors.includes(host)) return
    this.survivors = this.survivors.filter(
      ({ hostId }) => findBannedNode(record, hostId)?.as !== 'left',
    )
  }

  private checkRecoveredRecord(host: VirtualHost): void {
    const record = host.node?.record?.record
    if (record === undefined || record.generation === this.initial.generation) return
    if (this.lost.hosts.includes(host))
      this.violations.add(`${host.name} is lost, but in the new ring`)
    if ((this.recoveredId ?? record.clusterId) !== record.clusterId)
      this.violations.add('the survivors have formed two rings')
    if (this.recoveredId !== undefined) return
    this.recoveredId = record.clusterId
    for (const { name, disk } of this.survivors)
      if (!disk.has(ringKeys.recoveryFence)) this.violations.add(`${name} is still in the old ring`)
  }

  /** The record of all survivors, if they have the same one and it has no movement. */
  private get stableRecord(): RingRecord | undefined {
    const records = this.survivors.map(({ node }) => node?.record)
    const [first] = records
    const isAgreed = records.every((each) => each?.digest === first?.digest)
    return isAgreed && first?.record.moves.length === 0 ? first.record : undefined
  }

  /** Whether the survivors have a stable record that does not mention the datacenter. */
  private get isRemoved(): boolean {
    if (this.stableRecord === undefined) return false
    const { members, keyspaces } = this.stableRecord
    // A keyspace in no other datacenter is left as it is.
    const isNamed = keyspaces.some(({ replication }) => {
      const datacenters = listReplicationFactors(replication).map(([dc]) => dc)
      return datacenters.includes(this.dc) && members.some(({ dc }) => datacenters.includes(dc))
    })
    return !isNamed && members.every(({ dc }) => dc !== this.dc)
  }
}
