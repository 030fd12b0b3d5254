/** The options of `murmur kv`. */
import type { QueryOptions } from '../../../../cli/query-options.ts'

export interface KvOptions extends QueryOptions {
  readonly consistency: string
  /** A timestamp from an earlier response. The write is ordered after it. */
  readonly seen?: string
  /** LOCK:TOKEN. */
  readonly fencingToken?: string
}

/** The format of an import file. An input is refused if an omitted option is not evident. */
export interface FileOptions {
  /** Whether the first row names the columns. */
  readonly header?: boolean
  /** KEY,VALUE: by number from 1, or by name. */
  readonly columns?: string
  /** The cell separator, or `none` if each line is a key. */
  readonly delimiter?: string
  /** Whether a backslash escapes what follows it, as in the exports of databases. */
  readonly escapes?: boolean
  /** Whether the escapes were escaped again, as by cqlsh on Python 3.10 or later. */
  readonly doubleEscapes?: boolean
  /** A name of the WHATWG Encoding Standard, such as windows-1252. */
  readonly encoding?: string
}
