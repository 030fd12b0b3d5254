/**
 * The ring's view of gossip: whether each member is present (alive or suspect), and which record,
 * change requests and completed streams its metadata lists. A direct acknowledgement may be newer
 * than gossip, and takes precedence until gossip has caught up. In a large ring the same holds for
 * progress summaries, and for the state that voters send to each other.
 */
import type { MemberLifetime } from '../../../base/member-lifetime.ts'
import {
  STANDBY_METADATA_KEY,
  BOOTSTRAP_METADATA_KEY,
  CAUGHT_UP_METADATA_KEY,
  CLEANED_METADATA_KEY,
  EPHEMERAL_METADATA_KEY,
  PROGRESS_METADATA_KEY,
  REQUESTS_METADATA_KEY,
  RING_METADATA_KEY,
  STORE_EPOCH_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
  STREAMED_METADATA_KEY,
} from '../../../base/metadata-keys.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { readUtf8 } from '../../../base/utf8.ts'
import { findMetadataEntry, type MetadataSet } from '../../../gossip/wire/metadata-set.ts'
import type { HostId, Identity } from '../../../gossip/identity.ts'
import { isGone, type MemberState } from '../../../gossip/precedence.ts'
import { isReliedOn } from '../../../gossip/role.ts'
import { DowntimeTracker } from './downtime.ts'
import { LastAddresses } from './last-addresses.ts'
import { withCurrentNames } from '../../record/current-names.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { decodeChangeRequests, type ChangeRequest } from '../../change-request.ts'
import type { RingMessageHeader, RingMessageOf } from '../wire/message.ts'
import {
  decodeProgressSummary,
  PROGRESS,
  ProgressSummaries,
  type ProgressSummary,
} from '../wire/progress-summary.ts'
import { getLastStreamId } from '../../record/batch.ts'
import type { RecordDigest } from '../../record/digest.ts'
import { getLastKnownAddress } from '../../record/member-address.ts'
import {
  findRingMember,
  getClusterId,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'
import {
  decodeStreamedMoves,
  decodeEpoch,
  decodeBootstrapOffer,
  decodeRingState,
  encodeEpoch,
  type BootstrapOffer,
  type GossipedRingState,
} from '../wire/ring-metadata.ts'
import { DEFAULT_LOCK_TTL_MS } from '../../lock-durations.ts'
import { decodeCaughtUpGeneration } from '../wire/caught-up-metadata.ts'

/**
 * How long ephemeral members must be absent before the rest move on to a new ring. Removing a
 * member from a ring takes less time, because it needs a majority, whereas this may create a second
 * ring.
 */
const EPHEMERAL_LOST_AFTER_MS: Millis = DEFAULT_LOCK_TTL_MS

/** The part of gossip's member table that `Peers` reads. */
export interface GossipMembers {
  /** Returns undefined for an unknown host ID. */
  member(hostId: HostId): MemberEntry | undefined
  /** Cheaper than `member`, which matters because it is called for every message. */
  state(hostId: HostId): MemberState | undefined
  /** Returns the member's metadata; empty for an unknown host ID. */
  getMetadata(hostId: HostId): MetadataSet
  presentMembers(): Iterable<Identity>
  readonly untilForgotten: MemberLifetime<HostId>
}

export interface MemberEntry {
  readonly identity: Identity
  readonly state: MemberState
  /** When the member's state last changed. */
  readonly since: Millis
}

export interface RingPeer {
  readonly hostId: HostId
  readonly ring: GossipedRingState | undefined
  /** The epoch that the member's external store has applied, if it reports one. */
  readonly storeEpoch: number | undefined
  /** The latest epoch that both the member and its store have applied; 0 for none. */
  readonly appliedEpoch: number
  readonly requests: readonly ChangeRequest[]
  /** IDs of the movements that the member has fully streamed. */
  readonly streamedMoves: readonly string[]
  /** Whether the member has reported, since its last start, that its replicas are up to date. */
  readonly isUpToDate: boolean
  /** The member's offer to bootstrap a ring, published until it belongs to one. */
  readonly bootstrapOffer: BootstrapOffer | undefined
}

interface DirectAck {
  readonly generation: number
  readonly clusterId: RecordDigest
  readonly epoch: number
  readonly digest: RecordDigest
  readonly streamedMoves: readonly string[]
}

/** The state that a voter has sent directly. */
interface DirectVoterState extends Pick<GossipedRingState, 'epoch' | 'digest' | 'requestsHash'> {
  readonly generation: number
  /** The version of the voter's gossiped ring state when this one arrived. */
  readonly gossipVersion: number | undefined
}

/** Tracks the highest epoch and vote count seen from each member, to detect stale disks. */
interface HighWaterMarkObserver {
  observe(hostId: HostId, stored: Pick<GossipedRingState, 'epoch' | 'voteCount'>): void
}

const NONE: readonly never[] = []
/** Defaults for a member whose direct acknowledgement arrived before its metadata. */
const DEFAULT_RING_STATE = { requestsHash: 0, canVote: true, voteCount: 0 }

export class Peers {
  private readonly members: GossipMembers
  /** Members that publish any ring metadata. The next three maps are subsets of this one. */
  private readonly peers: Map<HostId, RingPeer>
  private readonly peersWithRecord: Map<HostId, RingPeer>
  private readonly peersWithRequests: Map<HostId, RingPeer>
  private readonly peersAwaitingBootstrap: Map<HostId, RingPeer>
  /** Peers whose ring state may have changed since the last call of `takeChangedPeers`. */
  private readonly changedHostIds: Set<HostId>
  /** Ends when a member changes state or restarts, which invalidates what it sent directly. */
  private readonly untilStateChange: MemberLifetime<HostId>
  /** Each member's last direct acknowledgement, which may be ahead of gossip. */
  private readonly directAcks: Map<HostId, DirectAck>
  private readonly directVoterStates: Map<HostId, DirectVoterState>
  readonly summaries = new ProgressSummaries()
  /** Cache for `listAbsentMembers`: the members of the last queried record that may be absent. */
  private absenceCache:
    | { readonly record: RingRecord; readonly maybeAbsent: Set<HostId> }
    | undefined
  private readonly highWaterMarks: HighWaterMarkObserver
  /**
   * The record's ephemeral members. Tracked separately, because gossip loses the metadata of dead
   * members.
   */
  ephemeral: ReadonlySet<HostId>
  /** The members that are down, and have published that they are ephemeral. */
  readonly downEphemeral: Set<HostId>
  private readonly startedAt: Millis
  readonly downtime: DowntimeTracker
  readonly lastAddresses = new LastAddresses()
  /** Incremented on every change, so that callers can cache their results. */
  revision = 0
  /** Incremented when a member's presence or disk status changes. */
  presenceRevision = 0
  requestsRevision = 0
  /** Counts the calls of `handleEventlessChange`. */
  eventlessRevision = 0
  /** Incremented when a member that is not yet in `ephemeral` reports that it is ephemeral. */
  ephemeralRevision = 0

  /** @param expected the members that an earlier run of this node knew, and that had not left */
  constructor(
    members: GossipMembers,
    highWaterMarks: HighWaterMarkObserver,
    ephemeral: readonly HostId[] = [],
    startedAt: Millis = 0,
    expected: readonly HostId[] = [],
  ) {
    const { untilForgotten } = members
    this.peers = untilForgotten.createMap()
    this.peersWithRecord = untilForgotten.createMap()
    this.peersWithRequests = untilForgotten.createMap()
    this.peersAwaitingBootstrap = untilForgotten.createMap()
    this.changedHostIds = untilForgotten.createSet()
    this.downEphemeral = untilForgotten.createSet()
    this.untilStateChange = untilForgotten.createNested()
    this.directAcks = this.untilStateChange.createMap()
    this.directVoterStates = this.untilStateChange.createMap()
    this.members = members
    this.highWaterMarks = highWaterMarks
    this.ephemeral = new Set(ephemeral)
    this.startedAt = startedAt
    this.downtime = new DowntimeTracker(members, startedAt, expected)
  }

  get(hostId: HostId): RingPeer | undefined {
    const peer = this.findPeer(hostId)
    return peer && this.applySummaries(peer)
  }

  /** Like the `streamedMoves` of `get`, which no summary changes. */
  getStreamedMoves(hostId: HostId): readonly string[] {
    return this.findPeer(hostId)?.streamedMoves ?? NONE
  }

  private findPeer(hostId: HostId): RingPeer | undefined {
    const peer = this.peers.get(hostId)
    if (peer !== undefined || this.summaries.isEmpty) return peer
    // A member that a simulation has preloaded has no entry until its metadata changes.
    const metadata = this.members.getMetadata(hostId)
    const ringState = decodeRingState(getMetadataValue(metadata, RING_METADATA_KEY))
    return ringState && this.buildPeer(hostId, ringState, metadata)
  }

  *all(): IterableIterator<RingPeer> {
    for (const peer of this.peers.values()) yield this.applySummaries(peer)
  }

  *listRecordHolders(): IterableIterator<RingPeer> {
    for (const peer of this.peersWithRecord.values()) yield this.applySummaries(peer)
  }

  get recordHolderCount(): number {
    return this.peersWithRecord.size
  }

  /** Returns the progress summary that a member publishes, if any. */
  getSummary(hostId: HostId): ProgressSummary | undefined {
    const bytes = getMetadataValue(this.members.getMetadata(hostId), PROGRESS_METADATA_KEY)
    return bytes === null ? undefined : decodeProgressSummary(bytes)
  }

  /**
   * Raises a peer's epochs to those in the summaries. This happens on access, so that a new summary
   * causes no work for each member. A member with an unusable disk gossips its exact state, which
   * may be older than what it reported before its disk was rolled back.
   */
  private applySummaries(peer: RingPeer): RingPeer {
    const { hostId, ring, storeEpoch } = peer
    if (this.summaries.isEmpty || ring?.canVote !== true) return peer
    const applied = this.summaries.findNewestRecord(hostId, PROGRESS.applied)
    if (applied === undefined || getClusterId(applied.record, applied.digest) !== ring.clusterId)
      return peer
    const { epoch } = applied.record
    const acknowledged = this.getSummarizedEpoch(hostId, PROGRESS.acknowledged)
    return {
      ...peer,
      ring: epoch > ring.epoch ? { ...ring, epoch, digest: applied.digest } : ring,
      storeEpoch: storeEpoch === undefined ? undefined : Math.max(storeEpoch, acknowledged),
      appliedEpoch: Math.max(peer.appliedEpoch, acknowledged),
    }
  }

  /**
   * Whether a summary shows that a member has finished streaming for a movement. A summary outlives
   * the member's process, and with it perhaps the rows, if the disk is rolled back. So it counts
   * only for records after the one that the member has gossiped, as it does after every start.
   * A disk from an earlier epoch counts like a dead member's until the stale-disk check rejects it,
   * and serves no rows meanwhile.
   */
  isStreamSummarized(hostId: HostId, move: Move): boolean {
    const epoch = this.summaries.findStreamedEpoch(hostId, getLastStreamId(move))
    if (epoch < move.since) return false
    const metadata = this.members.getMetadata(hostId)
    const gossiped = decodeRingState(getMetadataValue(metadata, RING_METADATA_KEY))
    return gossiped?.canVote === true && gossiped.epoch < epoch
  }

  private getSummarizedEpoch(hostId: HostId, flag: number): number {
    return this.summaries.findNewestRecord(hostId, flag)?.record.epoch ?? 0
  }

  /**
   * Remembers a member's epoch in the summaries as its high-water mark. Summaries are soon dropped,
   * but the member may return with a stale disk much later.
   */
  rememberSummarizedEpoch(hostId: HostId): void {
    const epoch = this.getSummarizedEpoch(hostId, PROGRESS.applied)
    if (epoch > 0) this.highWaterMarks.observe(hostId, { epoch, voteCount: 0 })
  }

  listRequesters(): IterableIterator<RingPeer> {
    return this.peersWithRequests.values()
  }

  /** Returns the members that have no ring and offer to bootstrap one. Some may be down. */
  getBootstrapCandidates(): ReadonlyMap<HostId, RingPeer> {
    return this.peersAwaitingBootstrap
  }

  /** Returns the peers whose ring state may have changed since the last call. */
  takeChangedPeers(): readonly RingPeer[] {
    if (this.changedHostIds.size === 0) return NONE
    const found = [...this.changedHostIds].map((hostId) => this.peers.get(hostId))
    this.changedHostIds.clear()
    return found.filter((peer) => peer !== undefined)
  }

  /** Whether a member is alive or suspect. */
  isPresent(hostId: HostId): boolean {
    const state = this.members.state(hostId)
    return state === 'alive' || state === 'suspect'
  }

  /**
   * Returns the record's members, other than `self`, that are not present, ordered by host ID.
   * Rechecks only members that were absent or have changed state.
   */
  listAbsentMembers(record: RingRecord, self: HostId): readonly RecordMember[] {
    const maybeAbsent = this.getMaybeAbsent(record)
    for (const each of maybeAbsent)
      if (each === self || this.isPresent(each)) maybeAbsent.delete(each)
    return [...maybeAbsent].sort().flatMap((hostId) => findRingMember(record, hostId) ?? [])
  }

  /** Whether `listAbsentMembers` would return any. It stops at the first one. */
  hasAbsentMember(record: RingRecord, self: HostId): boolean {
    const maybeAbsent = this.getMaybeAbsent(record)
    for (const each of maybeAbsent) {
      if (each !== self && !this.isPresent(each)) return true
      maybeAbsent.delete(each)
    }
    return false
  }

  private getMaybeAbsent(record: RingRecord): Set<HostId> {
    if (this.absenceCache?.record !== record)
      this.absenceCache = {
        record,
        maybeAbsent: new Set(record.members.map(({ hostId }) => hostId)),
      }
    return this.absenceCache.maybeAbsent
  }

  /**
   * Whether a member reports a failing or stale disk. Such a member neither votes nor streams rows.
   */
  hasUnusableDisk(hostId: HostId): boolean {
    return this.peers.get(hostId)?.ring?.canVote === false
  }

  /** Whether a member counts as down to the planner: it is absent, or cannot vote. */
  isUnavailable(hostId: HostId): boolean {
    return !this.isPresent(hostId) || this.hasUnusableDisk(hostId)
  }

  /** Whether a member has left, was forgotten or is banned. */
  isGone(hostId: HostId): boolean {
    const state = this.members.state(hostId)
    return state !== undefined && isGone(state)
  }

  isUp(hostId: HostId): boolean {
    return this.members.state(hostId) === 'alive'
  }

  /** Whether a member is up, and has started or become reachable again after `time`. */
  hasComeUpSince(hostId: HostId, time: Millis): boolean {
    const entry = this.members.member(hostId)
    return entry?.state === 'alive' && entry.since > time
  }

  /**
   * Whether a member is present, or was within the last `within` ms. False for an unknown member.
   */
  wasPresentWithin(hostId: HostId, within: Millis, now: Millis): boolean {
    const entry = this.members.member(hostId)
    if (entry === undefined) return false
    return this.isPresent(hostId) || now - entry.since < within
  }

  /** Returns when a member became absent, for any reason; undefined if it is present or unknown. */
  private absentSince(hostId: HostId): Millis | undefined {
    const entry = this.members.member(hostId)
    return entry === undefined || this.isPresent(hostId) ? undefined : entry.since
  }

  identity(hostId: HostId): Identity | undefined {
    return this.members.member(hostId)?.identity
  }

  getCurrentName(hostId: HostId): string | undefined {
    return this.identity(hostId)?.name
  }

  address(hostId: HostId): Address | undefined {
    return this.identity(hostId)?.address
  }

  getLastKnownAddress(member: RecordMember): Address {
    return getLastKnownAddress(member, (id) => this.address(id) ?? this.lastAddresses.get(id))
  }

  /** Returns the record as operators see it: with current names, and absent members' last addresses. */
  toDisplayedRecord(encoded: EncodedRecord): EncodedRecord {
    return this.lastAddresses.applyTo(withCurrentNames(encoded, this), this)
  }

  /**
   * Returns the kind of store that a node runs, or '' for none. A node publishes this before its
   * ring state and metadata arrives in order, so it is known for any node whose record is known.
   */
  getStoreKind(hostId: HostId): string {
    const value = getMetadataValue(this.members.getMetadata(hostId), STORE_KIND_METADATA_KEY)
    return (value && readUtf8(value)) ?? ''
  }

  /** Whether a node persists nothing, so that its host ID never returns after it stops. */
  isEphemeral(hostId: HostId): boolean {
    const entry = findMetadataEntry(this.members.getMetadata(hostId), EPHEMERAL_METADATA_KEY)
    return entry !== undefined || this.ephemeral.has(hostId) || !this.isReliedOn(hostId)
  }

  /** An unknown node counts as relied on. */
  isReliedOn(hostId: HostId): boolean {
    const identity = this.identity(hostId)
    return identity === undefined || isReliedOn(identity)
  }

  /** Whether a node outside the ring has the setting `standby`. */
  hasStandbySetting(hostId: HostId): boolean {
    return findMetadataEntry(this.members.getMetadata(hostId), STANDBY_METADATA_KEY) !== undefined
  }

  /** False as long as `isEphemeral` holds for no ring member, so that a search can be skipped. */
  get hasSeenEphemeralNode(): boolean {
    return this.ephemeralRevision > 0 || this.ephemeral.size > 0
  }

  /**
   * Returns when an absent ephemeral node counts as permanently lost. Undefined if the node is
   * present or not ephemeral.
   */
  getEphemeralDeadline(hostId: HostId, timeout = EPHEMERAL_LOST_AFTER_MS): Millis | undefined {
    if (!this.isEphemeral(hostId)) return undefined
    // A node that died while this node was down, or left long ago, may be unknown to gossip.
    const isUnknown = this.members.member(hostId) === undefined
    const since = isUnknown ? this.startedAt : this.absentSince(hostId)
    return since === undefined ? undefined : since + timeout
  }

  /** Returns the metadata values that present members, including this node, publish under `key`. */
  getPublishedValues(key: string): ReadonlyMap<HostId, Uint8Array> {
    const found = new Map<HostId, Uint8Array>()
    for (const { hostId } of this.members.presentMembers()) {
      const value = this.getPublishedValue(hostId, key)
      if (value) found.set(hostId, value)
    }
    return found
  }

  /** Returns the metadata value that a member has last published under `key`, even if it is absent. */
  getPublishedValue(hostId: HostId, key: string): Uint8Array | undefined {
    const value = findMetadataEntry(this.members.getMetadata(hostId), key)?.value ?? undefined
    return value && key === CLEANED_METADATA_KEY ? this.raiseCleanedEpoch(hostId, value) : value
  }

  private raiseCleanedEpoch(hostId: HostId, gossiped: Uint8Array): Uint8Array {
    const epoch = this.getSummarizedEpoch(hostId, PROGRESS.cleaned)
    return epoch > (decodeEpoch(gossiped) ?? Infinity) ? encodeEpoch(epoch) : gossiped
  }

  present(): Iterable<Identity> {
    return this.members.presentMembers()
  }

  /** Called when a member changes state or restarts. */
  handleStateChange(hostId: HostId): void {
    this.untilStateChange.end(hostId)
    this.rememberSummarizedEpoch(hostId)
    if (this.absenceCache && findRingMember(this.absenceCache.record, hostId))
      this.absenceCache.maybeAbsent.add(hostId)
    this.downtime.markKnown(hostId)
    this.lastAddresses.handleStateChange(hostId)
    this.refreshPeer(hostId)
    this.revision++
    this.presenceRevision++
  }

  /** This process was paused. That changes every observed downtime, on which the rules depend. */
  handleLocalPause(duration: Millis, now: Millis): void {
    this.downtime.excludePause(duration, now)
    this.revision++
    this.presenceRevision++
  }

  /** Gossip has added, changed or dropped the entry of an absent member, which emits no event. */
  handleEventlessChange(): void {
    this.downtime.forgetDeparted()
    this.eventlessRevision++
    this.revision++
    this.presenceRevision++
  }

  refreshPeer(hostId: HostId): void {
    const metadata = this.members.getMetadata(hostId)
    const ringState = decodeRingState(getMetadataValue(metadata, RING_METADATA_KEY))
    if (ringState !== undefined) this.highWaterMarks.observe(hostId, ringState)
    const peer = this.buildPeer(hostId, ringState, metadata)
    if ((peer.ring?.canVote === false) !== this.hasUnusableDisk(hostId)) this.presenceRevision++
    if (peer.requests.length > 0 || this.peersWithRequests.has(hostId)) this.requestsRevision++
    const hasNoRingData =
      peer.ring === undefined &&
      peer.bootstrapOffer === undefined &&
      peer.requests.length + peer.streamedMoves.length === 0
    updateIndex(this.peersWithRequests, peer, peer.requests.length > 0)
    updateIndex(this.peersWithRecord, peer, peer.ring !== undefined)
    updateIndex(
      this.peersAwaitingBootstrap,
      peer,
      peer.bootstrapOffer !== undefined && peer.ring === undefined,
    )
    const isEphemeral = findMetadataEntry(metadata, EPHEMERAL_METADATA_KEY) !== undefined
    if (isEphemeral && !this.ephemeral.has(hostId)) this.ephemeralRevision++
    if (isEphemeral && this.members.state(hostId) === 'down') {
      this.downEphemeral.add(hostId)
      this.revision++
    } else this.downEphemeral.delete(hostId)
    if (peer.ring !== undefined) this.changedHostIds.add(hostId)
    if (!hasNoRingData) this.peers.set(hostId, peer)
    else if (!this.peers.delete(hostId)) return
    this.revision++
  }

  /** Stores a member's direct acknowledgement of its record and its completed streams. */
  handleDirectAck(
    { sender, clusterId, epoch, digest }: RingMessageHeader,
    { generation, streamedMoves }: RingMessageOf<'ack'>,
  ): void {
    if (this.identity(sender)?.generation !== generation) return
    this.directAcks.set(sender, { generation, clusterId, epoch, digest, streamedMoves })
    this.refreshPeer(sender)
  }

  handleVoterState(
    { sender, epoch, digest }: RingMessageHeader,
    { generation, requestsHash }: RingMessageOf<'voterState'>,
  ): void {
    if (this.identity(sender)?.generation !== generation) return
    const gossipVersion = getRingStateVersion(this.members.getMetadata(sender))
    this.directVoterStates.set(sender, { generation, epoch, digest, requestsHash, gossipVersion })
    this.refreshPeer(sender)
  }

  private buildPeer(
    hostId: HostId,
    ringState: GossipedRingState | undefined,
    metadata: MetadataSet,
  ): RingPeer {
    const getValue = (key: string): Uint8Array | null => getMetadataValue(metadata, key)
    const generation = this.identity(hostId)?.generation
    const lastAck = this.directAcks.get(hostId)
    const ack = lastAck?.generation === generation ? lastAck : undefined
    const lastState = this.directVoterStates.get(hostId)
    const voterState = lastState?.generation === generation ? lastState : undefined
    const gossipedMoves = decodeStreamedMoves(getValue(STREAMED_METADATA_KEY))
    const requestBytes = getValue(REQUESTS_METADATA_KEY)
    const storeEpochBytes = getValue(STORE_EPOCH_METADATA_KEY)
    const storeEpoch = storeEpochBytes === null ? undefined : decodeEpoch(storeEpochBytes)
    const gossipedEpoch = Math.min(ringState?.epoch ?? 0, storeEpoch ?? Infinity)
    return {
      hostId,
      ring: mergeDirectAck(mergeVoterState(ringState, voterState, metadata), ack),
      storeEpoch,
      // A node sends a direct acknowledgement only after its store has applied the record too.
      appliedEpoch: Math.max(gossipedEpoch, ack?.epoch ?? 0),
      requests: (requestBytes && decodeChangeRequests(requestBytes)) ?? NONE,
      streamedMoves:
        ack === undefined ? gossipedMoves : [...new Set([...gossipedMoves, ...ack.streamedMoves])],
      isUpToDate: decodeCaughtUpGeneration(getValue(CAUGHT_UP_METADATA_KEY)) === generation,
      bootstrapOffer: decodeBootstrapOffer(getValue(BOOTSTRAP_METADATA_KEY)),
    }
  }
}

function updateIndex(index: Map<HostId, RingPeer>, peer: RingPeer, belongs: boolean): void {
  if (belongs) index.set(peer.hostId, peer)
  else index.delete(peer.hostId)
}

function getMetadataValue(metadata: MetadataSet, key: string): Uint8Array | null {
  return findMetadataEntry(metadata, key)?.value ?? null
}

function getRingStateVersion(metadata: MetadataSet): number | undefined {
  return findMetadataEntry(metadata, RING_METADATA_KEY)?.version
}

/**
 * Returns the gossiped ring state, updated from the state that the voter has sent directly. Within
 * an epoch, the one that arrived last wins.
 */
function mergeVoterState(
  ringState: GossipedRingState | undefined,
  direct: DirectVoterState | undefined,
  metadata: MetadataSet,
): GossipedRingState | undefined {
  if (ringState === undefined || direct === undefined) return ringState
  const { epoch, digest, requestsHash, gossipVersion } = direct
  const isNewer =
    epoch === ringState.epoch
      ? gossipVersion === getRingStateVersion(metadata)
      : epoch > ringState.epoch
  return isNewer ? { ...ringState, epoch, digest, requestsHash } : ringState
}

/**
 * Returns the gossiped ring state, updated from the direct acknowledgement if that has a later
 * epoch.
 */
function mergeDirectAck(
  ringState: GossipedRingState | undefined,
  ack: DirectAck | undefined,
): GossipedRingState | undefined {
  if (ack === undefined || ack.epoch <= (ringState?.epoch ?? 0)) return ringState
  const { clusterId, epoch, digest } = ack
  return { ...(ringState ?? DEFAULT_RING_STATE), clusterId, epoch, digest }
}
