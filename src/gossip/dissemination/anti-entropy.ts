/**
 * Anti-entropy repairs what rumors missed, and spreads the metadata that only informs. Every message
 * carries a hash of the sender's member table. If the hashes differ although no member has come or
 * gone for a while, the two nodes compare bucket hashes, then per-member digests in the differing
 * buckets, and then exchange the differing members. This is a one-level Merkle tree with Scuttlebutt
 * deltas. Equal tables cost no extra traffic.
 *
 *   A -> B: bucket hashes
 *   B -> A: member digests of the differing buckets
 *   A -> B: deltas that B lacks, and requests for what A lacks
 *   B -> A: the requested deltas
 *
 * If the digests of all its members fit in a datagram, a node that notices a difference starts with
 * the second message. Under heavy loss, each datagram fewer doubles the chance that a run completes.
 *
 * A difference that datagrams have not repaired in ten seconds gets one run over a stream. The same
 * difference makes the same messages, so a path that drops large datagrams would lose them every time.
 */
import { NEVER, type Address, type Channel, type Millis } from '../../base/machine.ts'
import type { Writer } from '../../base/wire/bytes.ts'
import { scramble } from '../../base/random.ts'
import { MAX_HASH_BUCKETS, SECTION, writeMemberDigests, writeFetchRequest } from '../wire/codec.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { Counters } from '../counters.ts'
import { metadataSize } from '../wire/metadata-set.ts'
import type { InstanceId } from '../identity.ts'
import { isGone } from '../precedence.ts'
import {
  isPresentStateVersion,
  NO_MEMBER,
  type MemberTable,
  type MemberIndex,
} from '../table/members.ts'
import type { Message, MemberDigest, MemberDigestSection, FetchRequest } from '../wire/message.ts'
import type { MessageSender, RumorWriter } from './message-sender.ts'

/**
 * The origin of a message, to which replies are sent. The member index is `NO_MEMBER` if the sender
 * is unknown.
 */
export interface MessageOrigin {
  readonly to: Address
  readonly via: Channel
  readonly index: MemberIndex
}

/** The data about one member to send to the peer. */
interface MemberDelta {
  readonly index: MemberIndex
  /** Send the full identity instead of only the state. */
  readonly introduce: boolean
  /** Send the metadata entries after this version. */
  readonly afterVersion: number
}

/** The last run that a member's table hash has started. */
interface Comparison {
  /** A hash of the two table hashes. */
  readonly digestPairHash: number
  readonly at: Millis
  /** What runs by datagram are trying to repair. Undefined after a run over a stream. */
  readonly difference: Difference | undefined
}

interface Difference {
  /**
   * One table hash minus the other. Each is a sum over members, so an update that reaches both tables
   * does not change this value.
   */
  readonly value: number
  readonly seenAt: Millis
}

type PeerDigest = Pick<Message, 'digest' | 'acknowledgesTombstones'>

/**
 * Smaller buckets mean more bucket hashes to send; larger ones mean more member digests per
 * differing bucket.
 */
const TARGET_MEMBERS_PER_BUCKET = 4

const MAX_FETCH_REQUEST_BYTES = 16
const MAX_MEMBER_DIGEST_BYTES = 21

/** Larger batches are sent over a stream. */
const MAX_DELTAS_PER_DATAGRAM = 8

/** Any remaining deltas are left to the next anti-entropy run. */
const MAX_MESSAGES_PER_STEP = 64

/** Minimum time between two runs started by this node. */
const MIN_SYNC_INTERVAL_MS: Millis = 500
/** If a run left both table hashes unchanged, it is repeated only after this delay. */
const SAME_DIGESTS_RETRY_MS: Millis = 10_000
/**
 * A run starts after this long even if members keep coming and going, as they always do among
 * thousands.
 */
const MAX_STABILITY_WAIT_MS: Millis = 60_000

