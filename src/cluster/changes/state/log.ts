/**
 * A node's log of ring records: the current record, the retained history, and records that are
 * being written. A node applies and advertises a record only once it is on disk. Each record
 * contains the digest of its parent (the previous record), so received records can be verified.
 */
import { countItemsThatFit } from '../../../base/wire/batch-size.ts'
import { assert } from '../../../base/assert.ts'
import { historyKey, ringKeys, type RestoredRing } from '../wire/durable-ring.ts'
import { getClusterId } from '../../record/record.ts'
import { NO_DIGEST, type RecordDigest } from '../../record/digest.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { RingOutbox } from './ring-outbox.ts'

/** Size limits for a response, so that it fits into one frame. */
const MAX_RESPONSE_BYTES = 500_000
const MAX_RESPONSE_RECORDS = 64

/**
 * A larger record counts as this size in the history. By default a large
 * ring thus retains five records, so that deltas and watches can span a whole range movement.
 */
const MAX_COUNTED_RECORD_BYTES = 200_000

/** Limits on the history that is retained for lagging nodes and watching clients. */
interface HistoryLimits {
  readonly historyEpochs: number
  readonly historyBytes: number
}

/**
 * Two different records for the same epoch. Either two clusters share a name, or a disk was cloned.
 */
interface RecordConflict {
  /** The digest that this node has for the epoch. */
  readonly own: RecordDigest
  readonly other: RecordDigest
  readonly epoch: number
}

export class RecordLog {
  private readonly outbox: RingOutbox
  private readonly limits: HistoryLimits
  /**
   * An unbroken chain in epoch order, ending with the current record. Bounded by the history
   * limits.
   */
  private records: EncodedRecord[] = []
  /**
   * Newer records that are being written, in epoch order. Bounded by what arrives during one write.
   */
  private writing: readonly EncodedRecord[] = []
  /** Epochs of the records that are stored under a history key. Bounded like `records`. */
  private readonly persistedHistoryEpochs = new Set<number>()

  constructor(
    outbox: RingOutbox,
    limits: HistoryLimits,
    { record, history }: Pick<RestoredRing, 'record' | 'history'>,
  ) {
    this.outbox = outbox
    this.limits = limits
    if (record !== null) this.records = [record]
    this.prependAncestors(history.filter((encoded) => encoded.record.epoch < this.epoch))
    for (const { record: earlier, digest } of history) {
      if (this.getDigestAt(earlier.epoch) === digest) this.persistedHistoryEpochs.add(earlier.epoch)
      else this.deleteHistoryEntry(earlier.epoch)
    }
  }

  /** The latest persisted record, which is the one in effect on this node. */
  get current(): EncodedRecord | undefined {
    return this.records.at(-1)
  }

  /** 0 if there is no record yet. */
  get epoch(): number {
    return this.current?.record.epoch ?? 0
  }

  get digest(): RecordDigest {
    return this.current?.digest ?? NO_DIGEST
  }

  get clusterId(): RecordDigest {
    const { current } = this
    return current === undefined ? NO_DIGEST : getClusterId(current.record, current.digest)
  }

  /** The retained records, without gaps, ending with the current one. */
  get history(): readonly EncodedRecord[] {
    return this.records
  }

  get oldest(): EncodedRecord | undefined {
    return this.records[0]
  }

  /**
   * Whether a newer record is being written, which means that the next epoch is already decided.
   */
  get isWriting(): boolean {
    return this.writing.length > 0
  }

  /** The epoch of the newest record that is stored or being written. */
  get newestEpoch(): number {
    return this.writing.at(-1)?.record.epoch ?? this.epoch
  }

  /** Finds a record that is retained or being written. */
  findByDigest(digest: RecordDigest): EncodedRecord | undefined {
    return [...this.records, ...this.writing].findLast((encoded) => encoded.digest === digest)
  }

  /** Whether a record is newer than all records that are stored or being written. */
  isNewer({ record }: EncodedRecord): boolean {
    return record.epoch > this.newestEpoch
  }

  /** Whether the new records among `records` form a digest chain from the newest local record. */
  isContinuedBy(records: readonly EncodedRecord[]): boolean {
    const latest = this.writing.at(-1) ?? this.current
    return (
      latest !== undefined && isHashChain([latest, ...records.filter((each) => this.isNewer(each))])
    )
  }

  /** Finds a record whose digest or parent digest contradicts another record of that epoch. */
  findConflict(records: readonly EncodedRecord[]): RecordConflict | undefined {
    const known = new Map(this.records.map((encoded) => [encoded.record.epoch, encoded.digest]))
    for (const { record, digest } of [...this.writing, ...records]) {
      const { epoch } = record
      const own = known.get(epoch)
      if (own !== undefined && own !== digest) return { own, other: digest, epoch }
      known.set(epoch, digest)
      const parent = known.get(epoch - 1)
      if (parent !== undefined && parent !== record.parent)
        return { own: parent, other: record.parent, epoch: epoch - 1 }
    }
    return undefined
  }

