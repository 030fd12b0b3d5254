/**
 * The member table: one entry per host ID, plus a hash over all entries that nodes compare for
 * anti-entropy. It is plain storage and applies no protocol rules. Index 0 is this node.
 */
import { type Random, scramble } from '../../base/random.js'
import { assert, at, known } from '../../base/assert.js'
import type { Millis } from '../../base/machine.js'
import { BUCKETS } from '../wire/codec.js'
import { Counts } from './counts.js'
import { noFacts, type Facts } from '../wire/fact-set.js'
import {
  NOBODY,
  hostTagOf,
  type HostId,
  type Identity,
  type Incarnation,
  type Tag,
} from '../identity.js'
import { codeOf, isGone, states, type MemberState } from '../precedence.js'
import { Rows } from './rows.js'
import { TagIndex } from './tag-index.js'

/** A member's position in the member table. */
export type RowNumber = number

/** The index of this node. */
export const SELF: RowNumber = 0
export const NO_ROW: RowNumber = -1

export interface KnownMember {
  readonly identity: Identity
  readonly state: MemberState
  readonly incarnation: Incarnation
}

/** A member's state and metadata version at one point in time. */
export interface Stood extends KnownMember {
  readonly version: number
}

/** A change to one entry. `before` is null for an added member, and `after` for a dropped one. */
export interface TableChange {
  readonly row: RowNumber
  readonly before: Stood | null
  readonly after: Stood | null
}

/** Read-only access to the member table, plus change tracking for invariant checkers. */
export type Table = Readonly<
  Pick<
    Members,
    | ('size' | 'digest' | 'end' | 'present' | 'keepChanges' | 'takeChanges')
    | ('has' | 'identity' | 'state' | 'incarnation' | 'since' | 'version' | 'facts')
    | ('rowOfHost' | 'rowOfTag')
  >
>

const ALIVE = codeOf('alive')
const SUSPECT = codeOf('suspect')
const LEFT = codeOf('left')
/** Flag in an entry's state byte that excludes the entry from anti-entropy. */
const RETIRED = 0x80
/** The bits of the state byte that hold the state code. */
const STATE = 0x07

export class Members {
  /** The number of entries, including down members and tombstones. */
  size = 0
  /** The table hash: the sum of the hashes of all entries. */
  digest = 0
  /**
   * Incremented whenever the digest changes. Identifies the table version that a peer agreed with.
   */
  revision = 0
  /** Cached from this node's entry, because every packet header includes them. */
  ownTag: Tag = NOBODY
  ownIncarnation: Incarnation = 0
  /** Sums of entry hashes, bucketed by the low byte of the host tag. Bounded: 256. */
  readonly buckets = new Uint32Array(BUCKETS)
  /** The number of members in each state. Bounded: 6. */
  private readonly counts = new Int32Array(states.length)
  /** Indexes available for reuse; bounded by the peak table size. */
  private free: RowNumber[] = []
  private top = 0
  /**
   * Null unless an invariant checker tracks changes. Bounded, because the checker drains it after
   * each step.
   */
  private changes: TableChange[] | null = null

  /** Bounded by twice `membersMax`, plus the bans. */
  private readonly rows = new Rows()
  private readonly byTag = new TagIndex(this.rows, 'tag')
  private readonly byHost = new TagIndex(this.rows, 'hostTag')
  /**
   * For each member, 1 + the last revision at which its table hash matched this node's, or 0 if
   * never. Only needed while there are `left` tombstones to acknowledge.
   */
  private agreements: Counts | null = null

  /** One past the highest index ever used. Lower indexes may be free, so check `has`. */
  get end(): RowNumber {
    return this.top
  }

  /**
   * Whether the index is in use. For a free index `identity` fails an assertion, and the other
   * accessors return meaningless values.
   */
  has(row: RowNumber): boolean {
    return this.rows.tag(row) !== 0
  }

  identity(row: RowNumber): Identity {
    return known(this.rows.identity(row), 'the identity of a member index in use')
  }

  state(row: RowNumber): MemberState {
    return at(states, this.code(row))
  }

  incarnation(row: RowNumber): Incarnation {
    return this.rows.incarnation(row)
  }

  /** The highest metadata version up to which this node has all of the member's entries. */
  version(row: RowNumber): number {
    return this.rows.version(row)
  }