export class AntiEntropy {
  /** How long the local table must be stable before a run starts. */
  private readonly syncDelay: Millis
  private readonly baseline: BaselineSwitches
  private readonly members: MemberTable
  private readonly rumorWriter: RumorWriter
  private readonly messageSender: MessageSender
  private readonly counters: Counters
  /** Members that reported a different table hash, with the local revision at that time. */
  private readonly differing: Map<MemberIndex, number>
  private prunedAtRevision = 0
  private readonly lastCompared: Map<MemberIndex, Comparison>
  private lastRunAt: Millis = -Infinity
  /** Since when every table hash has arrived while the local table was unstable. */
  private unstableSince: Millis = NEVER

  constructor(
    syncDelay: Millis,
    deps: {
      readonly members: MemberTable
      readonly rumorWriter: RumorWriter
      readonly messageSender: MessageSender
      readonly counters: Counters
    },
    baseline: BaselineSwitches = {},
  ) {
    this.syncDelay = syncDelay
    this.baseline = baseline
    this.members = deps.members
    this.rumorWriter = deps.rumorWriter
    this.messageSender = deps.messageSender
    this.counters = deps.counters
    this.differing = deps.members.untilIndexFreed.createMap()
    this.lastCompared = deps.members.untilIndexFreed.createMap()
  }

  // ANCHOR: noticed
  /**
   * Handles the table hash in a member's message, and starts a run if the tables have diverged.
   * @param changedAt when a member last came or went
   */
  handlePeerDigest(
    index: MemberIndex,
    { digest, acknowledgesTombstones }: PeerDigest,
    changedAt: Millis,
    now: Millis,
  ): void {
    const isStable = now - changedAt >= this.syncDelay
    this.unstableSince = isStable ? NEVER : Math.min(this.unstableSince, now)
    if (digest === this.members.digest) {
      if (acknowledgesTombstones) this.members.recordAgreement(index)
      this.differing.delete(index)
      return
    }
    this.recordDifference(index)
    const waited = now - Math.max(this.unstableSince, this.lastRunAt)
    if (
      this.baseline.periodicSync ||
      (!isStable && waited < this.syncDelay + MAX_STABILITY_WAIT_MS) ||
      now - this.lastRunAt < MIN_SYNC_INTERVAL_MS
    )
      return
    const digestPairHash = scramble(digest, this.members.digest)
    const last = this.lastCompared.get(index)
    if (last?.digestPairHash === digestPairHash && now - last.at < SAME_DIGESTS_RETRY_MS) return
    const current = { value: (digest - this.members.digest) >>> 0, seenAt: now }
    const { via, difference } = chooseChannel(last?.difference, current)
    this.lastCompared.set(index, { digestPairHash, at: now, difference })
    const fitsInDatagram = this.members.size <= this.computeDigestCapacity('datagram', 1)
    this.startSync(index, via, now, fitsInDatagram ? 'digests' : 'buckets')
  }
  // ANCHOR_END: noticed

  /**
   * Starts a run immediately, for example with the first member contacted.
   * @param opening what to send first. Only bucket hashes make the peer list its members.
   */
  startSync(
    index: MemberIndex,
    via: Channel,
    now: Millis,
    opening: 'buckets' | 'digests' = 'buckets',
  ): void {
    // A baseline exchanges only whole tables, over a stream.
    if (this.baseline.periodicSync && via === 'datagram') return
    this.lastRunAt = now
    this.counters.add('syncs')
    const peer = { to: this.members.identity(index).address, via, index }
    if (opening === 'buckets') this.sendBucketHashes(peer)
    else this.sendMemberDigests(1, [0], this.groupByBucket([0], 1), peer)
  }

  /** For a baseline: sends the whole table, and requests the peer's by listing no member. */
  private exchangeTables(peer: MessageOrigin): void {
    this.sendMemberDigests(1, [0], new Map(), peer)
    this.handleMemberDigests({ bucketCount: 1, includedBuckets: [0], digests: [] }, peer)
  }

  /** Returns the members that reported a different table hash since the last local change. */
  listDifferingMembers(): MemberIndex[] {
    return [...this.differing].flatMap(([index, revision]) =>
      revision === this.members.revision && this.members.isPresent(index) ? [index] : [],
    )
  }

