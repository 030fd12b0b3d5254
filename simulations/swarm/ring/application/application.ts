/** Runs an instance of the application on every agent, and checks that it works after the faults. */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingCluster } from '../ring-cluster.ts'
import type { ApplicationPlan } from '../ring-scenario.ts'
import { getApplicationAgent, VirtualAgent } from '../simulated-parts/virtual-agent.ts'
import { ChannelChecks } from './channel-checks.ts'
import { HolderChecks } from './holder-checks.ts'
import { ApplicationInstance, LEADER_NAME, LOCK_NAME, type SharedApplication } from './instance.ts'
import { ApplicationProcess } from './process.ts'
import { ShardChecks } from './shard-checks.ts'

/** Covers a lock's failover, and the longest work that began during the faults. */
const RECOVERY_LIMIT_MS: Millis = 30_000
/** The time in which a lock passes to the next member, over the slowest links and disks. */
const LOCK_TURN_MS: Millis = 5000
/** The documented wait of a handover for a callback. */
const CALLBACK_LIMIT_MS: Millis = 60_000
/**
 * Just above the sum of a stop's waits: 15 s for shards and 2 s for their release, 1 s for other
 * work under locks and 2 s for its release, 1 s for peers, and 5 s for the last calls.
 */
const GRACEFUL_STOP_LIMIT_MS: Millis = 26_001

export class SimulatedApplication implements SharedApplication {
  readonly plan: ApplicationPlan
  readonly channels: ChannelChecks
  readonly holders: HolderChecks
  readonly shards: ShardChecks
  phase: SharedApplication['phase'] = 'faults'
  private readonly cluster: RingCluster
  /** The last one of each host. */
  private readonly instances = new Map<VirtualHost, ApplicationInstance>()
  /** The processes whose graceful stop has begun, until their hosts restart. */
  private readonly stopping = new Set<ApplicationProcess>()

  /** Starts an instance on each running agent, and from now on as soon as an agent is ready. */
  constructor(cluster: RingCluster, plan: ApplicationPlan) {
    const { world, checks } = cluster
    this.cluster = cluster
    this.plan = plan
    this.channels = new ChannelChecks(checks)
    this.holders = new HolderChecks(world, checks)
    this.shards = new ShardChecks(world, checks, this.holders)
    for (const host of world.live) this.startInstance(host)
    const { onEvent } = world
    world.onEvent = (emitted) => {
      onEvent(emitted)
      if (emitted.event.kind === 'gossip.started') this.startInstance(world.host(emitted.by))
    }
  }

  /** Stops a host's agent gracefully, and starts it again after the downtime. */
  restartGracefully(host: VirtualHost, downtime: Millis): void {
    const { world, checks } = this.cluster
    const { agent } = host
    const process = this.instances.get(host)?.process
    if (!(agent instanceof VirtualAgent) || process?.isRunning !== true) return
    if (this.stopping.has(process)) return
    this.stopping.add(process)
    runInProcess(agent, async () => {
      const startedAt = world.now
      agent.clock.after(GRACEFUL_STOP_LIMIT_MS, () => {
        if (!process.wasPausedSince(startedAt))
          checks.reportViolation('handover', host, 'does not end its graceful stop in time')
      })
      const stopped = agent.stop('drain')
      if (agent.sources.readiness().ready)
        checks.reportViolation('handover', host, 'is ready while it stops')
      await stopped
      checks.count('graceful stops')
      world.after(downtime, () => {
        if (!host.hasProcess) this.cluster.startHost(host)
        this.stopping.delete(process)
      })
    })
  }

  /** Ends the callbacks' misbehaviour, and waits for the graceful restarts that have begun. */
  async endFaults(): Promise<void> {
    this.phase = 'recovery'
    const hasEnded = (): boolean => [...this.stopping].every(({ wasKilled }) => wasKilled)
    await this.cluster.waitFor(hasEnded, 2 * GRACEFUL_STOP_LIMIT_MS)
  }

  /**
   * Checks that every member can do everything again, and then that its instance can end.
   * @param hasQuorum whether enough voters survive
   */
  async finish(hasQuorum: boolean): Promise<void> {
    for (const { reached } of this.instances.values()) reached.clear()
    if (hasQuorum) await this.expectOfMembers((instance) => this.findUnreached(instance))
    this.phase = 'ended'
    await this.expectOfMembers(({ hasEnded }) => (hasEnded ? undefined : 'cannot leave its group'))
    await this.expectStopsToEnd()
  }

  /** A decommissioned agent stops by itself, and waits for its application as in any graceful stop. */
  private async expectStopsToEnd(): Promise<void> {
    const { world, checks } = this.cluster
    const listStopping = (): VirtualHost[] =>
      world.live.filter(({ agent }) => agent instanceof VirtualAgent && agent.isStopping)
    await this.cluster.waitFor(() => listStopping().length === 0, GRACEFUL_STOP_LIMIT_MS)
    for (const host of listStopping())
      checks.reportViolation('handover', host, 'does not end its graceful stop in time')
  }

  private async expectOfMembers(
    findProblem: (instance: ApplicationInstance) => string | undefined,
  ): Promise<void> {
    const { cluster } = this
    const listProblems = (): [VirtualHost, string][] =>
      cluster.members.flatMap((host) => {
        const instance = this.instances.get(host)
        const problem = instance === undefined ? 'runs no application' : findProblem(instance)
        return problem === undefined ? [] : [[host, problem]]
      })
    const { world } = cluster
    const beganAt = world.now
    const limit = RECOVERY_LIMIT_MS + cluster.members.length * LOCK_TURN_MS
    // A request that hung during the faults holds up the next handover, which may begin only now.
    for (let hangAt; hangAt !== this.shards.lastHangAt;) {
      hangAt = this.shards.lastHangAt
      const deadline = Math.max(beganAt, hangAt + CALLBACK_LIMIT_MS) + limit
      await cluster.waitFor(() => listProblems().length === 0, deadline - world.now)
    }
    for (const [host, problem] of listProblems())
      cluster.checks.reportViolation('handover', host, `${problem}, long after the last fault`)
  }

  private findUnreached({ process, reached }: ApplicationInstance): string | undefined {
    const peer = this.cluster.members.find((it) => it !== process.host && !reached.has(it.hostId))
    if (peer !== undefined) return `cannot send to ${peer.name}`
    for (let shard = 0; shard < this.plan.shards; shard++)
      if (!reached.has(shard)) return `gets no response from shard ${shard}`
    if (!reached.has(LOCK_NAME)) return 'does not get the lock'
    const term = this.holders.findLatest(LEADER_NAME)
    const isLed = term?.holder.isRunning === true && !term.isOver && term.notifiedAt === undefined
    return isLed ? undefined : 'has no leader'
  }

  private startInstance(host: VirtualHost): void {
    const { agent } = host
    if (!(agent instanceof VirtualAgent) || this.phase === 'ended') return
    const process = new ApplicationProcess(host)
    const instance = new ApplicationInstance(process, getApplicationAgent(agent), agent.clock, this)
    const random = Random.from(this.cluster.seed).fork(
      `application ${host.name} ${host.startCount}`,
    )
    this.instances.set(host, instance)
    agent.ended.then(
      () => {
        process.recordGracefulStop()
        this.shards.onGracefulStop(process)
      },
      () => undefined,
    )
    runInProcess(agent, () => (agent.isStopping ? Promise.resolve() : instance.run(random)))
  }
}

/** Runs a task in the agent's next step, so that it waits while the process is paused. */
function runInProcess(agent: VirtualAgent, task: () => Promise<void>): void {
  agent.call(() => agent.clock.after(0, () => void task()))
}
