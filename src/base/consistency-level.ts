/**
 * The names of the supported Cassandra consistency levels. Separate from the data plane because CLI
 * commands need only the names.
 */

export const CONSISTENCY_LEVELS = [
  'ONE',
  'TWO',
  'QUORUM',
  'ALL',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
] as const

/** How many replicas must respond to a request. */
export type ConsistencyLevel = (typeof CONSISTENCY_LEVELS)[number]
