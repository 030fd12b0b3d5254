/** The types of the immutable view that one node has of the cluster. */
import type { Address, Millis, WallMillis } from '../base/machine.ts'
import type { HostId } from './identity.ts'
import type { MemberRole } from './role.ts'

/** A member's liveness according to this node's failure detector. */
export type Liveness = 'up' | 'suspect' | 'down'

/** How long a suspected member may be silent before it is marked down, and the terms of that sum. */
export interface ToleratedSilence {
  readonly total: Millis
  /** For gossip to cross a cluster of this size. */
  readonly size: Millis
  /** For confirmations of the suspicion that are still missing. */
  readonly confirmations: Millis
  /** For the member's recent silences. */
  readonly history: Millis
  /** For a rise of round trips in the cluster. */
  readonly overload: Millis
  /** For this node's local health score. */
  readonly health: Millis
  /** What the other terms lack to reach `phiAcceptablePause`. */
  readonly acceptablePause: Millis
}

/** One member as a node sees it. */
export interface MemberView {
  readonly hostId: HostId
  readonly name: string
  readonly address: Address
  readonly dc: string
  readonly rack: string
  readonly liveness: Liveness
  /** Set if the member left, or was removed or replaced. */
  readonly gone: 'left' | 'removed' | 'replaced' | null
  readonly generation: number
  readonly incarnation: number
  readonly tokenCount: number
  readonly role: MemberRole
  /** Set if the role is `gossip-only` or `application-host`, which never join a ring. */
  readonly gossipOnly?: true
  /** Set if the role is `application-host`. */
  readonly applicationHost?: true
  /**
   * For a suspect, the phi of its silence, which marks it down at the threshold. Otherwise 0, or
   * null if this node does not monitor it.
   */
  readonly phi: number | null
  /** Set if the member has been irregular: how much longer than others it may be silent. */
  readonly extraTolerance?: Millis
  /** Set if the member is suspected or has been irregular. Otherwise that of the view applies. */
  readonly toleratedSilence?: ToleratedSilence
  /** The time since this node last heard from the member, directly or through a relay, if it has. */
  readonly silence?: Millis
  /** The smoothed round-trip time, or null if none has been measured. */
  readonly rtt: Millis | null
  /** Time of the last change of state, in epoch milliseconds. */
  readonly since: WallMillis
  /** The highest version of the member's metadata known to this node. */
  readonly version: number
  /** The metadata: key-value pairs that the member has published about itself. */
  readonly facts: readonly MetadataEntryView[]
  /** The members that monitor this member, as computed by this node. */
  readonly observers: readonly HostId[]
  readonly self: boolean
}

/** A metadata entry that a member has published. */
export interface MetadataEntryView {
  readonly key: string
  readonly version: number
  readonly value: Uint8Array
}

/** A report or decision about a member, from the evidence log. */
export interface Evidence {
  /** Epoch milliseconds. */
  readonly time: WallMillis
  readonly kind: string
  /** The name of the reporting member, which may be this node. */
  readonly by: string
  /** For a suspicion, the member's phi on this node at that time, or 25.4 for crash proof. */
  readonly phi: number | null
  readonly detail: string
  /** The output of a health check, if `detail` ends with one. */
  readonly output?: string
  /**
   * Marks the report of a silence that counts against its reporter; see `reports/blame.ts`.
   * @internal
   */
  readonly isDoubtful?: boolean
}

/** A snapshot of one node's knowledge of the cluster. */
export interface GossipView {
  readonly cluster: string
  readonly self: HostId
  readonly started: boolean
  /** Sorted by host ID. */
  readonly members: readonly MemberView[]
  /** A 32-bit hash of the member table. Nodes with equal hashes have equal views. */
  readonly digest: number
  /** Live members that reported a different table hash since the last local change. */
  readonly differing: readonly HostId[]
  /**
   * Whether a member came or went in the last seconds.
   * @internal
   */
  readonly hasRecentChange?: boolean
  /**
   * Set while this node searches for its peers after its start. See `table/awaited-members.ts`.
   * @internal
   */
  readonly search?: PeerSearchView
  /**
   * Set if this node has seeds other than itself, but knows no other member.
   * @internal
   */
  readonly isUnjoined?: true
  /**
   * This node's address, if its join token names a ring but no other address. Set by the agent.
   * @internal
   */
  readonly selfAddressedToken?: Address
  /** Local health score, 0..8. */
  readonly health: number
  /** The phi at which this node marks a suspect down. */
  readonly phiThreshold: number
  /** For a regular member, once its suspicion is confirmed. */
  readonly toleratedSilence?: ToleratedSilence
  /** By how much several members respond late, or 0 if the cluster is not overloaded. */
  readonly overload?: Millis
  /** Wall clocks that differ from the median by more than a minute, sorted by host ID. */
  readonly clocks: readonly ClockView[]
  readonly seeds: readonly SeedView[]
  /** Set if this node's member table is full, or that of a peer which therefore rejects it. */
  readonly fullTable?: FullTableView
  readonly counters: Readonly<Record<string, number>>
}

/** What a starting node knows while it searches for its peers. */
export interface PeerSearchView {
  /** The members that this node has seen go away. Any other absent member is unknown. */
  readonly lost: readonly HostId[]
}

/** A member table that has reached its limit. */
export interface FullTableView {
  /** The name of this node, or the address of the peer. */
  readonly node: string
  readonly maxMembers: number
}

export interface ClockView {
  readonly hostId: HostId
  readonly name: string
  /** How far the clock is ahead of the median. Negative if it is behind. */
  readonly ahead: Millis
  /** Whether the member is ignored because it started with a clock too far ahead. */
  readonly refused: boolean
}

/** The status of a seed address. */
export interface SeedView {
  readonly address: Address
  readonly state: 'joined' | 'trying' | 'foreign'
  readonly tries: number
  /**
   * Set if the seed responds but cannot be joined: `refused` if this node does not admit the
   * responder, `self` if the address is this node's own.
   */
  readonly leadsTo?: 'refused' | 'self'
}
