/**
 * Returns the space of the rows that cleanup has deleted, by compacting the store.
 *
 * Each call of `compact` also pushes the clients' scattered writes through all levels, and rewrites
 * the tables around its range. So cleanup deletes first, and neighbouring spans then share a call. A
 * call cannot be cancelled, and a stop waits for it, so each is kept to a few seconds.
 */
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { Span, Storage } from '../../../../base/storage.ts'
import type { StopSignal, WorkerClock } from '../../../../base/timers.ts'

const MIB = 1024 * 1024

/**
 * Deletions are compacted once they add up to this, over any number of ranges. Less is left to
 * background compaction, because compacting also rewrites the surrounding files.
 */
const MIN_COMPACTION_BYTES = 4 * MIB
/** The most deletions that wait for the end of a cleanup, so that a large store shrinks meanwhile. */
const MAX_DEFERRED_BYTES = 512 * MIB
/** The size of the tables that one call covers. It adapts to the speed of the disk. */
const CALL_BYTES = { min: 32 * MIB, first: 128 * MIB, max: 512 * MIB }
const MAX_CALL_MS = 6000
/** To rewrite this many kept rows between two spans costs about as much as a further call. */
const MAX_GAP_BYTES = 64 * MIB
/** Where less than this share of a call's rows would be deleted ones, each span gets its own. */
const MIN_DELETED_SHARE = 1 / 16
/** An empty span can appear to hold a block of each level, and a block can be as large as a row. */
const MIN_LEFTOVER_BYTES = 2 * MIB
/**
 * A store of up to this size is compacted after any deletion. It may hold all rows in its log, where
 * deletions add to the load, and rewriting all of it costs no more than a chunk of a large store.
 */
const MAX_SMALL_STORE_BYTES = 64 * MIB
/** Longer than a read keeps the files that a compaction has replaced. */
const READERS_END_MS = 2000
const KEY_AFTER_ALL_ROWS = Uint8Array.of(0xff)

/** The disk of a store that compacts. */
export interface CompactedDisk {
  /** Returns the bytes that the tables use for a span; undefined if that is unknown. */
  readonly measureSize: (span: Span) => Promise<number | undefined>
  /** Whether the disk can do without the space of deleted rows for a while. */
  readonly hasAmpleSpace: () => Promise<boolean>
}

export interface SpaceReclaimerDeps {
  readonly storage: Pick<Storage, 'compact'>
  readonly time: WorkerClock
  /** Without it, each span is compacted by itself, right after its deletion. */
  readonly disk?: CompactedDisk | undefined
  /** Returns the size of the store in bytes, or 0 if it has not been measured. */
  readonly getStoredBytes?: () => number
  /** Called at the end of a cleanup that has deleted rows from a store that compacts. */
  readonly onSpaceReclaimed?: (() => void) | undefined
}

export interface DeletedSpan {
  readonly from: Uint8Array
  readonly to: Uint8Array
  /** The size of the deleted rows. */
  readonly bytes: number
}

export class SpaceReclaimer {
  private readonly deps: SpaceReclaimerDeps
  private readonly shutdown: StopSignal
  /** The spans whose deleted rows still take space. These add up to `uncompactedBytes`. */
  private readonly uncompacted: DeletedSpan[] = []
  private uncompactedBytes = 0
  /** Whether rows have been deleted since the last cleanup that ran to its end. */
  private hasDeleted = false
  private callBytes = CALL_BYTES.first

  constructor(deps: SpaceReclaimerDeps, shutdown: StopSignal) {
    this.deps = deps
    this.shutdown = shutdown
  }

  add(span: DeletedSpan): void {
    if (span.bytes === 0) return
    this.uncompacted.push(span)
    this.uncompactedBytes += span.bytes
    this.hasDeleted = true
  }

  /** Adds a span without rows if it still takes space, as after a stop before its compaction. */
  async addLeftover({ from, to }: Span): Promise<void> {
    if (to === null) return
    const bytes = (await this.deps.disk?.measureSize({ from, to })) ?? 0
    if (bytes >= MIN_LEFTOVER_BYTES) this.add({ from, to, bytes })
  }

