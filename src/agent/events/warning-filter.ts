/**
 * Decides at which level an event is logged, so that a warning in the log always needs attention.
 * An event's own level is fixed, because it is public, and planned work causes some of those events too.
 *
 * - What planned work explains is logged as information.
 * - A wait that planned work explains is logged again at its own level if it lasts.
 * - The repetitions of a lasting condition are counted, and logged only at the level debug.
 */
import type { Address, Millis } from '../../base/machine.ts'
import { getRingVoters, majority } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Node } from '../../node/node.ts'
import { wasStopPlanned } from '../../reports/stability.ts'
import type { AgentClock } from '../system/clock.ts'
import type { Scope } from '../system/scope.ts'
import type { EmittedEvent, LogLevel } from './event-types.ts'
import { isEvent, type EventName } from './events.ts'
import { formatIsoTime } from './iso-time.ts'
import { LastingConditions } from './lasting-conditions.ts'
import type { Log } from './log.ts'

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

const ENDS_OF_FAILURE: ReadonlySet<string> = new Set<EventName>([
  'member.up',
  'member.left',
  'member.removed',
])

interface Member {
  readonly hostId: HostId
}

interface WarningFilterDeps {
  readonly log: Log
  readonly scope: Scope
  readonly clock: Pick<AgentClock, 'now' | 'wall'>
  readonly node: Pick<Node, 'evidence' | 'view' | 'lazyRingView' | 'record' | 'getLastKnownAddress'>
}

export class WarningFilter {
  private readonly deps: WarningFilterDeps
  private readonly conditions: LastingConditions
  /**
   * The members whose absence this agent has logged as a warning. Of one that gossip introduced as
   * down, it cannot know the cause. Bounded by the members that are down.
   */
  private readonly failed = new Set<HostId>()
  private cancelFrozenWarning: (() => void) | undefined

  constructor(deps: WarningFilterDeps) {
    this.deps = deps
    this.conditions = new LastingConditions(deps.scope, (...line) => deps.log.say(...line))
  }

  /** Must be called once for each event. Returns it with the level for its log line. */
  apply(entry: EmittedEvent): EmittedEvent {
    const level = this.chooseLevel(entry)
    if (entry.event === 'member.down' && level === 'warn') this.failed.add(entry.hostId)
    else if (ENDS_OF_FAILURE.has(entry.event)) this.failed.delete(entry.hostId)
    return level === entry.level ? entry : { ...entry, level }
  }

  private chooseLevel(entry: EmittedEvent): LogLevel {
    const subject = SUBJECT_BY_REPEATING_EVENT.get(entry.event)
    if (subject !== undefined) {
      const about = subject === null ? '' : ` ${JSON.stringify(entry.details[subject])}`
      if (!this.conditions.record(`${entry.event}${about}`)) return 'debug'
    }
    if (entry.event === 'ring.frozen') this.cancelFrozenWarning?.()
    if (!this.isPlanned(entry)) return entry.level
    // This reads the state, because an ephemeral node abandons a frozen ring without a `ring.thawed`.
    if (entry.event === 'ring.frozen')
      this.cancelFrozenWarning = this.warnIfLasting(
        entry,
        () => this.deps.node.lazyRingView().frozen,
      )
    else if (isEvent(entry, 'seed.silent'))
      this.warnIfLasting(entry, () => this.isSeedMissing(entry.details.address))
    return 'info'
  }

  private isPlanned(entry: EmittedEvent): boolean {
    if (isEvent(entry, 'member.down')) return this.hasStopped(entry)
    if (isEvent(entry, 'cut.detected')) return entry.details.members.every(this.hasStopped)
    if (isEvent(entry, 'member.removed')) {
      if (this.hasFailed(entry)) return false
      // A new agent also reports the bans of members that it has never seen.
      const kinds = this.listEvidence(entry)
      return !kinds.includes('up') || kinds.includes('left') || this.hasStopped(entry)
    }
    if (isEvent(entry, 'ring.frozen')) return !this.hasFailureCostQuorum()
    if (isEvent(entry, 'ring.laggards')) return entry.details.hostIds.every(this.hasJustStarted)
    if (isEvent(entry, 'seed.silent'))
      return !this.listMembersAt(entry.details.address).some(this.hasFailed)
    if (!isEvent(entry, 'service.down')) return false
    const { state } = entry.details
    return state === 'down' ? this.hasStopped(entry) : state !== 'failing'
  }

  /** Returns a function that cancels the warning. */
  private warnIfLasting(entry: EmittedEvent, isLasting: () => boolean): () => void {
    const { log, scope, clock } = this.deps
    return scope.after(MAX_ROUTINE_WAIT_MS, () => {
      if (isLasting()) log.event({ ...entry, time: formatIsoTime(clock.wall()) })
    })
  }

  /** A voter that an agent has not contacted since its start is absent, but not down. */
  private hasFailureCostQuorum(): boolean {
    const { record } = this.deps.node
    const voters = record === undefined ? [] : getRingVoters(record.record)
    const down = voters.filter((voter) => this.listEvidence(voter).includes('down'))
    return voters.length - down.length < majority(voters.length) && down.some(this.hasFailed)
  }

  /** Whether a seed is still silent, other than as a member that was stopped. */
  private isSeedMissing(seed: Address): boolean {
    const { seeds } = this.deps.node.view(this.deps.clock.now())
    const isSilent = seeds.some(({ address, state }) => address === seed && state === 'trying')
    const members = this.listMembersAt(seed)
    return isSilent && (members.length === 0 || members.some(this.hasFailed))
  }

  /** Gossip forgets a member that was stopped days ago, but the ring does not. */
  private listMembersAt(address: Address): Member[] {
    const { node, clock } = this.deps
    const ringMembers = node.record?.record.members ?? []
    return [
      ...node.view(clock.now()).members.filter((member) => member.address === address),
      ...ringMembers.filter((member) => node.getLastKnownAddress(member) === address),
    ]
  }

  private readonly hasStopped = ({ hostId }: Member): boolean =>
    wasStopPlanned(this.deps.node.evidence(hostId))

  private readonly hasFailed = ({ hostId }: Member): boolean => this.failed.has(hostId)

  private readonly hasJustStarted = (hostId: HostId): boolean => {
    const { node, clock } = this.deps
    const upAt = node.evidence(hostId).findLast(({ kind }) => kind === 'up')?.time
    return upAt !== undefined && clock.wall() - upAt < MAX_ROUTINE_WAIT_MS
  }

  /** Returns the kinds of a member's evidence, from when it last came up. */
  private listEvidence({ hostId }: Member): string[] {
    const kinds = this.deps.node.evidence(hostId).map(({ kind }) => kind)
    return kinds.slice(Math.max(0, kinds.lastIndexOf('up')))
  }
}
