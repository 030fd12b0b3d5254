/** Describes a drill as plain data, as part of a scenario. */
import type { Move } from '../../../../src/cluster/record/record.ts'
import type { ReplicaFault } from './combinations.ts'

export interface Drill {
  /** Whether all nodes are ephemeral. They then have no rows. */
  readonly ephemeral?: boolean
  readonly rounds: readonly DrillRound[]
  /** What happens to the healthy ring after the rounds. */
  readonly episodes?: readonly DrillEpisode[]
}

export const LINK_EPISODES = ['packet limit', 'dead connections', 'blocked link'] as const
export const DRILL_EPISODES = ['coordinator leaves', 'datacenter outage', ...LINK_EPISODES] as const
export type DrillEpisode = (typeof DRILL_EPISODES)[number]

/** The drill chooses the nodes of a round, because earlier rounds change the ring. */
export interface DrillRound {
  readonly fault?: ReplicaFault
  /** The movement that is requested while the fault lasts. */
  readonly movement: Exclude<Move['kind'], 'exchange'>
  /** The factor that an `alter` sets; by default one more than the scenario's. */
  readonly replicationFactor?: number
  /** Whether another replica is down at first. One always is before a removal or a replacement. */
  readonly hasDownReplica?: boolean
  /** Whether a removal that waits for its node is repeated with data loss. Otherwise it returns. */
  readonly acceptsDataLoss?: boolean
  /** Whether a second replica loses its rows too. */
  readonly hasSecondLoss?: boolean
  /** Whether the lost rows were written while all clocks were fast. */
  readonly clocksWereAhead?: boolean
}
