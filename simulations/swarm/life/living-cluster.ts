/**
 * The cluster of a life: that of the ring swarm, with the repair schedule of real agents. It reads
 * every agent's log, findings and status all the time, and jumps over the time in which nothing happens.
 */
import { createLog } from '../../../src/agent/events/log.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import type { VirtualHost } from '../../engine/host.ts'
import { skipIdleTime } from '../../engine/idle-time.ts'
import type { World } from '../../engine/world.ts'
import { computeWaitBounds, type WaitBounds } from '../ring/checkers/wait-bounds.ts'
import { RingCluster, RunEnded } from '../ring/ring-cluster.ts'
import type { RingScenario } from '../ring/ring-scenario.ts'
import { setUpRing } from '../ring/ring-setup.ts'
import { findDataAgent } from '../ring/simulated-parts/data-agent.ts'
import { listHostFindings } from '../ring/simulated-parts/virtual-agent.ts'
import { Causes } from './checkers/causes.ts'
import { WarningCheck } from './checkers/warning-check.ts'
import { DAY_MS, HOUR_MS, type Life } from './draw-life.ts'

/** The agents are asked in turn, at this interval. None of their periods is a multiple of it. */
const SAMPLE_INTERVAL_MS: Millis = 1700
/** After a jump, the agents get this long for the periodic work that it has delayed. */
const OVERDUE_WORK_MS: Millis = 4500
/** Repair is due twice a day, and must not become overdue through a jump. */
const MAX_JUMP_MS: Millis = 6 * HOUR_MS
/** An agent leads one routine round after each jump, so jumps are short until a pass has ended. */
const REPAIR_JUMP_MS: Millis = 60_000
/** Between episodes, clients work for this long once a day. */
const CLIENT_WORK_MS: Millis = 3000
/** The most gossip-only members and additional agents that run at once. */
const MAX_EXTRA_MEMBERS = 4

export class LivingCluster {
  readonly life: Life
  readonly ring: RingCluster
  readonly world: World
  readonly bounds: WaitBounds
  readonly causes: Causes
  readonly warnings: WarningCheck
  /** The time that jumps have skipped. */
  skippedMs: Millis = 0
  largestRecordBytes = 0
  /** The number of locks that were held while members restarted, joined or left. */
  locksHeldThroughChanges = 0
  private observedHost: VirtualHost | undefined
  private isWatching = false
  private nextSampleAt: Millis = 0
  private sampleCount = 0
  private roundsAtLastJump = 0
  /** The agents whose last sample had a finding that must end soon, which no jump may hide. */
  private readonly recovering = new Set<VirtualHost>()
  /** Set while the ring is changing. */
  private endChange: (() => void) | undefined

  constructor(life: Life) {
    this.life = life
    this.ring = new RingCluster(toRingScenario(life), life.seed, (host) => ({
      repairTimes: undefined,
      log: createLog(
        (level) => this.isWatching && level !== 'debug',
        (line) => this.warnings.checkLogLine(host, line),
      ),
    }))
    const { world, checks } = this.ring
    checks.history.purgesTombstones = true
    this.world = world
    this.bounds = computeWaitBounds(life.size + MAX_EXTRA_MEMBERS, life.tokens)
    this.causes = new Causes(() => world.now)
    this.warnings = new WarningCheck(checks, this.causes, this.bounds)
    const { onEvent } = world
    world.onEvent = (emitted) => {
      onEvent(emitted)
      const { by, event } = emitted
      if (event.kind === 'ring.changed') {
        this.causes.begin('change')()
        const bytes = world.host(by).node?.record?.bytes.length ?? 0
        this.largestRecordBytes = Math.max(this.largestRecordBytes, bytes)
      }
    }
  }

  /** The running agents, whether or not they are in the ring. */
  get agents(): VirtualHost[] {
    return this.world.live.filter(({ isGossipOnly }) => !isGossipOnly)
  }

  /** The agent that is never stopped, so that its leaks add up. It starts as a lock voter. */
  get observedAgent(): VirtualHost {
    const [voter] = this.ring.checks.newest?.locks?.voters ?? []
    this.observedHost ??= this.agents.find(({ hostId }) => hostId === voter)
    return assertDefined(this.observedHost, 'a lock voter')
  }

  /** Bootstraps the ring, and then starts to watch it. */
  async start(): Promise<void> {
    await setUpRing(this.ring)
    await this.advance(this.bounds.settling)
    this.isWatching = true
    this.samplePeriodically()
  }

  async advance(duration: Millis): Promise<void> {
    await this.ring.advance(duration)
  }

  /** Waits for something that must happen within a bound, and ends the life if it does not. */
  async expectWithin(bound: Millis, what: string, isDone: () => boolean): Promise<void> {
    if (!(await this.ring.waitFor(isDone, bound))) this.failWait(bound, what)
  }

  /** Waits until the doctor of the observed agent reports a finding. */
  async expectFinding(code: string): Promise<void> {
    await this.expectWithin(this.bounds.settling, `the report of ${code}`, () =>
      listHostFindings(this.observedAgent).some((finding) => finding.code === code),
    )
  }

