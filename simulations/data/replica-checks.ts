/**
 * Checks the rows on the replicas' disks: that missed writes are reported and delivered, that purge
 * watermarks are safe, and that repair loses nothing.
 */
import { assertDefined } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { getReplicaPlan } from '../../src/cluster/plan/replica-plan.js'
import { getKeyspaceLabel, type RingRecord } from '../../src/cluster/record/record.js'
import { decodeRowLocation, encodeRowKey } from '../../src/features/kv/core/row.js'
import type { VirtualHost } from '../host.js'
import { KEYSPACE } from './keyspace.js'
import { MissedWriteChecks, type RunningDisks } from './missed-write-checks.js'
import type { IsLost } from './operation-history.js'
import {
  findRowsAtFormerReplicas,
  findUnrepairedRows,
  findWatermarkViolations,
  hasFutureTimestamp,
} from './replica-convergence.js'
import type { RingCheckContext } from './ring-check-context.js'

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
    const { newest } = this.context
    return newest === undefined ? [] : findUnrepairedRows(newest, this.disks, this.clusterTime)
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
    const { hints } = this.context.getRowStore(hostId).missedWrites
    this.missedWrites.add({ key, version, coordinator: hostId, hints, record })
  }

  acceptDataLoss(isLost: IsLost): void {
    this.missedWrites.acceptDataLoss(isLost)
  }

  /** Checks the replicas' purge watermarks, see `findWatermarkViolations`. */
  checkWatermarks(replicas: 'current' | 'current and former'): void {
    const { context } = this
    const { newest, counts, exemptions } = context
    if (newest === undefined) return
    if (counts['rows lost'] + counts['rows corrupted'] > 0) {
      exemptions.allow('purge watermarks are not checked after rows were lost or corrupted')
      return
    }
    const violations = findWatermarkViolations(newest, this.disks, replicas !== 'current')
    context.reportClusterViolations('floors', violations)
  }

  /** Checks, once all replicas are equal, that no acknowledged write is lost at any level. */
  checkNoLostWrites(): void {
    const { context, clusterTime } = this
    const { newest, history, counts, exemptions } = context
    if (newest === undefined) return
    if (counts['rows corrupted'] > 0) {
      exemptions.allow('a corrupt row may be the only replica of a write at ONE')
      return
    }
    for (const key of history.keys) {
      const versions = this.readReplicas(newest, key)
      const [version] = versions
      if (version === undefined || hasFutureTimestamp(versions, clusterTime)) continue
      const violation = history.checkAfterRepair(key, version)
      if (violation !== undefined)
        context.reportClusterViolations('lost', [`${violation}, once all replicas were equal`])
    }
  }

  /** Checks at the end of a run that all missed writes are reported and no row is still corrupt. */
  checkAtEnd(): void {
    const { context, missedWrites, disks } = this
    const { newest } = context
    if (newest === undefined) return
    context.reportClusterViolations('behind', missedWrites.findUnreportedMisses(newest, disks))
    context.reportClusterViolations('rot', missedWrites.findCorruptRows(newest, disks))
  }

  /** Returns the version of a row at each of its read replicas; null where it is missing. */
  private readReplicas(record: RingRecord, key: string): (Uint8Array | null)[] {
    const keyspace = record.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined) return []
    const rowKey = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(key))
    const location = assertDefined(decodeRowLocation(rowKey), 'the location of a row')
    const replicas = getReplicaPlan(record, location)?.reads.members ?? []
    return replicas.map(({ id }) => this.context.getRowStore(id).get(rowKey))
  }

  private get disks(): RunningDisks {
    const { context } = this
    return {
      live: context.hosts().flatMap(({ node, hostId }) => (node === undefined ? [] : [hostId])),
      getRowStore: (hostId) => context.getRowStore(hostId),
    }
  }

  /** The time in epoch milliseconds, according to a live node. */
  private get clusterTime(): Millis {
    const { hosts, now } = this.context
    const host = hosts().find(({ node }) => node !== undefined)
    return host?.node?.time(now()) ?? 0
  }
}
