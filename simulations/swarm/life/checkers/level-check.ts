/**
 * Checks that state returns to its level: after the second round of a routine, the agent that has
 * lived through both holds no more than it did at a quiet moment of the first.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { LivingCluster } from '../living-cluster.ts'
import { ClosureReader } from './closures.ts'
import { listLimits } from './state-limits.ts'
import { measureState, NO_SIZE, type StateSizes } from './state-sizes.ts'

/** A probe or a report in flight takes entries, so growth must show in each of these measurements. */
const MEASUREMENTS = 3
const MEASUREMENT_INTERVAL_MS: Millis = 2300
/** The numbers and names in a stored value take more bytes as they get larger. */
const LONGER_NUMBERS_BYTES = 8

export class LeakCheck {
  private readonly cluster: LivingCluster
  private readonly closures = new ClosureReader()
  /** The largest sizes in the first round. */
  private readonly level: StateSizes = new Map()
  /** The sizes before the first episode. */
  private young: StateSizes | undefined

  constructor(cluster: LivingCluster) {
    this.cluster = cluster
  }

  /** Call at quiet moments of the first round. */
  noteLevel(): void {
    const sizes = this.measure()
    this.young ??= sizes
    for (const [name, { total, unexplained }] of sizes) {
      const before = this.level.get(name) ?? NO_SIZE
      this.level.set(name, {
        total: Math.max(total, before.total),
        unexplained: Math.max(unexplained, before.unexplained),
      })
    }
  }

  /** Call after the first round. */
  finishLevel(): void {
    checkLeftovers(this.cluster)
    this.closures.forget()
    this.noteLevel()
  }

  /** Call after the second round. */
  async check(): Promise<void> {
    const { cluster } = this
    const { ring } = cluster
    checkLeftovers(cluster)
    let grown = this.findGrowth()
    for (let i = 1; i < MEASUREMENTS && grown.size > 0; i++) {
      await cluster.advance(MEASUREMENT_INTERVAL_MS)
      const again = this.findGrowth()
      grown = new Map([...grown].filter(([name]) => again.has(name)))
    }
    if (grown.size > 0)
      ring.checks.reportViolation('level', cluster.observedAgent, [...grown.values()].join('; '))
  }

  /** @returns a description of each collection that is too large, by its name */
  private findGrowth(): Map<string, string> {
    this.closures.forget()
    const limits = listLimits(this.cluster)
    const grown = new Map<string, string>()
    for (const [name, { total, unexplained: size }] of this.measure()) {
      const { total: totalBefore, unexplained: before } = this.level.get(name) ?? NO_SIZE
      // An entry is no new one because its member has left.
      if (total <= totalBefore) continue
      const limit = limits.get(name)
      const level = before + this.getVariation(name, before)
      const beyond = limit === undefined ? '' : `, beyond its limit of ${limit}`
      if (size > (limit ?? level))
        grown.set(name, `${name} has grown from ${before} to ${size}${beyond}`)
    }
    return grown
  }

  /** What the first round has not made larger does not leak, but may hold the parties to the last change. */
  private getVariation(name: string, level: number): number {
    // A new kind of value has no size to compare with. Its keys are counted.
    if (/^disk .* bytes$/.test(name)) return this.level.has(name) ? LONGER_NUMBERS_BYTES : Infinity
    return level > (this.young?.get(name)?.unexplained ?? 0) ? 0 : this.cluster.life.size
  }

  private measure(): StateSizes {
    const { observedAgent, world } = this.cluster
    const { node } = observedAgent
    const limits = listLimits(this.cluster)
    const members = new Set<unknown>(
      node
        ?.view(world.readClock(observedAgent))
        .members.flatMap(({ hostId, name, address }) => [
          hostId,
          name,
          address,
          node.table.indexOfHost(hostId),
        ]),
    )
    return measureState(observedAgent, {
      closures: this.closures,
      isMember: (key) => members.has(key),
      isLimited: (name) => limits.has(name) && !limits.has(`${name}[]`),
    })
  }
}

/** After quiet days, all agents have forgotten what is gone. */
function checkLeftovers(cluster: LivingCluster): void {
  const { ring } = cluster
  checkMemberTables(cluster)
  const { unrepairedRows, rowsAtFormerReplicas } = ring.checks.replicas
  for (const row of [...unrepairedRows, ...rowsAtFormerReplicas].slice(0, 1))
    ring.reportViolation('level', row)
}

/** An agent lists the running members, and as removed those that the ring has banned for good. */
function checkMemberTables({ agents, ring, world }: LivingCluster): void {
  const { checks } = ring
  const running = new Set(world.live.map(({ hostId }) => hostId))
  const banned = new Set(
    checks.newest?.banned.flatMap(({ hostId, as }) => (as === 'left' ? [] : hostId)),
  )
  for (const host of agents)
    for (const { hostId, name, gone } of host.node?.view(world.readClock(host)).members ?? [])
      if (!(gone === 'removed' ? banned : running).has(hostId))
        return checks.reportViolation('level', host, `lists ${name} as ${gone ?? 'a member'}`)
}
