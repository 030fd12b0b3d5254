/**
 * This node's own membership. It persists its generation before sending anything, refutes
 * suspicions with a higher incarnation, and handles leaving, draining and rejoining.
 */
import { NEVER, type Millis, type Ticket } from '../../base/machine.js'
import { NUMBER_LIMIT, type Claim, type MemberIntroduction } from '../wire/claim.js'
import type { Clocks } from '../table/clocks.js'
import type { Counters } from '../counters.js'
import { keys, nodeBytes, numberBytes } from '../table/durable.js'
import type { EvidenceLog } from '../table/evidence.js'
import { isOwnPlausible, isPlausible } from '../table/generation.js'
import type { Health } from '../probes/health.js'
import { identityOf, type Identity } from '../identity.js'
import { SELF, type Members } from '../table/members.js'
import type { Outbox } from '../outbox.js'
import { isBanned, isPresent } from '../precedence.js'
import { NEWS, type Rumors } from '../dissemination/rumors.js'

export type Phase =
  /** Not started yet. */
  | 'new'
  /** The generation is being persisted. Nothing is sent until that completes. */
  | 'starting'
  | 'running'
  /** A leave or drain is being announced. */
  | 'ending'
  | 'ended'
  /** Permanently stopped after a failed write, a ban or an identity conflict. */
  | 'failed'

/**
 * How often the node persists the current time, so that after a restart it knows how long it was
 * down.
 */
const SEEN_PERIOD: Millis = 600_000

/**
 * At this incarnation the node starts a new generation, which keeps the number far below the wire
 * limit.
 */
const INCARNATION_MAX = NUMBER_LIMIT / 16

export interface LifeParts {
  readonly members: Members
  readonly rumors: Rumors
  readonly outbox: Outbox
  readonly health: Health
  readonly counters: Counters
  readonly clocks: Pick<Clocks, 'timeAt'>
  readonly evidence: EvidenceLog
}

export class Life {
  private readonly parts: LifeParts
  private readonly cluster: string
  private current: Phase = 'new'
  /** Writes that must complete before the node may send. Bounded: 3. */
  private readonly awaited = new Set<Ticket>()
  /** The identity that takes effect once its generation is persisted. */
  private next: Identity
  /** The highest generation abandoned because it came from a wrong clock, or 0 if none. */
  private outrun: number
  /** When the node last stopped sending and receiving, or NEVER if it has not. */
  silentSince: Millis = NEVER
  private seenAt: Millis = 0
  /**
   * Whether the node was down for too long and has not contacted a member since. The last-seen time
   * is then not updated, so that another restart also treats the persisted members as stale.
   */
  private isLost = false

  /** @param issued the highest generation used by any previous run */
  constructor(parts: LifeParts, cluster: string, issued = 0) {
    this.parts = parts
    this.cluster = cluster
    this.next = parts.members.identity(SELF)
    this.outrun = issued > this.next.generation ? issued : 0
  }

  get phase(): Phase {
    return this.current
  }

  get running(): boolean {
    return this.current === 'running'
  }

  lost(): void {
    this.isLost = true
  }

  /** Called once the node has contacted a live member again. */
  found(now: Millis): void {
    this.isLost = false
    this.persistSeen(now)
  }

  start(now: Millis): void {
    if (this.current !== 'new') return
    const { outbox } = this.parts
    this.current = 'starting'
    this.awaited.add(outbox.persist(keys.node, nodeBytes(this.cluster, this.next.hostId)))
    this.persistGeneration()
    this.persistSeen(now)
  }

  /** Whether this write must complete before the node may send. */
  awaits(ticket: Ticket): boolean {
    return this.awaited.has(ticket)
  }

  /**
   * Handles the result of an awaited write.
   * @returns whether the node is now running as a result
   */
  stored(ticket: Ticket, ok: boolean, now: Millis): boolean {
    this.awaited.delete(ticket)
    if (!ok) {
      this.current = 'failed'
      this.parts.outbox.event({ kind: 'store.failed', key: keys.generation })
    }
    if (this.awaited.size > 0 || this.current !== 'starting') return false
    this.begin(now)
    return true
  }

  /**
   * Handles a gossiped state of this node, and refutes it if necessary.
   * @returns whether the sender should get a refutation
   */
  hear(claim: Pick<Claim, 'state' | 'incarnation'>, now: Millis): boolean {
    if (!this.running) return false
    if (claim.state === 'alive') return this.overtake(claim.incarnation, now)
    if (isBanned(claim.state)) return this.banned(claim.state)
    if (claim.state === 'left') return this.reborn(now)
    const { members, rumors, health, counters, evidence } = this.parts
    if (claim.incarnation < members.incarnation(SELF)) return true
    if (claim.incarnation >= INCARNATION_MAX) return this.reborn(now)
    members.set(SELF, 'alive', claim.incarnation + 1, now)
    const { name, hostId } = members.identity(SELF)
    const detail = `other nodes reported it as ${claim.state === 'down' ? 'down' : 'suspected'}`
    evidence.note(hostId, { kind: 'refuted', by: name, phi: null, detail }, now)
    rumors.spread(SELF, NEWS.state)
    health.worsen(1)
    counters.add('refutations')
    return true
  }

