/**
 * Checks what agents report about external stores: that all replicas of a range are equal, and that
 * a store is up to date.
 */
import { compareBytes } from '../../src/base/byte-order.js'
import { assertDefined } from '../../src/base/assert.js'
import { getWatermarkTime } from '../../src/rows/store/write-rules.js'
import { getReplicaPlan } from '../../src/cluster/plan/replica-plan.js'
import { decodeRowLocation } from '../../src/rows/row.js'
import type { Entry } from '../../src/rows/storage.js'
import {
  hasGuardOrToken,
  isTombstoneVersion,
  decodeRowVersion,
  encodeRowVersion,
} from '../../src/rows/version.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import type { RepairSegment } from '../../src/rows/repair/segment.js'
import type { RepairRoundRequest } from '../../src/rows/repair/repair-messages.js'
import type { HostId } from '../../src/gossip/identity.js'
import { rangeContains } from '../../src/ring/range.js'
import { nameOf } from './equality.js'
import type { History } from './history.js'
import type { RingCount } from './ring-counts.js'
import type { RowStore } from './row-store.js'

interface Truth {
  /** The latest writes that a majority acknowledged. */
  readonly promises: readonly Entry[]
  readonly history: Pick<History, 'mayBeGone'>
  rowsOf(hostId: HostId): RowStore
  count(what: RingCount): void
  lied(what: string): void
}

export class StoreClaims {
  private readonly truth: Truth
  /** The acknowledged writes when each store connected; bounded by the hosts. */
  private readonly before = new Map<HostId, readonly Entry[]>()

  constructor(truth: Truth) {
    this.truth = truth
  }

  /** Called when a store connects to its agent. */
  began(hostId: HostId): void {
    this.before.set(hostId, this.truth.promises)
  }

  /** Checks a report that a store has all writes to these segments from before it connected. */
  current(hostId: HostId, pieces: readonly RepairSegment[]): void {
    const { truth, before } = this
    const rows = truth.rowsOf(hostId)
    // After an accepted data loss, no write is guaranteed.
    if (pieces.length === 0 || truth.promises.length === 0) return
    truth.count('stores up to date')
    for (const { key, value } of before.get(hostId) ?? []) {
      const place = assertDefined(decodeRowLocation(key), 'the place of a row')
      const isMeant = pieces.some(({ keyspace, range }) => {
        return keyspace === place.keyspace && rangeContains(range, place.token)
      })
      const held = rows.get(key)
      // The row may have been deleted since, and its tombstone purged.
      const isGone = held === null && truth.history.mayBeGone(nameOf(key), value)
      if (isMeant && !isGone && !rows.knows(key, value) && isOlder(held, value))
        truth.lied(`${hostId} lacks ${nameOf(key)} though it is reported as up to date`)
    }
  }

  /**
   * Checks a report that all replicas under this record are equal up to the request's write
   * barrier.
   */
  proved(
    { keyspace, range, promise }: Pick<RepairRoundRequest, 'keyspace' | 'range' | 'promise'>,
    record: RingRecord,
  ): void {
    const places = getReplicaPlan(record, { keyspace, token: range.right })
    const stores = (places?.reads.members ?? []).map(({ id }) => this.truth.rowsOf(id))
    for (const { key, value } of stores.flatMap((rows) => rows.within(keyspace, range)))
      if (
        getWatermarkTime(value) <= promise &&
        stores.some((rows) => isOlder(rows.get(key), value))
      )
        this.truth.lied(`${nameOf(key)} differs although all replicas are reported as equal`)
  }
}

/**
 * Whether a replica lacks a version. A missing tombstone does not count, because it may have been
 * purged.
 */
function isOlder(held: Uint8Array | null, value: Uint8Array): boolean {
  if (isTombstoneVersion(value) && (held === null || isTombstoneVersion(held))) return false
  return held === null || compareBytes(withoutBid(held), withoutBid(value)) < 0
}

/**
 * Strips the fencing token of a new lock holder from a version. Replicas accept that token at any
 * time, so they may differ in it.
 */
function withoutBid(bytes: Uint8Array): Uint8Array {
  const version = hasGuardOrToken(bytes) ? decodeRowVersion(bytes) : undefined
  if (version === undefined) return bytes
  const { stamp, value, guard } = version
  return encodeRowVersion({ stamp, value, ...(guard && { guard }) })
}
