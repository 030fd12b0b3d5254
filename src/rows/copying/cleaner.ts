/**
 * Deletes the rows of ranges that this node no longer owns, like `nodetool cleanup`, once the node
 * signals that it is safe. Each batch is first compared with the current owners and handed over to
 * those that differ: a replica that was partitioned while its range moved may hold the only copy of
 * a write acknowledged at ONE. Cleanup stops as soon as the epoch changes, because the range may be
 * moving back.
 */
import { digestOf, sameDigest } from '../digester.js'
import { NO_BOUNDS } from '../store/bounds.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { ALL_ROWS, keyspaceIn, spanOfKeyspace, spansOf } from '../row.js'
import type { Rpc } from '../../base/rpc.js'
import { behind, DamagedRow, sizeOf, type Entry, type Span } from '../storage.js'
import type { RingEvent, Spare } from '../../cluster/ring-event.js'
import type { HostId } from '../../gossip/identity.js'
import { DIGEST, HAND, isUnknown, TAKE, type CopyParts } from './copy-answers.js'
import { addressedBytes, spanBytes, handedBytes, packed, readDigest } from './copy-bytes.js'
import { Stop, type WorkerClock } from '../../base/timers.js'

/** Delay before a retry after an owner was unreachable or the store failed. */
const WAIT = 5000
const ASKED = { timeout: 15_000 }
/**
 * A batch up to this size is handed over without comparing digests. A cancelled movement leaves
 * only a few scattered rows here, and to compare them the owner would have to read all of its rows
 * in between.
 */
const FEW = 16 * 1024
/**
 * The store is compacted each time this much has been deleted. The disk may be almost full, and
 * shutdown has to wait for a running compaction.
 */
const PIECE = 32 * 1024 * 1024
/**
 * Smaller deletions are left to background compaction, because compacting also rewrites the
 * surrounding files.
 */
const PIECE_LEAST = 4 * 1024 * 1024

export interface CleanerParts extends Omit<CopyParts, 'versions'> {
  readonly versions: Pick<VersionedStore, 'bind' | 'boundsNow' | 'flush' | 'remove'>
  readonly rpc: Rpc
  readonly time: WorkerClock
  /**
   * Whether a snapshot is reading this node. Cleanup must then wait: the scan may not be
   * point-in-time, and may already have passed these rows on their new owners.
   */
  readonly isRead?: () => boolean
  /** Called when all obsolete rows have been handed over and deleted. */
  readonly onCleaned?: (epoch: number) => void
}

type Drop = Extract<RingEvent, { kind: 'ring.drop' }>

export class Cleaner {
  /** Rows deleted and rows handed over since the start. */
  readonly counts = { dropped: 0, handed: 0 }
  /** The last epoch for which cleanup completed; 0 if none has. */
  cleaned = 0
  private readonly parts: CleanerParts
  private readonly ending = new Stop()
  /** Tail of the queue of cleanups, which run one at a time. */
  private work: Promise<void> = Promise.resolve()

  constructor(parts: CleanerParts) {
    this.parts = parts
  }

  begin(drop: Drop): void {
    this.work = this.work.then(() => this.clean(drop))
  }

  async close(): Promise<void> {
    this.ending.end()
    await this.work
  }

  private async clean({ epoch, spares, keyspaces }: Drop): Promise<void> {
    const { sight, time } = this.parts
    const may = (): boolean => sight.epoch === epoch && !this.ending.isOver
    // A write that this node accepted as a replica may not have reached the disk yet. Without a
    // flush it would escape the cleanup.
    if (spares.length > 0) await this.parts.versions.flush()
    let left: readonly Spare[] = spares
    for (let isClean = false; !isClean && may();) {
      const failed: Spare[] = []
      for (const spare of left) if (!(await this.clear(spare, may))) failed.push(spare)
      left = failed
      isClean = left.length === 0 && (await this.dropForeign(new Set(keyspaces), may))
      if (!isClean) await time.sleep(WAIT, this.ending)
    }
    if (!may()) return
    this.cleaned = epoch
    this.parts.onCleaned?.(epoch)
  }

  /**
   * Hands over and deletes the rows of one range.
   * @returns false if this failed and must be retried
   */
  private async clear({ keyspace, range, owners }: Spare, may: () => boolean): Promise<boolean> {
    try {
      for (const span of spansOf(keyspace, range)) await this.clearSpan(span, owners, may)
      return true
    } catch {
      // An owner is down, a disk is full, or a snapshot is in progress. The caller retries the
      // range.
      return false
    }
  }

