/**
 * Tracks the seed addresses and whether each has responded. Besides configured seeds, the list
 * holds fallbacks: addresses from a member table that is too old to trust.
 *
 * Any node that responds for a seed joins the cluster. That is a risk for a pooled seed, which is one
 * of several addresses of a DNS name: the answer may be stale, and the address may already belong to
 * another application. A member that starts in the pool contacts the other seeds itself, so a silent
 * pooled seed is pinged only while the answer is new, and again once it cannot be stale any more.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.ts'
import { NO_INSTANCE, type HostId, type Identity, type InstanceId } from '../identity.ts'
import { readInternalAddress } from '../internal-address.ts'
import { NO_MEMBER, SELF, type MemberIndex, type MemberTable } from '../table/members.ts'
import type { Outbox } from '../outbox.ts'
import { isBanned, isGone } from '../precedence.ts'
import type { SeedView } from '../view.ts'

/** Further seeds are ignored. */
const MAX_SEEDS = 64

/**
 * A fallback is still tried this many times after the first seed responds. That first responder may
 * be just as isolated, and after a long outage of all nodes the cluster would otherwise stay split
 * into small groups.
 */
const MAX_FALLBACK_TRIES = 100

/** An unresponsive seed is reported on its first failure and then at this interval. */
const REPORT_EVERY_N_FAILURES = 20

/**
 * A seed stays marked as foreign for this many tries after its last such reply, since replies can
 * be lost.
 */
const FOREIGN_STATUS_TRIES = 8

/** A newly listed pooled seed is pinged for this long, in case pings are lost. */
const NEW_ANSWER_TRUST_MS: Millis = 5000
/**
 * The address of a stopped member is tried again only if DNS still lists it after this time, because
 * another application may have taken it over. Longer than the 30 s for which the DNS of Kubernetes
 * caches an answer.
 */
const MAX_DNS_LAG_MS: Millis = 45_000

/** The result of resolving the configured seeds. */
export interface ResolvedSeeds {
  readonly addresses: readonly Address[]
  /** Those of the addresses that come from a DNS name which lists several. */
  readonly pooled?: readonly Address[] | undefined
  /** Whether some configured seed names have not resolved yet. */
  readonly unresolved?: boolean | undefined
}

interface Seed {
  readonly address: Address
  /** Whether the address comes from a stale member table instead of the configuration. */
  readonly isFallback: boolean
  /**
   * Set for the fallback address of a member that had left. No response is expected, so failures
   * are not reported.
   */
  readonly hadLeft: boolean
  /** For a fallback, the host tag of the member that had the address. Otherwise `NO_INSTANCE`. */
  readonly target: InstanceId
  tries: number
  /** The instance that last responded at this address, or 0. */
  instanceId: InstanceId
  /** Whether the address may have led to a member before this node took its present host ID. */
  wasUsed: boolean
  /** The seed counts as belonging to another cluster while `tries` is below this. */
  foreignUntil: number
  /** Whether the last ping was acked by a node that this node does not admit. */
  isRejected: boolean
  /** From this time on, DNS may be wrong about the address. `NEVER` unless the seed is pooled. */
  doubtfulFrom: Millis
  /** The first of the lookups that have listed the address since a member last responded there. */
  silentSince: Millis
  /** Whether the last member at the address was banned. It outlasts the tombstone. */
  wasBanned: boolean
}

const NOT_IN_DOUBT = { doubtfulFrom: NEVER, silentSince: NEVER } as const

export class SeedList {
  private readonly ownAddress: Address
  private readonly members: MemberTable
  private readonly outbox: Outbox
  /** Bounded by `MAX_SEEDS`. */
  private seeds: Seed[] = []
  /** Whether any seed has responded. From then on, failures of fallbacks are not reported. */
  private hasJoined = false
  private isUnresolved = false
  /**
   * Whether seeds other than this node are configured. If so, the first node to make contact may
   * belong to another cluster.
   */
  includesOthers = false
  /**
   * Whether this node is itself a configured seed, so that it accepts nodes that ping it as a seed.
   */
  includesSelf = false
  /** The hosts that the ring bans. To gossip, a decommissioned one has only left, and may return. */
  ringBans: readonly { readonly hostId: HostId }[] = []

  constructor(ownAddress: Address, members: MemberTable, outbox: Outbox) {
    this.ownAddress = ownAddress
    this.members = members
    this.outbox = outbox
  }

