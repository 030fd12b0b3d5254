/**
 * This node's own membership. It persists its generation before sending anything, refutes
 * suspicions with a higher incarnation, and handles leaving, draining and rejoining.
 *
 * A generation identifies one run of the node and increases with each start. The incarnation
 * increases within a generation. A drain announces a shutdown without leaving the cluster.
 *
 * A node whose generation has ended is silent until the next is persisted. A renewal replaces a
 * generation that is still valid, so the node keeps running in it for as long as the write takes.
 */
import { NEVER, type Millis, type Ticket } from '../../base/machine.ts'
import {
  WIRE_NUMBER_LIMIT,
  type MemberUpdate,
  type MemberIntroduction,
} from '../wire/member-update.ts'
import { withoutDeletedEntries } from '../wire/metadata-set.ts'
import type { ClusterClock } from '../table/cluster-clock.ts'
import type { Counters } from '../counters.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeNodeHeader,
  encodeStoredNumber,
} from '../table/persisted-state.ts'
import type { EvidenceLog } from '../table/evidence.ts'
import { isOwnGenerationPlausible, isPlausibleGeneration } from '../table/generation.ts'
import type { LocalHealth } from '../probes/local-health.ts'
import { createIdentity, type Identity } from '../identity.ts'
import { SELF, type MemberTable } from '../table/members.ts'
import { EXPIRED_TOMBSTONE_AGE_MS } from '../table/past-instances.ts'
import type { Outbox } from '../outbox.ts'
import { isBanned, isPresent } from '../precedence.ts'
import { isExpectedBack } from '../role.ts'
import { RUMOR_CONTENT, type RumorQueue } from '../dissemination/rumors.ts'

export type LocalMemberPhase =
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
const LAST_SEEN_INTERVAL_MS: Millis = 600_000

/**
 * At this incarnation the node starts a new generation, which keeps the number far below the wire
 * limit.
 */
const MAX_INCARNATION = WIRE_NUMBER_LIMIT / 16

export interface LocalMemberDeps {
  readonly members: MemberTable
  readonly rumors: RumorQueue
  readonly outbox: Outbox
  readonly health: LocalHealth
  readonly counters: Counters
  readonly clocks: Pick<ClusterClock, 'timeAt'>
  readonly evidence: EvidenceLog
}

export class LocalMember {
  /** How often this node has been told that it is down, also after it has refuted the suspicion. */
  downReportCount = 0
  private readonly deps: LocalMemberDeps
  private readonly cluster: string
  private currentPhase: LocalMemberPhase = 'new'
  /** Writes that must complete before the node may send. Bounded: 3. */
  private readonly pendingWrites = new Set<Ticket>()
  /** The identity that takes effect once its generation is persisted. */
  private nextIdentity: Identity
  /** The highest generation abandoned because it came from a wrong clock, or 0 if none. */
  private abandonedGeneration: number
  /** When the node last stopped sending and receiving, or NEVER if it has not. */
  inactiveSince: Millis = NEVER
  private nextLastSeenWriteAt: Millis = 0
  /**
   * Whether the node was down for too long and has not contacted a member since. The last-seen time
   * is then not updated, so that another restart also treats the persisted members as stale.
   */
  private isStale = false
  /** Whether a renewal was requested, and no generation has started since. */
  private isRenewalDue = false
  /** The renewal's write, while it is in flight. */
  private renewalWrite: Ticket | undefined

  /** @param highestGeneration the highest generation used by any previous run */
  constructor(deps: LocalMemberDeps, cluster: string, highestGeneration = 0) {
    this.deps = deps
    this.cluster = cluster
    this.nextIdentity = deps.members.identity(SELF)
    this.abandonedGeneration =
      highestGeneration > this.nextIdentity.generation ? highestGeneration : 0
  }

  get phase(): LocalMemberPhase {
    return this.currentPhase
  }

  get running(): boolean {
    return this.currentPhase === 'running'
  }

  markStale(): void {
    this.isStale = true
  }

  /** Called once the node has contacted a live member again. */
  clearStale(now: Millis): void {
    this.isStale = false
    this.persistLastSeen(now)
  }

  start(now: Millis): void {
    if (this.currentPhase !== 'new') return
    const { outbox } = this.deps
    this.currentPhase = 'starting'
    this.pendingWrites.add(
      outbox.persist(
        GOSSIP_STORAGE_KEYS.node,
        encodeNodeHeader(this.cluster, this.nextIdentity.hostId),
      ),
    )
    this.persistGeneration()
    this.persistLastSeen(now)
  }

  /** Whether this write must complete before the node may send. */
  isAwaiting(ticket: Ticket): boolean {
    return this.pendingWrites.has(ticket)
  }

  /**
   * Handles the result of an awaited write.
   * @returns whether the node is now running as a result
   */
  handleWriteResult(ticket: Ticket, ok: boolean, now: Millis): boolean {
    this.pendingWrites.delete(ticket)
    if (!ok) {
      this.currentPhase = 'failed'
      this.deps.outbox.event({ kind: 'store.failed', key: GOSSIP_STORAGE_KEYS.generation })
    }
    if (this.pendingWrites.size > 0 || this.currentPhase !== 'starting') return false
    this.activate(now)
    return true
  }

