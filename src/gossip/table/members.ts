/**
 * The member table: one row for each host id, with a hash over all rows that two nodes compare. It
 * stores what it is given; row 0 is the node itself.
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

/** The number of a row of the table. */
export type RowNumber = number

/** The row of the node itself. */
export const SELF: RowNumber = 0
export const NO_ROW: RowNumber = -1

export interface KnownMember {
  readonly identity: Identity
  readonly state: MemberState
  readonly incarnation: Incarnation
}

/** How a row stood. */
export interface Stood extends KnownMember {
  readonly version: number
}

/** One change of one row; null before it was added, and after it was dropped. */
export interface TableChange {
  readonly row: RowNumber
  readonly before: Stood | null
  readonly after: Stood | null
}

/** The member table as other code may read it, and its changes one by one for checkers. */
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
/** A mark beside the state of a row: the row takes no part in comparisons. */
const RETIRED = 0x80
/** The bits of a row's code that are its state. */
const STATE = 0x07

export class Members {
  /** Live, suspected and down rows and tombstones. */
  size = 0
  /** Hash of the whole table: the sum of its rows' hashes. */
  digest = 0
  /** Grows with every change of the digest: what a peer agreed to is named by it. */
  revision = 0
  /** Copied from row 0, because every packet says them. */
  ownTag: Tag = NOBODY
  ownIncarnation: Incarnation = 0
  /** Sums of row hashes by the low byte of the host's own tag. Bounded: 256. */
  readonly buckets = new Uint32Array(BUCKETS)
  /** Rows by state. Bounded: 6. */
  private readonly counts = new Int32Array(states.length)
  /** Rows once used and now free; bounded by the rows ever used. */
  private free: RowNumber[] = []
  private top = 0
  /** Kept for a checker only; bounded: it takes them after each step. */
  private changes: TableChange[] | null = null

  /** Bounded by twice `membersMax`, and the bans. */
  private readonly rows = new Rows()
  private readonly byTag = new TagIndex(this.rows, 'tag')
  private readonly byHost = new TagIndex(this.rows, 'hostTag')
  /**
   * For each row one more than the revision in which that member last held an equal table, 0 for
   * none. Kept only while there are tombstones of members that left, which have to be acknowledged.
   */
  private agreements: Counts | null = null

  /** One past the highest row in use: rows below may be free (`has`). */
  get end(): RowNumber {
    return this.top
  }

  /** Whether the row is in use. `identity` fails an assertion for any other row, of which the rest has no meaning. */
  has(row: RowNumber): boolean {
    return this.rows.tag(row) !== 0
  }

  identity(row: RowNumber): Identity {
    return known(this.rows.identity(row), 'the member of a row in use')
  }

  state(row: RowNumber): MemberState {
    return at(states, this.code(row))
  }

  incarnation(row: RowNumber): Incarnation {
    return this.rows.incarnation(row)
  }

  /** Highest version up to which its facts are known without a gap. */
  version(row: RowNumber): number {
    return this.rows.version(row)
  }

  facts(row: RowNumber): Facts {
    return this.rows.facts(row)
  }

  /** When its state last changed, on the clock of the node. */
  since(row: RowNumber): Millis {
    return this.rows.since(row)
  }

  tag(row: RowNumber): Tag {
    const tag = this.rows.tag(row)
    assert(tag !== NOBODY, 'the tag of a row in use')
    return tag
  }

  member(row: RowNumber): KnownMember {
    const identity = this.identity(row)
    return { identity, state: this.state(row), incarnation: this.incarnation(row) }
  }

