/**
 * Checks that missed writes are reported: if a replica was sent an acknowledged write and does not
 * have it, the cluster must list that replica as possibly missing rows.
 */
import {
  includesReplica,
  getReplicaPlan,
  type ReplicaPlan,
} from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import type { Hints } from '../../../../src/features/kv/core/repair/hints.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { rangeContains } from '../../../../src/ring/range.ts'
import type { Exemptions } from '../../../checkers/exemptions.ts'
import { majority } from './quorums.ts'
import type { IsLost } from './operation-history.ts'
import { KEYSPACE } from '../keyspace.ts'
import type { RowStore } from '../simulated-parts/row-store.ts'

interface AckedWrite {
  readonly key: string
  readonly version: Uint8Array
  readonly coordinator: HostId
  /** The hints of the process that acknowledged the write. */
  readonly hints: Hints | undefined
  readonly record: RingRecord
}

/** Whether a replica must have a write, given all replicas of its row. */
type IsRequired = (id: HostId, replicas: readonly HostId[], write: AckedWrite) => boolean

export interface RunningDisks {
  readonly live: readonly HostId[]
  readonly getRowStore: (hostId: HostId) => RowStore
}

export class MissedWriteChecks {
  /** Bounded by the run. */
  private written: AckedWrite[] = []

  add(write: AckedWrite): void {
    this.written.push(write)
  }

  /** Forgets the writes whose loss an operator has accepted. */
  acceptDataLoss(isLost: IsLost): void {
    this.written = this.written.filter(({ key, version }) => !isLost(key, version))
  }

  /** Describes the acknowledged rows that are still corrupt at one of their replicas. */
  findCorruptRows(record: RingRecord, { live, getRowStore }: RunningDisks): string[] {
    const keyspace = record.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined) return []
    const keys = new Set(this.written.map(({ key }) => key))
    return [...keys].flatMap((key) => {
      const rowKey = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(key))
      const replicas = listReadReplicas(record, rowKey)
      return live
        .filter((id) => replicas.includes(id) && getRowStore(id).isCorrupt(rowKey))
        .map((id) => `${key} is corrupt at ${id} though it was read from all`)
    })
  }

  /**
   * Describes the replicas that miss acknowledged writes although no node reports it.
   * @param record the latest ring record
   */
  findUnreportedMisses(record: RingRecord, disks: RunningDisks, exemptions: Exemptions): string[] {
    const reported = new Set(
      disks.live.flatMap((hostId) => disks.getRowStore(hostId).missedWrites.reportedReplicas),
    )
    const isUnreported = (id: HostId): boolean => !reported.has(id)
    return this.findMisses(record, disks, isUnreported, exemptions).map(
      (what) => `${what}, and no node reports it`,
    )
  }

  /**
   * Describes the replicas that still miss writes although a majority of the row's replicas is
   * alive. Hints deliver these writes, unless their coordinator crashed before it flushed them.
   */
  findOverdueMisses(record: RingRecord, disks: RunningDisks): string[] {
    const { live } = disks
    return this.findMisses(record, disks, (id, replicas, { coordinator, hints }) => {
      if (disks.getRowStore(coordinator).missedWrites.hasLostHints(hints, id)) return false
      const liveReplicas = replicas.filter((replica) => live.includes(replica))
      return liveReplicas.includes(id) && liveReplicas.length >= majority(replicas.length)
    })
  }

  /** @param exemptions counts the excused misses. A check that is polled leaves it out */
  private findMisses(
    record: RingRecord,
    disks: RunningDisks,
    isRequired: IsRequired,
    exemptions?: Exemptions,
  ): string[] {
    const keyspace = record.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined) return []
    const found = new Set<string>()
    for (const write of this.written) {
      const rowKey = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(write.key))
      const replicas = listReadReplicas(record, rowKey)
      for (const id of replicas) {
        if (!wasSentWrite(id, write, rowKey) || !isRequired(id, replicas, write)) continue
        if (disks.getRowStore(id).hasStored(rowKey, write.version)) continue
        const exemption =
          findWriteExemption(write, rowKey, replicas, disks) ??
          findReplicaExemption(id, write, rowKey, disks) ??
          // A report does not end the wait of a polled check.
          (exemptions && findLossExemption(id, write, rowKey, disks))
        if (exemption !== undefined) exemptions?.allow(exemption)
        else found.add(`${id} lacks a write of ${write.key} that ${write.coordinator} acknowledged`)
      }
    }
    return [...found]
  }
}