  // ANCHOR: append
  /**
   * Starts persisting the new records among `records`, which must be chosen and in epoch order.
   * @returns a conflict, if any, in which case nothing is stored
   */
  append(records: readonly EncodedRecord[]): RecordConflict | undefined {
    const conflict = this.findConflict(records)
    if (conflict !== undefined) return conflict
    const newRecords = records.filter((encoded) => this.isNewer(encoded))
    const newest = newRecords.at(-1)
    if (newest === undefined) return undefined
    // The newest one replaces the current one under `ringKeys.record`; earlier ones get their own
    // keys.
    const former = [...this.writing, ...newRecords.slice(0, -1)]
    this.persistHistory(this.current === undefined ? former : [this.current, ...former])
    this.outbox.persist(ringKeys.record, newest.bytes)
    this.writing = [...this.writing, ...newRecords]
    return undefined
  }
  // ANCHOR_END: append

  /**
   * Called when the newest record is on disk.
   * @returns the records that take effect now, oldest first
   */
  handlePersisted(): readonly EncodedRecord[] {
    const written = this.writing
    const before = this.epoch
    this.writing = []
    for (const encoded of written) {
      // The log must be one unbroken chain, so a gap discards the older records.
      if (encoded.record.parent !== this.digest) this.records = []
      this.records.push(encoded)
    }
    while (this.records.length > 1 && this.exceedsLimits()) this.records.shift()
    for (const epoch of this.persistedHistoryEpochs)
      if (this.getDigestAt(epoch) === undefined) this.deleteHistoryEntry(epoch)
    assert(written.length === 0 || this.epoch > before, 'the applied epoch only increases')
    assert(isHashChain(this.records), 'each kept record is the parent of the next')
    return written
  }

  /** Whether earlier records exist and the history limits allow one more. */
  get canExtendHistory(): boolean {
    const { oldest } = this
    if (oldest === undefined || oldest.record.epoch === 1) return false
    return (
      this.records.length < this.limits.historyEpochs &&
      this.getRemainingBytes() >= getCountedBytes(oldest)
    )
  }

  /**
   * Extends the history with ancestors of the oldest record, up to the limits.
   * @param earlier records in epoch order
   * @returns how many were added
   */
  prepend(earlier: readonly EncodedRecord[]): number {
    const { current } = this
    const added = this.prependAncestors(earlier)
    assert(this.current === current, 'fetching history does not change the applied record')
    assert(isHashChain(this.records), 'each kept record is the parent of the next')
    this.persistHistory(added)
    return added.length
  }

  /**
   * Returns the records after the given one, oldest first, as many as fit in a response. Returns
   * only the current record if the log does not link to the given one, or if the requester has no
   * record and the whole log does not fit.
   */
  getRecordsAfter(epoch: number, digest: RecordDigest): readonly EncodedRecord[] {
    const { current, records } = this
    if (current === undefined || this.epoch <= epoch) return []
    const from = records.findIndex(({ record }) => record.epoch === epoch + 1)
    const first = records[from]
    if (first === undefined || (epoch > 0 && first.record.parent !== digest)) return [current]
    const following = records.slice(from)
    const fitting = limitToResponseSize(following)
    return fitting.length < following.length && epoch === 0 ? [current] : fitting
  }

  /** Returns the latest records up to `epoch`, oldest first, as many as fit in a response. */
  getRecordsUpTo(epoch: number): readonly EncodedRecord[] {
    const found = this.records.filter(({ record }) => record.epoch <= epoch)
    return [...limitToResponseSize(found.reverse())].reverse()
  }

  private prependAncestors(earlier: readonly EncodedRecord[]): readonly EncodedRecord[] {
    const added: EncodedRecord[] = []
    for (const encoded of [...earlier].reverse()) {
      if (this.oldest?.record.parent !== encoded.digest) break
      this.records.unshift(encoded)
      if (this.exceedsLimits()) {
        this.records.shift()
        break
      }
      added.unshift(encoded)
    }
    return added
  }

  private getDigestAt(epoch: number): RecordDigest | undefined {
    const first = this.oldest?.record.epoch ?? 0
    return this.records[epoch - first]?.digest
  }

  private exceedsLimits(): boolean {
    return this.records.length > this.limits.historyEpochs || this.getRemainingBytes() < 0
  }

  private getRemainingBytes(): number {
    return this.records.reduce(
      (left, each) => left - getCountedBytes(each),
      this.limits.historyBytes,
    )
  }

  /** Persists each record under its history key. */
  private persistHistory(records: readonly EncodedRecord[]): void {
    for (const { record, bytes } of records) {
      if (this.persistedHistoryEpochs.has(record.epoch)) continue
      this.persistedHistoryEpochs.add(record.epoch)
      this.outbox.persist(historyKey(record.epoch), bytes)
    }
  }

  private deleteHistoryEntry(epoch: number): void {
    this.persistedHistoryEpochs.delete(epoch)
    this.outbox.persist(historyKey(epoch), null)
  }
}

function getCountedBytes({ bytes }: EncodedRecord): number {
  return Math.min(bytes.length, MAX_COUNTED_RECORD_BYTES)
}

/** Whether each record has the previous one's digest as its parent. */
export function isHashChain(records: readonly EncodedRecord[]): boolean {
  return records.every(({ record }, i) => i === 0 || record.parent === records[i - 1]?.digest)
}

/** Returns the longest prefix that fits in a response, but at least one record. */
function limitToResponseSize(records: readonly EncodedRecord[]): readonly EncodedRecord[] {
  const count = countItemsThatFit(records, MAX_RESPONSE_BYTES, ({ bytes }) => bytes.length)
  return records.slice(0, Math.min(count, MAX_RESPONSE_RECORDS))
}
