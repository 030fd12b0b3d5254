/**
 * Anti-entropy: repairs what rumors missed. Every message carries a hash of its sender's member
 * table. If two hashes differ though nothing has changed for a while, the nodes compare hashes of
 * buckets, then the rows of the buckets that differ, and then exchange those rows (a Merkle tree of
 * one level, with scuttlebutt's deltas). Equal tables cost nothing.
 *
 *   A --buckets--> B --rows of those that differ--> A
 *   A --what B lacks, and what A wants--> B --what A wants--> A
 */
import { NEVER, type Address, type Channel, type Millis } from '../../base/machine.js'
import type { Writer } from '../../base/bytes.js'
import { scramble } from '../../base/random.js'
import { BUCKETS, SECTION, writeRows, writeWant } from '../wire/codec.js'
import type { Counters } from '../counters.js'
import { weigh } from '../wire/fact-set.js'
import type { Tag } from '../identity.js'
import { isGone } from '../precedence.js'
import { NO_ROW, SELF, type Members, type RowNumber } from '../table/members.js'
import type { Message, RowDigest, RowsPart, Want } from '../wire/message.js'
import type { MessageSender, RumorWriter } from './message-sender.js'

/**
 * Where a message came from, and so where what follows from it goes. The row is NO_ROW where the sender
 * is not known.
 */
export interface MessageOrigin {
  readonly to: Address
  readonly via: Channel
  readonly row: RowNumber
}

/** What the other node is to be told of one member. */
interface Gift {
  readonly row: RowNumber
  /** Tell the whole identity; otherwise the state is enough. */
  readonly introduce: boolean
  /** Tell the facts after this version. */
  readonly after: number
}

type Shown = Pick<Message, 'digest' | 'settled'>

/** Rows a bucket should hold on average: fewer make longer digests, more make longer lists. */
const ROWS_A_BUCKET = 4

/** Bytes of one want, at most. */
const WANT_BYTES = 16
/** Bytes of one row in a list, at most. */
const ROW_BYTES = 21

/** Most members told of in a datagram; more are told of by stream. */
const DATAGRAM_GIFTS = 8

/** Messages sent in one step; the rest follows with the next repair. */
const MESSAGES_MAX = 64

/** Least time between two comparisons that this node begins. */
const GAP: Millis = 500
/** The same two tables are compared again after so long: the first time was in vain. */
const FUTILE: Millis = 10_000
/** Longest that a table which equals no other waits for quiet to begin: among thousands something always changes. */
const BUSY_MAX: Millis = 60_000

/**
 * Longest that comparisons can be put off after the last one: rumors alone miss some news, also on
 * a node that is always late.
 */
const PUT_OFF_MAX: Millis = 10_000

export class Sync {
  /** How long the table must have been quiet before it is compared. */
  private readonly wait: Millis
  private readonly members: Members
  private readonly rumorWriter: RumorWriter
  private readonly post: MessageSender
  private readonly counters: Counters
  /** Members that showed another digest, with our revision then; bounded by the members. */
  private readonly differing = new Map<RowNumber, number>()
  /** The pair of views compared last with each, and when; bounded by the members. */
  private readonly compared = new Map<RowNumber, { readonly pair: number; readonly at: Millis }>()
  private lastAt: Millis = -Infinity
  private notBefore: Millis = -Infinity
  /** Since when all members have shown another digest. */
  private differsSince: Millis = NEVER

  constructor(
    wait: Millis,
    parts: {
      readonly members: Members
      readonly rumorWriter: RumorWriter
      readonly post: MessageSender
      readonly counters: Counters
    },
  ) {
    this.wait = wait
    this.members = parts.members
    this.rumorWriter = parts.rumorWriter
    this.post = parts.post
    this.counters = parts.counters
  }

  // ANCHOR: noticed
  /** A member showed the digest of its table. @param changedAt when ours last changed */
  noticed(row: RowNumber, { digest, settled }: Shown, changedAt: Millis, now: Millis): void {
    if (digest === this.members.digest) {
      if (settled) this.members.agree(row)
      this.differing.delete(row)
      this.differsSince = NEVER
      return
    }
    this.differing.set(row, this.members.revision)
    this.differsSince = Math.min(this.differsSince, now)
    const waits = now - Math.max(this.differsSince, this.lastAt) < this.wait + BUSY_MAX
    if ((waits && now - changedAt < this.wait) || now - this.lastAt < GAP || now < this.notBefore)
      return
    const pair = scramble(digest, this.members.digest)
    const last = this.compared.get(row)
    if (last?.pair === pair && now - last.at < FUTILE) return
    this.compared.set(row, { pair, at: now })
    this.begin(row, 'datagram', now)
  }
  // ANCHOR_END: noticed

