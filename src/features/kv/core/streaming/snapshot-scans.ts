/** A node's side of a snapshot: it takes part in the barrier, and streams the rows of its store. */
import { partitionPoint } from '../../../../base/collections/binary-search.ts'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { Millis } from '../../../../base/machine.ts'
import {
  unknownMethodError,
  unknownStreamError,
  type Service,
  type StreamChunk,
} from '../../../../base/rpc.ts'
import {
  CorruptRowError,
  countEntryBytes,
  successorKey,
  type Entry,
  type PointInTimeScan,
  type Span,
  type Storage,
} from '../../../../base/storage.ts'
import type { ServiceClock } from '../../../../base/timers.ts'
import type { ClusterView } from '../cluster-view.ts'
import { scanPastCorruptRows } from '../corrupt-row-scan.ts'
import { findSourceRejection } from '../local-state.ts'
import type { AdaptiveRateLimiter } from '../rate-limiter.ts'
import type { AckGate, EndHold } from '../requests/ack-gate.ts'
import { ALL_ROWS } from '../row.ts'
import type { WatermarkMap } from '../store/repair-watermarks.ts'
import type { RestoreRow, VersionedStore } from '../store/versioned-store.ts'
import {
  AddressedRequest,
  BarrierRequest,
  BarrierResponse,
  decodeSnapshotRequest,
  encodeSnapshotChunk,
  SnapshotYieldNotice,
  type PurgedSpan,
  type SnapshotChunk,
  type SnapshotRequest,
} from './streaming-codec.ts'

export const SNAPSHOT_ROWS_METHOD = 'snapshot/rows'
export const SNAPSHOT_BARRIER_METHOD = 'snapshot/barrier'

/** A released scan that nobody reads by then is closed, because its collector is gone. */
const UNREAD_SCAN_TIMEOUT_MS: Millis = 30_000

/** Sent while waiting for the rate limiter, so that the reader does not time out. */
const KEEPALIVE: SnapshotChunk = { purgedSpans: [], corruptKeys: [], rows: [] }

/** `yielded` precedes the first chunk that may have rows of a later time than the scan's start. */
export type ScanOutput = SnapshotChunk | 'yielded'

export interface SnapshotScansDeps {
  /** Repairs corrupt rows as it reads them. */
  readonly storage: Pick<Storage, 'scan'>
  readonly rawStorage: Pick<Storage, 'openPointInTimeScan'>
  readonly restoreRow: RestoreRow
  readonly store: Pick<VersionedStore, 'readWatermarks'>
  readonly ackGate: AckGate
  readonly cluster: ClusterView
  /** Limits the rate of all rows that this node streams out. */
  readonly rateLimiter: AdaptiveRateLimiter
  readonly time: ServiceClock
  /** Above the scan IDs of earlier starts. */
  readonly sessionId: number
  readonly warn: (text: string) => void
}

interface OpenScan extends PointInTimeScan {
  /** The repair watermarks from just before the scan was opened. */
  readonly watermarks: WatermarkMap
  readonly hasYielded: () => boolean
}

/** A scan that a barrier has opened, until its collector reads it. */
interface UnreadScan {
  readonly opening: Promise<OpenScan>
  readonly endHold: EndHold
  readonly cancelTimeout: () => void
}

export class SnapshotScans implements Service {
  private readonly deps: SnapshotScansDeps
  /** By scan ID. Bounded by the snapshots that began within `UNREAD_SCAN_TIMEOUT_MS`. */
  private readonly unread = new Map<number, UnreadScan>()
  private lastScanId: number
  private readers = 0

  constructor(deps: SnapshotScansDeps) {
    this.deps = deps
    this.lastScanId = Math.floor(deps.sessionId)
  }

