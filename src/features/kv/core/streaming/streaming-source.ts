/**
 * The source side of range streaming. Streams the rows of a span, or their digests, under this
 * node's rate limit. Also accepts rows that other nodes hand over before deleting them. A source
 * serves a movement only once it has reached the movement's epoch, because from then on every write
 * that it acknowledges also goes to the new replica.
 */
import { Digester, digestEntries, type Hash } from '../digester.ts'
import type { VersionedStore } from '../store/versioned-store.ts'
import {
  unknownMethodError,
  unknownStreamError,
  type StreamChunk,
  type Service,
} from '../../../../base/rpc.ts'
import {
  spanAfter,
  CorruptRowError,
  countEntryBytes,
  type Entry,
  type Storage,
} from '../../../../base/storage.ts'
import { VERIFICATION_COST } from '../../../../ring/streaming-work.ts'
import type { StreamingView, HandoverOrigin } from '../cluster-view.ts'
import { findSourceRejection, type LocalConditions } from '../local-state.ts'
import {
  encodeWatermarkSpans,
  SpanDigest,
  encodeRowBatch,
  AddressedRequest,
  RowDifferences,
  DifferencesRequest,
  DigestRequest,
  HandoverRequest,
  StreamingRequest,
  decodeRowBatchOrThrow,
  hasLostRowsFlag,
} from './streaming-codec.ts'
import { BUCKET_HASH_BYTES, BucketHashes } from './bucket-hashes.ts'
import type { AdaptiveRateLimiter } from '../rate-limiter.ts'

/**
 * RPC method names. `STREAM_ROWS_METHOD` streams a span's rows, `STREAM_DIGESTS_METHOD` streams one
 * digest per batch, and `SPAN_DIGEST_METHOD` returns one digest for the whole span.
 */
export const STREAM_ROWS_METHOD = 'copy/rows'
export const STREAM_DIGESTS_METHOD = 'copy/digests'
export const SPAN_DIGEST_METHOD = 'copy/digest'
/** Sends the rows of a batch that differ from the requester's, as a stream of one chunk. */
export const STREAM_DIFFERENCES_METHOD = 'copy/differences'
export const HANDOVER_METHOD = 'copy/hand'
/** Returns the repair watermarks of a span that is being streamed. */
export const WATERMARKS_METHOD = 'copy/bounds'

/** An empty chunk, which shows that the source is alive while it waits for its rate limiter. */
const KEEPALIVE = new Uint8Array()
/** The position after the only chunk of a `STREAM_DIFFERENCES_METHOD` stream. */
const DIFFERENCES_SENT = Uint8Array.of(1)
/** Limits the span that is compared by buckets, so that all of its rows fit into one chunk. */
const MAX_COMPARED_BYTES = 768 * 1024

export interface StreamingSourceDeps {
  readonly storage: Storage
  readonly store: VersionedStore
  readonly cluster: StreamingView
  /** Limits the rate of all rows that this node streams out. */
  readonly rateLimiter: AdaptiveRateLimiter
  readonly hash?: () => Hash
}

export class StreamingSource implements Service {
  private readonly deps: StreamingSourceDeps

  constructor(deps: StreamingSourceDeps) {
    this.deps = deps
  }

  stream(method: string, body: Uint8Array, from: Uint8Array): AsyncIterable<StreamChunk> {
    if (method === STREAM_ROWS_METHOD) return this.streamBatches(body, from, 1, encodeRowBatch)
    if (method === STREAM_DIFFERENCES_METHOD) return this.streamDifferences(body, from)
    const { hash } = this.deps
    if (method === STREAM_DIGESTS_METHOD)
      return this.streamBatches(body, from, VERIFICATION_COST, (batch) =>
        SpanDigest.encode(digestEntries(batch, hash)),
      )
    throw unknownStreamError(method)
  }

  async answer(method: string, bytes: Uint8Array): Promise<Uint8Array> {
    const { recipient, body } = AddressedRequest.decodeOrThrow(bytes)
    if (recipient !== this.deps.cluster.self)
      throw new Error(`the request is addressed to another node (${recipient})`)
    if (method === SPAN_DIGEST_METHOD) return this.handleDigest(body).catch(toMismatchDigest)
    if (method === HANDOVER_METHOD) return this.handleHandover(body)
    if (method === WATERMARKS_METHOD) return this.handleWatermarks(body)
    throw unknownMethodError(method)
  }

  /**
   * Scans the requested span, and yields one chunk per batch, encoded by `encodeBatch`.
   * @param cost what each byte of the rows counts against the rate limit
   */
  private async *streamBatches(
    body: Uint8Array,
    from: Uint8Array,
    cost: number,
    encodeBatch: (batch: readonly Entry[]) => Uint8Array,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    const span = this.validateRequest(body)
    const rest = from.length === 0 ? span : spanAfter(span, from)
    const { storage, rateLimiter } = this.deps
    let position = from
    for await (const batch of storage.scan(rest)) {
      const last = batch[batch.length - 1]
      if (last === undefined) continue
      const bytes = encodeBatch(batch)
      yield* rateLimiter.acquireWithKeepalives(cost * countEntryBytes(batch), {
        position,
        bytes: KEEPALIVE,
      })
      this.validateRequest(body)
      position = last.key
      yield { position, bytes }
    }
    // The scan may have ended early because the store has lost its rows.
    this.validateRequest(body)
  }

