/**
 * A script that awaits each decommission as `murmur wait ID` does, at the members that stay. Once one
 * of them says that the node has left, the script deletes that node's disk. The checks of the rows
 * then show whether the answer could be acted on.
 */
import type { Decommission } from '../../../../src/cluster/change-request.js'
import { findBannedNode, findRingMember } from '../../../../src/cluster/record/record.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { NodeEvent } from '../../../../src/node/node.js'
import { findChangeState } from '../../../../src/reports/change-state.js'
import type { VirtualHost } from '../../../engine/host.js'
import type { World } from '../../../engine/world.js'
import type { RingChecks } from '../checkers/ring-checks.js'

export class RetirementScript {
  private readonly world: World
  private readonly checks: RingChecks
  private readonly deletesDisks: boolean
  /** The decommissions that no member has confirmed yet, by request ID; bounded by the scenario. */
  private readonly awaited = new Map<string, Decommission>()
  /** The nodes that have left, and whose agents have yet to exit; bounded by the scenario. */
  private readonly confirmed = new Set<HostId>()
  /** The hosts whose disks were deleted, with their start count at the time; bounded by the scenario. */
  private readonly retired = new Map<VirtualHost, number>()

  /** @param deletesDisks if false, the answers are only checked, and a node that has left may restart */
  constructor(world: World, checks: RingChecks, deletesDisks: boolean) {
    this.world = world
    this.checks = checks
    this.deletesDisks = deletesDisks
  }

  /** Whether the script has disabled the host's service. A scenario may still start it, as a new node. */
  isRetired(host: VirtualHost): boolean {
    return this.retired.get(host) === host.startCount
  }

  onEvent(host: VirtualHost, event: NodeEvent): void {
    if (event.kind === 'ring.changed') return this.askForOutcomes(host)
    if (event.kind !== 'ring.intended') return
    const request = host.node?.lazyRingView().localRequests.find(({ id }) => id === event.id)
    if (request?.change.kind === 'leave') this.awaited.set(request.id, request.change)
  }

  /** Deletes the disks of the confirmed nodes whose agents have exited. */
  afterStep(): void {
    for (const hostId of this.confirmed) {
      const host = this.world.hosts.find((each) => each.hostId === hostId)
      if (host?.hasProcess === true) continue
      this.confirmed.delete(hostId)
      if (host === undefined) continue
      this.checks.beforeDiskDeletion(host)
      this.world.loseDisk(host)
      host.lostDisk = undefined
      this.retired.set(host, host.startCount)
    }
  }

  private askForOutcomes(host: VirtualHost): void {
    const { node } = host
    const record = node?.record?.record
    if (node === undefined || record === undefined || !findRingMember(record, host.hostId)) return
    for (const [id, { hostId, to }] of this.awaited) {
      if (findChangeState(id, node.lazyRingView())?.state !== 'done') continue
      this.awaited.delete(id)
      const successor =
        to && (findRingMember(record, to.hostId) ?? findBannedNode(record, to.hostId))
      const hasJoined =
        successor !== undefined &&
        ('as' in successor ? successor.as !== 'cancelled' : successor.state !== 'joining')
      if (findBannedNode(record, hostId)?.as !== 'left' || (to !== undefined && !hasJoined))
        this.checks.reportViolation('outcome', host, `confirms ${id}, which has not happened`)
      if (this.deletesDisks) this.confirmed.add(hostId)
    }
  }
}
