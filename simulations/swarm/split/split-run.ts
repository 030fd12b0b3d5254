/**
 * Splits a cluster of ephemeral instances into several rings, heals the partition, and checks that
 * one ring and one holder remain, whose fencing token exceeds all earlier ones.
 */
import { AGENT_LOCK_TTL_MS } from '../../../src/cluster/lock-durations.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { MAX_SESSION_TTL_MS } from '../../../src/locks/timing.ts'
import { Node } from '../../../src/node/node.ts'
import type { VirtualHost } from '../../engine/host.ts'
import { World } from '../../engine/world.ts'
import type { SplitScenario } from './draw-split.ts'
import { Contenders } from './split-contenders.ts'

/** The documented time in which two rings that meet become one, with one holder. */
const HEALING_MS: Millis = 30_000
/** How long the result must then last. It exceeds the wait of a new ring for old leases. */
const STABLE_MS: Millis = 15_000
const SETUP_MS: Millis = 90_000
const STEP_MS: Millis = 250

export interface SplitOutcome {
  /** The first check that failed. */
  readonly violation: 'no split' | 'one ring' | 'one holder' | 'tokens' | 'stable' | null
  /** The time from the end of the last fault until one ring and one new holder remained. */
  readonly healedAfter: Millis
}

export function runSplit(scenario: SplitScenario): SplitOutcome {
  return new SplitRun(scenario).run()
}

class SplitRun {
  private readonly scenario: SplitScenario
  private readonly world: World
  private readonly contenders: Contenders
  private readonly sideOf = new Map<VirtualHost, number>()

  constructor(scenario: SplitScenario) {
    const { seed, expect, loss } = scenario
    this.scenario = scenario
    this.world = new World({
      seed,
      expect,
      link: { loss },
      make: (options, now, { name }) => {
        // Of instances that start together with `expect` 1, each would bootstrap a ring.
        const mayBootstrap = expect > 1 || name.endsWith('1')
        const role = {
          ephemeral: true,
          lockTtl: AGENT_LOCK_TTL_MS,
          expect: mayBootstrap ? expect : 0,
        }
        return new Node({ ...options, ...role }, now)
      },
    })
    this.contenders = new Contenders(this.world)
  }

  run(): SplitOutcome {
    const { world, contenders, scenario } = this
    if (!this.split()) return { violation: 'no split', healedAfter: 0 }
    this.runUntil(() => false, scenario.span)
    const earlier = [...contenders.holds]
    world.network.passes = () => true
    this.causeMishap()
    const healedAt = world.now
    const findViolation = (): SplitOutcome['violation'] => {
      const [holder, ...others] = contenders.current
      if (!this.formOneRing(world.hosts)) return 'one ring'
      if (holder === undefined || others.length > 0) return 'one holder'
      const isHighest = contenders.holds.every(
        (each) => each === holder || each.token < holder.token,
      )
      // If a mishap costs the older ring its majority, that ring is abandoned, and the other keeps its holds.
      const mayKeepHold = scenario.mishap !== 'none' && !this.hasEndedHolds
      return isHighest && (mayKeepHold || !earlier.includes(holder)) ? null : 'tokens'
    }
    // The rings of a third side may dissolve one after the other.
    this.runUntil(() => findViolation() === null, HEALING_MS * scenario.sides.length)
    // A mishap can remove most lock voters. The new ones then wait for the longest lease.
    const wasReset = world.hosts.some(({ node }) => (node?.record?.record.locks?.resets ?? 0) > 0)
    if (wasReset && scenario.mishap !== 'none')
      this.runUntil(() => findViolation() === null, MAX_SESSION_TTL_MS)
    const healedAfter = world.now - healedAt
    const violation = findViolation()
    if (violation !== null) return { violation, healedAfter }
    const grants = contenders.holds.length
    const changes = (): boolean => findViolation() !== null || contenders.holds.length > grants
    return { violation: this.runUntil(changes, STABLE_MS) ? 'stable' : null, healedAfter }
  }

  /** @returns whether every side has come to have a holder */
  private split(): boolean {
    const { world, contenders, scenario } = this
    const addHosts = (prefix: string, length: number): VirtualHost[] =>
      Array.from({ length }, (_, i) => world.add(`${prefix}${i + 1}`))
    const first = addHosts('a', scenario.size)
    const sides = scenario.sides.map((side, i) => ({
      ...side,
      hosts: addHosts('bc'.charAt(i), side.added),
    }))
    this.start(first)
    const isReady = (): boolean => this.formOneRing(first) && contenders.current.length === 1
    if (!this.runUntil(isReady, SETUP_MS)) return false
    for (const [i, { former, hosts }] of sides.entries())
      for (const host of [...hosts, ...first.slice(first.length - former)])
        this.sideOf.set(host, i + 1)
    this.partition()
    for (const { hosts, clockOffset } of sides) {
      for (const host of hosts) host.wallClockOffset = clockOffset
      this.start(hosts)
    }
    const listSidesWithHolder = (): (number | undefined)[] =>
      world.hosts
        .filter((host) => contenders.current.some(({ by }) => by === host.name))
        .map((host) => this.sideOf.get(host))
    return this.runUntil(() => new Set(listSidesWithHolder()).size > sides.length, SETUP_MS)
  }

  private start(hosts: readonly VirtualHost[]): void {
    const seeds = this.world.hosts.map(({ address }) => address)
    for (const host of hosts) {
      this.world.start(host, seeds)
      this.contenders.contend(host)
    }
  }

  private partition(): void {
    this.world.network.passes = (from, to) => this.sideOf.get(from) === this.sideOf.get(to)
  }

  private causeMishap(): void {
    const { world, scenario } = this
    const { mishap, mishapDelay, mishapSpan, seed } = scenario
    const victim = world.hosts[seed % world.hosts.length]
    if (mishap === 'none' || victim === undefined) return
    this.runUntil(() => false, mishapDelay)
    if (mishap === 'second partition') this.partition()
    else if (mishap === 'pause') world.stall(victim, mishapSpan)
    else {
      world.crash(victim)
      world.loseDisk(victim)
      this.contenders.endHold(victim.name)
    }
    this.runUntil(() => false, mishapSpan)
    if (mishap === 'crash') this.start([victim])
    world.network.passes = () => true
  }

  private get hasEndedHolds(): boolean {
    return this.world.hosts.some(({ node }) => node?.record?.record.locks?.cutoff !== undefined)
  }

  /** Whether the record of each host lists exactly these hosts. */
  private formOneRing(hosts: readonly VirtualHost[]): boolean {
    const hostIds = hosts.map(({ node }) => node?.self ?? '').sort()
    return hosts.every(
      ({ node }) =>
        node?.record?.record.members.map(({ hostId }) => hostId).join() === hostIds.join(),
    )
  }

  private runUntil(isDone: () => boolean, timeout: Millis): boolean {
    for (const end = this.world.now + timeout; this.world.now < end && !isDone();) {
      this.world.run(STEP_MS)
      this.contenders.contendAgain()
    }
    return isDone()
  }
}