  /** The member with a host id, and since when it has its state; undefined where there is none. */
  memberOf(hostId: HostId): (KnownMember & { readonly since: Millis }) | undefined {
    const row = this.rowOfHost(hostId)
    if (row === NO_ROW) return undefined
    // Not `...member(row)`: a spread takes far longer than all the rest, and each message comes here.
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

  /** The row of one instance of a host; NO_ROW for an unknown one. */
  rowOfTag(tag: Tag): RowNumber {
    return this.byTag.find(tag)
  }

  /** By the tag of an instance, or of a host, whatever its generation. */
  rowOfTagged(tag: Tag): RowNumber {
    return Math.max(this.byTag.find(tag), this.byHost.find(tag))
  }

  /** The row of a host, in whatever generation; NO_ROW for an unknown one. */
  rowOfHost(hostId: HostId): RowNumber {
    const row = this.byHost.find(hostTagOf(hostId))
    return row >= 0 && this.identity(row).hostId === hostId ? row : NO_ROW
  }

  /** The row of the host that an identity is of, in whatever generation. */
  rowOf(identity: Identity): RowNumber {
    const same = this.byTag.find(identity.tag)
    if (same >= 0 && this.rows.identity(same) === identity) return same
    const row = this.byHost.find(identity.hostTag)
    return row >= 0 && this.identity(row).hostId === identity.hostId ? row : NO_ROW
  }

  isPresent(row: RowNumber): boolean {
    return this.has(row) && this.code(row) <= SUSPECT
  }

  /** Members that take part: alive or suspected, this node included. */
  get present(): number {
    return (this.counts[ALIVE] ?? 0) + (this.counts[SUSPECT] ?? 0)
  }

  /** The same without this node, which takes no part any more once it has announced its end. */
  get presentOthers(): number {
    return this.present - (this.isPresent(SELF) ? 1 : 0)
  }

  count(state: MemberState): number {
    return this.counts[codeOf(state)] ?? 0
  }

  /** Adds a host id not yet known. Gives -1 when another one has its tag, 2^-48 a pair. */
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

  /** Makes room for so many rows in all. */
  reserve(rows: number): void {
    this.byTag.reserve(rows)
    this.byHost.reserve(rows)
  }

  /** Takes over another node's table, which has a row for this node; that row becomes the first. */
  copy(from: Members): void {
    const row = from.rowOf(this.identity(SELF))
    assert(row !== NO_ROW, 'a node stands in the table it takes over')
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
    // These were by the rows that this table had before.
    this.agreements = null
    if (row !== SELF) this.swap(SELF, row)
    this.knowOneself()
  }

  private swap(one: RowNumber, other: RowNumber): void {
    this.byTag.swap(one, other)
    this.byHost.swap(one, other)
    this.rows.swap(one, other)
  }

  /** A new generation of a known host id takes the row over. */
  renew(row: RowNumber, member: KnownMember, now: Millis): void {
    assert(this.identity(row).hostId === member.identity.hostId, 'renewed by the same host id')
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

  /** Dates a change of state that happened before it was heard of. */
  backdate(row: RowNumber, since: Millis): void {
    this.rows.setSince(row, since)
  }

  /** Forgets a row: only ever a tombstone that everybody has. */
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

  /** From now on changes are kept until they are taken; an agent never asks for it. */
  keepChanges(): void {
    this.changes ??= []
  }

  /** The changes since they were last taken, in order. */
  takeChanges(): readonly TableChange[] {
    const taken = this.changes ?? []
    if (taken.length > 0) this.changes = []
    return taken
  }

  /** Notes that the member showed the very digest that this table has now. */
  agree(row: RowNumber): void {
    if (this.count('left') === 0) {
      this.agreements = null
      return
    }
    this.agreements ??= new Counts()
    this.agreements.set(row, this.revision + 1)
  }

  /** The last revision with somebody who left that the member is known to have held, -1: none. */
  agreed(row: RowNumber): number {
    return (this.agreements?.get(row) ?? 0) - 1
  }

  /**
   * Takes a tombstone that is past its age out of comparisons: a node that has dropped it then
   * equals one that has not.
   */
  retire(row: RowNumber): void {
    this.account(row, -this.hash(row))
    this.rows.setCode(row, this.code(row) | RETIRED)
  }

  /**
   * Puts a row back into comparisons. Whoever changes a row does that: from then on it may differ
   * from the row of another node, and only a comparison shows it.
   */
  private unretire(row: RowNumber): void {
    this.rows.setCode(row, this.code(row))
  }

  isRetired(row: RowNumber): boolean {
    return (this.rows.code(row) & RETIRED) !== 0
  }

  /** What a row looks like in a comparison: state, and the incarnation while it matters. */
  stand(row: RowNumber): number {
    return standOf(this.state(row), this.incarnation(row))
  }

  bucketOf(row: RowNumber): number {
    return this.rows.bucket(row)
  }

  /** The table's buckets folded to `fold` sums: equal folds of equal tables are equal. */
  folded(fold: number): number[] {
    const sums = Array.from({ length: fold }, () => 0)
    this.buckets.forEach((sum, bucket) => {
      const into = bucket % fold
      sums[into] = ((sums[into] ?? 0) + sum) >>> 0
    })
    return sums
  }

  /** What a change is told against; costs nothing where nobody keeps changes. */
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

  /** The part of a row in the sums: 0 once it is retired. */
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
 * A suspicion is local and passes: for a comparison a suspect is alive. Numbers up to STATE are the
 * codes of tombstones; members that are alive or down, with their incarnations, are above it.
 */
export function standOf(state: MemberState, incarnation: Incarnation): number {
  if (isGone(state)) return codeOf(state)
  return STATE + 1 + incarnation * 2 + (state === 'down' ? 1 : 0)
}

/** Rows drawn for each member wanted: if half of them are alive, a search for one fails 1 in 16 times. */
const DRAWS = 4
/**
 * A table of at most so many rows is searched as a whole if the draws found too few. That takes long
 * in a larger one, which is searched only if most of its rows are tombstones or down.
 */
const FEW = 64

/**
 * Different live members, at random, without this node and without one other: `count`, or fewer where
 * there are not so many or the draws in a large table were unlucky.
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
