/** Scans that treat a corrupt row as a result instead of failing. */
import {
  CorruptRowError,
  spanAfter,
  type Entry,
  type Span,
  type Storage,
} from '../../../base/storage.ts'

/** Yields the batches of a span. Yields the error of each corrupt row, and continues after it. */
export async function* scanPastCorruptRows(
  storage: Pick<Storage, 'scan'>,
  span: Span,
): AsyncGenerator<readonly Entry[] | CorruptRowError, void> {
  for (let rest = span; ;) {
    try {
      for await (const batch of storage.scan(rest)) yield batch
      return
    } catch (error) {
      if (!(error instanceof CorruptRowError)) throw error
      yield error
      rest = spanAfter(span, error.key)
    }
  }
}

/** Returns the first key in a span, even if its row is corrupt. */
export async function findFirstKey(storage: Storage, span: Span): Promise<Uint8Array | undefined> {
  for await (const found of scanPastCorruptRows(storage, span))
    return found instanceof CorruptRowError ? found.key : found[0]?.key
  return undefined
}