  /** Replaces the configured seeds. Keeps the fallbacks and the status of unchanged addresses. */
  set({ addresses, pooled = [], unresolved = false }: ResolvedSeeds, now: Millis): void {
    this.isUnresolved = unresolved
    this.includesSelf = addresses.includes(this.ownAddress)
    const wanted = [...new Set(addresses)].filter((address) => address !== this.ownAddress)
    this.includesOthers = unresolved || wanted.length > 0
    const configured = wanted.map((address) => ({
      ...(this.find(address) ?? createSeed(address)),
      ...(pooled.includes(address) ? this.assessPooledSeed(address, now) : NOT_IN_DOUBT),
      isFallback: false,
      target: NO_INSTANCE,
    }))
    const fallbacks = this.seeds.filter(
      ({ isFallback, address }) => isFallback && !wanted.includes(address),
    )
    this.seeds = [...configured, ...fallbacks].slice(0, MAX_SEEDS)
  }

  /** Adds the last known address of a member from a stale member table. */
  addFallback({ address, hostTag }: Identity, hadLeft = false): void {
    const canAdd = this.seeds.length < MAX_SEEDS && address !== this.ownAddress
    if (!canAdd || this.find(address) !== undefined) return
    this.seeds.push({ ...createSeed(address), isFallback: true, hadLeft, target: hostTag })
  }

  isFallbackHost(hostTag: InstanceId): boolean {
    return this.seeds.some(({ target }) => target === hostTag)
  }

  /**
   * Returns the target for a ping to a seed, or undefined if no ping may be sent. Any node may
   * respond for a configured seed, but only the former member for a fallback, and only a present
   * member for a seed in doubt.
   */
  findTarget(address: Address, now: Millis): InstanceId | undefined {
    const seed = this.find(address)
    if (seed === undefined || !this.isInDoubt(seed, now)) return seed?.target
    return this.findPresentMember(address)?.hostTag
  }

  /**
   * Returns whether a member has ever responded for a configured seed. Undefined for any other
   * address, and for a seed in doubt.
   */
  getHistory(address: Address, now: Millis): 'joined' | 'never joined' | undefined {
    const seed = this.find(address)
    if (seed === undefined || seed.isFallback || this.isInDoubt(seed, now)) return undefined
    return seed.instanceId === NO_INSTANCE && !seed.wasUsed ? 'never joined' : 'joined'
  }

  /** Takes over the history of the seeds that this node has carried to a new host ID. */
  inheritHistory(former: SeedList, now: Millis): void {
    for (const seed of this.seeds)
      seed.wasUsed = former.getHistory(seed.address, now) !== 'never joined'
  }

  /** Whether no seed is resolved yet, or the first ping to one is still pending. */
  get hasUntried(): boolean {
    const isUntried = ({ tries, instanceId, isRejected }: Seed): boolean =>
      tries === 0 && instanceId === NO_INSTANCE && !isRejected
    return this.seeds.length === 0 ? this.isUnresolved : this.seeds.some(isUntried)
  }

  /** Returns the addresses at which no present member has responded. */
  listUnjoined(): Address[] {
    if (this.seeds.some(({ isFallback }) => isFallback)) this.dropKnownFallbacks()
    return this.seeds.filter((seed) => !this.isJoined(seed)).map((seed) => seed.address)
  }

  /** Whether the address is that of a seed at which no present member has responded. */
  isUnjoined(address: Address): boolean {
    const seed = this.find(address)
    return seed !== undefined && !this.isJoined(seed)
  }

  /** Whether this instance has already acked a ping to the seed's address. */
  hasAcked(address: Address, member: Identity): boolean {
    return this.find(address)?.instanceId === member.tag
  }

  handleAck(address: Address, member: Identity): void {
    const seed = this.find(address)
    if (seed === undefined) return
    seed.tries = 0
    seed.foreignUntil = 0
    seed.isRejected = false
    seed.wasBanned = false
    if (seed.silentSince !== NEVER) seed.doubtfulFrom = 0
    seed.silentSince = NEVER
    if (seed.instanceId === member.tag) return
    seed.instanceId = member.tag
    this.outbox.event({ kind: 'seed.joined', address, member })
    if (this.hasJoined) return
    this.hasJoined = true
    for (const each of this.seeds) if (each.isFallback) each.tries = 0
  }

  /** Counts each seed as having responded if a present member has its address. */
  joinPresentMembers(): void {
    for (const address of this.listUnjoined()) {
      const member = this.findPresentMember(address)
      if (member !== undefined) this.handleAck(address, member)
    }
  }

  /**
   * Records an ack from a node that this node does not admit. The seed is retried, but not reported
   * as unresponsive.
   */
  handleRejectedPeer(address: Address): void {
    const seed = this.find(address)
    if (seed === undefined) return
    seed.tries = 0
    seed.foreignUntil = 0
    seed.isRejected = true
  }

