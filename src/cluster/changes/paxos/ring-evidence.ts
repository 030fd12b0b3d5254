/**
 * What a node without a ring record knows about an existing ring. A node with `expect` 1 needs
 * no other node to bootstrap, so only this keeps it from starting a second ring while the first is
 * unreachable. The knowledge is persisted, so that a restart does not erase it.
 *
 * A ring of which only ephemeral members were seen does not count: it ends with their processes,
 * and the node that remains must be able to bootstrap the next one.
 */
import type { RingDeps } from '../state/ring-deps.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { ClusterIdentity } from '../../../gossip/wire/cluster-identity.ts'
import { ringKeys } from '../wire/durable-ring.ts'

export type GossipRingEvidence = Pick<ClusterIdentity, 'hasSeenRing'>

export class RingEvidence {
  private readonly self: HostId
  private readonly deps: RingDeps
  private readonly gossip: GossipRingEvidence | undefined
  private hasSeenDurableMember: boolean
  private hasSeenEphemeralMember = false
  /** Whether a ring must be assumed to exist even while none of its members is reachable. */
  isRingDurable: boolean

  constructor(self: HostId, deps: RingDeps, gossip?: GossipRingEvidence, restored = false) {
    this.self = self
    this.deps = deps
    this.gossip = gossip
    this.hasSeenDurableMember = restored
    this.isRingDurable = restored
  }

  /** Whether gossip has had a message from a member of any ring. */
  get hasSeenRing(): boolean {
    return this.gossip?.hasSeenRing ?? false
  }

  update(): void {
    const { outbox, peers } = this.deps
    for (const { hostId } of peers.listRecordHolders()) {
      // An application host holds the record of either kind of ring.
      if (!peers.isReliedOn(hostId)) continue
      if (peers.isEphemeral(hostId)) this.hasSeenEphemeralMember = true
      else this.hasSeenDurableMember = true
    }
    // Every message names the sender's ring, but its metadata may not arrive before a partition.
    // Until it does, this node assumes that the ring is of its own kind.
    const isAssumed =
      this.hasSeenRing && !this.hasSeenEphemeralMember && !peers.isEphemeral(this.self)
    const isRingDurable = this.hasSeenDurableMember || isAssumed
    if (isRingDurable === this.isRingDurable) return
    this.isRingDurable = isRingDurable
    outbox.persist(ringKeys.metRing, isRingDurable ? Uint8Array.of(1) : null)
  }
}
