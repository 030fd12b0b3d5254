/** The options of `murmur simulate swarm`. */
import type { ShowOptions } from '../show.ts'

export interface SwarmOptions extends ShowOptions {
  readonly runs: number
  /** The seed of the first run. Further runs use consecutive seeds. */
  readonly seed: number
  /** The number of worker threads; by default, one per processor. */
  readonly workers?: number
  /** Test ring changes under client load instead of gossip. */
  readonly ring?: true
  /** Test locks with competing clients instead of gossip. */
  readonly locks?: true
  readonly json?: true
}