  handleTimeout(address: Address): void {
    const seed = this.find(address)
    if (seed === undefined || this.isJoined(seed)) return
    seed.tries++
    seed.isRejected = false
    seed.wasBanned = this.hasLeftRing(seed)
    if (seed.isFallback && this.hasJoined && seed.tries >= MAX_FALLBACK_TRIES)
      this.seeds = this.seeds.filter((other) => other !== seed)
    if (this.isHidden(seed) || isForeign(seed) || seed.tries % REPORT_EVERY_N_FAILURES !== 1) return
    if (this.isInternalToOtherDatacenter(address) || seed.wasBanned) return
    this.outbox.event({ kind: 'seed.silent', address, tries: seed.tries })
  }

  /** Whether every configured seed has left the ring, while this node has not. */
  get haveAllLeft(): boolean {
    if (this.includesSelf || this.isUnresolved || !this.includesOthers) return false
    return (
      this.seeds.every((seed) => seed.isFallback || this.hasLeftRing(seed)) && !this.hasBan(SELF)
    )
  }

  markForeign(address: Address): void {
    const seed = this.find(address)
    if (seed !== undefined) seed.foreignUntil = seed.tries + FOREIGN_STATUS_TRIES
  }

  views(): SeedView[] {
    const visible = this.seeds.filter((seed) => !this.isHidden(seed))
    return visible.map((seed) => ({
      address: seed.address,
      state: this.isJoined(seed) ? 'joined' : isForeign(seed) ? 'foreign' : 'trying',
      tries: seed.tries,
      ...(seed.isRejected && { leadsTo: 'refused' }),
    }))
  }

  private hasLeftRing({ address, wasBanned }: Seed): boolean {
    const known = this.members.listAtAddress(address)
    return known.length === 0 ? wasBanned : known.every((index) => this.hasBan(index))
  }

  private hasBan(index: MemberIndex): boolean {
    const { hostId } = this.members.identity(index)
    return isBanned(this.members.state(index)) || this.ringBans.some((ban) => ban.hostId === hostId)
  }

  private assessPooledSeed(address: Address, now: Millis): Pick<Seed, keyof typeof NOT_IN_DOUBT> {
    const seed = this.find(address)
    if (seed === undefined) return { doubtfulFrom: now + NEW_ANSWER_TRUST_MS, silentSince: now }
    if (this.isJoined(seed)) return { doubtfulFrom: 0, silentSince: NEVER }
    const silentSince = Math.min(seed.silentSince, now)
    const isConfirmed = now - silentSince >= MAX_DNS_LAG_MS
    return { doubtfulFrom: isConfirmed ? NEVER : Math.min(seed.doubtfulFrom, now), silentSince }
  }

  /** A node takes the risk if it has no other way into the cluster, nor the cluster to it. */
  private isInDoubt(seed: Seed, now: Millis): boolean {
    if (now < seed.doubtfulFrom) return false
    const isSurvivor = this.includesSelf && seed.instanceId !== NO_INSTANCE
    return isSurvivor || this.seeds.some((other) => this.isJoined(other))
  }

  private isHidden({ isFallback, hadLeft }: Seed): boolean {
    return isFallback && (hadLeft || this.hasJoined)
  }

  /** No response is expected from such an address, which a join token may contain. */
  private isInternalToOtherDatacenter(address: Address): boolean {
    const { members } = this
    for (let index = SELF + 1; index < members.end; index++)
      if (members.has(index) && readInternalAddress(members, index) === address)
        return members.identity(index).dc !== members.identity(SELF).dc
    return false
  }

  /** Drops fallbacks whose addresses now belong to known members. */
  private dropKnownFallbacks(): void {
    const { members } = this
    const known = new Set<Address>()
    for (let index = SELF + 1; index < members.end; index++)
      if (members.has(index) && !isGone(members.state(index)))
        known.add(members.identity(index).address)
    this.seeds = this.seeds.filter(({ isFallback, address }) => !isFallback || !known.has(address))
  }

  /** Whether the instance that last responded at the seed's address is a present member. */
  private isJoined(seed: Seed): boolean {
    const index = this.members.indexOfInstance(seed.instanceId)
    return index !== NO_MEMBER && this.members.isPresent(index)
  }

  private findPresentMember(address: Address): Identity | undefined {
    return this.members.findByNameOrAddress(new Set(), new Set([address]))[0]
  }

  private find(address: Address): Seed | undefined {
    return this.seeds.find((seed) => seed.address === address)
  }
}

function isForeign({ tries, foreignUntil }: Seed): boolean {
  return tries < foreignUntil
}

function createSeed(address: Address): Seed {
  return {
    address,
    isFallback: false,
    hadLeft: false,
    target: NO_INSTANCE,
    tries: 0,
    instanceId: 0,
    wasUsed: false,
    foreignUntil: 0,
    isRejected: false,
    wasBanned: false,
    ...NOT_IN_DOUBT,
  }
}