function findReplicaPlan(record: RingRecord, rowKey: Uint8Array): ReplicaPlan | undefined {
  return getReplicaPlan(record, assertDefined(decodeRowLocation(rowKey), 'the location of a row'))
}

function listReadReplicas(record: RingRecord, rowKey: Uint8Array): HostId[] {
  return findReplicaPlan(record, rowKey)?.reads.members.map(({ id }) => id) ?? []
}

/** Excuses a replica that lacks a write because a disk has lost it, and reports a loss in its segment. */
function findLossExemption(
  id: HostId,
  { version }: AckedWrite,
  rowKey: Uint8Array,
  { live, getRowStore }: RunningDisks,
): string | undefined {
  const rows = getRowStore(id)
  const origins = rows.wasStreamedWithout(rowKey) ? [id, ...live] : [id]
  if (!origins.some((hostId) => getRowStore(hostId).hasLost(rowKey, version))) return undefined
  const { keyspace, token } = assertDefined(decodeRowLocation(rowKey), 'the location of a row')
  const isReported = rows.missedWrites.segmentsWithMissingRows.some(
    (segment) => segment.keyspace === keyspace && rangeContains(segment.range, token),
  )
  return isReported ? 'a replica reports a lost write as missing rows' : undefined
}

function wasSentWrite(id: HostId, { record }: AckedWrite, rowKey: Uint8Array): boolean {
  const writeSets = findReplicaPlan(record, rowKey)?.writes ?? []
  return writeSets.some((replicaSet) => includesReplica(replicaSet, id))
}

/** Returns why any replica may lack this write without a report, if so. */
function findWriteExemption(
  { version, coordinator, record }: AckedWrite,
  rowKey: Uint8Array,
  replicas: readonly HostId[],
  disks: RunningDisks,
): string | undefined {
  const { live, getRowStore } = disks
  if (getRowStore(coordinator).missedWrites.isRolledBack || !live.includes(coordinator))
    return 'the coordinator that knew of a missed write is gone or was rolled back'
  const formerReplicas = live.filter((hostId) => !replicas.includes(hostId))
  const isHandoverPending = formerReplicas.some((hostId) => {
    const stored = getRowStore(hostId).get(rowKey)
    return stored !== null && compareBytes(stored, version) >= 0
  })
  if (isHandoverPending) return 'a former replica has yet to hand over a missed write'
  return isOnlyCopyCorrupted(rowKey, version, findReplicaPlan(record, rowKey), disks)
    ? 'the only replica of a write has corrupted it'
    : undefined
}

/** Returns why this replica may lack the write without a report, if so. */
function findReplicaExemption(
  id: HostId,
  { coordinator, record }: AckedWrite,
  rowKey: Uint8Array,
  { getRowStore }: RunningDisks,
): string | undefined {
  const store = getRowStore(id)
  if (record.epoch < store.streamedAtEpoch || store.hasDropped(rowKey))
    return 'a replica that streamed or restored a row has only what its sources had'
  return getRowStore(coordinator).missedWrites.unrecorded.has(id)
    ? 'a coordinator crashed before it recorded a missed write'
    : undefined
}

/**
 * Whether a version was on a single replica (enough for a write at ONE) whose disk has corrupted
 * it. A pending replica is ignored: it was not consulted when the corrupt row was restored, and may
 * have handed the version back since.
 * @param planAtWrite the row's replicas at the time of the write
 */
function isOnlyCopyCorrupted(
  rowKey: Uint8Array,
  version: Uint8Array,
  planAtWrite: ReplicaPlan | undefined,
  { live, getRowStore }: RunningDisks,
): boolean {
  const isPending = (id: HostId): boolean =>
    planAtWrite !== undefined &&
    !includesReplica(planAtWrite.reads, id) &&
    planAtWrite.writes.some((replicaSet) => includesReplica(replicaSet, id))
  const corruptedAt = live.filter((hostId) => getRowStore(hostId).hasCorrupted(rowKey, version))
  const others = live.filter((hostId) => !corruptedAt.includes(hostId) && !isPending(hostId))
  return (
    corruptedAt.length > 0 &&
    others.every((hostId) => !getRowStore(hostId).hasSeenVersion(rowKey, version))
  )
}
