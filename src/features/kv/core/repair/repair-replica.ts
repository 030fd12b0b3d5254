/**
 * The replica's side of a repair round, whether this node or another one leads it. The write
 * barrier is durable before any row is read for comparison.
 */
import type { Millis } from '../../../../base/machine.ts'
import { rangeContains, type Range } from '../../../../ring/range.ts'
import type { VersionedStore } from '../store/versioned-store.ts'
import type { ClusterView } from '../cluster-view.ts'
import { decodeRowLocation, getRangeSpans } from '../row.ts'
import { countEntryBytes, type Entry, type Storage } from '../../../../base/storage.ts'
import {
  indicatesStaleDisk,
  raiseWatermarksTo,
  type RepairWatermarks,
} from '../store/repair-watermarks.ts'
import { purgeIfBelowWatermark } from '../store/write-rules.ts'
import { isUnguardedTombstone } from '../version.ts'
import { InvertibleBloomFilter } from './invertible-bloom-filter.ts'
import { TombstoneCounts } from './tombstone-counts.ts'
import { findRoundRejection } from './round-admission.ts'
import type { RepairRoundRequest, RepairResponse } from './repair-messages.ts'
import {
  addRowToFilter,
  summarizeRow,
  Sketcher,
  type RowSummary,
  type BucketSketch,
} from './sketch.ts'
import type { AdaptiveRateLimiter } from '../rate-limiter.ts'
import type { TimeSlicer } from '../time-slicer.ts'
import type { RepairResponder } from './repair-service.ts'
import type { WorkerClock } from '../../../../base/timers.ts'

/** A fetch response ends with the row that exceeds this size. */
const MAX_FETCH_BYTES = 256 * 1024

/** Kept small because client writes wait for each batch. */
const PURGE_BATCH_TOMBSTONES = 256
/** A purge watermark above all timestamps, used to find the tombstones that will ever be purged. */
const MAX_WATERMARK: Millis = Number.MAX_SAFE_INTEGER

/**
 * How far a write barrier may be ahead of this node's clock. The replica rejects client writes up
 * to the barrier, so a leader with a fast clock could otherwise block writes for a long time.
 */
const MAX_BARRIER_AHEAD_MS: Millis = 60_000

export interface RepairReplicaDeps {
  /** Must repair corrupt rows as it reads them. */
  readonly storage: Storage
  readonly store: VersionedStore
  readonly cluster: Pick<ClusterView, 'self' | 'record' | 'trusted' | 'time'>
  /** Limits the rate of all reads on behalf of other nodes. */
  readonly rateLimiter: AdaptiveRateLimiter
  readonly timeSlicer: TimeSlicer
  readonly time: WorkerClock
  /** Differs after each start, so that rounds begun before a restart are rejected. */
  readonly sessionId: number
  /**
   * Whether a snapshot is reading this node. Tombstones must then stay: it may already have read the
   * deleted row from a replica that had missed the deletion.
   */
  readonly isSnapshotActive?: () => boolean
  /** Called once, when a round shows that the disk is stale, for example restored from a backup. */
  readonly onStaleDisk: () => void
  /** Called when a round shows that this replica lacks rows of a segment that a majority has. */
  readonly onRowsMissing: (keyspace: string, range: Range) => void
}

export class RepairReplica implements RepairResponder {
  readonly tombstones = new TombstoneCounts()
  /** The number of tombstones purged since the start. */
  purgedTombstones = 0
  private readonly deps: RepairReplicaDeps
  private sessionId: number
  /** Every segment shows the same rollback, and one recovery covers them all. */
  private hasFoundStaleDisk = false

  constructor(deps: RepairReplicaDeps) {
    this.deps = deps
    this.sessionId = deps.sessionId
  }

  /**
   * Drops out of all rounds in progress, as a restart would, because the rows that they compared
   * may be gone.
   */
  leaveRounds(): void {
    this.sessionId++
  }

  async handleRequest(round: RepairRoundRequest): Promise<RepairResponse | undefined> {
    const { cluster, time, onRowsMissing } = this.deps
    const isAhead = round.writeBarrier > cluster.time(time.now()) + MAX_BARRIER_AHEAD_MS
    if (isAhead || !this.isParticipating(round)) return undefined
    const response = await this.execute(round)
    // The ring record may have changed meanwhile, and the round proves nothing about replicas that
    // it did not include.
    if (!this.isParticipating(round)) return undefined
    if (response.kind === 'reset') onRowsMissing(round.keyspace, round.range)
    return response
  }

  private isParticipating(round: RepairRoundRequest): boolean {
    return findRoundRejection(round, this.deps.cluster, this.sessionId) === undefined
  }

  private async execute(round: RepairRoundRequest): Promise<RepairResponse> {
    const { operation, writeBarrier } = round
    switch (operation.kind) {
      case 'sketch':
        await this.raiseWriteBarrier(round)
        return {
          kind: 'sketches',
          sessionId: this.sessionId,
          sketches: await this.sketchAndPurge(round, operation.buckets),
        }
      case 'filter': {
        const filter = new InvertibleBloomFilter(operation.cells)
        await this.scan(round, operation.ranges, (entry) => addRowToFilter(filter, entry, round))
        return { kind: 'filter', filter: filter.bytes }
      }
      case 'summarize': {
        const summaries: RowSummary[] = []
        await this.scan(round, operation.ranges, (entry) => {
          const summary = summarizeRow(entry, round)
          if (summary !== undefined) summaries.push(summary)
        })
        return { kind: 'summaries', summaries }
      }
      case 'fetch':
        return { kind: 'rows', entries: await this.fetchRows(round, operation.keys) }
      case 'merge':
        return { kind: 'merged', deletedKeys: await this.mergeRows(round, operation.entries) }
      case 'raiseWatermark':
        await this.updateWatermarks(
          round,
          raiseWatermarksTo({ writeBarrier, purgeWatermark: writeBarrier }),
        )
        return { kind: 'raised' }
      case 'resetWatermark':
        await this.updateWatermarks(round, ({ writeBarrier: current }) => ({
          writeBarrier: current,
          purgeWatermark: 0,
        }))
        return { kind: 'reset' }
      case 'readWatermarks': {
        const watermarks = await this.deps.store.readWatermarks()
        const spans = getRangeSpans(round.keyspace, round.range)
        return { kind: 'watermarks', spans: spans.flatMap((span) => watermarks.splitSpan(span)) }
      }
    }
  }

