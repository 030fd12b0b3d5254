/**
 * Moves the rows that one store has and another lacks, for streaming, catching up and cleanup. The
 * sender of a request describes one local page: first by digests, then by the versions in the
 * buckets that differ.
 */
import type { LocalRows, PageSource, ScannedPage } from './local-rows.ts'
import {
  ALL_BUCKETS,
  computeDigests,
  countFittingRows,
  getNextToken,
  selectBuckets,
  type KeyVersion,
  type LocalPage,
  type RowPage,
} from './pages.ts'
import type { PeerCall, PeerReply, PeerRequest } from './peer-messages.ts'
import type { StoreRow, TokenInterval } from './row-storage.ts'
import type { StoreRuntime } from './runtime.ts'
import { getRowBytes, type Throttle } from './throttle.ts'

const PAGE_TIMEOUT_MS = 30_000

/** The other store's host ID, and the epoch, keyspace and round of the requests to it. */
export type TransferPeer = Pick<PeerRequest, 'to' | 'epoch'> & PageSource

export class PageTransfer {
  private readonly local: LocalRows
  private readonly call: PeerCall
  private readonly throttle: Throttle
  private readonly runtime: StoreRuntime
  /** When the throttles of this store and of its peers allow the next request. */
  private resumeAt = 0

  constructor(local: LocalRows, call: PeerCall, throttle: Throttle, runtime: StoreRuntime) {
    this.local = local
    this.call = call
    this.throttle = throttle
    this.runtime = runtime
  }

  /** Yields the local pages of an interval, and delays the next request by what they have cost. */
  async *readPages(source: PageSource, interval: TokenInterval): AsyncGenerator<ScannedPage> {
    for await (const page of this.local.readPages(source, interval)) {
      this.pause(this.throttle.charge(page.scannedBytes, this.runtime.now()))
      yield page
    }
  }

  /**
   * Yields the rows of an interval of which the peer has a newer version. The caller stores each
   * page before it takes the next. The interval is then complete up to the page's `next`.
   */
  async *pull(
    peer: TransferPeer,
    interval: TokenInterval,
    signal: AbortSignal,
  ): AsyncGenerator<RowPage> {
    for await (const page of this.readPages(peer, interval)) {
      const request = { kind: 'scan', ...peer, first: page.first, last: page.last } as const
      const buckets = await this.findDifferingBuckets(request, page, signal)
      let known = selectBuckets(page.rows, buckets)
      for (let first = buckets.length > 0 ? page.first : null; first !== null;) {
        const summary = { first, buckets, versions: toVersions(known) }
        const reply: PeerReply = await this.exchange({ ...request, ...summary }, signal)
        const { rows = [], next = null } = reply
        yield { rows, next: next ?? getNextToken(page, interval) }
        known = [...known, ...rows].filter(({ token }) => next !== null && token >= next)
        first = next
      }
    }
  }

  /** Sends the rows of a page that the peer lacks. */
  async push(peer: TransferPeer, page: LocalPage, signal: AbortSignal): Promise<void> {
    const request = { kind: 'handover', ...peer, rows: [] } as const
    const { first, last } = page
    const buckets = await this.findDifferingBuckets({ ...request, first, last }, page, signal)
    const lacking = new Set(selectBuckets(page.rows, buckets))
    for (let offered = [...lacking]; offered[0] !== undefined;) {
      const summary = { first: offered[0].token, last, versions: toVersions(offered) }
      const { present = [], next = null } = await this.exchange({ ...request, ...summary }, signal)
      for (const [i, row] of offered.entries()) if (present.includes(i)) lacking.delete(row)
      offered = offered.filter(({ token }) => next !== null && token >= next)
    }
    for (const rest = [...lacking]; rest.length > 0;)
      await this.exchange({ ...request, rows: rest.splice(0, countFittingRows(rest)) }, signal)
  }

  private async findDifferingBuckets(
    request: Extract<PeerRequest, { kind: 'scan' | 'handover' }>,
    { rows }: LocalPage,
    signal: AbortSignal,
  ): Promise<readonly number[]> {
    if (rows.length === 0) return ALL_BUCKETS
    const reply = await this.exchange({ ...request, digests: computeDigests(rows) }, signal)
    if (reply.differing === undefined) throw new Error('a store did not compare the digests')
    return reply.differing
  }

  private async exchange(request: PeerRequest, signal: AbortSignal): Promise<PeerReply> {
    const { runtime } = this
    while (this.resumeAt > runtime.now() && !signal.aborted)
      await runtime.sleep(Math.max(1, this.resumeAt - runtime.now()), signal)
    signal.throwIfAborted()
    const reply = await runtime.withTimeout(PAGE_TIMEOUT_MS, signal, (limited) =>
      this.call(request, limited),
    )
    signal.throwIfAborted()
    const bytes = getRowBytes('rows' in request ? request.rows : (reply.rows ?? []))
    this.pause(Math.max(this.throttle.charge(bytes, runtime.now()), reply.pauseMs ?? 0))
    return reply
  }

  private pause(durationMs: number): void {
    this.resumeAt = Math.max(this.resumeAt, this.runtime.now() + durationMs)
  }
}

function toVersions(rows: readonly StoreRow[]): KeyVersion[] {
  return rows.map(({ key, version }) => [key, version])
}
