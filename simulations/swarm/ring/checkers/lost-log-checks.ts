/** Checks the verdicts that a replica has lost rows, and that it is repaired. */
import { isTombstoneVersion } from '../../../../src/features/kv/core/version.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Range } from '../../../../src/ring/range.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { locateRow } from './data-loss.ts'
import type { IsLost } from './operation-history.ts'
import type { RingCheckContext } from './ring-check-context.ts'

type AckedWrite = readonly [name: string, version: Uint8Array]

export class LostLogChecks {
  private readonly context: RingCheckContext
  /** What a quorum had acknowledged when a node last lost rows; bounded by the disks of the run. */
  private readonly writesBeforeLoss = new Map<HostId, readonly AckedWrite[]>()

  constructor(context: RingCheckContext) {
    this.context = context
  }

  /** Rolls a stopped host's rows back to their backup, as a corrupt log of its engine does. */
  loseLog(host: VirtualHost): void {
    const { context } = this
    context.counts['logs lost']++
    context.getRowStore(host.hostId).restoreBackup()
    context.getRowStore(host.hostId).hasCorruptLog = true
    context.history.recordReplicaLoss()
    this.markLost(host)
  }

  /** Checks that a disk which is reported as stale really is. */
  onStaleDisk(host: VirtualHost): void {
    const { context } = this
    context.counts['stale disks detected']++
    const rows = context.getRowStore(host.hostId)
    rows.isRepairingStaleDisk = true
    if (!rows.isStale)
      context.reportViolation(
        'old rows',
        host,
        'its rows are reported as stale, but are its latest',
      )
    this.markLost(host)
  }

  /**
   * Checks that a replica which reports missing rows in a segment has really been without one. Either
   * its own disk has lost that row, or a stream from such a disk has left it out.
   */
  onRowsMissing(host: VirtualHost, keyspace: string, range: Range): void {
    const { context } = this
    context.counts['replicas with lost rows']++
    const rows = context.getRowStore(host.hostId)
    rows.missedWrites.segmentsWithMissingRows.push({ keyspace, range })
    const disks = context.hosts().flatMap(({ hostId }) => context.findRowStore(hostId) ?? [])
    const losses = disks.flatMap((disk) => disk.listLostRows(keyspace, range))
    if (!losses.some(({ key }) => rows.wasLost(key) || rows.wasStreamedWithout(key)))
      context.reportViolation('missing rows', host, 'reports missing rows, but has lost none there')
  }

  private markLost({ hostId }: VirtualHost): void {
    const { history } = this.context
    this.context.getRowStore(hostId).hasLostRows = true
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
    const rows = context.getRowStore(host.hostId)
    rows.hasLostRows = rows.isRepairingStaleDisk = false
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
    // After a loss, the purge watermarks are too low to explain a purged tombstone. A row that a
    // stale disk has resurrected is deleted again by a tombstone with its own old timestamp.
    const stored = rows.get(row.key)
    const isDeleted = stored === null || isTombstoneVersion(stored)
    return isDeleted && context.history.mayBePurged(name, version) ? [] : id
  })
}
