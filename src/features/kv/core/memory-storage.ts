/**
 * An in-memory store backed by a sorted array. Simulations use it for rows, and tests use it as an
 * oracle for other stores.
 */
import { compareBytes } from '../../../base/wire/byte-order.ts'
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import {
  splitIntoScanBatches,
  type Change,
  type Digest,
  type Entry,
  type Span,
  type Storage,
  StorageError,
} from '../../../base/storage.ts'
import { digestEntries } from './digester.ts'

/** A `Storage` in memory, for tests and simulations. */
export class MemoryStorage implements Storage {
  /** Sorted by key; bounded by what is written. */
  private entries: Entry[] = []
  private closed = false

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.runIfOpen(() => {
      const entry = this.entries[this.lowerBound(key)]
      return entry !== undefined && compareBytes(entry.key, key) === 0 ? entry.value : undefined
    })
  }

  getEach(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return Promise.all(keys.map((key) => this.get(key)))
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.runIfOpen(() => {
      for (const { key, value } of changes) this.set(key, value)
    })
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    yield* splitIntoScanBatches(await this.runIfOpen(() => this.sliceSpan(span)))
  }

  digest(span: Span): Promise<Digest> {
    return this.runIfOpen(() => digestEntries(this.sliceSpan(span)))
  }

  drop(span: Span): Promise<void> {
    return this.runIfOpen(() => {
      const [from, to] = this.findIndexRange(span)
      this.entries.splice(from, to - from)
    })
  }

  close(): Promise<void> {
    this.closed = true
    return Promise.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Runs `work` synchronously, or rejects if the store is closed. */
  private runIfOpen<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.closed) reject(new StorageError('closed', 'The store is closed.', 'Reopen it.'))
      else resolve(work())
    })
  }

  private set(key: Uint8Array, value: Uint8Array | null): void {
    const index = this.lowerBound(key)
    const existing = this.entries[index]
    const deleteCount = existing !== undefined && compareBytes(existing.key, key) === 0 ? 1 : 0
    // Copy the bytes, because the caller may reuse them. `slice` on a Buffer would not copy.
    const inserted =
      value === null ? [] : [{ key: new Uint8Array(key), value: new Uint8Array(value) }]
    this.entries.splice(index, deleteCount, ...inserted)
  }

  private sliceSpan(span: Span): Entry[] {
    return this.entries.slice(...this.findIndexRange(span))
  }

  private findIndexRange({ from, to }: Span): [number, number] {
    const start = this.lowerBound(from)
    const end = to === null ? this.entries.length : this.lowerBound(to)
    return [start, Math.max(start, end)]
  }

  /** The index of the first entry whose key is equal or greater. */
  private lowerBound(key: Uint8Array): number {
    return partitionPoint(this.entries, (entry) => compareBytes(entry.key, key) < 0)
  }
}
