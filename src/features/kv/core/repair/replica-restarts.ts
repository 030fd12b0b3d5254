/**
 * Tells repair whether a member that is up again has restarted. Its disk may then have been rolled
 * back. A member that has kept its generation was only slow or cut off, and prompt repair would add
 * to the load that may have caused that.
 */
import { findRingMember } from '../../../../cluster/record/record.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { NodeEvent } from '../../../../node/node.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Repairer } from './repairer.ts'

export class ReplicaRestarts {
  private readonly cluster: ClusterView
  private readonly repairer: Repairer
  /** The generation in which each member of the ring was last up. */
  private readonly generations: Map<HostId, number>

  constructor(cluster: ClusterView, repairer: Repairer) {
    this.cluster = cluster
    this.repairer = repairer
    this.generations = cluster.untilLeavesRing.createMap()
  }

  handleEvent(event: NodeEvent): void {
    if (event.kind !== 'member.up' && event.kind !== 'member.down') return
    const { hostId, generation } = event.member
    const { record } = this.cluster
    if (record === undefined || findRingMember(record, hostId) === undefined) return
    const known = this.generations.get(hostId)
    // A member that came up before it joined the ring has no entry yet.
    if (event.kind === 'member.up' || known === undefined) this.generations.set(hostId, generation)
    if (event.kind === 'member.down') return
    if (generation === known) this.repairer.onReplicaReturned(hostId)
    else this.repairer.onReplicaRestarted(hostId)
  }
}
