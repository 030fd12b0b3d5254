/** The messages exchanged with the worker threads of a swarm. */
import type { RingScenario } from '../../data/ring-scenario.js'
import type { LockScenario } from '../../locks/lock-scenario.js'
import type { Shrunk, SeedTrial } from '../../swarm/trial.js'
import type { Shown } from '../../transcript.js'

/** What a swarm tests: gossip alone, ring changes under client load, or locks. */
export type Swarm = 'gossip' | 'ring' | 'locks'

export type SwarmTask = { readonly swarm: Swarm; readonly seed: number } & (
  | { readonly kind: 'try' }
  /** Reruns the seed to record its messages. */
  | { readonly kind: 'show'; readonly shown: Shown }
  | { readonly kind: 'shrink' }
)

export type SwarmAnswer =
  | { readonly kind: 'tried'; readonly trial: SeedTrial }
  | { readonly kind: 'shown'; readonly lines: readonly string[] }
  | {
      readonly kind: 'shrunk'
      readonly shrunk: Shrunk | Shrunk<RingScenario> | Shrunk<LockScenario>
    }
