/**
 * Runs a lock scenario in two phases. The first injects faults and checks safety: no lock may ever
 * have two holders. The second injects no new faults and checks liveness: every agent must acquire
 * every lock in turn, even with one voter and one other agent down.
 */
import type { Millis } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import { PARTING } from '../../src/cluster/locks/times.js'
import { restoreLocks } from '../../src/cluster/locks/voter.js'
import { majority } from '../../src/cluster/record/record.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { Violation } from '../checks/check.js'
import { disturb } from '../disturbance.js'
import { CALM } from '../links.js'
import { Callers } from './callers.js'
import type { LockCounts } from './lock-counts.js'
import { LockChecks } from './lock-checks.js'
import { isPromised, keepsDisks, type LockAct, type LockScenario } from './lock-scenario.js'
import { LockWorld, type VirtualLockHost } from './lock-world.js'
import type { Transcript } from '../transcript.js'
import { TextChecks } from './text-checks.js'
import { TextWriters } from './text-writers.js'

export interface LockOutcome {
  readonly violations: readonly Violation[]
  readonly counts: LockCounts
  readonly excused: Readonly<Record<string, number>>
  readonly traceHash: string
  readonly nodeHours: number
  /**
   * Time in the second phase until every agent had acquired every lock once, or null if that did
   * not happen.
   */
  readonly servedAfter: Millis | null
}

/** Time that a draining agent has to release its locks before it exits. */
const FAREWELL: Millis = 50
/**
 * After a reset of the lock state, new voters wait out the longest possible lease before they grant
 * a lock.
 */
const REST: Millis = 60_000
/** Upper bound on the leases that must expire in sequence before all agents are served. */
const LEASES = 20
const STEP: Millis = 100
/** Query ID for listing locks, chosen so that no other query uses it. */
const LISTED = 2 ** 40
/** Time after which a list query has either been answered or timed out. */
const LIST_PATIENCE: Millis = 1100
/**
 * The lock used to test a wait queue with crashed waiters, and how long its first holder keeps it.
 */
const LINE = 'line'
const LINE_HELD: Millis = 4000
/**
 * After the release, all surviving waiters must get the lock within this time, plus an allowance
 * per agent.
 */
const LINE_SERVED: Millis = 1000
const LINE_EACH: Millis = 50

/** Runs a lock scenario to completion. */
export function runLocks(
  scenario: LockScenario,
  seed: number,
  transcript?: Transcript,
): LockOutcome {
  const run = new LockRun(scenario, seed)
  transcript?.listen(run.world, () => run.checks.violations.length > 0)
  return run.run()
}

class LockRun {
  private readonly scenario: LockScenario
  readonly world: LockWorld
  readonly checks: LockChecks
  private readonly callers: Callers
  private readonly texts: TextChecks
  private readonly writers: TextWriters
  private readonly random: Random
  /** Agents that an operator has removed permanently; bounded by the agents. */
  private readonly gone = new Set<VirtualLockHost>()
  private nodeMillis = 0
  /** Whether the voters failed to respond to the list query. */
  private isUnlisted = false
  /** End of the grace period that new voters observe after a reset of the lock state. */
  private restsUntil: Millis = 0

  constructor(scenario: LockScenario, seed: number) {
    this.scenario = scenario
    this.random = Random.from(seed).fork('lock run')
    const world = new LockWorld({ ...scenario, seed })
    this.world = world
    this.checks = new LockChecks(
      () => world.now,
      isPromised(scenario),
      (name) => world.isAwake(world.host(name)),
    )
    this.callers = new Callers(world, this.checks, this.random.fork('callers'), scenario.load)
    this.texts = new TextChecks(this.checks, keepsDisks(scenario))
    this.writers = new TextWriters(world, this.texts, this.random.fork('texts'), scenario.texts)
    world.onTold = ({ by, event }) => {
      if (event.kind === 'lock.unanswered' && event.query === LISTED) this.isUnlisted = true
      this.callers.told(world.host(by), event)
      this.writers.told(event)
    }
    world.onStep = (host) => this.look(host)
  }