  /**
   * Replies to the peer's bucket hashes with member digests for the differing buckets, or with
   * finer bucket hashes if those digests do not fit.
   */
  handleBucketHashes(theirs: readonly number[], peer: MessageOrigin): void {
    if (this.baseline.periodicSync) return this.exchangeTables(peer)
    const bucketCount = theirs.length
    const ours = this.members.foldBucketHashes(bucketCount)
    const differingBuckets = theirs.flatMap((sum, bucket) => (sum === ours[bucket] ? [] : [bucket]))
    if (differingBuckets.length === 0) return
    const byBucket = this.groupByBucket(differingBuckets, bucketCount)
    const count = differingBuckets.reduce(
      (sum, bucket) => sum + (byBucket.get(bucket)?.length ?? 0),
      0,
    )
    const digestCapacity = (via: Channel): number => this.computeDigestCapacity(via, bucketCount)
    const via = count <= digestCapacity('datagram') ? peer.via : 'stream'
    const includedBuckets = selectBucketsThatFit(differingBuckets, byBucket, digestCapacity(via))
    if (includedBuckets.length > 0)
      return this.sendMemberDigests(
        bucketCount,
        includedBuckets,
        byBucket,
        this.replyRoute(peer, via),
      )
    if (bucketCount < this.chooseBucketCount(this.members.size))
      this.sendBucketHashes(this.replyRoute(peer, 'stream'))
  }

  /**
   * Compares the peer's member digests with the local table, sends what the peer lacks, and
   * requests what this node lacks.
   */
  handleMemberDigests(section: MemberDigestSection, peer: MessageOrigin): void {
    const deltas: MemberDelta[] = []
    const requests: FetchRequest[] = []
    const listedInstances = new Set<InstanceId>()
    for (const digest of section.digests) {
      listedInstances.add(digest.about)
      this.compareMember(digest, deltas, requests)
    }
    for (const index of this.listMembersInBuckets(section.includedBuckets, section.bucketCount)) {
      if (!listedInstances.has(this.members.instanceId(index)))
        deltas.push({ index, introduce: true, afterVersion: 0 })
    }
    this.sendDeltas(deltas, peer)
    this.sendFetchRequests(requests, peer)
  }

  /** Sends the requested members and metadata to the peer. */
  handleFetchRequests(requests: readonly FetchRequest[], peer: MessageOrigin): void {
    const deltas = requests.flatMap(({ about, afterVersion }): MemberDelta[] => {
      const index = this.members.indexOfInstanceOrHost(about)
      // A peer that has some of a forgotten member's metadata may list it as present.
      if (index === NO_MEMBER || (afterVersion > 0 && this.members.isForgotten(index))) return []
      return [{ index, introduce: afterVersion === 0, afterVersion }]
    })
    this.sendDeltas(deltas, peer)
  }

  /** Requests members, or their metadata after a version, from the peer. */
  sendFetchRequests(requests: readonly FetchRequest[], peer: MessageOrigin): void {
    const capacity = Math.floor(
      this.messageSender.sectionCapacity('stream') / MAX_FETCH_REQUEST_BYTES,
    )
    for (let from = 0; from < requests.length; from += capacity) {
      const batch = requests.slice(from, from + capacity)
      const write = (out: Writer): void => {
        for (const request of batch) writeFetchRequest(out, request)
      }
      const via =
        batch.length * MAX_FETCH_REQUEST_BYTES > this.messageSender.sectionCapacity('datagram')
          ? 'stream'
          : peer.via
      this.messageSender.send(
        { kind: 'gossip' },
        { ...this.replyRoute(peer, via), skipRumors: true },
        [{ section: SECTION.fetchRequests, write }],
      )
    }
  }

  /** Drops the reports about earlier revisions, which a banned member would never replace. */
  private recordDifference(index: MemberIndex): void {
    const { revision } = this.members
    if (revision !== this.prunedAtRevision) this.differing.clear()
    this.prunedAtRevision = revision
    this.differing.set(index, revision)
  }

