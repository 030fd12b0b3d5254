/**
 * Tracks the seed addresses and whether each has responded. Besides configured seeds, the list
 * holds fallbacks: addresses from a member table that is too old to trust.
 */
import type { Address } from '../../base/machine.js'
import type { Identity, Tag } from '../identity.js'
import { NO_ROW, SELF, type Members } from '../table/members.js'
import type { Outbox } from '../outbox.js'
import { isGone } from '../precedence.js'
import type { SeedView } from '../view.js'

/** Further seeds are ignored. */
const SEEDS_MAX = 64

/**
 * A fallback is still tried this many times after the first seed responds. That first responder may
 * be just as isolated, and after a long outage of all nodes the cluster would otherwise stay split
 * into small groups.
 */
const LEAD_TRIES = 100

/** An unresponsive seed is reported on its first failure and then at this interval. */
const SAY_EVERY = 20

/**
 * A seed stays marked as foreign for this many tries after its last such reply, since replies can
 * be lost.
 */
const FOREIGN_TRIES = 8

interface Seed {
  readonly address: Address
  /** Whether the address comes from a stale member table instead of the configuration. */
  readonly lead: boolean
  /**
   * Set for the fallback address of a member that had left. No response is expected, so failures
   * are not reported.
   */
  readonly hadLeft: boolean
  tries: number
  /** The instance that last responded at this address, or 0. */
  tag: Tag
  /** The seed counts as belonging to another cluster while `tries` is below this. */
  foreignUntil: number
  /** Whether the last ping was acked by a node that this node does not admit. */
  isRefused: boolean
}

export class Seeds {
  private readonly own: Address
  private readonly members: Members
  private readonly outbox: Outbox
  /** Bounded by `SEEDS_MAX`. */
  private seeds: Seed[] = []
  /** Whether any seed has responded. From then on, failures of fallbacks are not reported. */
  private isMet = false
  /**
   * Whether seeds other than this node are configured. If so, the first node to make contact may
   * belong to another cluster.
   */
  namesOthers = false
  /**
   * Whether this node is itself a configured seed, so that it accepts nodes that ping it as a seed.
   */
  namesSelf = false

  constructor(own: Address, members: Members, outbox: Outbox) {
    this.own = own
    this.members = members
    this.outbox = outbox
  }

  /** Replaces the configured seeds. Keeps the fallbacks and the status of unchanged addresses. */
  set(addresses: readonly Address[], unresolved = false): void {
    this.namesSelf = addresses.includes(this.own)
    const wanted = [...new Set(addresses)].filter((address) => address !== this.own)
    this.namesOthers = unresolved || wanted.length > 0
    const named = wanted.map((address) => ({
      ...(this.find(address) ?? fresh(address)),
      lead: false,
    }))
    const leads = this.seeds.filter(({ lead, address }) => lead && !wanted.includes(address))
    this.seeds = [...named, ...leads].slice(0, SEEDS_MAX)
  }

  /** Adds the last known address of a member from a stale member table. */
  lead(address: Address, hadLeft = false): void {
    const room = this.seeds.length < SEEDS_MAX && address !== this.own
    if (!room || this.find(address) !== undefined) return
    this.seeds.push({ ...fresh(address), lead: true, hadLeft })
  }

  /** Returns the addresses at which no present member has responded. */
  unjoined(): Address[] {
    if (this.seeds.some(({ lead }) => lead)) this.dropKnown()
    return this.seeds.filter((seed) => !this.isJoined(seed)).map((seed) => seed.address)
  }

  answered(address: Address, member: Identity): void {
    const seed = this.find(address)
    if (seed === undefined) return
    seed.tries = 0
    seed.foreignUntil = 0
    seed.isRefused = false
    if (seed.tag === member.tag) return
    seed.tag = member.tag
    this.outbox.event({ kind: 'seed.joined', address, member })
    if (this.isMet) return
    this.isMet = true
    for (const each of this.seeds) if (each.lead) each.tries = 0
  }

  /**
   * Records an ack from a node that this node does not admit. The seed is retried, but not reported
   * as unresponsive.
   */
  refused(address: Address): void {
    const seed = this.find(address)
    if (seed === undefined) return
    seed.tries = 0
    seed.foreignUntil = 0
    seed.isRefused = true
  }

  silent(address: Address): void {
    const seed = this.find(address)
    if (seed === undefined || this.isJoined(seed)) return
    seed.tries++
    seed.isRefused = false
    if (seed.lead && this.isMet && seed.tries >= LEAD_TRIES)
      this.seeds = this.seeds.filter((other) => other !== seed)
    if (this.isQuiet(seed) || isForeign(seed) || seed.tries % SAY_EVERY !== 1) return
    this.outbox.event({ kind: 'seed.silent', address, tries: seed.tries })
  }

  foreign(address: Address): void {
    const seed = this.find(address)
    if (seed !== undefined) seed.foreignUntil = seed.tries + FOREIGN_TRIES
  }

  views(): SeedView[] {
    const shown = this.seeds.filter((seed) => !this.isQuiet(seed))
    return shown.map((seed) => ({
      address: seed.address,
      state: this.isJoined(seed) ? 'joined' : isForeign(seed) ? 'foreign' : 'trying',
      tries: seed.tries,
      ...(seed.isRefused && { leadsTo: 'refused' }),
    }))
  }

  private isQuiet({ lead, hadLeft }: Seed): boolean {
    return lead && (hadLeft || this.isMet)
  }

  /** Drops fallbacks whose addresses now belong to known members. */
  private dropKnown(): void {
    const { members } = this
    const known = new Set<Address>()
    for (let row = SELF + 1; row < members.end; row++)
      if (members.has(row) && !isGone(members.state(row))) known.add(members.identity(row).address)
    this.seeds = this.seeds.filter(({ lead, address }) => !lead || !known.has(address))
  }

  /** Whether the instance that last responded at the seed's address is a present member. */
  private isJoined(seed: Seed): boolean {
    const row = this.members.rowOfTag(seed.tag)
    return row !== NO_ROW && this.members.isPresent(row)
  }

  private find(address: Address): Seed | undefined {
    return this.seeds.find((seed) => seed.address === address)
  }
}

function isForeign({ tries, foreignUntil }: Seed): boolean {
  return tries < foreignUntil
}

function fresh(address: Address): Seed {
  return {
    address,
    lead: false,
    hadLeft: false,
    tries: 0,
    tag: 0,
    foreignUntil: 0,
    isRefused: false,
  }
}