  private async clearSpan(
    span: Span,
    owners: readonly HostId[],
    may: () => boolean,
  ): Promise<void> {
    if (!may()) return
    // Clear the repair watermarks first. A purge watermark left without its rows would imply that
    // they had all been deleted.
    await this.parts.versions.bind([span], (held) => (may() ? NO_BOUNDS : held))
    for (let rest: Span | undefined = span; rest !== undefined;)
      rest = await this.clearPiece(rest, owners, may)
  }

  /**
   * Hands over and deletes the first chunk of a span. Each chunk uses a new scan, because the store
   * cannot reclaim data that an open scan sees.
   * @returns the rest of the span, if any
   */
  private async clearPiece(
    span: Span,
    owners: readonly HostId[],
    may: () => boolean,
  ): Promise<Span | undefined> {
    let { from } = span
    let bytes = 0
    try {
      for await (const batch of this.parts.storage.scan(span)) {
        const last = batch[batch.length - 1]
        if (last === undefined || !may()) return undefined
        if (this.parts.isRead?.() === true)
          throw new Error('a snapshot is still reading these rows')
        await this.parts.pace.take(sizeOf(batch))
        const next = behind(span, last.key).from
        for (const owner of owners) await this.hand({ from, to: next }, batch, owner, may)
        if (await this.parts.versions.remove(batch, may)) this.counts.dropped += batch.length
        from = next
        bytes += sizeOf(batch)
        if (bytes >= PIECE) break
      }
    } catch (error) {
      // Deletions use space until they are compacted, so they may be what filled the disk.
      if (bytes > 0) await this.parts.storage.compact?.(span.from, from)
      throw error
    }
    if (bytes >= PIECE_LEAST) await this.parts.storage.compact?.(span.from, from)
    return bytes >= PIECE ? { from, to: span.to } : undefined
  }

  /** Sends a batch to an owner. A large batch is skipped if the owner's digest matches. */
  private async hand(
    span: Span,
    batch: readonly Entry[],
    owner: HostId,
    may: () => boolean,
  ): Promise<void> {
    const address = this.parts.sight.addressOf(owner)
    if (address === undefined) throw new Error('the address of a new replica is unknown')
    const { rpc } = this.parts
    const ask = (method: string, body: Uint8Array): Promise<Uint8Array> =>
      rpc.ask(address, method, addressedBytes({ of: owner, body }), ASKED)
    const most = sizeOf(batch)
    if (most > FEW) {
      const theirs = readDigest(await ask(DIGEST, spanBytes({ ...span, most })))
      if (theirs !== undefined && sameDigest(theirs, digestOf(batch, this.parts.hash))) return
    }
    const rows = packed(batch)
    const { epoch, self } = this.parts.sight
    // The ring record, and so the owners, may have changed while the digests were compared.
    if (!may()) return
    await ask(HAND, handedBytes({ epoch, by: self, rows })).catch((error: unknown) => {
      // Older agents support only the handover method without an epoch.
      if (!isUnknown(error)) throw error
      return ask(TAKE, rows)
    })
    this.counts.handed += batch.length
  }

  /**
   * Deletes the rows and repair watermarks of keyspaces that are no longer in the ring record.
   *
   * @returns false if the store failed or a snapshot is in progress, so that the caller must retry
   */
  private async dropForeign(known: ReadonlySet<string>, may: () => boolean): Promise<boolean> {
    try {
      // A keyspace may have watermarks but no rows.
      const parts = (await this.parts.versions.boundsNow()).within(ALL_ROWS)
      for (const keyspace of new Set(parts.flatMap(({ from }) => keyspaceIn(from) ?? [])))
        if (!known.has(keyspace)) await this.clearSpan(spanOfKeyspace(keyspace), [], may)
      for (let rest: Span | undefined = ALL_ROWS; rest !== undefined && may();) {
        const key = await this.firstIn(rest)
        const keyspace = key && keyspaceIn(key)
        if (keyspace === undefined) return true
        const span = spanOfKeyspace(keyspace)
        if (!known.has(keyspace)) await this.clearSpan(span, [], may)
        rest = span.to === null ? undefined : { from: span.to, to: null }
      }
      return true
    } catch {
      return false
    }
  }

  private async firstIn(span: Span): Promise<Uint8Array | undefined> {
    try {
      for await (const [first] of this.parts.storage.scan(span)) return first?.key
      return undefined
    } catch (error) {
      // The key of a corrupt row still identifies its keyspace.
      if (error instanceof DamagedRow) return error.key
      throw error
    }
  }
}