  /** No comparison begins before `until`, unless the last one was PUT_OFF_MAX ago. */
  putOff(until: Millis): void {
    this.notBefore = Math.min(until, this.lastAt + PUT_OFF_MAX)
  }

  /** Compares at once, for example with the first member met. */
  begin(row: RowNumber, via: Channel, now: Millis): void {
    this.lastAt = now
    this.counters.add('syncs')
    this.sendSums({ to: this.members.identity(row).address, via, row })
  }

  /** Members heard from since our last change that hold another view. */
  differingNow(): RowNumber[] {
    return [...this.differing].flatMap(([row, revision]) =>
      revision === this.members.revision && this.members.isPresent(row) ? [row] : [],
    )
  }

  /** The other's buckets: answers with the rows of those that differ, or with finer buckets. */
  buckets(theirs: readonly number[], peer: MessageOrigin): void {
    const fold = theirs.length
    const ours = this.members.folded(fold)
    const differ = theirs.flatMap((sum, bucket) => (sum === ours[bucket] ? [] : [bucket]))
    if (differ.length === 0) return
    const rows = this.rowsByBucket(differ, fold)
    const count = differ.reduce((sum, bucket) => sum + (rows.get(bucket)?.length ?? 0), 0)
    const fits = (via: Channel): number => Math.floor((this.post.room(via) - fold) / ROW_BYTES)
    const via = count <= fits('datagram') ? peer.via : 'stream'
    const told = whileFits(differ, rows, fits(via))
    if (told.length > 0) return this.sendRows(fold, told, rows, this.by(peer, via))
    if (fold < this.foldFor(this.members.size)) this.sendSums(this.by(peer, 'stream'))
  }

  /** The other's rows of some buckets: gives what it lacks and asks for what we lack. */
  rows(part: RowsPart, peer: MessageOrigin): void {
    const gifts: Gift[] = []
    const wants: Want[] = []
    const seen = new Set<Tag>()
    for (const digest of part.rows) {
      seen.add(digest.about)
      this.compare(digest, gifts, wants)
    }
    for (const [, row] of this.comparable(part.told, part.fold)) {
      if (!seen.has(this.members.tag(row))) gifts.push({ row, introduce: true, after: 0 })
    }
    this.give(gifts, peer)
    this.ask(wants, peer)
  }

  /** What the other asked for. */
  wants(wants: readonly Want[], peer: MessageOrigin): void {
    const gifts = wants.flatMap(({ about, after }): Gift[] => {
      const row = this.members.rowOfTagged(about)
      return row === NO_ROW ? [] : [{ row, introduce: after === 0, after }]
    })
    this.give(gifts, peer)
  }

  /** Asks for instances, or for facts after a version. */
  ask(wants: readonly Want[], peer: MessageOrigin): void {
    const room = Math.floor(this.post.room('stream') / WANT_BYTES)
    for (let from = 0; from < wants.length; from += room) {
      const batch = wants.slice(from, from + room)
      const write = (out: Writer): void => {
        for (const want of batch) writeWant(out, want)
      }
      const via = batch.length * WANT_BYTES > this.post.room('datagram') ? 'stream' : peer.via
      this.post.send({ kind: 'gossip' }, { ...this.by(peer, via), bare: true }, [
        { section: SECTION.wants, write },
      ])
    }
  }

  private sendSums(peer: MessageOrigin): void {
    const sums = this.members.folded(this.foldFor(this.members.size))
    const write = (out: Writer): void => {
      for (const sum of sums) out.u32(sum)
    }
    const via = sums.length * 4 > this.post.room('datagram') ? 'stream' : peer.via
    this.post.send({ kind: 'gossip' }, { ...this.by(peer, via), bare: true }, [
      { section: SECTION.buckets, write },
    ])
  }

  private compare(theirs: RowDigest, gifts: Gift[], wants: Want[]): void {
    const row = this.members.rowOfTag(theirs.about)
    if (row === NO_ROW) {
      wants.push({ about: theirs.about, after: 0 })
      return
    }
    const version = this.members.version(row)
    const stands = this.members.stand(row) === theirs.stand
    if (!stands || version > theirs.version) {
      gifts.push({ row, introduce: false, after: theirs.version })
    }
    if (!stands || version < theirs.version) wants.push({ about: theirs.about, after: version })
  }