  private computeDigestCapacity(via: Channel, bucketCount: number): number {
    const bytes = this.messageSender.sectionCapacity(via) - bucketCount
    return Math.floor(bytes / MAX_MEMBER_DIGEST_BYTES)
  }

  private sendBucketHashes(peer: MessageOrigin): void {
    const hashes = this.members.foldBucketHashes(this.chooseBucketCount(this.members.size))
    const write = (out: Writer): void => {
      for (const sum of hashes) out.u32(sum)
    }
    const via =
      hashes.length * 4 > this.messageSender.sectionCapacity('datagram') ? 'stream' : peer.via
    this.messageSender.send(
      { kind: 'gossip' },
      { ...this.replyRoute(peer, via), skipRumors: true },
      [{ section: SECTION.buckets, write }],
    )
  }

  private compareMember(
    theirs: MemberDigest,
    deltas: MemberDelta[],
    requests: FetchRequest[],
  ): void {
    const index = this.members.indexOfInstance(theirs.about)
    if (index === NO_MEMBER) {
      requests.push({ about: theirs.about, afterVersion: 0 })
      return
    }
    const version = this.members.metadataVersion(index)
    const sameState = this.members.stateVersion(index) === theirs.stateVersion
    const isOutdated = this.members.isForgotten(index) && isPresentStateVersion(theirs.stateVersion)
    if (!isOutdated && (!sameState || version > theirs.metadataVersion)) {
      deltas.push({ index, introduce: false, afterVersion: theirs.metadataVersion })
    }
    if (!sameState || version < theirs.metadataVersion)
      requests.push({ about: theirs.about, afterVersion: version })
  }

  /**
   * Yields the members in the given buckets. Retired tombstones are excluded, because some nodes
   * have already dropped them.
   */
  private listMembersInBuckets(buckets: readonly number[], bucketCount: number): MemberIndex[] {
    const wanted = new Uint8Array(MAX_HASH_BUCKETS)
    for (const bucket of buckets.filter((each) => each < bucketCount))
      for (let fineBucket = bucket; fineBucket < MAX_HASH_BUCKETS; fineBucket += bucketCount)
        wanted[fineBucket] = 1
    return this.members.findByBucket(wanted)
  }

  private groupByBucket(
    buckets: readonly number[],
    bucketCount: number,
  ): Map<number, MemberIndex[]> {
    const byBucket = new Map<number, MemberIndex[]>()
    for (const index of this.listMembersInBuckets(buckets, bucketCount)) {
      const bucket = this.members.bucketOf(index) % bucketCount
      const list = byBucket.get(bucket)
      if (list === undefined) byBucket.set(bucket, [index])
      else list.push(index)
    }
    return byBucket
  }

  private sendMemberDigests(
    bucketCount: number,
    includedBuckets: readonly number[],
    byBucket: ReadonlyMap<number, readonly MemberIndex[]>,
    peer: MessageOrigin,
  ): void {
    const digests = includedBuckets.flatMap((bucket) =>
      (byBucket.get(bucket) ?? []).map((index) => this.buildMemberDigest(index)),
    )
    const write = (out: Writer): void => {
      writeMemberDigests(out, { bucketCount, includedBuckets, digests })
    }
    this.messageSender.send({ kind: 'gossip' }, { ...peer, skipRumors: true }, [
      { section: SECTION.memberDigests, write },
    ])
  }

  private buildMemberDigest(index: MemberIndex): MemberDigest {
    const { tag } = this.members.identity(index)
    return {
      about: tag,
      stateVersion: this.members.stateVersion(index),
      metadataVersion: this.members.metadataVersion(index),
    }
  }

