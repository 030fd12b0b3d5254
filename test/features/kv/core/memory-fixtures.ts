/** Rows and a log for tests. They need no socket or disk. */
import type { Entry } from '../../../../src/base/storage.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import type { Logged, Position, Wal } from '../../../../src/features/kv/core/wal.ts'

/** An in-memory write-ahead log. */
export class MemoryWal implements Wal {
  first = 0
  private readonly records: Uint8Array[] = []

  get next(): Position {
    return this.first + this.records.length
  }

  append(records: readonly Uint8Array[]): Promise<Position> {
    const { next } = this
    this.records.push(...records)
    return Promise.resolve(next)
  }

  async *read(from: Position): AsyncIterable<Logged> {
    for (const [i, record] of [...this.records].entries())
      if (this.first + i >= from) yield await Promise.resolve({ position: this.first + i, record })
  }

  trim(before: Position): Promise<void> {
    const count = Math.max(0, Math.min(before, this.next) - this.first)
    this.records.splice(0, count)
    this.first += count
    return Promise.resolve()
  }

  close(): Promise<void> {
    return Promise.resolve()
  }
}

const HOST_ID = '00000000-0000-0000-0000-00000000000a'

/** Creates a row with the timestamp `millis`. A null value creates a tombstone. */
export function createRow(
  key: string,
  millis: number,
  value: string | null,
  keyspace = 'shop',
): Entry {
  const timestamp = { millis, counter: 0, hostId: HOST_ID }
  const bytes = value === null ? null : Buffer.from(value)
  return encodeRowEntry({ keyspace, key: Buffer.from(key), value: bytes, stamp: timestamp })
}

export function createRows(count: number, size = 100, millis = 1, keyspace = 'shop'): Entry[] {
  const value = 'x'.repeat(size)
  return Array.from({ length: count }, (_, i) => createRow(`key ${i}`, millis, value, keyspace))
}
