/**
 * Deletes the rows of ranges that this node no longer keeps, as `nodetool cleanup` does, once the node
 * allows it. Each batch is first compared with its owners, and given to those that differ: a replica that
 * was cut off while its range moved may be the only one with a write that was acknowledged at ONE. With
 * another epoch the work stops at once, because the range may be moving back.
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

/** Milliseconds before what failed is tried again: an owner was away, or the store refused. */
const WAIT = 5000
const ASKED = { timeout: 15_000 }
/**
 * Bytes of rows that an owner is given without a comparison. Writes that reached this node before a movement was cancelled
 * are few, and to compare them the owner would read all that it has between them.
 */
const FEW = 16 * 1024
/** Bytes of deleted rows after which the store gives their room back: the disk may be almost full, and a stop waits for it. */
const PIECE = 32 * 1024 * 1024
/** Fewer are left to the store, for it writes the files around them anew. */
const PIECE_LEAST = 4 * 1024 * 1024

export interface CleanerParts extends Omit<CopyParts, 'versions'> {
  readonly versions: Pick<VersionedStore, 'bind' | 'boundsNow' | 'flush' | 'remove'>
  readonly rpc: Rpc
  readonly time: WorkerClock
  /** Whether a snapshot is being read here. Its scan may not see one moment, and the owners may have been read already. */
  readonly isRead?: () => boolean
  /** Told when all such rows are with their owners, and deleted here. */
  readonly onCleaned?: (epoch: number) => void
}

type Drop = Extract<RingEvent, { kind: 'ring.drop' }>

export class Cleaner {
  /** Rows deleted and rows handed over since the start. */
  readonly counts = { dropped: 0, handed: 0 }
  /** The last epoch under which this node has finished; 0 before any. */
  cleaned = 0
  private readonly parts: CleanerParts
  private readonly ending = new Stop()
  /** The work for the last epoch: each begins when the one before has ended. */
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
    // A write that this node took as a replica may still be on its way to the disk, and would stay there for good.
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

  /** @returns whether all rows of the range are deleted */
  private async clear({ keyspace, range, owners }: Spare, may: () => boolean): Promise<boolean> {
    try {
      for (const span of spansOf(keyspace, range)) await this.clearSpan(span, owners, may)
      return true
    } catch {
      // An owner is away, a disk is full, or a snapshot is being read: the range is tried again.
      return false
    }
  }

  private async clearSpan(
    span: Span,
    owners: readonly HostId[],
    may: () => boolean,
  ): Promise<void> {
    if (!may()) return
    // First the bounds: a floor that outlives its rows would say that all of them had been deleted.
    await this.parts.versions.bind([span], (held) => (may() ? NO_BOUNDS : held))
    for (let rest: Span | undefined = span; rest !== undefined;)
      rest = await this.clearPiece(rest, owners, may)
  }

  /** Deletes the first rows of a span, by a scan of their own: a store keeps what a scan sees. @returns the rest, if any */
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
      // Deletions take room until they are compacted: they may be what has filled the disk.
      if (bytes > 0) await this.parts.storage.compact?.(span.from, from)
      throw error
    }
    if (bytes >= PIECE_LEAST) await this.parts.storage.compact?.(span.from, from)
    return bytes >= PIECE ? { from, to: span.to } : undefined
  }

  /** Gives these rows to an owner, unless they are many and its digest of them is the same. */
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
    // The record may have changed while the digests were compared, and the owners with it.
    if (!may()) return
    await ask(HAND, handedBytes({ epoch, by: self, rows })).catch((error: unknown) => {
      // A released build takes rows without a record.
      if (!isUnknown(error)) throw error
      return ask(TAKE, rows)
    })
    this.counts.handed += batch.length
  }

  /**
   * Deletes the rows of keyspaces that are not in the record, and their bounds: nobody owns them.
   *
   * @returns false: the store has failed or a snapshot is being read, and this is to be tried again
   */
  private async dropForeign(known: ReadonlySet<string>, may: () => boolean): Promise<boolean> {
    try {
      // A keyspace may have bounds here, and no row.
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
      // A row that is lost names its keyspace as well as any other.
      if (error instanceof DamagedRow) return error.key
      throw error
    }
  }
}