  private sendDeltas(deltas: readonly MemberDelta[], peer: MessageOrigin): void {
    const hasLargeMetadata = deltas.some(
      ({ index, afterVersion }) =>
        metadataSize(this.members.metadata(index).filter(({ version }) => version > afterVersion)) >
        this.messageSender.sectionCapacity('datagram') / 2,
    )
    const via = hasLargeMetadata || deltas.length > MAX_DELTAS_PER_DATAGRAM ? 'stream' : peer.via
    // Omit the receiver's index so that the sender adds no rumor section of its own. A receiver
    // reads only the last of two such sections.
    const options = { ...this.replyRoute(peer, via), index: NO_MEMBER, skipRumors: true }
    const remaining = [...deltas]
    for (let sent = 0; remaining.length > 0 && sent < MAX_MESSAGES_PER_STEP; sent++) {
      const before = remaining.length
      const first = remaining[0]
      const write = (out: Writer): void => this.writeDeltas(out, remaining)
      this.messageSender.send({ kind: 'gossip' }, options, [{ section: SECTION.rumors, write }])
      if (remaining.length === before && remaining[0] === first) remaining.shift()
    }
  }

  /**
   * Writes and removes deltas until the message is full. A partly written delta is replaced by its
   * remainder.
   */
  private writeDeltas(out: Writer, deltas: MemberDelta[]): void {
    for (let delta = deltas[0]; delta !== undefined; delta = deltas[0]) {
      const remainder = this.writeDelta(out, delta)
      if (remainder !== undefined) {
        deltas[0] = remainder
        return
      }
      deltas.shift()
    }
  }

  /** @returns the unwritten remainder of the delta, or undefined if it was written completely */
  private writeDelta(out: Writer, delta: MemberDelta): MemberDelta | undefined {
    const offset = out.length
    // Send a tombstone as an introduction, which includes its age. Otherwise the peer would retire
    // it later than other nodes do.
    const isTombstone = isGone(this.members.state(delta.index))
    // A failed gossip-only member is not introduced: the peer may have forgotten that it left.
    const introduces = isTombstone || (delta.introduce && !this.members.isPastInstance(delta.index))
    if (introduces) this.rumorWriter.writeIntroduction(out, delta.index)
    else this.rumorWriter.writeState(out, delta.index)
    if (out.full) {
      out.rewind(offset)
      return delta
    }
    const afterVersion = this.rumorWriter.writeMetadata(out, delta.index, delta.afterVersion)
    if (afterVersion >= this.members.metadataVersion(delta.index)) return undefined
    return afterVersion === delta.afterVersion
      ? delta
      : { index: delta.index, introduce: false, afterVersion }
  }

  /**
   * Routes a reply back to the message's origin, or to the member's advertised address if the
   * channel changes.
   */
  private replyRoute(peer: MessageOrigin, via: Channel): MessageOrigin {
    if (via === peer.via || peer.index === NO_MEMBER) return { ...peer, via }
    return { ...peer, via, to: this.members.identity(peer.index).address }
  }

  private chooseBucketCount(size: number): number {
    let bucketCount = 1
    while (bucketCount < MAX_HASH_BUCKETS && bucketCount * TARGET_MEMBERS_PER_BUCKET < size)
      bucketCount *= 2
    return bucketCount
  }
}

/**
 * Chooses the channel of a run, and the difference to remember. Streams may be blocked, so datagrams
 * get their turn again after each.
 */
function chooseChannel(
  earlier: Difference | undefined,
  current: Difference,
): { readonly via: Channel; readonly difference?: Difference } {
  if (earlier !== undefined && current.seenAt - earlier.seenAt < SAME_DIGESTS_RETRY_MS)
    return { via: 'datagram', difference: earlier }
  if (earlier?.value === current.value) return { via: 'stream' }
  return { via: 'datagram', difference: current }
}

/** Returns the leading buckets whose combined member count is within the capacity. */
function selectBucketsThatFit(
  buckets: readonly number[],
  byBucket: ReadonlyMap<number, readonly MemberIndex[]>,
  capacity: number,
): number[] {
  const includedBuckets: number[] = []
  let used = 0
  for (const bucket of buckets) {
    used += byBucket.get(bucket)?.length ?? 0
    if (used > capacity) break
    includedBuckets.push(bucket)
  }
  return includedBuckets
}
