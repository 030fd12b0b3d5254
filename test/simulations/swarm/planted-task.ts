/** The task that is sent to a mutation test worker. */
import type { RingScenario } from '../../../simulations/swarm/ring/ring-scenario.ts'
import type { LockScenario } from '../../../simulations/swarm/locks/lock-scenario.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'

/** A scenario of one of the swarms, and the seed for its random choices. */
export type SwarmRun = { readonly seed: number } & (
  | { readonly swarm: 'gossip'; readonly scenario: Scenario }
  | { readonly swarm: 'ring'; readonly scenario: RingScenario }
  | { readonly swarm: 'locks'; readonly scenario: LockScenario }
)

export type PlantedTask = SwarmRun & {
  /** The index in the list of bugs, or `NO_BUG` to run the unmodified code. */
  readonly bug: number
}

export const NO_BUG = -1