  facts(row: RowNumber): Facts {
    return this.rows.facts(row)
  }

  /** When the member's state last changed, on this node's monotonic clock. */
  since(row: RowNumber): Millis {
    return this.rows.since(row)
  }

  tag(row: RowNumber): Tag {
    const tag = this.rows.tag(row)
    assert(tag !== NOBODY, 'the member index is in use')
    return tag
  }

  member(row: RowNumber): KnownMember {
    const identity = this.identity(row)
    return { identity, state: this.state(row), incarnation: this.incarnation(row) }
  }

  /** Looks up a member by host ID, with the time of its last state change. */
  memberOf(hostId: HostId): (KnownMember & { readonly since: Millis }) | undefined {
    const row = this.rowOfHost(hostId)
    if (row === NO_ROW) return undefined
    // Avoids an object spread, which would dominate the cost of this per-message call.
    const { identity, state, incarnation } = this.member(row)
    return { identity, state, incarnation, since: this.since(row) }
  }

  factsOf(hostId: HostId): Facts {
    const row = this.rowOfHost(hostId)
    return row === NO_ROW ? noFacts : this.facts(row)
  }

  stateOf(hostId: HostId): MemberState | undefined {
    const row = this.rowOfHost(hostId)
    return row === NO_ROW ? undefined : this.state(row)
  }

  /** Returns `NO_ROW` if the instance is unknown. */
  rowOfTag(tag: Tag): RowNumber {
    return this.byTag.find(tag)
  }

  /** Looks up either an instance ID or a generation-independent host tag. */
  rowOfTagged(tag: Tag): RowNumber {
    return Math.max(this.byTag.find(tag), this.byHost.find(tag))
  }

  /** Finds a host regardless of its generation. Returns `NO_ROW` if it is unknown. */
  rowOfHost(hostId: HostId): RowNumber {
    const row = this.byHost.find(hostTagOf(hostId))
    return row >= 0 && this.identity(row).hostId === hostId ? row : NO_ROW
  }

  /** Finds the host of an identity, regardless of its generation. */
  rowOf(identity: Identity): RowNumber {
    const same = this.byTag.find(identity.tag)
    if (same >= 0 && this.rows.identity(same) === identity) return same
    const row = this.byHost.find(identity.hostTag)
    return row >= 0 && this.identity(row).hostId === identity.hostId ? row : NO_ROW
  }

  isPresent(row: RowNumber): boolean {
    return this.has(row) && this.code(row) <= SUSPECT
  }

  /** The number of alive and suspected members, including this node. */
  get present(): number {
    return (this.counts[ALIVE] ?? 0) + (this.counts[SUSPECT] ?? 0)
  }

  /**
   * The number of present members other than this node, which itself stops being present once it
   * announces its departure.
   */
  get presentOthers(): number {
    return this.present - (this.isPresent(SELF) ? 1 : 0)
  }

  count(state: MemberState): number {
    return this.counts[codeOf(state)] ?? 0
  }

  /**
   * Adds a new host. Returns `NO_ROW` if its 48-bit ID collides with another member's (probability
   * 2^-48 per pair).
   */
  add(member: KnownMember, now: Millis): RowNumber {
    const { tag, hostTag } = member.identity
    if (this.byHost.find(hostTag) >= 0 || this.byTag.find(tag) >= 0) return NO_ROW
    const row = this.free.pop() ?? this.top++
    this.rows.setIdentity(row, member.identity)
    this.rows.setBucket(row, hostTag % BUCKETS)
    this.rows.setFacts(row, noFacts, 0)
    this.rows.setCode(row, codeOf(member.state))
    this.rows.setIncarnation(row, member.incarnation)
    this.rows.setSince(row, now)
    this.agreements?.set(row, 0)
    this.byTag.add(row)
    this.byHost.add(row)
    this.size++
    this.tally(member.state, 1)
    this.account(row, this.hash(row))
    this.record(row, null)
    return row
  }

  /** Preallocates the indexes for the given total number of members. */
  reserve(rows: number): void {
    this.byTag.reserve(rows)
    this.byHost.reserve(rows)
  }

