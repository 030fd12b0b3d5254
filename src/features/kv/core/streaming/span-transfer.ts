/**
 * Streams one span from one source, in two passes. The first fetches all rows, with periodic
 * checkpoints, and is skipped if this node already has a copy of the span. The second compares
 * digests batch by batch, and fetches the rows that differ. The second pass alone guarantees that
 * this node has all of the source's rows; the first only makes it fast.
 */
import { at } from '../../../../base/assert.ts'
import type { Address, Millis } from '../../../../base/machine.ts'
import type { StreamChunk, Rpc } from '../../../../base/rpc.ts'
import { VERIFICATION_COST } from '../../../../ring/streaming-work.ts'
import { isSameDigest } from '../digester.ts'
import type { AdaptiveRateLimiter } from '../rate-limiter.ts'
import {
  spanAfter,
  CorruptRowError,
  StorageError,
  type Digest,
  type Entry,
  type Span,
  type Storage,
} from '../../../../base/storage.ts'
import {
  findWatermarks,
  raiseWatermarksTo,
  type WatermarkSpan,
  type RepairWatermarks,
} from '../store/repair-watermarks.ts'
import type { Removal, VersionedStore } from '../store/versioned-store.ts'
import { getPurgeRemainder, getWatermarkTime } from '../store/write-rules.ts'
import { isTombstoneVersion } from '../version.ts'
import type { ReplicaRows } from './disputed-rows.ts'
import {
  WATERMARKS_METHOD,
  STREAM_DIFFERENCES_METHOD,
  STREAM_DIGESTS_METHOD,
  STREAM_ROWS_METHOD,
} from './streaming-source.ts'
import {
  AddressedRequest,
  decodeWatermarkSpans,
  SpanDigest,
  StreamingRequest,
  decodeRowBatchOrThrow,
  RowDifferences,
  DifferencesRequest,
  encodeKeepaliveRequest,
} from './streaming-codec.ts'
import { BucketHashes, MAX_BUCKETS } from './bucket-hashes.ts'
import type { StreamingJournal, SpanTransfer } from './streaming-journal.ts'

/**
 * Accounts for rows that are about to be stored.
 * @throws {StorageError} full, if streaming has used up its part of the disk
 */
export type SpaceCheck = (bytes: number) => Promise<void>

export interface TransferDeps {
  readonly storage: Storage
  readonly store: VersionedStore
  readonly rpc: Rpc
  readonly journal: StreamingJournal
  /**
   * Only streaming is held to this. Hints, repair and handovers complete client writes, and may use
   * the same space as those. A handover that waited would also keep its sender from freeing space.
   */
  readonly checkSpace?: SpaceCheck | undefined
}

/**
 * Batches written concurrently, so that the stream need not wait for the disk. A batch normally has
 * up to 256 KiB (`MAX_SCAN_BATCH_BYTES`), for a total of 1 MiB.
 */
const MAX_PENDING_WRITES = 4
/** With more buckets than rows, a row that differs rarely shares its bucket with another. */
const BUCKETS_PER_ROW = 4
/** Bounds how much is streamed again after a crash. */
const CHECKPOINT_INTERVAL_BYTES = 8 * 1024 * 1024
/**
 * The range is retried if the source sends nothing for this long. A rate-limited source sends
 * keepalives more often. A restarting agent is usually back within this time, and the stream then
 * resumes where it broke.
 */
export const SOURCE_TIMEOUT_MS = 15_000

export interface SpanTransferDeps extends TransferDeps {
  /**
   * The source's repair watermarks. It takes the rows that it lacks below its purge watermark for
   * deleted.
   */
  readonly watermarks?: readonly WatermarkSpan[]
  /**
   * Called with rows, in key order, that either this node or the source has, and that the other
   * takes for deleted. It must store or remove them, or reject.
   */
  readonly settleDisputes?: (rows: readonly Entry[]) => Promise<void>
  /** Whether this node already has most rows of the span, so that the first pass is skipped. */
  readonly hasCopy?: boolean
  /** Whether the source is known to have lost rows, and is asked for those that it still has. */
  readonly acceptsLostRows?: boolean
  /** The rate limiters of the node, the source and the link. All apply. */
  readonly rateLimiters: readonly AdaptiveRateLimiter[]
  /** Limits what this node reads for its digests, which several sources could otherwise multiply. */
  readonly digestLimiter?: AdaptiveRateLimiter
  /** How long the source may be silent. Defaults to `SOURCE_TIMEOUT_MS`. */
  readonly timeoutMs?: Millis
  /**
   * Whether the movement is still in progress. Once it has ended, this node may delete its rows of
   * the span.
   */
  readonly isMoveActive: () => boolean
  /** Called for each stored batch of the first pass, in order, with its size and last key. */
  readonly onRows: (bytes: number, key: Uint8Array) => void
  /** Called for each batch of the second pass, with the size of the rows fetched and its last key. */
  readonly onCompared?: (bytes: number, key: Uint8Array) => void
  /**
   * Awaited after all rows have arrived but before the journal records that, because a span
   * recorded as complete is skipped after a crash.
   */
  readonly onComplete?: () => Promise<void>
}