  /**
   * Sends the differences in a single chunk, because the requester may delete rows that are not
   * among them. Two chunks could come from different scans, with a broken connection in between.
   */
  private async *streamDifferences(
    body: Uint8Array,
    from: Uint8Array,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    if (from.length > 0) return
    const decoded = DifferencesRequest.decodeOrThrow(body)
    const { storage, rateLimiter } = this.deps
    const entries: Entry[] = []
    let bytes = 0
    for await (const batch of storage.scan(this.validateRequest(decoded.request))) {
      bytes += countEntryBytes(batch)
      if (bytes > MAX_COMPARED_BYTES) break
      entries.push(...batch)
    }
    yield* rateLimiter.acquireWithKeepalives(bytes, { position: from, bytes: KEEPALIVE })
    this.validateRequest(decoded.request)
    const differences: RowDifferences =
      bytes > MAX_COMPARED_BYTES
        ? { kind: 'tooLarge' }
        : findDifferences(entries, decoded.bucketHashes)
    yield { position: DIFFERENCES_SENT, bytes: RowDifferences.encode(differences) }
  }

  /**
   * Decodes a streaming request.
   * @throws {Error} if this node may not serve it at present
   */
  private validateRequest(body: Uint8Array): StreamingRequest {
    const request = StreamingRequest.decodeOrThrow(body)
    const rejection = findStreamingRejection(request, this.deps.cluster, hasLostRowsFlag(body))
    if (rejection !== undefined) throw new Error(rejection)
    return request
  }

  private async handleDigest(body: Uint8Array): Promise<Uint8Array> {
    const request = DigestRequest.decodeOrThrow(body)
    const { storage, hash } = this.deps
    const digester = new Digester(hash?.())
    let bytes = 0
    for await (const batch of storage.scan(request)) {
      bytes += countEntryBytes(batch)
      if (bytes > request.maxBytes) return SpanDigest.encode({ entries: 0, bytes, hash: '' })
      for (const entry of batch) digester.add(entry)
    }
    return SpanDigest.encode(digester.digest())
  }

  private async handleWatermarks(body: Uint8Array): Promise<Uint8Array> {
    const span = this.validateRequest(body)
    return encodeWatermarkSpans((await this.deps.store.readWatermarks()).splitSpan(span))
  }

  private async handleHandover(body: Uint8Array): Promise<Uint8Array> {
    const handover = HandoverRequest.decodeOrThrow(body)
    const entries = decodeRowBatchOrThrow(handover.rows)
    this.checkHandoverFence(entries, handover)
    await this.deps.store.mergeSorted(entries, true)
    // If the range moved during the write, its new replica may lack these rows. Failing makes the
    // sender resend them.
    this.checkHandoverFence(entries, handover)
    return new Uint8Array()
  }

  private checkHandoverFence(entries: readonly Entry[], origin: HandoverOrigin): void {
    const rejection = this.deps.cluster.findHandoverRejection(entries, origin)
    if (rejection !== undefined) throw new Error(rejection)
  }
}

function findDifferences(entries: readonly Entry[], requesterHashes: Uint8Array): RowDifferences {
  const hashes = new BucketHashes(requesterHashes.length / BUCKET_HASH_BYTES)
  for (const entry of entries) hashes.add(entry)
  const buckets = hashes.findDifferingBuckets(requesterHashes)
  const rows = entries.filter(({ key }) => buckets.has(hashes.findBucket(key)))
  return { kind: 'found', buckets: [...buckets], rows: encodeRowBatch(rows) }
}

/**
 * Turns a corrupt-row error into a digest that matches no other, so that the requester hands over
 * its rows and continues.
 */
function toMismatchDigest(error: unknown): Uint8Array {
  if (!(error instanceof CorruptRowError)) throw error
  return SpanDigest.encode({ entries: 0, bytes: 0, hash: '' })
}

/**
 * Checks whether a node may act as a streaming source. It must have reached the epoch at which the
 * movement began. From then on every write that it acknowledges also goes to the new replica, so
 * the stream and the writes together miss nothing.
 *
 * @returns the reason for rejecting the request, which may be temporary, or undefined if it is
 *   allowed
 */
export function findStreamingRejection(
  { source, move, epoch }: Pick<StreamingRequest, 'source' | 'move' | 'epoch'>,
  node: LocalConditions & Pick<StreamingView, 'self' | 'epoch' | 'isMoveInProgress'>,
  acceptsLostRows = false,
): string | undefined {
  // Another node, without the rows, may have taken over the source's address.
  if (source !== node.self) return `this node is not the streaming source (${source})`
  const rejection = findSourceRejection(node, acceptsLostRows)
  if (rejection !== undefined) return rejection
  if (node.epoch < epoch) return `this node is still at epoch ${node.epoch}`
  return node.isMoveInProgress(move)
    ? undefined
    : `range movement ${move} is not in progress on this node`
}
