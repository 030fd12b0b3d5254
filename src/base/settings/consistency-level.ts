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
  'LOCAL_ONE',
] as const

/** How many replicas must respond to a request. */
export type ConsistencyLevel = (typeof CONSISTENCY_LEVELS)[number]

/** Whether the level counts only replicas in the coordinator's datacenter. */
export function isLocalLevel(level: ConsistencyLevel): boolean {
  return level === 'LOCAL_QUORUM' || level === 'LOCAL_ONE'
}
