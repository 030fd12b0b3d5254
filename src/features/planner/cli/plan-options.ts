/** The options of `murmur plan`. */

export interface PlanOptions {
  readonly topology: string
  readonly json?: true
  readonly svg?: string
  readonly html?: string
}

export interface PlanChangeOptions extends PlanOptions {
  readonly tokens?: number
  /** The size of the data before replication, in bytes. */
  readonly data?: number
  /** The streaming throughput into each node, in bytes per second. */
  readonly rate: number
  readonly write?: string
}
