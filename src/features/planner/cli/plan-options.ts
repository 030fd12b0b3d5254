/** The options of `murmur plan`. */

export interface PlanOptions {
  /** A file, or `-` for standard input. Without it, the ring comes from an agent. */
  readonly topology?: string
  readonly api?: string
  readonly keyspace?: string
  /** Such as `3` or `dc1=3,dc2=2`, for sources other than a topology file. */
  readonly replication?: string
  /** The tokens per node, for a source that has no counts. */
  readonly numTokens?: number
  readonly json?: true
  readonly svg?: string
  readonly html?: string
}

export interface PlanChangeOptions extends PlanOptions {
  readonly tokens?: number
  /** The size of the data before replication, in bytes. */
  readonly data?: number
  /** The streaming throughput into and out of each node, in bytes per second. */
  readonly rate?: number
  readonly write?: string
}

/** The nodes and racks that are assumed to be lost together. */
export interface PlanFailureOptions extends PlanOptions {
  readonly node?: readonly string[]
  readonly rack?: readonly string[]
}
