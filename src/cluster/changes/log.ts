/**
 * The log of ring records on one node: the current record, the earlier ones that are kept, and the
 * records that are on their way to the disk. A node acts on a record, and says that it holds it,
 * only once it is on disk. Each record names the digest of its parent, the record before it, so a
 * received one can be verified.
 */
import { assert } from '../../base/assert.js'
import { historyKey, ringKeys, type RestoredRing } from '../durable-ring.js'
import { clusterIdOf } from '../record/record.js'
import { NO_DIGEST, type RecordDigest } from '../record/digest.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import type { RingOutbox } from '../ring-outbox.js'

/** Most bytes and records of one answer, so that it fits into one frame. */
const ANSWER_BYTES = 500_000
const ANSWER_RECORDS = 64

/** Bounds of the records that are kept, for nodes that are behind and for clients that watch. */
interface LogBounds {
  readonly historyRecords: number
  readonly historyBytes: number
}

/** Two records of one epoch: two clusters use one name, or a disk was copied. */
interface Conflict {
  readonly own: RecordDigest
  readonly other: RecordDigest
  readonly epoch: number
}

export class RecordLog {
  private readonly outbox: RingOutbox
  private readonly bounds: LogBounds
  /** Ascending, each the child of the one before, the current one last; within the bounds. */
  private records: EncodedRecord[] = []
  /** Newer records on their way to the disk, ascending; bounded by what comes during one write. */
  private writing: readonly EncodedRecord[] = []
  /** Epochs of earlier records that have a key of their own on the disk; bounded like `records`. */
  private readonly earlier = new Set<number>()

  constructor(
    outbox: RingOutbox,
    bounds: LogBounds,
    { record, history }: Pick<RestoredRing, 'record' | 'history'>,
  ) {
    this.outbox = outbox
    this.bounds = bounds
    if (record !== null) this.records = [record]
    this.extend(history.filter((sealed) => sealed.record.epoch < this.epoch))
    for (const { record: earlier, digest } of history) {
      if (this.digestOf(earlier.epoch) === digest) this.earlier.add(earlier.epoch)
      else this.erase(earlier.epoch)
    }
  }

  /** The record that this node acts on. */
  get current(): EncodedRecord | undefined {
    return this.records.at(-1)
  }

  /** 0 before there is a record. */
  get epoch(): number {
    return this.current?.record.epoch ?? 0
  }

  get digest(): RecordDigest {
    return this.current?.digest ?? NO_DIGEST
  }

  get clusterId(): RecordDigest {
    const { current } = this
    return current === undefined ? NO_DIGEST : clusterIdOf(current.record, current.digest)
  }

  /** The records that are kept, without a gap up to the current one. */
  get kept(): readonly EncodedRecord[] {
    return this.records
  }

  get oldest(): EncodedRecord | undefined {
    return this.records[0]
  }

  /** Whether a newer record is being written: the next epoch is then decided already. */
  get isWriting(): boolean {
    return this.writing.length > 0
  }

  /** Whether a record is newer than all that are held or being written. */
  isNews({ record }: EncodedRecord): boolean {
    return record.epoch > (this.writing.at(-1)?.record.epoch ?? this.epoch)
  }

  /** Whether the newer ones of these records follow from the newest here, digest by digest. */
  isContinuedBy(records: readonly EncodedRecord[]): boolean {
    const latest = this.writing.at(-1) ?? this.current
    return latest !== undefined && isChain([latest, ...records.filter((each) => this.isNews(each))])
  }

