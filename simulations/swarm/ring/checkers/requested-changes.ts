/**
 * Checks invariant I10: the ring changes only on request. Each change in a record carries the ID of
 * its request, which must be an operator's, or one that a node may make by itself.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { NO_AUTHOR, type ChangeRequest } from '../../../../src/cluster/change-request.ts'
import { parseClusterSettings } from '../../../../src/cluster/cluster-settings.ts'
import { listMoveParts } from '../../../../src/cluster/record/batch.ts'
import { findRingMember, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { VirtualHost } from '../../../engine/host.ts'

/** Nodes may notice the same failure or record this far apart. */
const MAX_OBSERVATION_SKEW_MS: Millis = 60_000

/** What the simulator knows when a record is agreed on. */
export interface ChangeContext {
  readonly parent: RingRecord
  readonly hosts: readonly VirtualHost[]
  /** The time since the last change of ownership. */
  readonly unchangedFor: Millis
  /** The time since a node last took a step, or for which an outage has kept it from the voters. */
  readonly getDowntime: (hostId: HostId) => Millis
}

export class RequestedChangeCheck {
  /** The IDs of the operators' requests; bounded by the scenario. */
  private readonly operatorRequests = new Set<string>()
  /** Every request that a voter has known, by ID; bounded by the run. */
  private readonly requests = new Map<string, ChangeRequest>()

  recordOperatorRequest(id: string): void {
    this.operatorRequests.add(id)
  }

  recordRequests(requests: readonly ChangeRequest[]): void {
    for (const request of requests) this.requests.set(request.id, request)
  }

  /** Whether the voters have decided any request to cancel the given one, as of this record. */
  wasCancelled(requestId: string, { settled }: RingRecord): boolean {
    return settled.some(({ id }) => {
      const change = this.requests.get(id)?.change
      return change?.kind === 'cancel' && change.move === requestId
    })
  }

  /** Describes the changes of a new record that have no legitimate request behind them. */
  findViolations(record: RingRecord, context: ChangeContext): string[] {
    const { parent } = context
    const known = new Set([...listMoveParts(parent), ...parent.settled].map(({ id }) => id))
    const started = [
      ...listMoveParts(record),
      ...record.settled.filter(({ outcome }) => outcome === 'done'),
    ]
    return [...new Set(started.map(({ id }) => id))].flatMap((id) => {
      if (known.has(id) || this.operatorRequests.has(id)) return []
      const request = this.requests.get(id)
      if (request === undefined) return `no node requested ${id} of epoch ${record.epoch}`
      return this.mayBeAutomatic(request, context)
        ? []
        : `no operator or policy calls for the ${request.change.kind} ${id} of epoch ${record.epoch}`
    })
  }

  /** Whether a node may make this request without an operator. */
  private mayBeAutomatic({ author, change }: ChangeRequest, context: ChangeContext): boolean {
    const { parent, unchangedFor } = context
    switch (change.kind) {
      case 'join':
        return author === change.who.hostId
      case 'replace':
        return author === change.by.hostId
      case 'understand':
        return author === change.hostId
      case 'replaceVoters':
        return author === NO_AUTHOR
      case 'cancel': {
        // The voters roll back a blocked movement, and a node that takes over from an unfinished
        // joining node cancels that join. `RemovalChecks` judges the resulting bans.
        const move = listMoveParts(parent).find(({ id }) => id === change.move)
        if (author === NO_AUTHOR) return true
        const addsNode = move?.kind === 'join' || move?.kind === 'replace'
        return addsNode && findRingMember(parent, author) === undefined
      }
      case 'remove':
        return change.hostIds.every((hostId) => mayRemoveAutomatically(hostId, context))
      case 'rebalance': {
        const { autoRebalance, rebalancePause } = parseClusterSettings(parent.config)
        return author === NO_AUTHOR && autoRebalance && isLongAgo(unchangedFor, rebalancePause)
      }
      default:
        return false
    }
  }
}

/**
 * Whether a member is due for autoReplace, is a dead ephemeral node, or is the joining node of a
 * movement that is rolling back.
 */
function mayRemoveAutomatically(
  hostId: HostId,
  { parent, hosts, getDowntime }: ChangeContext,
): boolean {
  const { autoReplace, autoReplaceAfter } = parseClusterSettings(parent.config)
  const isAlive = hosts.some((host) => host.hostId === hostId && host.node !== undefined)
  const isRollingBack = listMoveParts(parent).some(
    ({ kind, stage, nodes, by }) =>
      stage === 'back' && (kind === 'join' ? nodes.includes(hostId) : by === hostId),
  )
  return (
    isRollingBack ||
    (autoReplace && isLongAgo(getDowntime(hostId), autoReplaceAfter)) ||
    (!isAlive && hosts.some(({ node }) => node?.hasEphemeralMembers() === true))
  )
}

function isLongAgo(elapsed: Millis, seconds: number): boolean {
  return elapsed >= seconds * 1000 - MAX_OBSERVATION_SKEW_MS
}
