/**
 * Decides at which level an event is logged, so that a warning in the log always needs attention.
 * An event's own level is fixed, because it is public, and planned work causes some of those events too.
 *
 * - What planned work explains is logged as information.
 * - A wait that every start or join can have becomes a warning only if it lasts.
 * - The repetitions of a lasting condition are counted, and logged only at the level debug.
 */
import type { Address, Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Node } from '../../node/node.js'
import { wasStopPlanned } from '../../reports/stability.js'
import type { AgentClock } from '../system/clock.js'
import type { Scope } from '../system/scope.js'
import type { EmittedEvent, LogLevel } from './event-types.js'
import { isEvent, type EventName } from './events.js'
import { LastingConditions } from './lasting-conditions.js'
import type { Log } from './log.js'

/** Longer than a start or a join waits for other agents on a busy host. */
const MAX_ROUTINE_WAIT_MS: Millis = 60_000

/** The events that repeat while a condition lasts, each with the detail that names its subject. */
const SUBJECT_BY_REPEATING_EVENT: ReadonlyMap<string, string | null> = new Map<
  EventName,
  string | null
>([
  ['node.stalled', null],
  ['members.full', null],
  ['member.refused', 'address'],
  ['cluster.foreign', 'address'],
  ['key.unknown', 'address'],
  ['seed.silent', 'address'],
  ['seed.unresolvable', 'seed'],
])

/**
 * A ban follows a request, or a failure that was logged. A record that stays unconfirmed is a finding.
 * The ring does not wait for laggards.
 */
const ROUTINE_EVENTS: ReadonlySet<string> = new Set<EventName>([
  'member.removed',
  'ring.doubted',
  'ring.laggards',
  'ring.frozen',
  'seed.silent',
])

interface WarningFilterDeps {
  readonly log: Log
  readonly scope: Scope
  readonly clock: Pick<AgentClock, 'now'>
  readonly node: Pick<Node, 'evidence' | 'view' | 'lazyRingView' | 'record' | 'getLastKnownAddress'>
}

export class WarningFilter {
  private readonly deps: WarningFilterDeps
  private readonly conditions: LastingConditions
  private cancelFrozenWarning: (() => void) | undefined

  constructor(deps: WarningFilterDeps) {
    this.deps = deps
    this.conditions = new LastingConditions(deps.scope, (...line) => deps.log.say(...line))
  }

  /** Must be called once for each event. Returns it with the level for its log line. */
  apply(entry: EmittedEvent): EmittedEvent {
    const level = this.chooseLevel(entry)
    return level === entry.level ? entry : { ...entry, level }
  }

  private chooseLevel(entry: EmittedEvent): LogLevel {
    const subject = SUBJECT_BY_REPEATING_EVENT.get(entry.event)
    if (subject !== undefined) {
      const about = subject === null ? '' : ` ${JSON.stringify(entry.details[subject])}`
      if (!this.conditions.record(`${entry.event}${about}`)) return 'debug'
    }
    this.watchWaits(entry)
    return ROUTINE_EVENTS.has(entry.event) || this.isPlanned(entry) ? 'info' : entry.level
  }

  private isPlanned(entry: EmittedEvent): boolean {
    const hasStopped = ({ hostId }: { readonly hostId: HostId }): boolean =>
      wasStopPlanned(this.deps.node.evidence(hostId))
    if (isEvent(entry, 'cut.detected')) return entry.details.members.every(hasStopped)
    if (!isEvent(entry, 'service.down')) return entry.event === 'member.down' && hasStopped(entry)
    const { state } = entry.details
    return state === 'down' ? hasStopped(entry) : state !== 'failing'
  }

  private watchWaits(entry: EmittedEvent): void {
    const { scope } = this.deps
    if (isEvent(entry, 'seed.silent'))
      scope.after(MAX_ROUTINE_WAIT_MS, () => this.warnIfStillSilent(entry.details.address))
    else if (entry.event === 'ring.frozen') {
      this.cancelFrozenWarning?.()
      this.cancelFrozenWarning = scope.after(MAX_ROUTINE_WAIT_MS, () => this.warnIfStillFrozen())
    }
  }

  /** Reads the state, because an ephemeral node abandons a frozen ring without a `ring.thawed`. */
  private warnIfStillFrozen(): void {
    const { log, node } = this.deps
    if (node.lazyRingView().frozen)
      log.say('warn', 'A ring change has waited for a quorum of the ring voters for a minute.')
  }

  /** The absence of a seed that is a member has already been logged, as planned or not. */
  private warnIfStillSilent(seed: Address): void {
    const { log, node, clock } = this.deps
    const { seeds, members } = node.view(clock.now())
    const isSilent = seeds.some(({ address, state }) => address === seed && state === 'trying')
    // Gossip forgets a member that was stopped days ago, but the ring does not.
    const known = [
      ...members.map(({ address }) => address),
      ...(node.record?.record.members ?? []).map((member) => node.getLastKnownAddress(member)),
    ]
    if (isSilent && !known.includes(seed))
      log.say(
        'warn',
        `Seed ${seed} has not responded for a minute. Start it, or correct the seeds.`,
      )
  }
}