/**
 * Fetches the source's repair watermarks for the span: the write barrier, up to which it accepts no
 * new writes, and the purge watermark, up to which a missing row was deleted.
 */
export async function fetchWatermarks(
  from: Address,
  request: StreamingRequest,
  rpc: Rpc,
): Promise<readonly WatermarkSpan[]> {
  const body = AddressedRequest.encode({
    recipient: request.source,
    body: StreamingRequest.encode(request),
  })
  const bytes = await rpc.ask(from, WATERMARKS_METHOD, body, { timeout: SOURCE_TIMEOUT_MS })
  const watermarks = decodeWatermarkSpans(bytes)
  if (watermarks === undefined) throw new Error('the source sent malformed repair watermarks')
  return watermarks
}

interface PendingWrite {
  readonly done: Promise<void>
  readonly bytes: number
  readonly key: Uint8Array
}

/** Awaits a write, and reports it as progress unless the previous one has failed. */
async function reportWhenStored(
  write: Promise<void>,
  previous: Promise<void> | undefined,
  report: () => void,
): Promise<void> {
  await write
  await previous
  report()
}

/** Receives spans from the source at one address. */
export class SpanReceiver {
  private readonly address: Address
  private readonly deps: SpanTransferDeps

  constructor(address: Address, deps: SpanTransferDeps) {
    this.address = address
    this.deps = deps
  }

  /** Resolves when all of the source's rows in a span, or newer versions, are durable here. */
  async stream(request: StreamingRequest, id: SpanTransfer): Promise<void> {
    const { journal, hasCopy, onComplete } = this.deps
    if (journal.getProgress(id)?.kind === 'complete') return
    if (hasCopy !== true) await this.fetchAll(request, id)
    await this.verifyDigests(request)
    await onComplete?.()
    await journal.recordProgress(id, { kind: 'complete' })
  }

  /** Fetches a first copy of a span, without verifying it. Another source may resume it. */
  async prefill(request: StreamingRequest, id: SpanTransfer): Promise<void> {
    await this.fetchAll(request, id)
    await this.deps.journal.recordProgress(id, { kind: 'complete' })
  }

  /** Returns what the source stores for some keys of a span, and stores nothing. */
  async inspect(request: StreamingRequest, keys: ReadonlySet<string>): Promise<ReplicaRows> {
    const versions = new Map<string, Uint8Array>()
    for await (const { bytes } of this.readChunks(STREAM_ROWS_METHOD, request))
      for (const { key, value } of decodeRowBatchOrThrow(bytes))
        if (keys.has(key.join())) versions.set(key.join(), value.slice())
    return { versions, watermarks: await fetchWatermarks(this.address, request, this.deps.rpc) }
  }

  /** The first pass: streams and stores all rows after the last checkpoint. */
  private async fetchAll(request: StreamingRequest, id: SpanTransfer): Promise<void> {
    const { store, journal, onRows } = this.deps
    const reached = journal.getProgress(id)
    const rest =
      reached?.kind === 'checkpoint' ? { ...request, ...spanAfter(request, reached.key) } : request
    /** In key order. A failed write stays at the head, so that no checkpoint passes it. */
    const pendingWrites: PendingWrite[] = []
    let bytesSinceCheckpoint = 0
    let last: Uint8Array | undefined
    const writeCheckpoint = async (): Promise<void> => {
      if (last !== undefined && bytesSinceCheckpoint > 0)
        await journal.recordProgress(id, { kind: 'checkpoint', key: last })
      bytesSinceCheckpoint = 0
    }
    const awaitWrites = async (maxPending: number): Promise<void> => {
      while (pendingWrites.length > maxPending) {
        const oldest = at(pendingWrites, 0)
        await oldest.done
        pendingWrites.shift()
        bytesSinceCheckpoint += oldest.bytes
        last = oldest.key
        if (bytesSinceCheckpoint >= CHECKPOINT_INTERVAL_BYTES) await writeCheckpoint()
      }
    }
    try {
      for await (const { bytes, position } of this.readChunks(STREAM_ROWS_METHOD, rest)) {
        const merged = store.mergeSorted(await this.admitRows(bytes))
        const done = reportWhenStored(merged, pendingWrites.at(-1)?.done, () =>
          onRows(bytes.length, position),
        )
        // The error is thrown when the write is awaited later. Until then it must not count as
        // unhandled.
        done.catch(() => undefined)
        pendingWrites.push({ done, bytes: bytes.length, key: position })
        await awaitWrites(MAX_PENDING_WRITES)
      }
      await awaitWrites(0)
    } catch (error) {
      // Checkpoint for the next attempt. Otherwise a transfer from a slow source might never
      // finish.
      await awaitWrites(0).catch(() => undefined)
      await writeCheckpoint().catch(() => undefined)
      throw error
    } finally {
      // After an error, await the other writes too, so that none outlives this method.
      await Promise.allSettled(pendingWrites.map(({ done }) => done))
    }
  }

