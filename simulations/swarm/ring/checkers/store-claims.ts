/**
 * Checks what agents report about external stores: that all replicas of a range are equal, and that
 * a store is up to date.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import { getWatermarkTime } from '../../../../src/features/kv/core/store/write-rules.ts'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { RepairSegment } from '../../../../src/features/kv/core/repair/segment.ts'
import type { RepairRoundRequest } from '../../../../src/features/kv/core/repair/repair-messages.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { formatRange, rangeContains } from '../../../../src/ring/range.ts'
import { decodeClientKey } from './replica-convergence.ts'
import type { IsLost } from './operation-history.ts'
import type { RingCount } from '../ring-counts.ts'
import type { RowStore } from '../simulated-parts/row-store.ts'

interface StoreGroundTruth {
  /** The latest writes that a majority acknowledged. */
  readonly quorumAckedRows: readonly Entry[]
  getRowStore(hostId: HostId): RowStore
  count(what: RingCount): void
  reportStoreViolation(what: string): void
}

type Round = Pick<RepairRoundRequest, 'keyspace' | 'range' | 'writeBarrier'>

export class StoreClaimChecks {
  private readonly truth: StoreGroundTruth
  /** The acknowledged writes when each store connected; bounded by the hosts. */
  private readonly ackedAtConnect = new Map<HostId, readonly Entry[]>()
  /** The rows that any replica had when a round began; bounded by the rounds of a run. */
  private readonly rowsAtRoundStart = new Map<string, readonly Entry[]>()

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
      if (isInSegments && !rows.hasSeenVersion(key, value))
        truth.reportStoreViolation(
          `${hostId} lacks ${decodeClientKey(key)} though it is reported as up to date`,
        )
    }
  }

  /** Called for each request of a repair round, before any store gets it. */
  onRoundRequest(round: Round, record: RingRecord): void {
    this.getRowsAtStart(round, record)
  }

  /**
   * Checks a report that all replicas under this record are equal up to the round's time. The store
   * library has no write barrier, so that holds for the rows which any of them had at its start.
   */
  checkRepaired(round: Round, record: RingRecord): void {
    const replicas = this.listReplicas(round, record)
    for (const { key, value } of this.getRowsAtStart(round, record))
      if (replicas.some((rows) => !rows.hasSeenVersion(key, value)))
        this.truth.reportStoreViolation(
          `${decodeClientKey(key)} differs although all replicas are reported as equal`,
        )
  }

  private getRowsAtStart(round: Round, record: RingRecord): readonly Entry[] {
    const { keyspace, range, writeBarrier } = round
    const name = [record.epoch, keyspace, formatRange(range), writeBarrier].join(' ')
    return getOrCompute(this.rowsAtRoundStart, name, () =>
      this.listReplicas(round, record)
        .flatMap((rows) => rows.listRange(keyspace, range))
        .filter(({ value }) => getWatermarkTime(value) <= writeBarrier),
    )
  }

  private listReplicas({ keyspace, range }: Round, record: RingRecord): RowStore[] {
    const replicaPlan = getReplicaPlan(record, { keyspace, token: range.right })
    return (replicaPlan?.reads.members ?? []).map(({ id }) => this.truth.getRowStore(id))
  }
}
