/**
 * A script that awaits each decommission in two ways: as `murmur wait ID` does, at the members that
 * stay, and as `--wait` does, at the agent that accepted it. Once either says that the node has left,
 * the script deletes that node's disk. The checks of the rows then show whether the answer could be
 * acted on.
 */
import type { Decommission } from '../../../../src/cluster/change-request.ts'
import {
  findBannedNode,
  findRingMember,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { findChangeState } from '../../../../src/reports/change-state.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import type { RingChecks } from '../checkers/ring-checks.ts'
import { WaitingCommand } from './waiting-command.ts'

export class RetirementScript {
  private readonly world: World
  private readonly checks: RingChecks
  private readonly deletesDisks: boolean
  /** The decommissions that no member has confirmed yet, by request ID; bounded by the scenario. */
  private readonly awaited = new Map<string, Decommission>()
  /** The commands with `--wait` that are still running; bounded by the scenario. */
  private readonly commands = new Map<WaitingCommand, Decommission>()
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
    if (event.kind === 'ring.changed') {
      this.askForOutcomes(host)
      return this.pollCommands(host)
    }
    if (event.kind !== 'ring.intended') return
    const request = host.node?.lazyRingView().localRequests.find(({ id }) => id === event.id)
    if (request?.change.kind !== 'leave') return
    this.awaited.set(request.id, request.change)
    this.commands.set(new WaitingCommand(host, request.id, request.change), request.change)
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
    for (const [id, decommission] of this.awaited) {
      if (findChangeState(id, node.lazyRingView())?.state !== 'done') continue
      this.awaited.delete(id)
      this.actOnConfirmation(host, record, decommission, `confirms ${id}`)
    }
  }

  private pollCommands(host: VirtualHost): void {
    const record = host.node?.record?.record
    for (const [command, decommission] of this.commands) {
      if (command.host !== host || record === undefined) continue
      const state = command.poll()
      if (state === 'waiting') continue
      this.commands.delete(command)
      if (state === 'failed') continue
      this.checks.count('waits confirmed')
      this.actOnConfirmation(host, record, decommission, `lets --wait confirm ${command.id}`)
    }
  }

  /** @param record that of the confirming host */
  private actOnConfirmation(
    host: VirtualHost,
    record: RingRecord,
    { hostId, to }: Decommission,
    claim: string,
  ): void {
    const successor = to && (findRingMember(record, to.hostId) ?? findBannedNode(record, to.hostId))
    const hasJoined =
      successor !== undefined &&
      ('as' in successor ? successor.as !== 'cancelled' : successor.state !== 'joining')
    if (findBannedNode(record, hostId)?.as !== 'left' || (to !== undefined && !hasJoined))
      this.checks.reportViolation('outcome', host, `${claim}, which has not happened`)
    if (this.deletesDisks) this.confirmed.add(hostId)
  }
}
