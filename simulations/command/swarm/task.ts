/** The messages exchanged with the worker threads of a swarm. */
import type { RingScenario } from '../../swarm/ring/ring-scenario.ts'
import type { LockScenario } from '../../swarm/locks/lock-scenario.ts'
import type { ShrinkResult, SeedTrial } from '../../swarm/seed-trial.ts'
import type { TranscriptFilter } from '../../swarm/transcript.ts'

/** What a swarm tests: gossip alone, ring changes under client load, or locks. */
export type SwarmKind = 'gossip' | 'ring' | 'locks'

export type SwarmTask = { readonly swarm: SwarmKind; readonly seed: number } & (
  | { readonly kind: 'run' }
  /** Reruns the seed to record its messages. */
  | { readonly kind: 'show'; readonly filter: TranscriptFilter }
  | { readonly kind: 'shrink' }
)

export type SwarmResponse =
  | { readonly kind: 'trial'; readonly trial: SeedTrial }
  | { readonly kind: 'transcript'; readonly lines: readonly string[] }
  | {
      readonly kind: 'shrunk'
      readonly shrunk: ShrinkResult | ShrinkResult<RingScenario> | ShrinkResult<LockScenario>
    }