  /**
   * Updates the segment's watermarks, unless this replica has left the round (for example, the
   * range began to move) by the time the store applies the change.
   */
  private updateWatermarks(
    round: RepairRoundRequest,
    change: (current: RepairWatermarks) => RepairWatermarks,
  ): Promise<void> {
    const spans = getRangeSpans(round.keyspace, round.range)
    return this.deps.store.updateWatermarks(spans, (current) =>
      this.isParticipating(round) ? change(current) : current,
    )
  }

  /** Raises the write barrier, and reports a stale disk if the previous barrier reveals one. */
  private async raiseWriteBarrier(round: RepairRoundRequest): Promise<void> {
    const { writeBarrier, purgeWatermark } = round
    /** Bounded by the watermark spans in the segment. */
    const before: RepairWatermarks[] = []
    await this.updateWatermarks(round, (current) => {
      before.push(current)
      return raiseWatermarksTo({ writeBarrier })(current)
    })
    const isStale = before.some((current) => indicatesStaleDisk(current, purgeWatermark))
    if (!isStale || this.hasFoundStaleDisk) return
    this.hasFoundStaleDisk = true
    this.deps.onStaleDisk()
  }

  /** Sketches the segment's rows, and purges the tombstones that all replicas have received. */
  private async sketchAndPurge(
    round: RepairRoundRequest,
    buckets: number,
  ): Promise<readonly BucketSketch[]> {
    const { keyspace, range, purgeWatermark } = round
    /** Tombstones at or below the purge watermark; bounded by the segment. */
    const purgeable: Entry[] = []
    const mayPurge = this.deps.isSnapshotActive?.() !== true
    let remainingTombstones = 0
    const sketcher = new Sketcher(range, buckets, round)
    await this.scan(round, [range], (entry) => {
      sketcher.add(entry)
      if (!isUnguardedTombstone(entry.value)) return
      if (mayPurge && purgeIfBelowWatermark(entry.value, purgeWatermark) !== entry.value)
        purgeable.push(entry)
      else if (purgeIfBelowWatermark(entry.value, MAX_WATERMARK) !== entry.value)
        remainingTombstones++
    })
    for (let from = 0; from < purgeable.length; from += PURGE_BATCH_TOMBSTONES)
      this.purgedTombstones += await this.deps.store.purgeTombstones(
        purgeable.slice(from, from + PURGE_BATCH_TOMBSTONES),
      )
    this.tombstones.add({ keyspace, range, tombstones: remainingTombstones }, this.deps.cluster)
    return sketcher.finish()
  }

  /**
   * Passes the rows of the ranges to a callback in order, under the rate limit. Each span is read
   * by one scan, as it was at the start. Otherwise a row that is overwritten meanwhile would be seen
   * by only the faster replicas, and the round would read its bucket again to find that difference.
   */
  private async scan(
    { keyspace }: RepairRoundRequest,
    ranges: readonly Range[],
    visit: (entry: Entry) => void,
  ): Promise<void> {
    const { storage, rateLimiter, timeSlicer } = this.deps
    for (const span of ranges.flatMap((range) => getRangeSpans(keyspace, range)))
      for await (const batch of storage.scanAsOfStart?.(span) ?? storage.scan(span)) {
        await rateLimiter.acquire(countEntryBytes(batch))
        await timeSlicer.forEach(batch, visit)
      }
  }

  /** Reads the rows with these keys, as many as fit in one response. */
  private async fetchRows(
    round: RepairRoundRequest,
    keys: readonly Uint8Array[],
  ): Promise<Entry[]> {
    const entries: Entry[] = []
    let bytes = 0
    for (const key of keys.filter((each) => isInSegment(round, each))) {
      if (bytes > MAX_FETCH_BYTES) break
      const value = await this.deps.storage.get(key)
      if (value === undefined) continue
      entries.push({ key, value })
      bytes += key.length + value.length
    }
    return entries
  }

  /**
   * Merges rows from other replicas concurrently, so that they share a write batch.
   *
   * @returns the keys of the rows that were rejected as deleted
   */
  private async mergeRows(
    round: RepairRoundRequest,
    rows: readonly Entry[],
  ): Promise<Uint8Array[]> {
    const inSegment = rows.filter(({ key }) => isInSegment(round, key))
    const results = await Promise.all(inSegment.map((entry) => this.deps.store.put(entry)))
    return inSegment.flatMap(({ key }, i) => (results[i]?.kind === 'gone' ? [key] : []))
  }
}

function isInSegment({ keyspace, range }: RepairRoundRequest, key: Uint8Array): boolean {
  const location = decodeRowLocation(key)
  return location?.keyspace === keyspace && rangeContains(range, location.token)
}
