/**
 * Lets the other nodes know how far this node has got: its record, the epoch of its external store,
 * the epoch of its last cleanup, and the streams that it has finished.
 *
 * In a small ring each of these is a gossip metadata entry. In a large ring that would cost every
 * change a message from each member to each other member. There a member leaves its entries as
 * they are, and reports to its relay instead (`state/member-groups.ts`). The collector then gossips
 * one summary for all members. Voters must also agree on the pending requests before they propose,
 * so they send that state directly to each other.
 *
 * A member repeats its report until it finds itself in a summary. If that takes too long, for
 * example because it is stuck at an old record or cut off from the voters, it updates its entries
 * after all. So whatever fails, its peers eventually learn its true state.
 */
import type { RingDeps } from '../state/ring-deps.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import {
  CLEANED_METADATA_KEY,
  PROGRESS_METADATA_KEY,
  RING_METADATA_KEY,
  STORE_EPOCH_METADATA_KEY,
  STREAMED_METADATA_KEY,
} from '../../../base/metadata-keys.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  encodeProgressSummary,
  getProgressFlags,
  getStreamedFlag,
  PROGRESS,
} from '../wire/progress-summary.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { findMemberIndex, getRingVoters, isVoter, type RingRecord } from '../../record/record.ts'
import {
  decodeEpoch,
  decodeStreamedMoves,
  encodeEpoch,
  encodeRingState,
  type GossipedRingState,
} from '../wire/ring-metadata.ts'
import { listAwaitedStreamIds, type LocalAcks } from './acks.ts'
import type { RecordLog } from '../state/log.ts'
import { findCollector, findRelay, usesMemberGroups } from '../state/member-groups.ts'
import type { RingMessageHeader, RingMessageOf } from '../wire/message.ts'
import { ProgressAggregator } from './progress-aggregator.ts'

/** A relay's message is cheap. A summary reaches every member, so the collector slows down. */
const RELAY_DELAY = { initial: 100, max: 400 } as const
const COLLECTOR_DELAY = { initial: 200, max: 6400 } as const
/** How long a member waits for a summary before it reports again. */
const REPORT_RETRY_MS: Millis = 5000
/** How long a member waits for a summary before it gossips its own state. */
export const SUMMARY_TIMEOUT_MS: Millis = 20_000

/** A metadata entry whose value is an epoch. Both epochs are 0 while the entry is absent. */
interface EpochEntry {
  readonly key: string
  actual: number
  gossiped: number
}

/** This node's state while its peers do not know it yet. */
interface PendingReport {
  readonly fingerprint: string
  retryAt: Millis
  readonly gossipAt: Millis
}

interface ProgressReporterDeps extends RingDeps {
  readonly log: RecordLog
}

export class ProgressReporter {
  private readonly self: HostId
  private readonly deps: ProgressReporterDeps
  private gossipedState: GossipedRingState | undefined
  private readonly storeEpoch: EpochEntry = {
    key: STORE_EPOCH_METADATA_KEY,
    actual: 0,
    gossiped: 0,
  }
  private readonly cleanedEpoch: EpochEntry = { key: CLEANED_METADATA_KEY, actual: 0, gossiped: 0 }
  /** The entry that lists the finished streams; null while it is absent. */
  private readonly streamed: Record<'actual' | 'gossiped', Uint8Array | null> = {
    actual: null,
    gossiped: null,
  }
  /** Whether this node reports to its relay, as of the last tick. */
  private isReporting = false
  private pending: PendingReport | undefined
  /** The record whose voters' summarized epochs were last remembered. */
  private recordAtLastRead: RingRecord | undefined
  /** Identifies the state last sent to the other voters. */
  private voterFingerprint = ''
  private readonly asRelay = new ProgressAggregator(RELAY_DELAY)
  private readonly asCollector = new ProgressAggregator(COLLECTOR_DELAY)

  constructor(self: HostId, deps: ProgressReporterDeps) {
    this.self = self
    this.deps = deps
  }

  get wakeAt(): Millis {
    const { digest } = this.deps.log
    const { retryAt = NEVER, gossipAt = NEVER } = this.pending ?? {}
    const batchAt = Math.min(this.asRelay.getDueAt(digest), this.asCollector.getDueAt(digest))
    return Math.min(retryAt, gossipAt, batchAt)
  }

  /** Like `RingOutbox.publish`, unless the update is reported to the relay instead. */
  publish(key: string, value: Uint8Array | null): void {
    if (!this.takeOverUpdate(key, value)) this.deps.outbox.publish(key, value)
  }

