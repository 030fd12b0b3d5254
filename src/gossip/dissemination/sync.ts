/**
 * Anti-entropy repairs what rumors missed. Every message carries a hash of the sender's member
 * table. If the hashes differ although the table has been stable for a while, the two nodes compare
 * bucket hashes, then per-member digests in the differing buckets, and then exchange the differing
 * members. This is a one-level Merkle tree with Scuttlebutt deltas. Equal tables cost no extra
 * traffic.
 *
 *   A -> B: bucket hashes
 *   B -> A: member digests of the differing buckets
 *   A -> B: deltas that B lacks, and requests for what A lacks
 *   B -> A: the requested deltas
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
 * The origin of a message, to which replies are sent. The member index is `NO_ROW` if the sender is
 * unknown.
 */
export interface MessageOrigin {
  readonly to: Address
  readonly via: Channel
  readonly row: RowNumber
}

/** The data about one member to send to the peer. */
interface Gift {
  readonly row: RowNumber
  /** Send the full identity instead of only the state. */
  readonly introduce: boolean
  /** Send the metadata entries after this version. */
  readonly after: number
}

type Shown = Pick<Message, 'digest' | 'settled'>

/**
 * Smaller buckets mean more bucket hashes to send; larger ones mean more member digests per
 * differing bucket.
 */
const ROWS_A_BUCKET = 4

const WANT_BYTES = 16
const ROW_BYTES = 21

/** Larger batches are sent over a stream. */
const DATAGRAM_GIFTS = 8

/** Any remaining deltas are left to the next anti-entropy run. */
const MESSAGES_MAX = 64

/** Minimum time between two runs started by this node. */
const GAP: Millis = 500
/** If a run left both table hashes unchanged, it is repeated only after this delay. */
const FUTILE: Millis = 10_000
/**
 * If no peer's table matches, a run starts after this long even if the local table keeps changing,
 * as it always does with thousands of members.
 */
const BUSY_MAX: Millis = 60_000

/**
 * A run is never postponed further than this after the previous one. Rumors alone miss some
 * updates, so even a permanently overloaded node must sync.
 */
const PUT_OFF_MAX: Millis = 10_000

export class Sync {
  /** How long the local table must be stable before a run starts. */
  private readonly wait: Millis
  private readonly members: Members
  private readonly rumorWriter: RumorWriter
  private readonly post: MessageSender
  private readonly counters: Counters
  /**
   * Members that reported a different table hash, with the local revision at that time; bounded by
   * the members.
   */
  private readonly differing = new Map<RowNumber, number>()
  /**
   * For each member, a hash of the two table hashes last compared, and when; bounded by the
   * members.
   */
  private readonly compared = new Map<RowNumber, { readonly pair: number; readonly at: Millis }>()
  private lastAt: Millis = -Infinity
  private notBefore: Millis = -Infinity
  /** Since when every table hash received has differed from the local one. */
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
  /**
   * Handles the table hash in a member's message, and starts a run if the tables have diverged.
   * @param changedAt when the local table last changed
   */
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

  /**
   * Delays the next run until the given time, but by at most `PUT_OFF_MAX` after the previous run.
   */
  putOff(until: Millis): void {
    this.notBefore = Math.min(until, this.lastAt + PUT_OFF_MAX)
  }

  /** Starts a run immediately, for example with the first member contacted. */
  begin(row: RowNumber, via: Channel, now: Millis): void {
    this.lastAt = now
    this.counters.add('syncs')
    this.sendSums({ to: this.members.identity(row).address, via, row })
  }

  /** Returns the members that reported a different table hash since the last local change. */
  differingNow(): RowNumber[] {
    return [...this.differing].flatMap(([row, revision]) =>
      revision === this.members.revision && this.members.isPresent(row) ? [row] : [],
    )
  }

  /**
   * Replies to the peer's bucket hashes with member digests for the differing buckets, or with
   * finer bucket hashes if those digests do not fit.
   */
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

  /**
   * Compares the peer's member digests with the local table, sends what the peer lacks, and
   * requests what this node lacks.
   */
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

  /** Sends the requested members and metadata to the peer. */
  wants(wants: readonly Want[], peer: MessageOrigin): void {
    const gifts = wants.flatMap(({ about, after }): Gift[] => {
      const row = this.members.rowOfTagged(about)
      return row === NO_ROW ? [] : [{ row, introduce: after === 0, after }]
    })
    this.give(gifts, peer)
  }

  /** Requests members, or their metadata after a version, from the peer. */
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
   * Yields the members in the given buckets. Retired tombstones are excluded, because some nodes
   * have already dropped them.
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
    // Omit the receiver's index so that the sender adds no rumor section of its own. A receiver
    // reads only the last of two such sections.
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

  /**
   * Writes and removes deltas until the message is full. A partly written delta is replaced by its
   * remainder.
   */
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

  /** @returns the unwritten remainder of the delta, or undefined if it was written completely */
  private writeGift(out: Writer, gift: Gift): Gift | undefined {
    const mark = out.length
    // Send a tombstone as an introduction, which includes its age. Otherwise the peer would retire
    // it later than other nodes do.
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
   * Routes a reply back to the message's origin, or to the member's advertised address if the
   * channel changes.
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

/** Returns the leading buckets whose combined member count is within the capacity. */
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