  run(): LockOutcome {
    const { world, scenario, checks } = this
    world.hosts.forEach((host, index) => {
      host.writes = scenario.writes
      world.drift(host, scenario.clocks[index] ?? 1)
      this.start(host)
    })
    for (const { at, act } of scenario.steps) {
      this.pass(at)
      if (checks.violations.length > 0) return this.outcome(null)
      this.perform(act)
    }
    this.pass(scenario.trouble)
    return this.outcome(checks.violations.length > 0 ? null : this.calm())
  }

  private look(host: VirtualLockHost): void {
    const { world, checks } = this
    checks.look()
    const copied = host.node?.locks.copied ?? 0
    if (copied === 0 || world.isBehind(host) || !world.committees.hear(host.hostId, copied)) return
    checks.count('committees copied')
    world.announce()
  }

  private perform(act: LockAct): void {
    const { world, checks } = this
    switch (act.kind) {
      case 'hand over':
        return act.nodes.forEach((name) => this.drain(world.host(name), act.span))
      case 'reborn':
        checks.count('agents reborn')
        return act.nodes.forEach((name) => world.tell(world.host(name), { kind: 'reborn' }))
      case 'seat':
        if (!world.committees.change(this.able(act.nodes))) return
        checks.count('committees changed')
        return world.announce()
      case 'give up':
        return this.giveUp(act.nodes)
      case 'end ring':
        return this.endRing(world.host(act.but), act.span)
      case 'crash':
      case 'restart':
      case 'outage':
        if (act.kind === 'restart' && act.disk === 'old') this.rollBackRecords(act.nodes)
        for (const name of act.nodes) {
          this.callers.kill(world.host(name))
          this.mourn(world.host(name))
        }
        break
      default:
    }
    disturb(world, act, (host) => this.start(host))
    if (act.kind === 'disk' && act.storing === 'hangs') this.replug(act.nodes, act.span)
  }

  /** A stale disk may also lack the ring records after the configuration that it last voted in. */
  private rollBackRecords(names: readonly string[]): void {
    const { world, checks } = this
    checks.count('old disks')
    for (const host of names.map((name) => world.host(name))) {
      const restored = restoreLocks(host.formerDisk)
      const since = typeof restored === 'string' ? 0 : restored.status.since
      const index = world.committees.seats.findIndex((seats) => seats.since >= since)
      world.rollBackRecord(host, Math.max(0, index))
    }
  }

  /**
   * Simulates the release-on-exit helper, which notifies the voters once a crashed agent's commands
   * have stopped. Some messages are lost, and some arrive after the agent has restarted.
   */
  private mourn({ node, address }: VirtualLockHost): void {
    const { world, scenario, checks } = this
    const random = this.random.fork(`death at ${world.now}`)
    if (node === undefined || random.between(0, 1) >= scenario.mourned) return
    checks.count('deaths told')
    for (const { to, bytes } of node.locks.lastWords())
      if (random.int(5) > 0)
        world.after(PARTING + random.pick([0, 50, 5000]), () => world.inject(to, address, bytes))
  }

  /** Restarts agents whose disks hung, because writes issued during the hang never complete. */
  private replug(names: readonly string[], span: Millis): void {
    for (const name of names)
      this.world.after(span, () => {
        if (this.world.host(name).node !== undefined)
          this.perform({ kind: 'restart', nodes: [name], disk: 'kept' })
      })
  }

  private start(host: VirtualLockHost): void {
    if (this.gone.has(host)) return
    if (host.life > 0) this.checks.count('agents restarted')
    this.world.start(host)
    this.callers.begin(host)
    this.writers.begin(host)
  }

  private drain(host: VirtualLockHost, span: Millis): void {
    const { world, callers, checks } = this
    if (host.node === undefined) return
    checks.count('agents drained')
    callers.end(host)
    world.tell(host, { kind: 'lock.end' })
    const { life } = host
    world.after(FAREWELL, () => host.life === life && world.crash(host))
    world.after(FAREWELL + span, () => {
      if (host.life === life) this.start(host)
    })
  }

  /**
   * Permanently removes enough voters to lose the majority, then installs new voters with empty
   * lock state.
   */
  private giveUp(names: readonly string[]): void {
    const { world } = this
    const { voters } = world.committees.newest
    const counted = this.counted(voters)
    const tooMany = counted.length + majority(voters.length) - voters.length
    for (const host of counted.slice(0, Math.max(0, tooMany))) {
      this.callers.kill(host)
      world.crash(host)
      this.gone.add(host)
    }
    this.beginAnew(names)
  }

