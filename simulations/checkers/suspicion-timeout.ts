/**
 * Checks that no member is declared down too early. A live node must have had at least the minimum
 * suspicion timeout to refute, counted from the first suspicion by any node. An exited process may
 * be declared down sooner, but not before a quick restart could have completed.
 */
import type { Millis } from '../../src/base/machine.js'
import { isGossipOnly, type InstanceId } from '../../src/gossip/identity.js'
import { SELF } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import type { VirtualHost } from '../engine/host.js'
import { formatMemberEntry, type Check, type MemberChange } from './check.js'
import type { CheckContext } from './check-context.js'
import type { NodeInstance } from './ground-truth.js'

export class SuspicionTimeoutCheck implements Check {
  readonly name = 'patience'
  private readonly context: CheckContext
  private readonly minSuspicionMs: Millis
  private readonly minCrashWaitMs: Millis
  /** Hosts whose clocks jump forward, so that their suspicions end early; bounded by the hosts. */
  private readonly hostsWithClockJump: ReadonlySet<string>
  /**
   * Incarnations that hosts with a clock jump declared down, which other nodes then adopt; bounded
   * by the refutations.
   */
  private readonly prematureDowns = new Map<InstanceId, Set<number>>()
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
    const jumps = context.scenario.steps.flatMap(({ fault }) =>
      fault.kind === 'clock jump' && fault.jump > 0 ? fault.nodes : [],
    )
    this.hostsWithClockJump = new Set(jumps)
  }

  onChange({ host, change: { row, before, after }, now }: MemberChange): void {
    if (row === SELF || after === null) return
    const { tag } = after.identity
    if (after.state === 'suspect') return this.recordSuspicion(tag, after.incarnation, now)
    if (after.state !== 'down' || before?.identity.tag !== tag) return
    if (!isPresent(before.state)) return
    if (this.hostsWithClockJump.has(host.name))
      return this.recordPrematureDown(tag, after.incarnation)
    if (this.prematureDowns.get(tag)?.has(after.incarnation) === true) return
    const since = this.suspectedAt.get(tag)?.get(after.incarnation)
    const instance = this.context.truth.findInstance(tag)
    const hasAnnouncedStop = (instance?.endedAt ?? null) !== null
    // A node sends nothing until it has stored its next generation. Behind a firewall that refuses
    // connections, it is then indistinguishable from an exited process.
    const isAwaitingGeneration = instance?.host.node?.running === false
    const hasTimedOut = since !== undefined && now - since >= this.minSuspicionMs - 1
    const { exemptions } = this.context
    if (
      hasAnnouncedStop ||
      hasTimedOut ||
      this.isDead(instance, now) ||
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

  private isDead(instance: NodeInstance | undefined, now: Millis): boolean {
    if (instance === undefined || this.context.truth.isAlive(instance)) return false
    const { host, startCount, lastStepAt, identity } = instance
    // A gossip-only member cannot restart, so there is nothing to wait for once it has a successor.
    if (isGossipOnly(identity) && this.context.truth.hasSuccessor(instance)) return true
    return (
      now - (host.startCount === startCount ? host.diedAt : lastStepAt) >= this.minCrashWaitMs - 1
    )
  }

  /** A forward clock jump ends suspicions early, and other nodes adopt the result. */
  private recordPrematureDown(instanceId: InstanceId, incarnation: number): void {
    this.context.exemptions.allow('a clock jump ends suspicions early')
    this.prematureDowns.set(
      instanceId,
      (this.prematureDowns.get(instanceId) ?? new Set()).add(incarnation),
    )
  }

  private recordSuspicion(instanceId: InstanceId, incarnation: number, now: Millis): void {
    const first = this.suspectedAt.get(instanceId) ?? new Map<number, Millis>()
    this.suspectedAt.set(instanceId, first)
    if (!first.has(incarnation)) first.set(incarnation, now)
  }
}