  /**
   * Requests a new generation without the deleted metadata entries, which peers discard only with
   * their generation. Does nothing unless the node is running.
   */
  requestRenewal(): void {
    if (!this.running || this.renewalWrite !== undefined) return
    this.isRenewalDue = true
    const bytes = encodeStoredNumber(this.renewedGeneration)
    this.renewalWrite = this.deps.outbox.persist(GOSSIP_STORAGE_KEYS.generation, bytes)
  }

  /**
   * Handles the result of a write that is not awaited. Writes complete in order, so a later one's
   * result shows that the renewal's was lost. A failed renewal is retried once any write succeeds.
   * @returns whether the generation was renewed
   */
  advanceRenewal(ticket: Ticket, ok: boolean, now: Millis): boolean {
    const write = this.renewalWrite
    if (write !== undefined && ticket >= write) this.renewalWrite = undefined
    if (!ok || !this.isRenewalDue || !this.running) return false
    if (ticket !== write) {
      this.requestRenewal()
      return false
    }
    const generation = this.renewedGeneration
    this.nextIdentity = createIdentity({ ...this.deps.members.identity(SELF), generation })
    this.activate(now, { isRenewal: true })
    return true
  }

  /**
   * Not taken from the clock: peers would see a member that has just started, and wait for it to
   * contact them (see `deferPing` in `admission.ts`).
   */
  private get renewedGeneration(): number {
    return this.deps.members.identity(SELF).generation + 1
  }

  /**
   * Handles a gossiped state of this node, and refutes it if necessary.
   * @returns whether the sender should get a refutation
   */
  handleUpdateAboutSelf(update: Pick<MemberUpdate, 'state' | 'incarnation'>, now: Millis): boolean {
    if (!this.running) return false
    if (update.state === 'alive') return this.adoptIncarnation(update.incarnation, now)
    if (isBanned(update.state)) return this.handleBan(update.state)
    if (update.state === 'left') return this.startNewGeneration(now)
    const { members, rumors, health, counters, evidence } = this.deps
    if (update.state === 'down') this.downReportCount++
    if (update.incarnation < members.incarnation(SELF)) return true
    if (update.incarnation >= MAX_INCARNATION) return this.startNewGeneration(now)
    members.set(SELF, 'alive', update.incarnation + 1, now)
    const { name, hostId } = members.identity(SELF)
    const detail = `other nodes reported it as ${update.state === 'down' ? 'down' : 'suspected'}`
    evidence.append(hostId, { kind: 'refuted', by: name, phi: null, detail }, now)
    rumors.spread(SELF, RUMOR_CONTENT.state)
    health.worsen(1)
    counters.add('refutations')
    return true
  }

  /**
   * Adopts a higher incarnation that peers have for this node, which a corrupt packet can cause.
   * Otherwise its refutations would be ignored and the tables would never converge.
   */
  private adoptIncarnation(incarnation: number, now: Millis): boolean {
    const { members } = this.deps
    if (incarnation <= members.incarnation(SELF)) return false
    if (incarnation >= MAX_INCARNATION) return this.startNewGeneration(now)
    members.set(SELF, 'alive', incarnation, now)
    return false
  }

  /**
   * Handles an introduction that carries this node's host ID.
   * @returns whether the sender should get a refutation
   */
  handleOwnHostId(introduction: MemberIntroduction, now: Millis): boolean {
    const own = this.deps.members.identity(SELF)
    if (isBanned(introduction.state)) return this.handleBan(introduction.state)
    if (introduction.identity.generation < own.generation) return false
    if (introduction.identity.generation === own.generation) {
      return introduction.identity.address === own.address
        ? this.handleUpdateAboutSelf(introduction, now)
        : this.resolveDuplicateInstance(introduction, now)
    }
    if (introduction.identity.generation === this.nextIdentity.generation) return false
    const { address, generation } = introduction.identity
    if (!isPlausibleGeneration(generation, this.deps.members, this.deps.clocks.timeAt(now)))
      return false
    // A previous run of this node, whose clock was ahead: either the generation was abandoned, or
    // the disk was restored from an older backup.
    const isPreviousRun = generation <= this.abandonedGeneration || !isPresent(introduction.state)
    if (isPreviousRun && address === own.address) return this.startNewGeneration(now, generation)
    return this.failWithIdentityConflict(introduction.identity)
  }

  /**
   * Two agents with the same host ID started in the same second. The one with the higher address
   * stops, and the other starts a new generation.
   */
  private resolveDuplicateInstance({ identity }: MemberIntroduction, now: Millis): boolean {
    const { address } = this.deps.members.identity(SELF)
    return address > identity.address
      ? this.failWithIdentityConflict(identity)
      : this.startNewGeneration(now)
  }

  private failWithIdentityConflict({ address, generation }: Identity): false {
    this.currentPhase = 'failed'
    this.deps.outbox.event({ kind: 'identity.conflict', address, generation })
    return false
  }

