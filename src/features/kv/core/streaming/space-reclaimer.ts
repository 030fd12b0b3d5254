/**
 * Decides when the rows that cleanup has deleted are compacted away. Each compaction flushes the
 * clients' recent writes, whose keys are scattered, and merges them into every level. In a large
 * store that rewrites about 100 MiB, however little was deleted, so compactions must be few.
 */
import { compareBytes } from '../../../../base/byte-order.js'
import type { Span, Storage } from '../../../../base/storage.js'
import type { StopSignal, WorkerClock } from '../../../../base/timers.js'
import { ALL_ROWS } from '../row.js'

const MIB = 1024 * 1024
/**
 * A chunk is what is deleted between two compactions. The first is small, because deletions take
 * space too and the disk may be almost full. A later one is as large as all earlier ones together.
 */
const FIRST_CHUNK_BYTES = 32 * MIB
/** Bounds the space that a stop or crash leaves to the next start. */
const MAX_CHUNK_BYTES = 128 * MIB
/** A throttled cleanup stops collecting deletions after this long, so that it still frees space soon. */
const MAX_CHUNK_MS = 20_000
/**
 * Spans are compacted as one while the rows between them add up to at most this. Rewriting those
 * costs less than another compaction. A shutdown has to wait for it.
 */
const MAX_KEPT_BYTES = 96 * MIB
/** An incomplete chunk is left for later if it is below both this size and this share of the store. */
const MIN_CHUNK_BYTES = 4 * MIB
const MIN_CHUNK_SHARE = 0.02
/** The estimate for an empty span may include an adjacent row and the index of its table. */
const MIN_LEFTOVER_BYTES = 2 * MIB
/** More is left to background compaction, because a shutdown would have to wait for it. */
const MAX_LEFTOVER_BYTES = 2 * MAX_CHUNK_BYTES

export interface SpaceReclaimerDeps {
  readonly storage: Storage
  readonly time: WorkerClock
  /** Estimates the disk space of a span without reading it. Absent if the store cannot. */
  readonly estimateBytes?: ((span: Span) => Promise<number | undefined>) | undefined
  /** Called at the end of a pass that has compacted. */
  readonly onSpaceReclaimed?: (() => void) | undefined
}

interface BoundedSpan extends Span {
  readonly to: Uint8Array
}

export class SpaceReclaimer {
  private readonly deps: SpaceReclaimerDeps
  private readonly shutdown: StopSignal
  /** The spans whose deleted rows still take space. These add up to `deletedBytes`, one chunk. */
  private readonly spans: BoundedSpan[] = []
  private deletedBytes = 0
  /** Since the current pass over the obsolete ranges began. */
  private reclaimedBytes = 0
  private chunkStartedAt = 0

  constructor(deps: SpaceReclaimerDeps, shutdown: StopSignal) {
    this.deps = deps
    this.shutdown = shutdown
  }

  /** Each pass starts with a small chunk, because the disk may have filled up since the last. */
  beginPass(): void {
    this.reclaimedBytes = 0
    this.chunkStartedAt = this.deps.time.now()
  }

  /** How much more may be deleted before the next call of `compactIfDue`. */
  get bytesUntilCheck(): number {
    return Math.min(this.chunkBytes - this.deletedBytes, FIRST_CHUNK_BYTES)
  }

  private get chunkBytes(): number {
    return Math.min(Math.max(this.reclaimedBytes, FIRST_CHUNK_BYTES), MAX_CHUNK_BYTES)
  }

  recordDeletion(span: BoundedSpan, bytes: number): void {
    if (bytes > 0) this.spans.push(span)
    this.deletedBytes += bytes
  }

  /** Records a span without rows if it still takes space, as after a restart during a cleanup. */
  async recordLeftovers({ from, to }: Span): Promise<void> {
    if (to === null || compareBytes(from, to) >= 0) return
    const bytes = await this.estimateBytes({ from, to })
    if (bytes >= MIN_LEFTOVER_BYTES && bytes <= MAX_LEFTOVER_BYTES)
      this.recordDeletion({ from, to }, bytes)
  }

  async compactIfDue(): Promise<void> {
    if (this.deletedBytes >= this.chunkBytes) await this.compact()
    else if (this.deps.time.now() - this.chunkStartedAt >= MAX_CHUNK_MS)
      await this.compactIfWorthwhile()
  }

  /** Compacts an incomplete chunk, if that is worth its cost. */
  async compactIfWorthwhile(): Promise<void> {
    if (this.deletedBytes === 0) return
    const storeBytes = await this.estimateBytes(ALL_ROWS)
    if (this.deletedBytes >= Math.min(MIN_CHUNK_BYTES, MIN_CHUNK_SHARE * storeBytes))
      await this.compact()
  }

  async endPass(): Promise<void> {
    // Background compaction makes up for a failure.
    await this.compactIfWorthwhile().catch(() => undefined)
    if (this.reclaimedBytes > 0) this.deps.onSpaceReclaimed?.()
  }

  async compact(): Promise<void> {
    this.reclaimedBytes += this.deletedBytes
    this.deletedBytes = 0
    for (const { from, to } of await this.mergeNearbySpans(this.spans.splice(0)))
      if (!this.shutdown.isStopped) await this.deps.storage.compact?.(from, to)
    this.chunkStartedAt = this.deps.time.now()
  }

  private async mergeNearbySpans(spans: BoundedSpan[]): Promise<BoundedSpan[]> {
    const merged: { from: Uint8Array; to: Uint8Array }[] = []
    let keptBytes = 0
    for (const { from, to } of spans.sort((a, b) => compareBytes(a.from, b.from))) {
      const last = merged.at(-1)
      if (last !== undefined && compareBytes(last.to, from) < 0)
        keptBytes += await this.estimateBytes({ from: last.to, to: from })
      if (last === undefined || keptBytes > MAX_KEPT_BYTES) {
        merged.push({ from, to })
        keptBytes = 0
      } else if (compareBytes(last.to, to) < 0) last.to = to
    }
    return merged
  }

  private async estimateBytes(span: Span): Promise<number> {
    return (await this.deps.estimateBytes?.(span)) ?? Infinity
  }
}