  /**
   * The rows of some buckets that take part. Tombstones past their age take none: some have dropped
   * them, some not yet.
   */
  private *comparable(buckets: readonly number[], fold: number): Generator<[number, RowNumber]> {
    const { members } = this
    const wanted = new Uint8Array(fold)
    for (const bucket of buckets) wanted[bucket] = 1
    for (let row = SELF; row < members.end; row++) {
      const bucket = members.bucketOf(row) % fold
      if (wanted[bucket] !== 1 || !members.has(row) || members.isRetired(row)) continue
      yield [bucket, row]
    }
  }

  private rowsByBucket(buckets: readonly number[], fold: number): Map<number, RowNumber[]> {
    const rows = new Map<number, RowNumber[]>()
    for (const [bucket, row] of this.comparable(buckets, fold)) {
      const list = rows.get(bucket)
      if (list === undefined) rows.set(bucket, [row])
      else list.push(row)
    }
    return rows
  }

  private sendRows(
    fold: number,
    told: readonly number[],
    rows: ReadonlyMap<number, readonly RowNumber[]>,
    peer: MessageOrigin,
  ): void {
    const digests = told.flatMap((bucket) =>
      (rows.get(bucket) ?? []).map((row) => this.digestOf(row)),
    )
    const write = (out: Writer): void => {
      writeRows(out, { fold, told, rows: digests })
    }
    this.post.send({ kind: 'gossip' }, { ...peer, bare: true }, [{ section: SECTION.rows, write }])
  }

  private digestOf(row: RowNumber): RowDigest {
    const { tag } = this.members.identity(row)
    return { about: tag, stand: this.members.stand(row), version: this.members.version(row) }
  }

  private give(gifts: readonly Gift[], peer: MessageOrigin): void {
    const heavy = gifts.some(
      ({ row }) => weigh(this.members.facts(row)) > this.post.room('datagram') / 2,
    )
    const via = heavy || gifts.length > DATAGRAM_GIFTS ? 'stream' : peer.via
    // Without its row the receiver is not told what is said against it: of two sections of rumors it reads only the last.
    const dispatch = { ...this.by(peer, via), row: NO_ROW, bare: true }
    const rest = [...gifts]
    for (let sent = 0; rest.length > 0 && sent < MESSAGES_MAX; sent++) {
      const before = rest.length
      const first = rest[0]
      const write = (out: Writer): void => this.fill(out, rest)
      this.post.send({ kind: 'gossip' }, dispatch, [{ section: SECTION.rumors, write }])
      if (rest.length === before && rest[0] === first) rest.shift()
    }
  }

  /** Writes gifts while they fit; one that fits in part stays with what is left of it. */
  private fill(out: Writer, gifts: Gift[]): void {
    for (let gift = gifts[0]; gift !== undefined; gift = gifts[0]) {
      const left = this.writeGift(out, gift)
      if (left !== undefined) {
        gifts[0] = left
        return
      }
      gifts.shift()
    }
  }

  /** @returns what is left of it, undefined when all of it was written */
  private writeGift(out: Writer, gift: Gift): Gift | undefined {
    const mark = out.length
    // A tombstone goes with its age, or it would stay in comparisons for longer than those of others.
    const introduces = gift.introduce || isGone(this.members.state(gift.row))
    if (introduces) this.rumorWriter.introduce(out, gift.row)
    else this.rumorWriter.state(out, gift.row)
    if (out.full) {
      out.rewind(mark)
      return gift
    }
    const after = this.rumorWriter.facts(out, gift.row, gift.after)
    if (after >= this.members.version(gift.row)) return undefined
    return after === gift.after ? gift : { row: gift.row, introduce: false, after }
  }

  /**
   * Where an answer goes: back the way that the message came, or by a new stream to the address of
   * the member.
   */
  private by(peer: MessageOrigin, via: Channel): MessageOrigin {
    if (via === peer.via || peer.row === NO_ROW) return { ...peer, via }
    return { ...peer, via, to: this.members.identity(peer.row).address }
  }

  private foldFor(size: number): number {
    let fold = 1
    while (fold < BUCKETS && fold * ROWS_A_BUCKET < size) fold *= 2
    return fold
  }
}

/** As many whole buckets as have room. */
function whileFits(
  buckets: readonly number[],
  rows: ReadonlyMap<number, readonly RowNumber[]>,
  room: number,
): number[] {
  const told: number[] = []
  let used = 0
  for (const bucket of buckets) {
    used += rows.get(bucket)?.length ?? 0
    if (used > room) break
    told.push(bucket)
  }
  return told
}
