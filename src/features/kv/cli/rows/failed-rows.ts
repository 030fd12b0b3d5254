/** Classifies and reports the rows that a bulk operation could not write or read. */

/**
 * A row that could not be written or read, with the cause and advice. `code` is absent if there was
 * no response.
 */
export interface FailedRow {
  readonly key: string
  readonly code: string | null | undefined
  readonly why: string
  readonly next: string
}

/**
 * Whether a retry may succeed.
 * @param code undefined if there was no response
 */
export function isTransientError(code: string | null | undefined): boolean {
  return !code || !['kv.no-keyspace', 'kv.too-long', 'kv.clock', 'kv.guarded'].includes(code)
}

function isFenced({ code }: FailedRow): boolean {
  return code === 'kv.guarded'
}

export function failuresToJson(
  failed: readonly FailedRow[],
): readonly Pick<FailedRow, 'key' | 'why'>[] {
  return failed.map(({ key, why }) => ({ key, why }))
}

/**
 * Summarizes the failed rows.
 * @param retryAdvice advice that is shown if some failures are transient
 */
export function formatFailures(failed: readonly FailedRow[], retryAdvice = ''): string {
  const rows = failed.length === 1 ? '1 row' : `${failed.length} rows`
  const fencedCount = failed.filter(isFenced).length
  const permanent = failed.filter(({ code }) => !isTransientError(code))
  const parts = [
    `${rows} failed. First error: ${failed[0]?.why ?? ''}`,
    fencedCount > 0 ? `Locks guard ${fencedCount} of them, so those were not changed.` : '',
    permanent.length < failed.length
      ? retryAdvice
      : (permanent.find((each) => !isFenced(each))?.next ?? ''),
  ]
  return parts.filter((part) => part !== '').join(' ')
}
