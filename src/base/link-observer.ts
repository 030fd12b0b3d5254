import type { Address, Millis } from './machine.ts'

/** What an RPC transport learns from its agent about the link to a peer, and tells it in return. */
export interface LinkObserver {
  /** How long a working link may take to bring a response that costs the peer no work. */
  getResponseTimeout(peer: Address): Millis
  /** Resolves to whether the peer is a live member whose process promptly answers a probe. */
  answersProbes(peer: Address): Promise<boolean>
  /** Reports that a connection to the peer has failed or stalled. */
  reportFailure(peer: Address): void
}