  /**
   * Called before a metadata entry is published. The creation and the deletion of an epoch entry
   * are always gossiped, because a summary can only raise an epoch.
   *
   * @returns whether the update is reported to the relay instead, and must not be published
   */
  takeOverUpdate(key: string, value: Uint8Array | null): boolean {
    if (key === STREAMED_METADATA_KEY) {
      this.streamed.actual = value
      if (!this.isReporting) this.streamed.gossiped = value
      return this.isReporting
    }
    const entry = [this.storeEpoch, this.cleanedEpoch].find((each) => each.key === key)
    if (entry === undefined) return false
    entry.actual = (value && decodeEpoch(value)) ?? 0
    const isTakenOver = this.isReporting && entry.gossiped > 0 && entry.actual > entry.gossiped
    if (!isTakenOver) entry.gossiped = entry.actual
    return isTakenOver
  }

  handleReport(
    { kind, runs }: RingMessageOf<'memberProgress' | 'groupProgress'>,
    { digest }: RingMessageHeader,
    now: Millis,
  ): void {
    const aggregator = kind === 'memberProgress' ? this.asRelay : this.asCollector
    aggregator.add(digest, runs, now)
  }

  /** Makes the summaries that the voters publish available through `Peers`. */
  readSummaries(record: RingRecord): void {
    const { peers, log } = this.deps
    if (!usesMemberGroups(record)) return
    const voters = getRingVoters(record)
    const published = voters
      .map(({ hostId }) => peers.getSummary(hostId))
      .filter((summary) => summary !== undefined)
    const hasNews = peers.summaries.update(published, record, (digest) => log.findByDigest(digest))
    if (!hasNews && record === this.recordAtLastRead) return
    this.recordAtLastRead = record
    // The voters' high-water marks are persisted, because this node may restart together with them.
    for (const { hostId } of voters) peers.rememberSummarizedEpoch(hostId)
  }

  /** @param hasCaughtUp whether this node had fetched the records it missed before this tick */
  tick(
    current: EncodedRecord,
    state: GossipedRingState,
    localAcks: LocalAcks,
    hasCaughtUp: boolean,
    now: Millis,
  ): void {
    const { record } = current
    const index = usesMemberGroups(record) ? findMemberIndex(record, this.self) : undefined
    this.forwardReports(current, now)
    // Right after a recovery, the other voters may not have the new cluster ID yet.
    const isRecovered = (this.gossipedState ?? state).clusterId !== state.clusterId
    if (index !== undefined) this.notifyVoters(record, state, isRecovered)
    this.isReporting = index !== undefined && hasCaughtUp && !this.mustGossip(record, state)
    if (index === undefined || !this.isReporting) return this.gossip(state)
    if (!this.canSummarizeStreams(record, localAcks.streamedMoves)) this.gossipStreams()

    const flags =
      PROGRESS.applied |
      (localAcks.epoch === record.epoch ? PROGRESS.acknowledged : 0) |
      (this.cleanedEpoch.actual === record.epoch ? PROGRESS.cleaned : 0) |
      localAcks.streamedMoves.reduce((all, id) => all | getStreamedFlag(record, id), 0)
    const fingerprint = `${state.digest} ${flags}`
    const needsSummary = !this.isGossiped(state) && !this.isSummarized(current, index, flags)
    if (!needsSummary && !this.hasUnsummarizableState(record, state)) {
      this.pending = undefined
      return
    }
    if (this.pending?.fingerprint !== fingerprint)
      this.pending = { fingerprint, retryAt: now, gossipAt: now + SUMMARY_TIMEOUT_MS }
    if (now >= this.pending.gossipAt) return this.gossip(state)
    if (now < this.pending.retryAt) return
    this.pending.retryAt = now + REPORT_RETRY_MS
    if (needsSummary) this.reportToRelay(record, index, flags)
  }

  /**
   * A summary says nothing about a restart, a recovery or a failing disk. The collector always
   * gossips, so that nodes that have missed a record learn of it.
   */
  private mustGossip(record: RingRecord, { clusterId, canVote }: GossipedRingState): boolean {
    const { gossipedState } = this
    const isUnchanged = gossipedState?.clusterId === clusterId && gossipedState.canVote
    return !isUnchanged || !canVote || findCollector(record, this.deps.peers) === this.self
  }

