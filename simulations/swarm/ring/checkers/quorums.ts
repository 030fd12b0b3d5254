/**
 * The quorum rules of the manual. The checkers do not import the product's versions, because a
 * mistake in those would then change the verdict together with the behaviour.
 */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'

/** The smallest number that is more than half of `count`. */
export function majority(count: number): number {
  return Math.ceil((count + 1) / 2)
}

/** How many of a row's replicas a request needs, if they are all in one datacenter. */
export function countNeededReplicas(level: ConsistencyLevel, replicas: number): number {
  if (level === 'ALL') return replicas
  if (level === 'TWO') return 2
  return level === 'ONE' || level === 'LOCAL_ONE' ? 1 : majority(replicas)
}

/** The levels that include a majority of all replicas. */
export const GLOBAL_QUORUM_LEVELS: ReadonlySet<ConsistencyLevel> = new Set([
  'QUORUM',
  'EACH_QUORUM',
  'ALL',
])

/** The level whose guarantee a request has. A fenced request has at least that of QUORUM. */
export function getPromisedLevel(requested: ConsistencyLevel, isFenced: boolean): ConsistencyLevel {
  return isFenced && !GLOBAL_QUORUM_LEVELS.has(requested) ? 'QUORUM' : requested
}
