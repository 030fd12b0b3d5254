/**
 * Checks that no member is declared down too early. A live node must have had at least the minimum
 * suspicion timeout to refute, counted from the first suspicion by any node. An exited process may
 * be declared down sooner, but not before a quick restart could have completed.
 */
import type { Millis } from '../../src/base/machine.js'
import type { InstanceId } from '../../src/gossip/identity.js'
import { SELF } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import type { VirtualHost } from '../host.js'
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'
import type { Instance } from './truth.js'

export class Patience implements Check {
  readonly name = 'patience'
  private readonly context: CheckContext
  private readonly least: Millis
  private readonly leastDead: Millis
  /** Hosts whose clocks jump forward, so that their suspicions end early; bounded by the hosts. */
  private readonly jumped: ReadonlySet<string>
  /**
   * Incarnations that hosts with a clock jump declared down, which other nodes then adopt; bounded
   * by the refutations.
   */
  private readonly hasty = new Map<InstanceId, Set<number>>()
  /** When each incarnation was first suspected; bounded by the refutations. */
  private readonly accused = new Map<InstanceId, Map<number, Millis>>()

  constructor(context: CheckContext) {
    this.context = context
    const rates = context.scenario.steps.map(({ fault }) =>
      fault.kind === 'drift' ? fault.rate : 1,
    )
    const fastest = rates.reduce((most, rate) => Math.max(most, rate), 1)
    this.least = (context.settings.suspicionFactor * 1000) / fastest
    // If a proxy closed a stream, the crash wait may have started before the process exited.
    const breaks = context.scenario.steps.some(
      ({ fault }) => fault.kind === 'refuse' && fault.breaks,
    )
    this.leastDead = breaks ? 0 : context.settings.crashWait / fastest
    const jumps = context.scenario.steps.flatMap(({ fault }) =>
      fault.kind === 'clock' && fault.jump > 0 ? fault.nodes : [],
    )
    this.jumped = new Set(jumps)
  }

  changed({ host, change: { row, before, after }, now }: RowChange): void {
    if (row === SELF || after === null) return
    const { tag } = after.identity
    if (after.state === 'suspect') return this.accuse(tag, after.incarnation, now)
    if (after.state !== 'down' || before?.identity.tag !== tag) return
    if (!isPresent(before.state)) return
    if (this.jumped.has(host.name)) return this.believe(tag, after.incarnation)
    if (this.hasty.get(tag)?.has(after.incarnation) === true) return
    const since = this.accused.get(tag)?.get(after.incarnation)
    const instance = this.context.truth.of(tag)
    const drained = (instance?.endedAt ?? null) !== null
    // A node sends nothing until it has stored its next generation. Behind a firewall that refuses
    // connections, it is then indistinguishable from an exited process.
    const isMute = instance?.host.node?.running === false
    const isPatient = since !== undefined && now - since >= this.least - 1
    const { excuses } = this.context
    if (
      drained ||
      isPatient ||
      this.isDead(instance, now) ||
      (isMute && excuses.allow('a node that has not stored its generation yet looks dead')) ||
      (this.isAloneWith(host, now) && excuses.allow('two nodes cannot ask a third'))
    )
      return
    const late = since === undefined ? 'without a suspicion' : `${Math.round(now - since)} ms`
    this.context.report(host, `${inWords(after)} after ${late}`)
  }

  /**
   * Whether a node with a single peer is cut off by a proxy that refuses all traffic. The peer then
   * appears to have exited, and there is no third member for an indirect probe.
   */
  private isAloneWith(host: VirtualHost, now: Millis): boolean {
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

  private isDead(instance: Instance | undefined, now: Millis): boolean {
    if (instance === undefined || this.context.truth.lives(instance)) return false
    const { host, life, lastAt } = instance
    return now - (host.life === life ? host.diedAt : lastAt) >= this.leastDead - 1
  }

  /** A forward clock jump ends suspicions early, and other nodes adopt the result. */
  private believe(tag: InstanceId, incarnation: number): void {
    this.context.excuses.allow('a clock that has jumped ends suspicions early')
    this.hasty.set(tag, (this.hasty.get(tag) ?? new Set()).add(incarnation))
  }

  private accuse(tag: InstanceId, incarnation: number, now: Millis): void {
    const first = this.accused.get(tag) ?? new Map<number, Millis>()
    this.accused.set(tag, first)
    if (!first.has(incarnation)) first.set(incarnation, now)
  }
}