  /**
   * Whether the entry of finished streams may stay as it is. Peers ignore what a summary says about
   * streams at an epoch that this node has gossiped; see `Peers.isStreamSummarized`.
   */
  private canSummarizeStreams(record: RingRecord, streamIds: readonly string[]): boolean {
    const gossiped = decodeStreamedMoves(this.streamed.gossiped)
    return (
      this.gossipedState?.epoch !== record.epoch &&
      gossiped.every((id) => streamIds.includes(id)) &&
      listAwaitedStreamIds(record).every(
        (id) => gossiped.includes(id) || !streamIds.includes(id) || getStreamedFlag(record, id) > 0,
      )
    )
  }

  /** Whether the metadata entries already contain all that a report would. */
  private isGossiped({ digest, epoch }: GossipedRingState): boolean {
    const isOutdated = ({ actual, gossiped }: EpochEntry): boolean =>
      actual === epoch && gossiped !== epoch
    return (
      this.gossipedState?.digest === digest &&
      !isOutdated(this.storeEpoch) &&
      !isOutdated(this.cleanedEpoch)
    )
  }

  /** The summary of a voter that is down does not count, since new nodes may never receive it. */
  private isSummarized({ record, digest }: EncodedRecord, index: number, flags: number): boolean {
    const { peers } = this.deps
    return getRingVoters(record).some(({ hostId }) => {
      const summary = peers.isPresent(hostId) ? peers.getSummary(hostId) : undefined
      return summary?.digest === digest && (getProgressFlags(summary.runs, index) & flags) === flags
    })
  }

  /**
   * Whether the store lags behind, or this voter's requests differ from those gossiped. Both
   * normally pass within seconds. If not, gossip reports them, and repairs a lost `voterState`.
   */
  private hasUnsummarizableState(record: RingRecord, state: GossipedRingState): boolean {
    const { actual, gossiped } = this.storeEpoch
    if (actual !== gossiped && actual < record.epoch) return true
    return isVoter(record, this.self) && state.requestsHash !== this.gossipedState?.requestsHash
  }

  private reportToRelay(record: RingRecord, index: number, flags: number): void {
    const relay = findRelay(record, this.self, this.deps.peers)
    const runs = [
      [index, 0],
      [1, flags],
    ] as const
    if (relay !== undefined) this.deps.outbox.send(relay, { kind: 'memberProgress', runs })
  }

  /** Passes on the reports that this node has received as a relay or as the collector. */
  private forwardReports(current: EncodedRecord, now: Millis): void {
    const { outbox, peers } = this.deps
    const ofGroup = this.asRelay.takeIfDue(current, now)
    const collector = ofGroup && findCollector(current.record, peers)
    if (ofGroup !== undefined && collector !== undefined)
      outbox.send(collector, { kind: 'groupProgress', runs: ofGroup })
    const runs = this.asCollector.takeIfDue(current, now)
    if (runs !== undefined)
      outbox.publish(PROGRESS_METADATA_KEY, encodeProgressSummary({ digest: current.digest, runs }))
  }

  private notifyVoters(
    record: RingRecord,
    { digest, requestsHash }: GossipedRingState,
    isRecovered: boolean,
  ): void {
    const fingerprint = `${digest} ${requestsHash}`
    if (fingerprint === this.voterFingerprint) return
    this.voterFingerprint = fingerprint
    if (isRecovered || !isVoter(record, this.self)) return
    const { outbox, peers } = this.deps
    const generation = peers.identity(this.self)?.generation ?? 0
    const body = { kind: 'voterState', generation, requestsHash } as const
    for (const { hostId } of getRingVoters(record))
      if (hostId !== this.self && peers.isPresent(hostId)) outbox.send(hostId, body)
  }

  private gossipStreams(): void {
    const { actual, gossiped } = this.streamed
    if (actual !== gossiped) this.deps.outbox.publish(STREAMED_METADATA_KEY, actual)
    this.streamed.gossiped = actual
  }

  /** Brings the metadata entries up to date. */
  private gossip(state: GossipedRingState): void {
    const { outbox } = this.deps
    this.pending = undefined
    this.gossipStreams()
    for (const entry of [this.storeEpoch, this.cleanedEpoch]) {
      if (entry.actual === entry.gossiped) continue
      entry.gossiped = entry.actual
      outbox.publish(entry.key, encodeEpoch(entry.actual))
    }
    const { digest, requestsHash, canVote } = this.gossipedState ?? {}
    if (digest === state.digest && requestsHash === state.requestsHash && canVote === state.canVote)
      return
    this.gossipedState = state
    outbox.publish(RING_METADATA_KEY, encodeRingState(state))
  }
}