  /**
   * Adopts a higher incarnation that peers have for this node, which a corrupt packet can cause.
   * Otherwise its refutations would be ignored and the tables would never converge.
   */
  private overtake(incarnation: number, now: Millis): boolean {
    const { members } = this.parts
    if (incarnation <= members.incarnation(SELF)) return false
    if (incarnation >= INCARNATION_MAX) return this.reborn(now)
    members.set(SELF, 'alive', incarnation, now)
    return false
  }

  /**
   * Handles an introduction that carries this node's host ID.
   * @returns whether the sender should get a refutation
   */
  meet(told: MemberIntroduction, now: Millis): boolean {
    const own = this.parts.members.identity(SELF)
    if (isBanned(told.state)) return this.banned(told.state)
    if (told.identity.generation < own.generation) return false
    if (told.identity.generation === own.generation) {
      return told.identity.address === own.address ? this.hear(told, now) : this.shared(told, now)
    }
    if (told.identity.generation === this.next.generation) return false
    const { address, generation } = told.identity
    if (!isPlausible(generation, this.parts.members, this.parts.clocks.timeAt(now))) return false
    // A previous run of this node, whose clock was ahead: either the generation was abandoned, or
    // the disk was restored from an older backup.
    const isOver = generation <= this.outrun || !isPresent(told.state)
    if (isOver && address === own.address) return this.reborn(now, generation)
    return this.conflict(told.identity)
  }

  /**
   * Two agents with the same host ID started in the same second. The one with the higher address
   * stops, and the other starts a new generation.
   */
  private shared({ identity }: MemberIntroduction, now: Millis): boolean {
    const { address } = this.parts.members.identity(SELF)
    return address > identity.address ? this.conflict(identity) : this.reborn(now)
  }

  private conflict({ address, generation }: Identity): false {
    this.current = 'failed'
    this.parts.outbox.event({ kind: 'identity.conflict', address, generation })
    return false
  }

  /**
   * Starts announcing a leave or drain.
   * @returns false if the node is not running
   */
  end(state: 'left' | 'down', now: Millis): boolean {
    if (!this.running) return false
    this.current = 'ending'
    const { members, rumors } = this.parts
    members.set(SELF, state, members.incarnation(SELF), now)
    rumors.spread(SELF, NEWS.state)
    return true
  }

  ended(now: Millis): void {
    this.silentSince = now
    const drained = this.parts.members.state(SELF) === 'down'
    this.current = 'ended'
    this.parts.outbox.event({ kind: 'self.left', drained })
  }

  /**
   * Starts a generation above `beyond`, for example after this node left or was reported as having
   * left.
   */
  reborn(now: Millis, beyond = this.parts.members.identity(SELF).generation): boolean {
    const seconds = Math.floor(this.parts.clocks.timeAt(now) / 1000)
    return this.renew(Math.max(beyond + 1, seconds), now)
  }

  /**
   * Abandons the current generation if an improved estimate of the cluster time shows that peers
   * would reject it.
   */
  reconsider(now: Millis): void {
    const { members, clocks } = this.parts
    const time = clocks.timeAt(now)
    if (!this.running || isOwnPlausible(members, time)) return
    this.outrun = Math.max(this.outrun, members.identity(SELF).generation)
    this.renew(Math.floor(time / 1000), now)
  }

  private renew(generation: number, now: Millis): false {
    if (this.current !== 'running' && this.current !== 'ended') return false
    if (this.current === 'running') this.silentSince = now
    this.next = identityOf({ ...this.parts.members.identity(SELF), generation })
    this.current = 'starting'
    this.persistGeneration()
    return false
  }

  /**
   * Persists the abandoned generation before the lower new one, so that a crash cannot leave only
   * the lower one on disk.
   */
  private persistGeneration(): void {
    if (this.outrun > 0) this.persistNumber(keys.outrun, this.outrun)
    this.persistNumber(keys.generation, this.next.generation)
  }

  private persistNumber(key: string, value: number): void {
    this.awaited.add(this.parts.outbox.persist(key, numberBytes(value)))
  }

  wake(now: Millis): void {
    if (this.running && this.seenAt <= now) this.persistSeen(now)
  }

  get wakeAt(): Millis {
    return this.running ? this.seenAt : NEVER
  }

  private begin(now: Millis): void {
    const { members, rumors, outbox, counters } = this.parts
    const former = members.identity(SELF)
    this.current = 'running'
    if (former.generation !== this.next.generation) {
      const facts = members.facts(SELF)
      const version = members.version(SELF)
      members.renew(SELF, { identity: this.next, state: 'alive', incarnation: 0 }, now)
      members.setFacts(SELF, facts, version)
    }
    rumors.spread(SELF, NEWS.introduction | NEWS.facts)
    if (former.generation === this.next.generation) {
      outbox.event({ kind: 'gossip.started', self: this.next })
    } else {
      counters.add('reborn')
      outbox.event({ kind: 'self.reborn', self: this.next })
    }
    outbox.event({ kind: 'member.up', member: this.next, incarnation: 0 })
  }

  private banned(as: 'removed' | 'replaced'): false {
    if (this.current === 'failed') return false
    this.current = 'failed'
    this.parts.outbox.event({ kind: 'self.banned', as })
    return false
  }

  private persistSeen(now: Millis): void {
    this.seenAt = now + SEEN_PERIOD
    if (this.isLost) return
    this.parts.outbox.persist(keys.seen, numberBytes(Math.max(0, this.parts.clocks.timeAt(now))))
  }
}
