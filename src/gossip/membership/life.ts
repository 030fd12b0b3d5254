/**
 * This node's own membership: it stores its generation before it speaks, refutes suspicions of
 * itself with a higher incarnation, and leaves, drains or rejoins.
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
  /** Nothing was asked yet. */
  | 'new'
  /** The generation is being stored; nothing is said before. */
  | 'starting'
  | 'running'
  /** Leaving or draining was announced. */
  | 'ending'
  | 'ended'
  /** Storing failed, or the identity is not ours any more: silent for good. */
  | 'failed'

/** The time of being surely alive is stored this often, for the judgement of a later start. */
const SEEN_PERIOD: Millis = 600_000

/**
 * Beyond this incarnation the node begins a new generation: the number stays far below what the
 * wire carries.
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
  /** Tickets that must be stored before the node may speak. Bounded: 3. */
  private readonly awaited = new Set<Ticket>()
  /** The identity that this node has from its next start or rebirth on. */
  private next: Identity
  /** The highest generation that was given up, for a wrong clock had made it; 0: none was. */
  private outrun: number
  /** When the node last fell silent, and heard nobody from then on; NEVER before the first time. */
  silentSince: Millis = NEVER
  /** When `seen` is to be stored again. */
  private seenAt: Millis = 0
  /**
   * Whether it was away for too long, and has met nobody since: then `seen` stays what it was, for a restart now would
   * still come too late.
   */
  private isLost = false

  /** @param issued the highest generation that an earlier run had */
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

  /** It has met somebody. */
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

  /** Whether this must be stored before the node may speak. */
  awaits(ticket: Ticket): boolean {
    return this.awaited.has(ticket)
  }

  /**
   * A write that the node waits for was stored, or failed.
   * @returns whether the node begins to speak with this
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

  /** @returns whether it was news that had to be refuted */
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
   * Others know this node at a higher incarnation than it has, by a damaged packet. It takes that
   * one over, or its refutations would not count, and their tables would never equal its own.
   */
  private overtake(incarnation: number, now: Millis): boolean {
    const { members } = this.parts
    if (incarnation <= members.incarnation(SELF)) return false
    if (incarnation >= INCARNATION_MAX) return this.reborn(now)
    members.set(SELF, 'alive', incarnation, now)
    return false
  }

  /** Somebody introduces a node with our host id. */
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
    // An earlier run of this node: it gave that generation up, or its disk is an older copy, and its clock was ahead then.
    const isOver = generation <= this.outrun || !isPresent(told.state)
    if (isOver && address === own.address) return this.reborn(now, generation)
    return this.conflict(told.identity)
  }

  /** Two copies began in the same second: one stops, and the other outranks it from then on. */
  private shared({ identity }: MemberIntroduction, now: Millis): boolean {
    const { address } = this.parts.members.identity(SELF)
    return address > identity.address ? this.conflict(identity) : this.reborn(now)
  }

  private conflict({ address, generation }: Identity): false {
    this.current = 'failed'
    this.parts.outbox.event({ kind: 'identity.conflict', address, generation })
    return false
  }

  /** Announces the end. @returns whether there is anything to announce */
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

  /** A new generation: after having left, or having been said to. */
  reborn(now: Millis, beyond = this.parts.members.identity(SELF).generation): boolean {
    const seconds = Math.floor(this.parts.clocks.timeAt(now) / 1000)
    return this.renew(Math.max(beyond + 1, seconds), now)
  }

  /**
   * The time is known better than before: a generation that the others cannot believe is given up.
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
   * Stores the generation that is given up before the lower one that follows: no crash leaves a
   * disk that knows the lower one alone.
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