  /** Whether a snapshot has a scan of this node's rows. */
  get isBeingRead(): boolean {
    return this.readers + this.unread.size > 0
  }

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== SNAPSHOT_BARRIER_METHOD) throw unknownMethodError(method)
    const request = BarrierRequest.decodeOrThrow(this.unwrap(body))
    return BarrierResponse.encode(await this.handleBarrierRequest(request))
  }

  /**
   * Streams this node's rows. A broken stream is not resumed, because the node may have
   * changed its ranges or lost rows in between.
   */
  async *stream(
    method: string,
    body: Uint8Array,
    from: Uint8Array,
  ): AsyncGenerator<StreamChunk, void> {
    if (method !== SNAPSHOT_ROWS_METHOD) throw unknownStreamError(method)
    const request = decodeSnapshotRequest(this.unwrap(body))
    if (from.length > 0)
      throw new Error('the connection was lost, and a snapshot cannot be resumed')
    this.assertIsSource(request.acceptsLostRows)
    let position: Uint8Array = ALL_ROWS.from
    for await (const output of this.read(request)) {
      const lastKey =
        output === 'yielded' ? undefined : (output.corruptKeys[0] ?? output.rows.at(-1)?.key)
      position = lastKey ?? successorKey(position)
      const bytes =
        output === 'yielded' ? SnapshotYieldNotice.encode({}) : encodeSnapshotChunk(output)
      yield { position, bytes }
    }
  }

  /** @throws {Error} if the step is refused */
  async handleBarrierRequest(request: BarrierRequest): Promise<BarrierResponse> {
    const { rawStorage, store, ackGate, cluster } = this.deps
    if ('acceptsLostRows' in request && !request.acceptsLostRows) this.assertIsSource(false)
    switch (request.kind) {
      case 'prepare':
        if (rawStorage.openPointInTimeScan === undefined) return { kind: 'unsupported' }
        // Once they are loaded, a hold does not wait for the disk.
        await store.readWatermarks()
        return { kind: 'prepared', refillMs: Math.ceil(ackGate.refillMs) }
      case 'hold':
        return { kind: 'held', scanId: await this.holdAndOpenScan() }
      case 'release':
        if (this.unread.get(request.scanId)?.endHold() !== true) return { kind: 'closed' }
        return { kind: 'released', epoch: cluster.epoch }
      case 'discard':
        this.discard(request.scanId)
        return { kind: 'closed' }
    }
  }

  /**
   * Reads the scan that a barrier has opened or, without its ID, a new one.
   * @throws {Error} if this node loses rows meanwhile, unless that is accepted
   */
  async *read({ acceptsLostRows, scanId }: SnapshotRequest): AsyncGenerator<ScanOutput, void> {
    const { cluster } = this.deps
    let scan: OpenScan | undefined
    this.readers++
    try {
      scan = await (scanId === undefined ? this.openScan() : this.take(scanId))
      if (scan === undefined) throw new Error('its scan was closed before it was read')
      let isYieldReported = false
      for await (const chunk of this.readChunks(scan)) {
        if (!acceptsLostRows && cluster.getReplicaState(cluster.self) === 'lost-rows')
          throw new Error(`${cluster.nameOf(cluster.self)} has lost rows`)
        if (!isYieldReported && (isYieldReported = scan.hasYielded())) yield 'yielded'
        yield chunk
      }
    } finally {
      this.readers--
      await scan?.close()
    }
  }

  close(): void {
    for (const scanId of this.unread.keys()) this.discard(scanId)
  }

  private unwrap(body: Uint8Array): Uint8Array {
    const request = AddressedRequest.decode(body)
    if (request?.recipient !== this.deps.cluster.self)
      throw new Error('the request is addressed to another node')
    return request.body
  }

  private assertIsSource(acceptsLostRows: boolean): void {
    const rejection = findSourceRejection(this.deps.cluster, acceptsLostRows)
    if (rejection !== undefined) throw new Error(rejection)
  }

  private async holdAndOpenScan(): Promise<number> {
    const { ackGate, time } = this.deps
    const scanId = ++this.lastScanId
    const discard = (): void => this.discard(scanId)
    const endHold = ackGate.hold(discard)
    const opening = this.openScan()
    const cancelTimeout = time.after(UNREAD_SCAN_TIMEOUT_MS, discard)
    this.unread.set(scanId, { opening, endHold, cancelTimeout })
    try {
      await opening
      return scanId
    } catch (error) {
      discard()
      throw error
    }
  }

  /** Hands an unread scan to the caller, who must close it. */
  private take(scanId: number): Promise<OpenScan> | undefined {
    const scan = this.unread.get(scanId)
    this.unread.delete(scanId)
    scan?.cancelTimeout()
    scan?.endHold()
    return scan?.opening
  }

  private discard(scanId: number): void {
    // A scan that could not be opened has failed its own request.
    void this.take(scanId)?.then(
      (scan) => scan.close(),
      () => undefined,
    )
  }

  private async openScan(): Promise<OpenScan> {
    const { storage, rawStorage, store, warn } = this.deps
    const watermarks = await store.readWatermarks()
    let hasYielded = false
    const scan = (await rawStorage.openPointInTimeScan?.(ALL_ROWS, (reason) => {
      hasYielded = true
      warn(
        `A snapshot has yielded to the writes on this node, because it cannot copy the former values of their rows: ${reason}.`,
      )
    })) ?? { batches: scanPastCorruptRows(storage, ALL_ROWS), close: () => Promise.resolve() }
    return { ...scan, watermarks, hasYielded: () => hasYielded }
  }

  /**
   * Returns a scan's rows, together with the purge watermarks that held from its start until each
   * row was read.
   */
  private async *readChunks(scan: OpenScan): AsyncGenerator<SnapshotChunk, void> {
    const { rawStorage, restoreRow, store, rateLimiter } = this.deps
    let { watermarks } = scan
    let lastMerged = watermarks
    let { from } = ALL_ROWS
    const readWatermarksUpTo = async (
      to: Uint8Array | null,
      rows: readonly Entry[] = [],
    ): Promise<readonly PurgedSpan[]> => {
      // Take the minimum, because a range given away during the scan has lost both its rows and its
      // watermark. Maps are immutable, and a merge visits all repair segments, so none is repeated.
      const current = await store.readWatermarks()
      if (current !== lastMerged) watermarks = watermarks.minWith(current)
      lastMerged = current
      const spans = watermarks.splitSpan({ from, to })
      from = to ?? from
      return spans.flatMap(({ watermarks: { purgeWatermark }, ...span }) =>
        purgeWatermark > 0
          ? [{ ...span, purgeWatermark }]
          : listUnrepairedSpans(scan.watermarks, span, rows),
      )
    }
    for await (const found of scan.batches) {
      if (found instanceof CorruptRowError) {
        // A repaired row may be of a later time, so the scans of the other replicas supply this one.
        if (rawStorage.openPointInTimeScan) await restoreRow(found.key).catch(() => undefined)
        const purgedSpans = await readWatermarksUpTo(successorKey(found.key))
        yield { purgedSpans, corruptKeys: [found.key], rows: [] }
        continue
      }
      const last = found.at(-1)
      if (last === undefined) continue
      yield* rateLimiter.acquireWithKeepalives(countEntryBytes(found), KEEPALIVE)
      const purgedSpans = await readWatermarksUpTo(successorKey(last.key), found)
      yield { purgedSpans, corruptKeys: [], rows: found }
    }
    yield { purgedSpans: await readWatermarksUpTo(null), corruptKeys: [], rows: [] }
  }
}

/**
 * Lists the parts of a span that have rows, but had no purge watermark when the scan began. A stale
 * disk may never have been repaired, whereas a watermark that was cleared since proves nothing.
 */
function listUnrepairedSpans(
  atStart: WatermarkMap,
  span: Span,
  rows: readonly Entry[],
): PurgedSpan[] {
  return atStart.splitSpan(span).flatMap(({ from, to, watermarks: { purgeWatermark } }) => {
    const first = rows[partitionPoint(rows, ({ key }) => compareBytes(key, from) < 0)]
    const hasRows = first !== undefined && (to === null || compareBytes(first.key, to) < 0)
    return purgeWatermark === 0 && hasRows ? [{ from, to, purgeWatermark }] : []
  })
}