  /** Yields the chunks that the source sends for a span, skipping keepalives. */
  private async *readChunks(
    method: string,
    span: StreamingRequest,
    bucketHashes?: Uint8Array,
  ): AsyncGenerator<StreamChunk, void> {
    const { rpc, timeoutMs: timeout = SOURCE_TIMEOUT_MS } = this.deps
    const request = encodeKeepaliveRequest(span, this.deps.acceptsLostRows)
    const body = bucketHashes ? DifferencesRequest.encode({ bucketHashes, request }) : request
    for await (const chunk of rpc.open(this.address, method, body, { timeout }))
      if (chunk.bytes.length > 0) yield chunk
  }

  /**
   * Decodes rows, and returns them once the rate limiters and the free space allow storing them.
   * @throws {StorageError} if there is no space for them
   * @throws {Error} if the movement has ended meanwhile, since the rows would then never be cleaned
   *   up
   */
  private async admitRows(bytes: Uint8Array): Promise<readonly Entry[]> {
    for (const rateLimiter of this.deps.rateLimiters) await rateLimiter.acquire(bytes.length)
    const rows = decodeRowBatchOrThrow(bytes)
    if (rows.length > 0) await this.deps.checkSpace?.(bytes.length)
    if (!this.deps.isMoveActive()) throw new Error('the range movement has ended')
    return rows
  }

  /** The second pass. */
  private async verifyDigests(request: StreamingRequest): Promise<void> {
    let rest: Span = request
    for await (const { bytes, position } of this.readChunks(STREAM_DIGESTS_METHOD, request)) {
      const { from: next } = spanAfter(request, position)
      const batch = { ...request, from: rest.from, to: next }
      const fetchedBytes = await this.reconcileBatch(batch, SpanDigest.decode(bytes))
      this.deps.onCompared?.(fetchedBytes, position)
      rest = { from: next, to: request.to }
    }
    await this.settlePurgedRows(rest, () => true)
    // A digest may have included a client's write that is visible but not durable yet.
    await this.deps.store.flush()
  }

  /**
   * Compares a batch with the source's digest, and fetches what differs.
   * @returns the size of the rows fetched
   */
  private async reconcileBatch(batch: StreamingRequest, sourceDigest?: Digest): Promise<number> {
    const { storage } = this.deps
    const localDigest = await storage.digest(batch).catch(async (error: unknown) => {
      if (!(error instanceof CorruptRowError)) throw error
      // The source's version replaces a local row that is corrupt and cannot be restored.
      await this.refetchBatch(batch)
      return storage.digest(batch)
    })
    await this.deps.digestLimiter?.acquire(VERIFICATION_COST * localDigest.bytes)
    if (sourceDigest !== undefined && isSameDigest(sourceDigest, localDigest)) return 0
    if (localDigest.entries === 0) return this.refetchBatch(batch)
    const bucketCount = Math.min(BUCKETS_PER_ROW * localDigest.entries, MAX_BUCKETS)
    return this.fetchDifferences(batch, new BucketHashes(bucketCount))
  }

  /**
   * Fetches the rows of those buckets of a batch that differ.
   * @returns the size of the rows fetched
   */
  private async fetchDifferences(batch: StreamingRequest, hashes: BucketHashes): Promise<number> {
    for await (const entries of this.deps.storage.scan(batch))
      for (const entry of entries) hashes.add(entry)
    let differences: RowDifferences | undefined
    for await (const { bytes } of this.readChunks(STREAM_DIFFERENCES_METHOD, batch, hashes.bytes))
      differences = RowDifferences.decode(bytes)
    if (differences === undefined) throw new Error('the source sent malformed rows')
    if (differences.kind === 'tooLarge') return this.refetchBatch(batch)
    const sourceKeys = new Set(await this.mergeAndCheck(differences.rows))
    const buckets = new Set(differences.buckets)
    const isMissingAtSource = (key: Uint8Array): boolean =>
      buckets.has(hashes.findBucket(key)) && !sourceKeys.has(key.join())
    await this.settlePurgedRows(batch, isMissingAtSource)
    return differences.rows.length
  }