  /**
   * Replaces the contents with a copy of another node's table, which must contain this node. This
   * node's entry moves to index 0.
   */
  copy(from: Members): void {
    const row = from.rowOf(this.identity(SELF))
    assert(row !== NO_ROW, 'the copied table contains this node')
    this.rows.share(from.rows)
    this.byTag.share(from.byTag)
    this.byHost.share(from.byHost)
    this.free = [...from.free]
    this.counts.set(from.counts)
    this.buckets.set(from.buckets)
    this.digest = from.digest
    this.size = from.size
    this.top = from.top
    this.revision++
    // The agreements refer to the old indexes.
    this.agreements = null
    if (row !== SELF) this.swap(SELF, row)
    this.knowOneself()
  }

  private swap(one: RowNumber, other: RowNumber): void {
    this.byTag.swap(one, other)
    this.byHost.swap(one, other)
    this.rows.swap(one, other)
  }

  /** Replaces an entry with a new generation of the same host. */
  renew(row: RowNumber, member: KnownMember, now: Millis): void {
    assert(
      this.identity(row).hostId === member.identity.hostId,
      'a new generation has the same host ID',
    )
    const before = this.stood(row)
    const hash = this.hash(row)
    this.agreements?.set(row, 0)
    this.byTag.delete(this.tag(row))
    this.rows.setIdentity(row, member.identity)
    this.byTag.add(row)
    this.rows.setFacts(row, noFacts, 0)
    this.place(row, member.state, member.incarnation, now)
    this.rehash(row, hash)
    this.record(row, before)
  }

  set(row: RowNumber, state: MemberState, incarnation: Incarnation, now: Millis): void {
    const before = this.stood(row)
    const hash = this.hash(row)
    this.place(row, state, incarnation, now)
    this.rehash(row, hash)
    this.record(row, before)
  }

  private place(row: RowNumber, state: MemberState, incarnation: Incarnation, now: Millis): void {
    const before = this.state(row)
    if (before !== state) {
      this.tally(before, -1)
      this.tally(state, 1)
      this.rows.setSince(row, now)
    }
    this.rows.setCode(row, codeOf(state))
    this.rows.setIncarnation(row, incarnation)
  }

  setFacts(row: RowNumber, facts: Facts, version: number): void {
    const before = this.stood(row)
    const hash = this.hash(row)
    this.unretire(row)
    this.rows.setFacts(row, facts, version)
    this.rehash(row, hash)
    this.record(row, before)
  }

  /** Sets the time of a state change that happened before this node learned of it. */
  backdate(row: RowNumber, since: Millis): void {
    this.rows.setSince(row, since)
  }

  /** Removes an entry, which must be a tombstone that all members have acknowledged. */
  drop(row: RowNumber): void {
    assert(isGone(this.state(row)), 'only tombstones are dropped')
    const before = this.stood(row)
    this.account(row, -this.hash(row))
    this.tally(this.state(row), -1)
    this.byTag.delete(this.tag(row))
    this.byHost.delete(this.identity(row).hostTag)
    this.rows.setIdentity(row, undefined)
    this.rows.setFacts(row, noFacts, 0)
    this.free.push(row)
    this.size--
    this.record(row, before)
  }

  /** Starts recording changes for `takeChanges`. Agents never enable this. */
  keepChanges(): void {
    this.changes ??= []
  }

  /** Returns and clears the recorded changes, in order. */
  takeChanges(): readonly TableChange[] {
    const taken = this.changes ?? []
    if (taken.length > 0) this.changes = []
    return taken
  }

  /** Records that the member reported the same table hash as this node currently has. */
  agree(row: RowNumber): void {
    if (this.count('left') === 0) {
      this.agreements = null
      return
    }
    this.agreements ??= new Counts()
    this.agreements.set(row, this.revision + 1)
  }

  /**
   * The last revision at which the member's table was known to match, or -1 if none. Tracked only
   * while there are `left` tombstones.
   */
  agreed(row: RowNumber): number {
    return (this.agreements?.get(row) ?? 0) - 1
  }

  /**
   * Excludes an old tombstone from the table hash, so that nodes that have dropped it still match
   * nodes that have not.
   */
  retire(row: RowNumber): void {
    this.account(row, -this.hash(row))
    this.rows.setCode(row, this.code(row) | RETIRED)
  }

