/**
 * Checks that no member is declared down too early. A live node must have had at least the minimum
 * suspicion timeout to refute, counted from the first suspicion by any node. An exited process may
 * be declared down sooner, but not before a quick restart could have completed. Both times count
 * on the clock of the node that decides, which may jump. Other nodes may adopt its verdict.
 */
import { getOrCompute } from '../../src/base/collections/cache.ts'
import type { Millis } from '../../src/base/machine.ts'
import type { InstanceId } from '../../src/gossip/identity.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import { isExpectedBack } from '../../src/gossip/role.ts'
import type { VirtualHost } from '../engine/host.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'
import type { NodeInstance } from './ground-truth.ts'

export class SuspicionTimeoutCheck implements Check {
  readonly name = 'patience'
  private readonly context: CheckContext
  private readonly minSuspicionMs: Millis
  private readonly minCrashWaitMs: Millis
  /** The incarnations whose time has run out on some node's clock; bounded by the refutations. */
  private readonly expired = new Map<InstanceId, Set<number>>()
  /** When each incarnation was first suspected; bounded by the refutations. */
  private readonly suspectedAt = new Map<InstanceId, Map<number, Millis>>()

  constructor(context: CheckContext) {
    this.context = context
    const rates = context.scenario.steps.map(({ fault }) =>
      fault.kind === 'drift' ? fault.rate : 1,
    )
    const fastest = rates.reduce((most, rate) => Math.max(most, rate), 1)
    const { suspicionFactor, phiThreshold } = context.settings
    this.minSuspicionMs = (suspicionFactor * (phiThreshold / 8) * 1000) / fastest
    // If a proxy closed a stream, the crash wait may have started before the process exited.
    const breaksConnections = context.scenario.steps.some(
      ({ fault }) => fault.kind === 'refuse' && fault.breaks,
    )
    this.minCrashWaitMs = breaksConnections ? 0 : context.settings.crashTimeout / fastest
  }

  onChange({ host, change: { row, before, after }, now }: MemberChange): void {
    if (row === SELF || after === null) return
    const { tag } = after.identity
    if (after.state === 'suspect') return this.recordSuspicion(tag, after.incarnation, now)
    if (after.state !== 'down' || before?.identity.tag !== tag) return
    if (!isPresent(before.state)) return
    if (this.expired.get(tag)?.has(after.incarnation) === true) return
    const since = this.suspectedAt.get(tag)?.get(after.incarnation)
    const instance = this.context.truth.findInstance(tag)
    const hasAnnouncedStop = (instance?.endedAt ?? null) !== null
    // A node sends nothing until it has stored its next generation. Behind a firewall that refuses
    // connections, it is then indistinguishable from an exited process.
    const isAwaitingGeneration = instance?.host.node?.running === false
    const hasTimedOut =
      since !== undefined && this.measure(host, since, now) >= this.minSuspicionMs - 1
    if (hasTimedOut || this.isDead(instance, host, now)) {
      getOrCompute(this.expired, tag, () => new Set<number>()).add(after.incarnation)
      return
    }
    const { exemptions } = this.context
    if (
      hasAnnouncedStop ||
      (isAwaitingGeneration &&
        exemptions.allow('a node is silent until it has persisted its generation')) ||
      (this.isCutOffFromOnlyPeer(host, now) &&
        exemptions.allow('a cluster of two nodes has no relay for indirect probes'))
    )
      return
    const timing = since === undefined ? 'without a suspicion' : `${Math.round(now - since)} ms`
    this.context.report(host, `${formatMemberEntry(after)} after ${timing}`)
  }

  /**
   * Whether a node with a single peer is cut off by a proxy that refuses all traffic. The peer then
   * appears to have exited, and there is no third member for an indirect probe.
   */
  private isCutOffFromOnlyPeer(host: VirtualHost, now: Millis): boolean {
    if ((host.node?.table.present ?? 0) > 1) return false
    return this.context.scenario.steps.some(
      ({ at, fault }) =>
        fault.kind === 'refuse' &&
        fault.breaks &&
        fault.datagrams &&
        fault.from.includes(host.name) &&
        at <= now &&
        now <= at + fault.span,
    )
  }

  private isDead(instance: NodeInstance | undefined, observer: VirtualHost, now: Millis): boolean {
    if (instance === undefined || this.context.truth.isAlive(instance)) return false
    const { host, startCount, lastStepAt, identity } = instance
    // A gossip-only member cannot restart, so there is nothing to wait for once it has a successor.
    if (!isExpectedBack(identity) && this.context.truth.hasSuccessor(instance)) return true
    const diedAt = host.startCount === startCount ? host.diedAt : lastStepAt
    return this.measure(observer, diedAt, now) >= this.minCrashWaitMs - 1
  }

  /** The time that has passed for a host, including the jumps of its monotonic clock, which never goes back. */
  private measure({ name }: VirtualHost, from: Millis, to: Millis): Millis {
    return this.context.scenario.steps.reduce(
      (sum, { at, fault }) =>
        fault.kind === 'clock jump' && fault.nodes.includes(name) && from <= at && at <= to
          ? sum + Math.max(0, fault.jump)
          : sum,
      to - from,
    )
  }

  private recordSuspicion(instanceId: InstanceId, incarnation: number, now: Millis): void {
    const first = this.suspectedAt.get(instanceId) ?? new Map<number, Millis>()
    this.suspectedAt.set(instanceId, first)
    if (!first.has(incarnation)) first.set(incarnation, now)
  }
}