  /** Ends the life, because the rest of its routine is impossible. */
  failWait(bound: Millis, what: string): never {
    this.ring.reportViolation('waits', `${what} takes longer than ${Math.round(bound)} ms`)
    throw new RunEnded()
  }

  /** Waits until no change is pending, and every agent's status is settled. */
  async settle(): Promise<void> {
    const { bounds } = this
    await this.expectWithin(bounds.change, 'a ring change', () => !this.isChanging)
    await this.expectWithin(bounds.settling, 'settling', () =>
      this.agents.every((host) => this.readStatus(host)?.settled === true),
    )
  }

  /** Runs an action while the clients read and write. */
  async underLoad(action: () => Promise<unknown>): Promise<void> {
    const { clients } = this.ring
    if (!this.life.isEphemeral) clients.resume(0, () => true)
    await action()
    clients.stop()
  }

  /** Lets time pass in which clients work now and then. */
  async liveFor(duration: Millis): Promise<void> {
    const end = this.world.now + duration
    while (end - this.world.now > CLIENT_WORK_MS) {
      await this.underLoad(() => this.advance(CLIENT_WORK_MS))
      await this.idleFor(Math.min(DAY_MS, end - this.world.now))
    }
  }

  /** Lets time pass in which nothing happens. */
  async idleFor(duration: Millis): Promise<void> {
    const { world } = this
    const canJump = (): boolean =>
      world.isIdle && !this.isChanging && !this.agents.some((host) => this.recovering.has(host))
    const jumping = {
      get now() {
        return world.now
      },
      get isIdle() {
        return canJump()
      },
      after: (delay: Millis, callback: () => void) => world.after(delay, callback),
      skip: (skipped: Millis) => this.jump(skipped),
    }
    skipIdleTime(jumping, world.now, world.now + duration, () =>
      this.countRepairRounds() === this.roundsAtLastJump ? MAX_JUMP_MS : REPAIR_JUMP_MS,
    )
    await this.advance(duration)
  }

  private jump(duration: Millis): void {
    this.roundsAtLastJump = this.countRepairRounds()
    this.world.skip(duration)
    this.ring.checks.policies.noteJump(duration)
    this.skippedMs += duration
    this.warnings.jumps++
    this.nextSampleAt = this.world.now + OVERDUE_WORK_MS
  }

  private countRepairRounds(): number {
    const countRounds = (host: VirtualHost): number =>
      findDataAgent(host)?.embedded?.services.repairer.counts.rounds ?? 0
    return this.agents.reduce((sum, host) => sum + countRounds(host), 0)
  }

  private get isChanging(): boolean {
    return (
      this.ring.checks.newest?.moves.length !== 0 ||
      this.agents.some(({ node }) => node?.lazyRingView().pendingRequests.length !== 0)
    )
  }

  private readStatus(host: VirtualHost) {
    return host.node?.status(this.world.readClock(host))
  }

  private samplePeriodically(): void {
    const { world } = this
    if (world.now >= this.nextSampleAt - 1) {
      this.sample()
      this.nextSampleAt = world.now + SAMPLE_INTERVAL_MS
    }
    world.after(this.nextSampleAt - world.now, () => this.samplePeriodically())
  }

  private sample(): void {
    if (this.isChanging) this.endChange ??= this.causes.begin('change')
    else {
      this.endChange?.()
      this.endChange = undefined
    }
    // A paused process answers no request.
    const agents = this.agents.filter(
      ({ node, pausedUntil }) => node?.running === true && pausedUntil <= this.world.now * 1000,
    )
    const host = agents[this.sampleCount++ % agents.length]
    if (host === undefined) return
    this.recovering.delete(host)
    for (const finding of listHostFindings(host))
      if (this.warnings.checkFinding(host, finding)) this.recovering.add(host)
    const waits = this.readStatus(host)?.waitingFor ?? []
    if (waits.length > 0)
      this.warnings.checkUnsettled(host, waits.map((it) => `${it.name} ${it.for}`).join(', '))
  }
}

function toRingScenario(life: Life): RingScenario {
  const { seed, size, racks, tokens, isEphemeral, autoReplaceAfter } = life
  const settings = { autoReplace: 'true', autoReplaceAfter: String(autoReplaceAfter / 1000) }
  return {
    name: `life-${seed}`,
    initialSize: size,
    nodes: Array.from({ length: size }, (_, i) => {
      return { name: `n${i + 1}`, dc: 'dc1', rack: `rack${1 + (i % racks)}`, startAt: 0 }
    }),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    ...{ tokens, replicationFactor: 3, maxRowLatency: 1, maxWriteLatency: 0 },
    load: { clients: 2, keys: 32, pause: 1000 },
    policies: {
      settings: { ...(!isEphemeral && settings), ...life.settings },
      joinerTimeout: withDefaults(ringSettings, {}).joiningNodeTimeout,
      ephemeral: isEphemeral,
      within: 0,
    },
    steps: [],
    faultPhase: 0,
  }
}
