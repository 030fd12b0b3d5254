/** Compares the rows of a file with the stored ones, for `murmur kv verify`. */
import type { RowResult } from './bulk-loader.js'
import type { FileRow } from './rows-file.js'

/**
 * How a stored row differs from the file. `legacy` means that it matches how version 0.1.0 parsed
 * the line.
 */
type MismatchKind = 'missing' | 'different' | 'legacy'

/** Collects the keys whose stored rows do not match the file. */
export class MismatchTracker {
  /** Bounded by the keys of the file. */
  private readonly kinds = new Map<string, MismatchKind>()

  /** Compares a row with the stored value. If a key occurs twice, the last row wins. */
  compare(row: FileRow, result: RowResult): void {
    this.kinds.delete(row.key)
    if (!('found' in result) || (result.found && result.value === row.value)) return
    const [key, value] = row.parseAsLegacy()
    const isLegacy = result.found && key === row.key && result.value === value
    this.kinds.set(row.key, isLegacy ? 'legacy' : result.found ? 'different' : 'missing')
  }

  /** Returns the missing rows that version 0.1.0 may have written under a different key. */
  findLegacyCandidates(rows: readonly FileRow[]): readonly FileRow[] {
    return rows.filter((row) => {
      const [key] = row.parseAsLegacy()
      return this.kinds.get(row.key) === 'missing' && key !== row.key && key !== ''
    })
  }

  /** @param result the value stored under the key that version 0.1.0 would have used */
  compareLegacy(row: FileRow, result: RowResult | undefined): void {
    const [, value] = row.parseAsLegacy()
    if (result !== undefined && 'found' in result && result.found && result.value === value)
      this.kinds.set(row.key, 'legacy')
  }

  keys(kind: MismatchKind): readonly string[] {
    return [...this.kinds].filter(([, each]) => each === kind).map(([key]) => key)
  }
}
