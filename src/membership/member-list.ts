/**
 * The live members as the application sees them. Events are derived by comparing this list with
 * gossip's member table, so each member's events always have the order join, any number of updates,
 * then leave or failure. A member that recovers from a failure joins again.
 */
import type { HostId } from '../gossip/identity.js'
import type { Gossip } from '../gossip/gossip.js'
import { isPresent } from '../gossip/precedence.js'
import { decodeTags } from '../gossip/tags.js'
import type { MemberMetadata } from './metadata.js'

/** An immutable snapshot of one member, which may be a full agent. */
export interface ClusterMember {
  /** The host ID. Each call of `createMembership` generates a new one. */
  readonly id: string
  /** A display name, which need not be unique. */
  readonly name: string
  /** The HOST:PORT at which the member gossips. */
  readonly address: string
  readonly dc: string
  readonly rack: string
  /** For an agent, these are its tags. */
  readonly metadata: MemberMetadata
}

export type MemberListChange =
  | { readonly kind: 'join' | 'leave' | 'failure'; readonly member: ClusterMember }
  | { readonly kind: 'update'; readonly member: ClusterMember; readonly previous: ClusterMember }

type MemberSource = Pick<Gossip, 'member' | 'getMetadata'>

export class MemberList {
  private readonly gossip: MemberSource
  /** Bounded by gossip's member table. */
  private readonly live = new Map<HostId, ClusterMember>()

  constructor(gossip: MemberSource) {
    this.gossip = gossip
  }

  get(hostId: HostId): ClusterMember | undefined {
    return this.live.get(hostId)
  }

  /** Returns the members in the order in which they joined this list. */
  toArray(): ClusterMember[] {
    return [...this.live.values()]
  }

  /** Reads one member from gossip again, and returns how it has changed, if at all. */
  refresh(hostId: HostId): MemberListChange | undefined {
    const previous = this.live.get(hostId)
    const known = this.gossip.member(hostId)
    if (known === undefined || !isPresent(known.state)) {
      this.live.delete(hostId)
      return previous && { kind: known?.state === 'down' ? 'failure' : 'leave', member: previous }
    }
    const { name, address, dc, rack } = known.identity
    const metadata = Object.freeze(decodeTags(this.gossip.getMetadata(hostId)))
    const member = Object.freeze({ id: hostId, name, address, dc, rack, metadata })
    if (JSON.stringify(member) === JSON.stringify(previous)) return undefined
    this.live.set(hostId, member)
    return previous ? { kind: 'update', member, previous } : { kind: 'join', member }
  }
}