  /**
   * Starts announcing a leave or drain.
   * @returns false if the node is not running
   */
  beginDeparture(state: 'left' | 'down', now: Millis): boolean {
    if (!this.running) return false
    this.currentPhase = 'ending'
    const { members, rumors } = this.deps
    members.set(SELF, state, members.incarnation(SELF), now)
    rumors.spread(SELF, RUMOR_CONTENT.state)
    if (state === 'left') this.handleLeave(now)
    return true
  }

  /**
   * Tombstones are dropped without waiting for a node that has left. Its stored members are therefore
   * marked as stale, or it could bring back a member that the others have forgotten.
   */
  private handleLeave(now: Millis): void {
    const { members, outbox } = this.deps
    outbox.persist(GOSSIP_STORAGE_KEYS.lastSeenAt, encodeStoredNumber(0))
    this.nextLastSeenWriteAt = now
    if (isExpectedBack(members.identity(SELF))) return
    members.backdate(SELF, now - EXPIRED_TOMBSTONE_AGE_MS)
    members.retire(SELF)
  }

  finishDeparture(now: Millis): void {
    this.inactiveSince = now
    const drained = this.deps.members.state(SELF) === 'down'
    this.currentPhase = 'ended'
    this.deps.outbox.event({ kind: 'self.left', drained })
  }

  /**
   * Starts a generation above `minExclusive`, for example after this node left or was reported as
   * having left.
   */
  startNewGeneration(
    now: Millis,
    minExclusive = this.deps.members.identity(SELF).generation,
  ): boolean {
    const seconds = Math.floor(this.deps.clocks.timeAt(now) / 1000)
    return this.switchGeneration(Math.max(minExclusive + 1, seconds), now)
  }

  /**
   * Abandons the current generation if an improved estimate of the cluster time shows that peers
   * would reject it.
   */
  revalidateGeneration(now: Millis): void {
    const { members, clocks } = this.deps
    const time = clocks.timeAt(now)
    if (!this.running || isOwnGenerationPlausible(members, time)) return
    this.abandonedGeneration = Math.max(this.abandonedGeneration, members.identity(SELF).generation)
    this.switchGeneration(Math.floor(time / 1000), now)
  }

  private switchGeneration(generation: number, now: Millis): false {
    if (this.currentPhase !== 'running' && this.currentPhase !== 'ended') return false
    if (this.currentPhase === 'running') this.inactiveSince = now
    this.nextIdentity = createIdentity({ ...this.deps.members.identity(SELF), generation })
    this.currentPhase = 'starting'
    this.renewalWrite = undefined
    this.persistGeneration()
    return false
  }

  /**
   * Persists the abandoned generation before the lower new one, so that a crash cannot leave only
   * the lower one on disk.
   */
  private persistGeneration(): void {
    if (this.abandonedGeneration > 0)
      this.persistNumber(GOSSIP_STORAGE_KEYS.abandonedGeneration, this.abandonedGeneration)
    this.persistNumber(GOSSIP_STORAGE_KEYS.generation, this.nextIdentity.generation)
  }

  private persistNumber(key: string, value: number): void {
    this.pendingWrites.add(this.deps.outbox.persist(key, encodeStoredNumber(value)))
  }

  wake(now: Millis): void {
    if (this.running && this.nextLastSeenWriteAt <= now) this.persistLastSeen(now)
  }

  get wakeAt(): Millis {
    return this.running ? this.nextLastSeenWriteAt : NEVER
  }

  private activate(now: Millis, cause?: { readonly isRenewal: true }): void {
    const { members, rumors, outbox, counters } = this.deps
    const previous = members.identity(SELF)
    this.currentPhase = 'running'
    if (previous.generation !== this.nextIdentity.generation) {
      const entries = members.metadata(SELF)
      const metadata = this.isRenewalDue ? withoutDeletedEntries(entries) : entries
      this.isRenewalDue = false
      const version = members.metadataVersion(SELF)
      members.replaceGeneration(
        SELF,
        { identity: this.nextIdentity, state: 'alive', incarnation: 0 },
        now,
      )
      members.setMetadata(SELF, metadata, version)
    }
    rumors.spread(SELF, RUMOR_CONTENT.introduction | RUMOR_CONTENT.metadata)
    if (previous.generation === this.nextIdentity.generation) {
      outbox.event({ kind: 'gossip.started', self: this.nextIdentity })
    } else {
      counters.add('reborn')
      outbox.event({ kind: 'self.reborn', self: this.nextIdentity, ...cause })
    }
    outbox.event({ kind: 'member.up', member: this.nextIdentity, incarnation: 0 })
  }

  private handleBan(as: 'removed' | 'replaced'): false {
    if (this.currentPhase === 'failed') return false
    this.currentPhase = 'failed'
    this.deps.outbox.event({ kind: 'self.banned', as })
    return false
  }

  private persistLastSeen(now: Millis): void {
    this.nextLastSeenWriteAt = now + LAST_SEEN_INTERVAL_MS
    if (this.isStale) return
    this.deps.outbox.persist(
      GOSSIP_STORAGE_KEYS.lastSeenAt,
      encodeStoredNumber(Math.max(0, this.deps.clocks.timeAt(now))),
    )
  }
}
