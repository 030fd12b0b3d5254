/**
 * Membership events for applications, logs, metrics and traces. They are returned as effects after
 * the step that caused them, so a listener may safely call back into the state machine.
 *
 * Kinds and field names are public, and so frozen.
 */
import type { AdvisedRejection } from '../base/text/advice.ts'
import type { Address, Millis } from '../base/machine.ts'
import type { HostId, Identity } from './identity.ts'

/**
 * A member that reported another as suspect or down. `hostId` is null if the accuser is unknown to
 * this node.
 */
export interface Accuser {
  readonly name: string
  readonly hostId: HostId | null
  /**
   * How overdue the accuser found the response (`probes/phi.ts`), from 0 to 25.5. The released
   * formats call it phi, but it decides nothing.
   */
  readonly phi: number
}

/** An event about another member or about this node. */
export type GossipEvent =
  /** The generation has been persisted and the node has started gossiping. */
  | { readonly kind: 'gossip.started'; readonly self: Identity }
  /**
   * Direct contact showed a member to be alive: it is new, recovered, or restarted with a higher
   * generation. Also emitted for this node itself.
   */
  | { readonly kind: 'member.up'; readonly member: Identity; readonly incarnation: number }
  | { readonly kind: 'member.suspect'; readonly member: Identity; readonly by: Accuser }
  /** The member refuted a suspicion. */
  | { readonly kind: 'member.refuted'; readonly member: Identity; readonly incarnation: number }
  | { readonly kind: 'member.down'; readonly member: Identity; readonly by: readonly Accuser[] }
  | { readonly kind: 'member.left'; readonly member: Identity }
  | {
      readonly kind: 'member.removed'
      readonly member: Identity
      readonly as: 'removed' | 'replaced'
    }
  /** These keys of a member's metadata were set or deleted. */
  | {
      readonly kind: 'member.facts'
      readonly member: Identity
      readonly keys: readonly string[]
    }
  /** The set of live members changed and has since been stable for the debounce period. */
  | {
      readonly kind: 'view.changed'
      readonly size: number
      readonly joined: readonly HostId[]
      readonly gone: readonly HostId[]
    }
  /**
   * The set of down members has been stable for the debounce period. Members that failed together
   * are reported as one cut.
   */
  | { readonly kind: 'cut.detected'; readonly id: string; readonly members: readonly Identity[] }
  | { readonly kind: 'name.conflict'; readonly name: string; readonly hostIds: readonly HostId[] }
  | {
      readonly kind: 'address.conflict'
      readonly address: Address
      readonly hostIds: readonly HostId[]
    }
  /**
   * Another agent uses this node's identity, for example from a copied data directory. The host
   * must stop.
   */
  | {
      readonly kind: 'identity.conflict'
      readonly address: Address
      readonly generation: number
    }
  /** This node was removed or replaced. The host must stop. */
  | { readonly kind: 'self.banned'; readonly as: 'removed' | 'replaced' }
  /** The leave or drain has been announced. The host may stop now. */
  | { readonly kind: 'self.left'; readonly drained: boolean }
  /**
   * This node started a new generation, for example because other nodes reported that it had left.
   */
  | {
      readonly kind: 'self.reborn'
      readonly self: Identity
      /**
       * Set if the node ran without a break, and only discarded deleted metadata.
       * @internal
       */
      readonly isRenewal?: true
    }
  | { readonly kind: 'seed.joined'; readonly address: Address; readonly member: Identity }
  | { readonly kind: 'seed.silent'; readonly address: Address; readonly tries: number }
  /** This node exchanged a message with a node of another cluster or ring. Nothing was merged. */
  | {
      readonly kind: 'cluster.foreign'
      readonly address: Address
      readonly cluster: string
      /** The first digits of the other node's ring ID, or '' if it has no ring yet. */
      readonly id: string
      /** This node's cluster name. */
      readonly own: string
      /** The first digits of this node's ring ID, or ''. */
      readonly ownId: string
    }
  /**
   * The wall clock of a member, possibly this node, is `ahead` of the cluster's median. A negative
   * value means behind.
   */
  | { readonly kind: 'clock.differs'; readonly member: Identity; readonly ahead: Millis }
  | { readonly kind: 'clock.agrees'; readonly member: Identity }
  /** The member started with a clock more than a year ahead, and is ignored. */
  | { readonly kind: 'member.refused'; readonly member: Identity; readonly ahead: Millis }
  /**
   * The member table is full, so this member was not added. Not emitted again until another member
   * has been added. If `by` is set, the table of that peer is full, and the member is this node.
   */
  | {
      readonly kind: 'members.full'
      readonly member: Identity
      readonly membersMax: number
      readonly by?: Address
    }
  /** The local health score changed. It ranges from 0 (healthy) to 8. */
  | { readonly kind: 'health.changed'; readonly score: number }
  /** This process was paused or overloaded, and missed a deadline by this long. */
  | { readonly kind: 'node.stalled'; readonly millis: Millis }
  | { readonly kind: 'store.failed'; readonly key: string }
  | (AdvisedRejection & { readonly kind: 'command.refused'; readonly command: string })
