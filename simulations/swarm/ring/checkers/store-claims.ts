/**
 * Checks what agents report about external stores: that all replicas of a range are equal, and that
 * a store is up to date.
 */
import { compareBytes } from '../../../../src/base/byte-order.js'
import { assertDefined } from '../../../../src/base/assert.js'
import { getWatermarkTime } from '../../../../src/features/kv/core/store/write-rules.js'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.js'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import type { Entry } from '../../../../src/base/storage.js'
import {
  hasGuardOrToken,
  isTombstoneVersion,
  decodeRowVersion,
  encodeRowVersion,
} from '../../../../src/features/kv/core/version.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import type { RepairSegment } from '../../../../src/features/kv/core/repair/segment.js'
import type { RepairRoundRequest } from '../../../../src/features/kv/core/repair/repair-messages.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import { rangeContains } from '../../../../src/ring/range.js'
import { decodeClientKey } from './replica-convergence.js'
import type { ClientHistory } from './history.js'
import type { IsLost } from './operation-history.js'
import type { RingCount } from '../ring-counts.js'
import type { RowStore } from '../simulated-parts/row-store.js'

interface StoreGroundTruth {
  /** The latest writes that a majority acknowledged. */
  readonly quorumAckedRows: readonly Entry[]
  readonly history: Pick<ClientHistory, 'mayBePurged'>
  getRowStore(hostId: HostId): RowStore
  count(what: RingCount): void
  reportStoreViolation(what: string): void
}

export class StoreClaimChecks {
  private readonly truth: StoreGroundTruth
  /** The acknowledged writes when each store connected; bounded by the hosts. */
  private readonly ackedAtConnect = new Map<HostId, readonly Entry[]>()

  constructor(truth: StoreGroundTruth) {
    this.truth = truth
  }

  /** Called when a store connects to its agent. */
  onConnected(hostId: HostId): void {
    this.ackedAtConnect.set(hostId, this.truth.quorumAckedRows)
  }

  /** Stops expecting the writes that no survivor of an accepted data loss holds. */
  acceptDataLoss(isLost: IsLost): void {
    for (const [hostId, rows] of this.ackedAtConnect)
      this.ackedAtConnect.set(
        hostId,
        rows.filter(({ key, value }) => !isLost(decodeClientKey(key), value)),
      )
  }

  /** Checks a report that a store has all writes to these segments from before it connected. */
  checkUpToDate(hostId: HostId, segments: readonly RepairSegment[]): void {
    const { truth, ackedAtConnect } = this
    const rows = truth.getRowStore(hostId)
    // No write is expected before the first one, or after the keyspace was dropped.
    if (segments.length === 0 || truth.quorumAckedRows.length === 0) return
    truth.count('stores up to date')
    for (const { key, value } of ackedAtConnect.get(hostId) ?? []) {
      const location = assertDefined(decodeRowLocation(key), 'the place of a row')
      const isInSegments = segments.some(({ keyspace, range }) => {
        return keyspace === location.keyspace && rangeContains(range, location.token)
      })
      const stored = rows.get(key)
      // The row may have been deleted since, and its tombstone purged.
      const isGone = stored === null && truth.history.mayBePurged(decodeClientKey(key), value)
      if (isInSegments && !isGone && !rows.hasSeenVersion(key, value) && isOlder(stored, value))
        truth.reportStoreViolation(
          `${hostId} lacks ${decodeClientKey(key)} though it is reported as up to date`,
        )
    }
  }

  /**
   * Checks a report that all replicas under this record are equal up to the request's write
   * barrier.
   */
  checkRepaired(
    {
      keyspace,
      range,
      writeBarrier,
    }: Pick<RepairRoundRequest, 'keyspace' | 'range' | 'writeBarrier'>,
    record: RingRecord,
  ): void {
    const replicaPlan = getReplicaPlan(record, { keyspace, token: range.right })
    const stores = (replicaPlan?.reads.members ?? []).map(({ id }) => this.truth.getRowStore(id))
    for (const { key, value } of stores.flatMap((rows) => rows.listRange(keyspace, range)))
      if (
        getWatermarkTime(value) <= writeBarrier &&
        stores.some((rows) => isOlder(rows.get(key), value))
      )
        this.truth.reportStoreViolation(
          `${decodeClientKey(key)} differs although all replicas are reported as equal`,
        )
  }
}

/**
 * Whether a replica lacks a version. A missing tombstone does not count, because it may have been
 * purged.
 */
function isOlder(stored: Uint8Array | null, value: Uint8Array): boolean {
  if (isTombstoneVersion(value) && (stored === null || isTombstoneVersion(stored))) return false
  return (
    stored === null || compareBytes(stripPresentedToken(stored), stripPresentedToken(value)) < 0
  )
}

/**
 * Strips the fencing token of a new lock holder from a version. Replicas accept that token at any
 * time, so they may differ in it.
 */
function stripPresentedToken(bytes: Uint8Array): Uint8Array {
  const version = hasGuardOrToken(bytes) ? decodeRowVersion(bytes) : undefined
  if (version === undefined) return bytes
  const { stamp, value, guard } = version
  return encodeRowVersion({ stamp, value, ...(guard && { guard }) })
}