  /** Equal epochs must have equal digests, and each record names its parent's. */
  conflictWith(records: readonly EncodedRecord[]): Conflict | undefined {
    const known = new Map(this.records.map((sealed) => [sealed.record.epoch, sealed.digest]))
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

  /**
   * Stores the newer ones of some records that voters have chosen, ascending.
   * @returns a conflict, if there is one: then nothing is stored
   */
  append(records: readonly EncodedRecord[]): Conflict | undefined {
    const conflict = this.conflictWith(records)
    if (conflict !== undefined) return conflict
    const news = records.filter((sealed) => this.isNews(sealed))
    const newest = news.at(-1)
    if (newest === undefined) return undefined
    // The newest one replaces the current one under `ringKeys.record`; earlier ones get their own keys.
    const former = [...this.writing, ...news.slice(0, -1)]
    this.secure(this.current === undefined ? former : [this.current, ...former])
    this.outbox.persist(ringKeys.record, newest.bytes)
    this.writing = [...this.writing, ...news]
    return undefined
  }

  /** The newest record is on the disk. @returns the records that this node acts on from now on, oldest first */
  stored(): readonly EncodedRecord[] {
    const written = this.writing
    const before = this.epoch
    this.writing = []
    for (const sealed of written) {
      // After a gap the older records are dropped: the log is one chain.
      if (sealed.record.parent !== this.digest) this.records = []
      this.records.push(sealed)
    }
    while (this.records.length > 1 && this.isOver()) this.records.shift()
    for (const epoch of this.earlier) if (this.digestOf(epoch) === undefined) this.erase(epoch)
    assert(written.length === 0 || this.epoch > before, 'the applied epoch only increases')
    assert(isChain(this.records), 'each kept record is the parent of the next')
    return written
  }

  /** Whether earlier records exist and one more of them fits. */
  get hasRoom(): boolean {
    const { oldest } = this
    if (oldest === undefined || oldest.record.epoch === 1) return false
    return this.records.length < this.bounds.historyRecords && this.left() >= oldest.bytes.length
  }

  /**
   * Puts earlier records before the oldest, as far as they are its ancestors and there is room.
   * @param earlier ascending @returns how many
   */
  prepend(earlier: readonly EncodedRecord[]): number {
    const { current } = this
    const added = this.extend(earlier)
    assert(this.current === current, 'fetching history does not change the applied record')
    assert(isChain(this.records), 'each kept record is the parent of the next')
    this.secure(added)
    return added.length
  }

  /**
   * The records after a given one, oldest first, as many as fit in one answer. The current record alone
   * where the log has a gap, or where the asking node has no record and not all fit.
   */
  after(epoch: number, digest: RecordDigest): readonly EncodedRecord[] {
    const { current, records } = this
    if (current === undefined || this.epoch <= epoch) return []
    const from = records.findIndex(({ record }) => record.epoch === epoch + 1)
    const first = records[from]
    if (first === undefined || (epoch > 0 && first.record.parent !== digest)) return [current]
    const follows = records.slice(from)
    const fits = fitting(follows)
    return fits.length < follows.length && epoch === 0 ? [current] : fits
  }

  /** The latest records up to an epoch, oldest first, as much as fits in one answer. */
  upTo(epoch: number): readonly EncodedRecord[] {
    const found = this.records.filter(({ record }) => record.epoch <= epoch)
    return [...fitting(found.reverse())].reverse()
  }

  private extend(earlier: readonly EncodedRecord[]): readonly EncodedRecord[] {
    const added: EncodedRecord[] = []
    for (const sealed of [...earlier].reverse()) {
      if (this.oldest?.record.parent !== sealed.digest) break
      this.records.unshift(sealed)
      if (this.isOver()) {
        this.records.shift()
        break
      }
      added.unshift(sealed)
    }
    return added
  }

  private digestOf(epoch: number): RecordDigest | undefined {
    const first = this.oldest?.record.epoch ?? 0
    return this.records[epoch - first]?.digest
  }

  private isOver(): boolean {
    return this.records.length > this.bounds.historyRecords || this.left() < 0
  }

  private left(): number {
    return this.records.reduce((left, { bytes }) => left - bytes.length, this.bounds.historyBytes)
  }

  /** Gives each record a key of its own on the disk. */
  private secure(records: readonly EncodedRecord[]): void {
    for (const { record, bytes } of records) {
      if (this.earlier.has(record.epoch)) continue
      this.earlier.add(record.epoch)
      this.outbox.persist(historyKey(record.epoch), bytes)
    }
  }

  private erase(epoch: number): void {
    this.earlier.delete(epoch)
    this.outbox.persist(historyKey(epoch), null)
  }
}

/** Whether each record names the one before it. */
export function isChain(records: readonly EncodedRecord[]): boolean {
  return records.every(({ record }, i) => i === 0 || record.parent === records[i - 1]?.digest)
}

/** As many records from the front as one answer holds, at least one. */
function fitting(records: readonly EncodedRecord[]): readonly EncodedRecord[] {
  let bytes = 0
  const over = records.findIndex(
    (sealed, i) => (bytes += sealed.bytes.length) > ANSWER_BYTES && i > 0,
  )
  return records.slice(0, Math.min(over < 0 ? records.length : over, ANSWER_RECORDS))
}