  /**
   * Includes an entry in the table hash again. Every modification does this, because the entry may
   * now differ between nodes and only anti-entropy would reveal that.
   */
  private unretire(row: RowNumber): void {
    this.rows.setCode(row, this.code(row))
  }

  isRetired(row: RowNumber): boolean {
    return (this.rows.code(row) & RETIRED) !== 0
  }

  /** The member's state and incarnation, packed into one number for anti-entropy. */
  stand(row: RowNumber): number {
    return standOf(this.state(row), this.incarnation(row))
  }

  bucketOf(row: RowNumber): number {
    return this.rows.bucket(row)
  }

  /** Merges the bucket hashes into `fold` sums. Equal tables yield equal results. */
  folded(fold: number): number[] {
    const sums = Array.from({ length: fold }, () => 0)
    this.buckets.forEach((sum, bucket) => {
      const into = bucket % fold
      sums[into] = ((sums[into] ?? 0) + sum) >>> 0
    })
    return sums
  }

  /** Captures an entry for change tracking. Returns null at no cost if tracking is off. */
  private stood(row: RowNumber): Stood | null {
    if (this.changes === null || !this.has(row)) return null
    return { ...this.member(row), version: this.version(row) }
  }

  private record(row: RowNumber, before: Stood | null): void {
    if (row === SELF) this.knowOneself()
    this.changes?.push({ row, before, after: this.stood(row) })
  }

  private knowOneself(): void {
    this.ownTag = this.rows.tag(SELF)
    this.ownIncarnation = this.rows.incarnation(SELF)
  }

  private code(row: RowNumber): number {
    return this.rows.code(row) & STATE
  }

  /** The entry's contribution to the table hash, or 0 if it is retired. */
  private hash(row: RowNumber): number {
    if (this.isRetired(row)) return 0
    const tag = this.tag(row)
    const place = scramble(tag % 4294967296, Math.floor(tag / 4294967296))
    const gone = this.code(row) >= LEFT
    return scramble(scramble(place, this.stand(row)), gone ? 0 : this.version(row))
  }

  private rehash(row: RowNumber, former: number): void {
    this.account(row, this.hash(row) - former)
  }

  private account(row: RowNumber, difference: number): void {
    if (difference === 0) return
    const bucket = this.bucketOf(row)
    this.buckets[bucket] = (this.buckets[bucket] ?? 0) + difference
    this.digest = (this.digest + difference) >>> 0
    this.revision++
  }

  private tally(state: MemberState, by: number): void {
    this.counts[codeOf(state)] = this.count(state) + by
  }
}

/**
 * Packs state and incarnation into one number for anti-entropy. A suspect counts as alive, because
 * suspicions are local and transient. Values up to `STATE` are tombstone codes; alive and down
 * members with their incarnations lie above.
 */
export function standOf(state: MemberState, incarnation: Incarnation): number {
  if (isGone(state)) return codeOf(state)
  return STATE + 1 + incarnation * 2 + (state === 'down' ? 1 : 0)
}

/**
 * Random draws per requested member. If half of the entries are alive, picking one fails 1 time in
 * 16.
 */
const DRAWS = 4
/**
 * If random draws find too few members, a table up to this size is scanned completely. A larger one
 * is scanned only if most of its entries are not alive.
 */
const FEW = 64

/**
 * Picks up to `count` distinct alive members at random, excluding this node and one other. May
 * return fewer if there are not enough, or after unlucky draws in a large table.
 */
export function choosePresent(
  members: Members,
  random: Random,
  count: number,
  without: RowNumber,
  orSuspects = false,
): RowNumber[] {
  const chosen: RowNumber[] = []
  const fits = (row: RowNumber): boolean =>
    row !== without &&
    members.has(row) &&
    (orSuspects ? members.isPresent(row) : members.state(row) === 'alive')
  for (let tries = 0; tries < DRAWS * count && chosen.length < count; tries++) {
    const row = 1 + random.int(Math.max(1, members.end - 1))
    if (fits(row) && !chosen.includes(row)) chosen.push(row)
  }
  if (chosen.length === count) return chosen
  if (members.end > FEW && 2 * members.count('alive') >= members.end) return chosen
  const all: RowNumber[] = []
  for (let row = SELF + 1; row < members.end; row++) if (fits(row)) all.push(row)
  return random.sample(all, count)
}