  private endRing(spared: VirtualLockHost, span: Millis): void {
    const { world, checks, texts, scenario } = this
    const { voters, before } = world.committees.newest
    // A survivor that is the only voter would be a majority and keep its ring alive, so it must
    // crash too.
    const isEnough = [voters, before].some((those) => those.join() === spared.hostId)
    const ended = world.hosts.filter(
      (host) => !this.gone.has(host) && (isEnough || host !== spared),
    )
    if (ended.length === 0) return
    checks.count('rings ended')
    texts.beginAnew()
    for (const host of ended) {
      this.callers.kill(host)
      world.crash(host)
    }
    world.foundAnew(ended, ended.length < 3 ? 1 : scenario.voters)
    for (const host of ended) this.start(host)
    world.after(span, () => this.followRing())
  }

  /** Moves the agents that are still in a lost ring to the newest ring. */
  private followRing(): void {
    const { world } = this
    for (const host of world.hosts.filter((each) => world.isBehind(each) && !this.gone.has(each))) {
      this.callers.kill(host)
      world.crash(host)
      world.renew(host)
      this.start(host)
    }
  }

  private beginAnew(names: readonly string[]): void {
    const { world } = this
    const left = this.able(names)
    if (left.length === 0) return
    this.checks.count('begun anew')
    this.texts.beginAnew()
    this.restsUntil = this.world.now + REST
    world.committees.beginAnew(left)
    world.announce()
  }

  /** Returns the host IDs of the named agents that are able to vote. */
  private able(names: readonly string[]): HostId[] {
    return names.flatMap((name) => {
      const host = this.world.host(name)
      return this.gone.has(host) || isMuted(host) || this.world.isBehind(host) ? [] : [host.hostId]
    })
  }

  /**
   * Runs the second phase.
   * @returns the time until every agent had acquired every lock, or null if that did not happen
   */
  private calm(): Millis | null {
    const { world, checks, callers, writers, scenario } = this
    callers.stop()
    writers.stop()
    // Let draining agents exit.
    world.run(FAREWELL + 1)
    this.followRing()
    world.network.links.link = CALM
    for (const host of world.hosts) {
      host.writes = 0
      world.drift(host, 1)
      if (host.node === undefined) this.start(host)
    }
    world.learnAll()
    if (this.able(scenario.agents).length === 0) return null
    const limit = REST + LEASES * scenario.ttl
    const from = world.now
    if (world.until(() => this.isSettled(), limit, STEP) === undefined) {
      checks.broken('settling', 'all', `no voters: ${JSON.stringify(world.committees.newest)}`)
      return null
    }
    this.standInLine(limit)
    if (checks.violations.length > 0) return null
    this.strike()
    // Value register requests may legitimately fail while restarted voters are in their startup
    // grace period.
    const isQuiet = world.live.some(({ node }) => node?.locks.isQuiet(world.now) === true)
    const names = Array.from({ length: scenario.load.names }, (_, number) => `lock ${number + 1}`)
    for (const host of world.live) {
      callers.askForAll(host, names)
      writers.askOnce(host)
    }
    const waiting = (): readonly string[] => [...callers.waiting, ...writers.waiting]
    const isServed = (): boolean => waiting().length === 0 || checks.violations.length > 0
    const served = world.until(isServed, limit, STEP)
    // The majority may be lost if a voter has only now detected that its disk is stale.
    const isLost = this.isLost(world.committees.newest.voters)
    if (writers.refusals > 0 && !isLost && !isQuiet && from >= this.restsUntil)
      checks.broken(
        'texts',
        'all',
        'no quorum is reported, though a majority of the voters responds',
      )
    const after = world.now - from
    if (served !== undefined) {
      this.listLocks()
      return after
    }
    if (!isLost) checks.broken('stuck', 'all', waiting().join(', '))
    return null
  }

  /**
   * Lists locks with a cursor and a prefix of random length. If locks can be acquired, the query
   * must get a response.
   */
  private listLocks(): void {
    const { world, checks } = this
    const random = this.random.fork('list')
    const letters = (): string => 'x'.repeat(random.pick([0, 1, 255, 256, 5000]))
    const asked = { kind: 'lock.list', query: LISTED, after: letters(), prefix: letters() } as const
    world.tell(random.pick(world.live), { ...asked, most: 10 })
    world.run(LIST_PATIENCE)
    if (this.isUnlisted) checks.broken('list', 'all', `nobody answers ${JSON.stringify(asked)}`)
  }

