/** Checks the verdict that a replica which has lost the end of its log is repaired. */
import type { HostId } from '../../src/gossip/identity.js'
import type { VirtualHost } from '../host.js'
import { locateRow } from './data-loss.js'
import type { IsLost } from './operation-history.js'
import type { RingCheckContext } from './ring-check-context.js'

type AckedWrite = readonly [name: string, version: Uint8Array]

export class LostLogChecks {
  private readonly context: RingCheckContext
  /** What a quorum had acknowledged when a node last lost its log; bounded by the disks of the run. */
  private readonly writesBeforeLoss = new Map<HostId, readonly AckedWrite[]>()

  constructor(context: RingCheckContext) {
    this.context = context
  }

  /** Rolls a stopped host's rows back to their backup, and marks them as an agent does. */
  loseLog({ hostId }: VirtualHost): void {
    const { history, counts } = this.context
    const rows = this.context.getRowStore(hostId)
    counts['logs lost']++
    rows.restoreBackup()
    rows.hasLostRows = true
    history.recordReplicaLoss()
    const writes = [...history.keys].flatMap((name): AckedWrite[] => {
      const version = history.getQuorumVersion(name)
      return version === undefined ? [] : [[name, version]]
    })
    this.writesBeforeLoss.set(hostId, writes)
  }

  acceptDataLoss(isLost: IsLost): void {
    for (const [hostId, writes] of this.writesBeforeLoss)
      this.writesBeforeLoss.set(
        hostId,
        writes.filter(([name, version]) => !isLost(name, version)),
      )
  }

  /** Checks that a replica which counts in quorums again has the writes from before its loss. */
  onRepaired(host: VirtualHost): void {
    const { context } = this
    context.counts['lost logs repaired']++
    context.getRowStore(host.hostId).hasLostRows = false
    for (const write of this.writesBeforeLoss.get(host.hostId) ?? [])
      if (listLackingReplicas(context, write).includes(host.hostId))
        context.reportViolation(
          'repaired',
          host,
          `counts as repaired, but lacks a write of ${write[0]}`,
        )
  }
}

/** Returns the replicas that have neither this version of a row nor a later one. */
export function listLackingReplicas(
  context: RingCheckContext,
  [name, version]: AckedWrite,
): HostId[] {
  const row = context.newest && locateRow(context.newest, name)
  if (row === undefined) return []
  return row.plan.reads.members.flatMap(({ id }) => {
    const rows = context.getRowStore(id)
    if (rows.hasSeenVersion(row.key, version)) return []
    // After a loss, the purge watermarks are too low to explain a purged tombstone.
    return rows.get(row.key) === null && context.history.mayBePurged(name, version) ? [] : id
  })
}