  /** To be called between deletions. Compacts only if that cannot wait for `compactIfWorthwhile`. */
  async compactIfUrgent(): Promise<void> {
    if (this.uncompactedBytes < MIN_COMPACTION_BYTES) return
    if (this.uncompactedBytes >= MAX_DEFERRED_BYTES || !(await this.hasAmpleSpace()))
      await this.compact()
  }

  async compactIfWorthwhile(): Promise<void> {
    if (this.uncompactedBytes >= MIN_COMPACTION_BYTES) await this.compact()
  }

  async compact(): Promise<void> {
    const { storage, time } = this.deps
    const spans = this.takeSpans()
    const mayJoin = await this.hasAmpleSpace()
    for (let call = spans.shift(); call !== undefined; call = spans.shift()) {
      let isFull = false
      for (let next = spans[0]; mayJoin && next !== undefined; next = spans[0]) {
        const joined = await this.join(call, next)
        isFull = joined === 'too-large'
        if (typeof joined === 'string') break
        call = joined
        spans.shift()
      }
      if (this.shutdown.isStopped) return
      const startedAt = time.now()
      await storage.compact?.(call.from, call.to)
      this.adaptCallBytes(time.now() - startedAt, isFull)
    }
  }

  /** To be called after a cleanup that has run to its end. */
  async finish(): Promise<void> {
    const { storage, getStoredBytes, onSpaceReclaimed } = this.deps
    if (!this.hasDeleted) return
    this.hasDeleted = false
    if (storage.compact === undefined) return
    const storedBytes = getStoredBytes?.() ?? 0
    const isSmall = storedBytes > 0 && storedBytes <= MAX_SMALL_STORE_BYTES
    // Background compaction makes up for a failure.
    if (isSmall) await this.compactSmallStore().catch(() => undefined)
    onSpaceReclaimed?.()
  }

  private async compactSmallStore(): Promise<void> {
    const { storage, time } = this.deps
    const bounds = this.takeSpans().flatMap(({ from, to }) => [from, to])
    bounds.sort(compareBytes)
    const from = bounds.at(0)
    const to = bounds.at(-1)
    if (from !== undefined && to !== undefined) await storage.compact?.(from, to)
    // A replaced file that was being read stays until the next compaction, which may be days away.
    await time.sleep(READERS_END_MS, this.shutdown)
    if (!this.shutdown.isStopped) await storage.compact?.(KEY_AFTER_ALL_ROWS, KEY_AFTER_ALL_ROWS)
  }

  /** Returns the spans in key order. */
  private takeSpans(): DeletedSpan[] {
    this.uncompactedBytes = 0
    return this.uncompacted.splice(0).sort((a, b) => compareBytes(a.from, b.from))
  }

  /** Returns one span that covers both, or the reason why they need separate calls. */
  private async join(
    first: DeletedSpan,
    second: DeletedSpan,
  ): Promise<DeletedSpan | 'too-far' | 'too-large'> {
    const measure = async (from: Uint8Array, to: Uint8Array): Promise<number> =>
      (await this.deps.disk?.measureSize({ from, to })) ?? Infinity
    const to = compareBytes(first.to, second.to) > 0 ? first.to : second.to
    const joined = { from: first.from, to, bytes: first.bytes + second.bytes }
    if ((await measure(first.to, second.from)) > MAX_GAP_BYTES) return 'too-far'
    const tableBytes = await measure(joined.from, joined.to)
    if (joined.bytes < MIN_DELETED_SHARE * tableBytes) return 'too-far'
    return tableBytes > this.callBytes ? 'too-large' : joined
  }

  /** @param wasFull whether `callBytes` had limited the call */
  private adaptCallBytes(callMs: number, wasFull: boolean): void {
    if (callMs > MAX_CALL_MS) this.callBytes = Math.max(this.callBytes / 2, CALL_BYTES.min)
    else if (wasFull && 2 * callMs <= MAX_CALL_MS)
      this.callBytes = Math.min(2 * this.callBytes, CALL_BYTES.max)
  }

  private async hasAmpleSpace(): Promise<boolean> {
    return (await this.deps.disk?.hasAmpleSpace().catch(() => false)) ?? false
  }
}
