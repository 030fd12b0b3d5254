import type { Peers } from './peers.ts'
import type { RingOutbox } from './ring-outbox.ts'

/** How the components of ring consensus reach other nodes, and what they know about them. */
export interface RingDeps {
  readonly outbox: RingOutbox
  readonly peers: Peers
}
