/**
 * What one node believes of every member, as plain immutable values: the types that `viewOf` fills
 * in.
 */
import type { Address, Millis } from '../base/machine.js'
import type { HostId } from './identity.js'

/** What is believed of a member. */
export type Liveness = 'up' | 'suspect' | 'down'

/** One member as a node sees it. */
export interface MemberView {
  readonly hostId: HostId
  readonly name: string
  readonly address: Address
  readonly dc: string
  readonly rack: string
  readonly liveness: Liveness
  /** Whether it announced leaving, or was removed or replaced. */
  readonly gone: 'left' | 'removed' | 'replaced' | null
  readonly generation: number
  readonly incarnation: number
  readonly tokenCount: number
  /** phi of the silence on the edge to it; null where this node does not observe it. */
  readonly phi: number | null
  /** Smoothed round trip, null before one was measured. */
  readonly rtt: Millis | null
  /** Time of the last change of state, in epoch milliseconds. */
  readonly since: number
  /** Highest version of its facts known here. */
  readonly version: number
  readonly facts: readonly FactView[]
  /** The members that observe it by steady edges, as this node computes them. */
  readonly observers: readonly HostId[]
  readonly self: boolean
}

/** A value that a member has published under a key. */
export interface FactView {
  readonly key: string
  readonly version: number
  readonly value: Uint8Array
}

/** Something that was heard or concluded about a member. */
export interface Evidence {
  /** Epoch milliseconds. */
  readonly time: number
  readonly kind: string
  /** Name of the member that said it, or of this node. */
  readonly by: string
  readonly phi: number | null
  readonly detail: string
}

/** All that a node knows of the cluster at one moment. */
export interface GossipView {
  readonly cluster: string
  readonly self: HostId
  readonly started: boolean
  /** Sorted by host id. */
  readonly members: readonly MemberView[]
  /** 32-bit hash of the member table: equal hashes, equal views. */
  readonly digest: number
  /** Live members heard from since the last change here that reported another view. */
  readonly differing: readonly HostId[]
  /** Local health score, 0..8. */
  readonly health: number
  /** Wall clocks that differ from most others by more than a minute; sorted by host id. */
  readonly clocks: readonly ClockView[]
  readonly seeds: readonly SeedView[]
  readonly counters: Readonly<Record<string, number>>
}

export interface ClockView {
  readonly hostId: HostId
  readonly name: string
  /** By how much; below 0 it is behind. */
  readonly ahead: Millis
  /** It began so far ahead that nothing is believed of it. */
  readonly refused: boolean
}

/** What became of a seed. */
export interface SeedView {
  readonly address: Address
  readonly state: 'joined' | 'trying' | 'foreign'
  readonly tries: number
  /** Who is there, where it is tried on and is not silent: a node that this one does not take in, or this one itself. */
  readonly leadsTo?: 'refused' | 'self'
}
