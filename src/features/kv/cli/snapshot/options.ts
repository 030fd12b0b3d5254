/** The options of `murmur snapshot`. */
import type { QueryOptions } from '../../../../cli/query-options.ts'

export interface SaveOptions extends QueryOptions {
  /** Save even if rows may be missing. */
  readonly partial?: true
}

export interface RestoreOptions extends QueryOptions {
  readonly consistency: string
  /** Restore only this keyspace. */
  readonly keyspace?: string
  /** Restore the verified rows of a corrupt file. */
  readonly partial?: true
  /** Passed on to the creation of each keyspace. */
  readonly acceptDataLoss?: true
}
