/**
 * Checks the rows on the replicas' disks: that missed writes are reported and delivered, that purge
 * watermarks are safe, and that repair loses nothing.
 */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { locateRow } from './data-loss.ts'
import { MissedWriteChecks, type RunningDisks } from './missed-write-checks.ts'
import type { IsLost } from './operation-history.ts'
import {
  findRowsAtFormerReplicas,
  findUnrepairedRows,
  findWatermarkViolations,
} from './replica-convergence.ts'
import type { RingCheckContext } from './ring-check-context.ts'
import type { RowStore } from '../simulated-parts/row-store.ts'

/** Rows with timestamps further in the future than this are not compared. */
const FUTURE_TIMESTAMP_MS: Millis = 1_000_000

export class ReplicaChecks {
  private readonly context: RingCheckContext
  private readonly missedWrites = new MissedWriteChecks()

  constructor(context: RingCheckContext) {
    this.context = context
  }

  /** Whether any coordinator still awaits a replica's response to a write. */
  get hasPendingWrites(): boolean {
    const { live, getRowStore } = this.disks
    return live.some((hostId) => getRowStore(hostId).missedWrites.hasPendingWrites)
  }

  /** The number of acknowledged rows that are corrupt at a replica. */
  get corruptRowCount(): number {
    const { newest } = this.context
    return newest === undefined ? 0 : this.missedWrites.findCorruptRows(newest, this.disks).length
  }

  /** The rows that still differ between replicas or still have tombstones. */
  get unrepairedRows(): readonly string[] {
    return this.listUnrepairedRows(this.clusterTime + FUTURE_TIMESTAMP_MS)
  }

  /** @param upTo leaves out the rows with later timestamps, in epoch milliseconds */
  listUnrepairedRows(upTo: Millis): readonly string[] {
    const { newest, usesExternalStores } = this.context
    if (newest === undefined) return []
    // The store library never purges a tombstone.
    return findUnrepairedRows(newest, this.disks, upTo, usesExternalStores ? 'kept' : 'purged')
  }

  listDifferingRows(upTo: Millis): readonly string[] {
    const { newest } = this.context
    return newest === undefined ? [] : findUnrepairedRows(newest, this.disks, upTo, 'kept')
  }

  /** The rows that former replicas have yet to hand over. */
  get rowsAtFormerReplicas(): readonly string[] {
    const { newest } = this.context
    return newest === undefined ? [] : findRowsAtFormerReplicas(newest, this.disks)
  }

  /** The writes that live replicas still miss although a majority of the replicas is alive. */
  get overdueRows(): readonly string[] {
    const { newest } = this.context
    return newest === undefined ? [] : this.missedWrites.findOverdueMisses(newest, this.disks)
  }

  /** Records a write that a coordinator acknowledged using the replicas of the given record. */
  recordWrite({ hostId }: VirtualHost, key: string, version: Uint8Array, record: RingRecord): void {
    const { hints, ackedSinceCrash } = this.context.getRowStore(hostId).missedWrites
    for (const versions of ackedSinceCrash.values()) versions.push(version)
    this.missedWrites.add({ key, version, coordinator: hostId, hints, record })
  }

  acceptDataLoss(isLost: IsLost): void {
    this.missedWrites.acceptDataLoss(isLost)
  }

  /** Checks the replicas' purge watermarks, see `findWatermarkViolations`. */
  checkWatermarks(replicas: 'current' | 'current and former'): void {
    const { context } = this
    const { newest, exemptions } = context
    if (newest === undefined) return
    const isExcused = (key: Uint8Array): boolean =>
      this.allDisks.some((rows) => rows.wasLost(key) || rows.wasCorrupted(key)) &&
      exemptions.allow('purge watermarks are not checked after rows were lost or corrupted')
    const violations = findWatermarkViolations(
      newest,
      this.disks,
      replicas !== 'current',
      isExcused,
    )
    context.reportClusterViolations('floors', violations)
  }

  /** Checks, once all replicas are equal, that no acknowledged write is lost at any level. */
  checkNoLostWrites(): void {
    const { context } = this
    const { newest, history, exemptions } = context
    if (newest === undefined) return
    for (const name of history.keys) {
      const row = locateRow(newest, name)
      if (row === undefined) continue
      const versions = row.plan.reads.members.map(({ id }) => context.getRowStore(id).get(row.key))
      // Repair may have yet to copy a version with a future timestamp, so the newest one counts.
      const version =
        versions
          .flatMap((each) => each ?? [])
          .sort(compareBytes)
          .at(-1) ?? null
      const violation = versions.length > 0 ? history.checkAfterRepair(name, version) : undefined
      if (violation === undefined) continue
      if (this.allDisks.some((rows) => rows.wasCorrupted(row.key)))
        exemptions.allow('a corrupt row may be the only replica of a write at ONE')
      else context.reportClusterViolations('lost', [`${violation}, once all replicas were equal`])
    }
  }

  /** Checks at the end of a run that all missed writes are reported and no row is still corrupt. */
  checkAtEnd(): void {
    const { context, missedWrites, disks } = this
    const { newest } = context
    if (newest === undefined) return
    const unreported = missedWrites.findUnreportedMisses(newest, disks, context.exemptions)
    context.reportClusterViolations('behind', unreported)
    context.reportClusterViolations('rot', missedWrites.findCorruptRows(newest, disks))
  }

  /** The disks of all hosts, running or not. */
  private get allDisks(): RowStore[] {
    const { context } = this
    return context.hosts().flatMap(({ hostId }) => context.findRowStore(hostId) ?? [])
  }

  private get disks(): RunningDisks {
    const { context } = this
    return {
      live: context.hosts().flatMap(({ node, hostId }) => (node === undefined ? [] : [hostId])),
      getRowStore: (hostId) => context.getRowStore(hostId),
    }
  }

  /** The time in epoch milliseconds, according to a live node. */
  get clusterTime(): Millis {
    const { hosts, now } = this.context
    const host = hosts().find(({ node }) => node !== undefined)
    return host?.node?.time(now()) ?? 0
  }
}
