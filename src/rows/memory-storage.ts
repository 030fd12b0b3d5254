/**
 * An in-memory store backed by a sorted array. Simulations use it for rows, and tests use it as an
 * oracle for other stores.
 */
import { compareBytes } from '../base/byte-order.js'
import { countFirst } from '../base/place.js'
import {
  batchesOf,
  type Change,
  type Digest,
  type Entry,
  type Span,
  type Storage,
  StorageError,
} from './storage.js'
import { digestOf } from './digester.js'

/** A `Storage` in memory, for tests and simulations. */
export class MemoryStorage implements Storage {
  /** Sorted by key; bounded by what is written. */
  private entries: Entry[] = []
  private closed = false

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.once(() => {
      const entry = this.entries[this.find(key)]
      return entry !== undefined && compareBytes(entry.key, key) === 0 ? entry.value : undefined
    })
  }

  getEach(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return Promise.all(keys.map((key) => this.get(key)))
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.once(() => {
      for (const { key, value } of changes) this.set(key, value)
    })
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    yield* batchesOf(await this.once(() => this.within(span)))
  }

  digest(span: Span): Promise<Digest> {
    return this.once(() => digestOf(this.within(span)))
  }

  drop(span: Span): Promise<void> {
    return this.once(() => {
      const [from, to] = this.bounds(span)
      this.entries.splice(from, to - from)
    })
  }

  close(): Promise<void> {
    this.closed = true
    return Promise.resolve()
  }

  /** Runs `work` synchronously, or rejects if the store is closed. */
  private once<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.closed) reject(new StorageError('closed', 'The store is closed.', 'Reopen it.'))
      else resolve(work())
    })
  }

  private set(key: Uint8Array, value: Uint8Array | null): void {
    const place = this.find(key)
    const held = this.entries[place]
    const there = held !== undefined && compareBytes(held.key, key) === 0 ? 1 : 0
    // Copy the bytes, because the caller may reuse them. `slice` on a Buffer would not copy.
    const fresh = value === null ? [] : [{ key: new Uint8Array(key), value: new Uint8Array(value) }]
    this.entries.splice(place, there, ...fresh)
  }

  private within(span: Span): Entry[] {
    return this.entries.slice(...this.bounds(span))
  }

  private bounds({ from, to }: Span): [number, number] {
    const start = this.find(from)
    const end = to === null ? this.entries.length : this.find(to)
    return [start, Math.max(start, end)]
  }

  /** The index of the first entry whose key is equal or greater. */
  private find(key: Uint8Array): number {
    return countFirst(this.entries, (entry) => compareBytes(entry.key, key) < 0)
  }
}
