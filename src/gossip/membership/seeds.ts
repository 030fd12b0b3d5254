/** The seed addresses as last resolved, and whether each has answered. */
import type { Address } from '../../base/machine.js'
import type { Identity, Tag } from '../identity.js'
import { NO_ROW, SELF, type Members } from '../table/members.js'
import type { Outbox } from '../outbox.js'
import { isGone } from '../precedence.js'
import type { SeedView } from '../view.js'

/** Seeds kept; further ones are ignored. */
const SEEDS_MAX = 64

/**
 * So often a lead is tried after somebody has answered. The first to answer may be as lost as this node: after a long
 * outage of all, nodes that asked nobody else stayed apart in small groups.
 */
const LEAD_TRIES = 100

/** A silent seed is told of at the first failure and at every so many later ones. */
const SAY_EVERY = 20

/** A seed counts as one of another cluster for so many tries after its last such answer: some may be lost. */
const FOREIGN_TRIES = 8

interface Seed {
  readonly address: Address
  /** From an old view, not from the configuration. */
  readonly lead: boolean
  /** A lead to a member that had left: nobody need be there, so it is tried without a word. */
  readonly hadLeft: boolean
  tries: number
  /** The instance that answered there, or 0. */
  tag: Tag
  /** It counts as one of another cluster while `tries` is below this. */
  foreignUntil: number
  /** Whether the last ping was answered by somebody whom this node does not take in. */
  isRefused: boolean
}

export class Seeds {
  private readonly own: Address
  private readonly members: Members
  private readonly outbox: Outbox
  /** Bounded: SEEDS_MAX. */
  private seeds: Seed[] = []
  /** Whether any has answered: from then on leads are tried without a word. */
  private isMet = false
  /** Whether the operator named others than this node: the first to speak may then be a stranger. */
  namesOthers = false
  /** Whether this node is a seed itself, so that others who ask any seed belong to it. */
  namesSelf = false

  constructor(own: Address, members: Members, outbox: Outbox) {
    this.own = own
    this.members = members
    this.outbox = outbox
  }

  /** Replaces the list; what is known of addresses that stay is kept, and so are leads. */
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

  /**
   * Adds an address to try that nobody configured: where a member lived according to an old view.
   */
  lead(address: Address, hadLeft = false): void {
    const room = this.seeds.length < SEEDS_MAX && address !== this.own
    if (!room || this.find(address) !== undefined) return
    this.seeds.push({ ...fresh(address), lead: true, hadLeft })
  }

  /** Those with no member behind them at present. */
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

  /** Somebody answered there whom this node does not take in: it is tried on, and is not silent. */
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

  /** Drops the leads at whose addresses members are known by now. */
  private dropKnown(): void {
    const { members } = this
    const known = new Set<Address>()
    for (let row = SELF + 1; row < members.end; row++)
      if (members.has(row) && !isGone(members.state(row))) known.add(members.identity(row).address)
    this.seeds = this.seeds.filter(({ lead, address }) => !lead || !known.has(address))
  }

  /** Whoever answered there last takes part. */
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
