/** A `RowStorage` in memory. */
import type { RowStorage, StoreRow, TokenInterval } from '../../src/store/row-storage.ts'

export class MemoryStorage implements RowStorage {
  private readonly keyspaces = new Map<string, Map<string, StoreRow>>()

  getRows(keyspace: string): Map<string, StoreRow> {
    const rows = this.keyspaces.get(keyspace) ?? new Map<string, StoreRow>()
    this.keyspaces.set(keyspace, rows)
    return rows
  }

  scan(keyspace: string, { first, last }: TokenInterval, limit: number): StoreRow[] {
    return [...this.getRows(keyspace).values()]
      .filter(({ token }) => first <= token && token <= last)
      .sort((a, b) => Number(a.token - b.token))
      .slice(0, limit)
  }

  merge(keyspace: string, rows: readonly StoreRow[]): void {
    const stored = this.getRows(keyspace)
    for (const row of rows)
      if (row.version > (stored.get(row.key)?.version ?? '')) stored.set(row.key, row)
  }

  delete(keyspace: string, rows: readonly StoreRow[]): void {
    const stored = this.getRows(keyspace)
    for (const { key, version } of rows)
      if (stored.get(key)?.version === version) stored.delete(key)
  }
}