  /**
   * Queues the other agents behind one holder and crashes some of the waiters. The dead waiters are
   * not removed from the cluster, yet the survivors must get the lock soon after its release.
   */
  private standInLine(limit: Millis): void {
    const { world, callers, checks, scenario } = this
    const random = this.random.fork('line')
    const [holder, ...others] = random.sample(world.live, world.live.length)
    if (holder === undefined || others.length < 2) return
    // A session whose renewals were lost in the first phase may expire only now, which would make
    // its agent reacquire the lock.
    world.run(scenario.ttl)
    const isServed = (): boolean =>
      callers.wanting(LINE).length === 0 || checks.violations.length > 0
    callers.askForAll(holder, [LINE], LINE_HELD)
    if (world.until(() => callers.hasLock(LINE), limit, 1) === undefined) return
    const over = world.now + LINE_HELD
    for (const host of others) callers.askForAll(host, [LINE])
    world.run(LINE_HELD - 2 * STEP)
    for (const host of others.slice(1)) {
      const { voters } = world.committees.newest
      const isSpare =
        !voters.includes(host.hostId) || this.counted(voters).length > majority(voters.length)
      if (!isSpare || random.int(4) === 0) continue
      checks.count('died in line')
      callers.kill(host)
      world.crash(host)
    }
    const soon = LINE_SERVED + world.live.length * LINE_EACH
    if (world.until(isServed, over + soon - world.now, STEP) !== undefined) return
    // A voter may detect its stale disk only when it receives these requests.
    if (this.isLost(world.committees.newest.voters)) return
    checks.broken(
      'progress',
      'all',
      `free for long, and wanted by ${callers.wanting(LINE).join(', ')}`,
    )
  }

  /**
   * Resets the lock state with new voters if the majority is lost.
   * @returns whether state transfer is complete and all live voters are voting
   */
  private isSettled(): boolean {
    const { voters, before } = this.world.committees.newest
    if (this.isLost(voters) || this.isLost(before)) {
      this.beginAnew(this.scenario.agents)
      this.world.learnAll()
      return false
    }
    const sitting = this.world.live.filter((host) => voters.includes(host.hostId) && !isMuted(host))
    return before.length === 0 && sitting.every(({ node }) => node?.locks.standing.votes === true)
  }

  private isLost(hostIds: readonly HostId[]): boolean {
    return hostIds.length > 0 && this.counted(hostIds).length < majority(hostIds.length)
  }

  /** Returns those of the given hosts that are running and may vote. */
  private counted(hostIds: readonly HostId[]): VirtualLockHost[] {
    return this.world.live.filter((host) => hostIds.includes(host.hostId) && !isMuted(host))
  }

  /** Crashes one voter if the others still form a majority, and sometimes a non-voter too. */
  private strike(): void {
    const { world, random } = this
    const { voters } = world.committees.newest
    const sitting = this.counted(voters)
    const others = world.live.filter(({ hostId }) => !voters.includes(hostId))
    const struck = [
      ...(sitting.length > majority(voters.length) ? [random.pick(sitting)] : []),
      ...(others.length > 1 && random.int(2) === 0 ? [random.pick(others)] : []),
    ]
    for (const host of struck) {
      this.callers.kill(host)
      world.crash(host)
    }
  }

  private pass(until: Millis): void {
    const { world } = this
    const span = until - world.now
    if (span <= 0) return
    this.nodeMillis += span * world.live.length
    world.run(span)
  }

  private outcome(servedAfter: Millis | null): LockOutcome {
    const { world, checks, nodeMillis } = this
    for (const host of world.live) if (isMuted(host)) checks.count('voters muted')
    return {
      violations: checks.violations,
      counts: checks.counts,
      excused: checks.excuses.counts,
      traceHash: world.traceHash,
      nodeHours: nodeMillis / 3_600_000,
      servedAfter,
    }
  }
}

function isMuted({ node }: VirtualLockHost): boolean {
  return node?.locks.standing.muted === true
}