  /**
   * Fetches all rows of a batch.
   * @returns their size
   */
  private async refetchBatch(batch: StreamingRequest): Promise<number> {
    /** Bounded by one batch. */
    const sourceKeys = new Set<string>()
    let fetchedBytes = 0
    for await (const { bytes } of this.readChunks(STREAM_ROWS_METHOD, batch)) {
      for (const key of await this.mergeAndCheck(bytes)) sourceKeys.add(key)
      fetchedBytes += bytes.length
    }
    await this.settlePurgedRows(batch, (key) => !sourceKeys.has(key.join()))
    return fetchedBytes
  }

  /**
   * Merges encoded rows, and checks that the store then has them or newer versions.
   * @returns their keys, excluding entries that hold only a fencing token
   */
  private async mergeAndCheck(bytes: Uint8Array): Promise<string[]> {
    const { store } = this.deps
    const rows = await this.admitRows(bytes)
    await store.mergeSorted(rows)
    if (rows.length > 0 && !(await store.containsAll(rows)))
      throw new StorageError(
        'damaged',
        'The store is missing rows that it reported as written.',
        'Check its disk. The range movement is waiting for this node.',
      )
    await this.settleDisputes(await this.findRejectedRows(rows))
    return rows.filter(({ value }) => getWatermarkTime(value) > 0).map(({ key }) => key.join())
  }

  /** Returns the merged rows that the store has not kept, because it takes them for deleted. */
  private async findRejectedRows(rows: readonly Entry[]): Promise<Entry[]> {
    const { storage, store } = this.deps
    const watermarks = await store.readWatermarks()
    const rejected: Entry[] = []
    for (const { key, value } of rows) {
      if (getWatermarkTime(value) > watermarks.at(key).purgeWatermark || isTombstoneVersion(value))
        continue
      const stored = await storage.get(key)
      if (stored === undefined || getWatermarkTime(stored) === 0) rejected.push({ key, value })
    }
    return rejected
  }

  private async settleDisputes(rows: readonly Entry[]): Promise<void> {
    if (rows.length > 0) await this.deps.settleDisputes?.(rows)
  }

  /** Handles the local rows that the source takes for deleted. Tombstones need no second opinion. */
  private async settlePurgedRows(
    span: Span,
    isMissingAtSource: (key: Uint8Array) => boolean,
  ): Promise<void> {
    const { storage, store, watermarks = [] } = this.deps
    if (watermarks.every((each) => each.watermarks.purgeWatermark === 0)) return
    for await (const batch of storage.scan(span)) {
      const extra = batch.filter(({ key }) => isMissingAtSource(key))
      const purged = findPurgedRows(extra, watermarks)
      const tombstones = purged.filter(({ value }) => isTombstoneVersion(value))
      if (tombstones.length > 0) await store.remove(tombstones, () => true)
      await this.settleDisputes(purged.filter(({ value }) => !isTombstoneVersion(value)))
    }
  }
}

// ---- Repair watermarks on a new replica ----

/**
 * Returns the watermark update for a new replica. It adopts the write barrier before the first row,
 * but the purge watermark only after the last: below that watermark a missing row counts as
 * deleted, and during streaming many rows are still missing.
 *
 * @param isComplete whether all rows of the source have been streamed
 */
export function createWatermarkAdoption(
  watermarks: RepairWatermarks,
  isComplete: boolean,
): (current: RepairWatermarks) => RepairWatermarks {
  return raiseWatermarksTo(isComplete ? watermarks : { writeBarrier: watermarks.writeBarrier })
}

/**
 * Returns the rows that the source takes for deleted: those that it lacks and that are at or below
 * its purge watermark. Removing such a row leaves its fencing token, so that lower tokens are still
 * rejected.
 *
 * @param extra the rows that the new replica has and the source lacks
 * @param source the source's watermarks for the range
 */
export function findPurgedRows(
  extra: readonly Entry[],
  source: readonly WatermarkSpan[],
): readonly Removal[] {
  return extra.flatMap(({ key, value }) => {
    const timestampMs = getWatermarkTime(value)
    if (timestampMs === 0 || timestampMs > findWatermarks(source, key).purgeWatermark) return []
    return [{ key, value, left: getPurgeRemainder(value) }]
  })
}
