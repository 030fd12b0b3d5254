/**
 * Checks that missed writes are reported: if a replica was sent an acknowledged write and does not
 * have it, the cluster must list that replica as possibly missing rows.
 */
import {
  includesReplica,
  getReplicaPlan,
  type ReplicaPlan,
} from '../../src/cluster/plan/replica-plan.js'
import { decodeRowLocation, encodeRowKey } from '../../src/rows/row.js'
import { assertDefined } from '../../src/base/assert.js'
import { getKeyspaceLabel, majority, type RingRecord } from '../../src/cluster/record/record.js'
import { compareBytes } from '../../src/base/byte-order.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import type { HostId } from '../../src/gossip/identity.js'
import { KEYSPACE } from './keyspace.js'
import type { RowStore } from './row-store.js'

interface Written {
  readonly key: string
  readonly version: Uint8Array
  readonly by: HostId
  readonly record: RingRecord
}

export interface RunningDisks {
  readonly live: readonly HostId[]
  readonly rowsOf: (hostId: HostId) => RowStore
}

export class KnownMisses {
  /** Bounded by the run. */
  private readonly written: Written[] = []

  add(write: Written): void {
    this.written.push(write)
  }

  /** Describes the acknowledged rows that are still corrupt at one of their replicas. */
  damaged(record: RingRecord, { live, rowsOf }: RunningDisks): string[] {
    const keyspace = record.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined) return []
    return [...new Set(this.written.map(({ key }) => key))].flatMap((name) => {
      const key = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(name))
      const places = getReplicaPlan(
        record,
        assertDefined(decodeRowLocation(key), 'the place of a key'),
      )
      return live
        .filter(
          (id) =>
            places !== undefined && includesReplica(places.reads, id) && rowsOf(id).isRotten(key),
        )
        .map((id) => `${name} is corrupt at ${id} though it was read from all`)
    })
  }

  /**
   * Describes the replicas that miss acknowledged writes although no node reports it.
   * @param record the latest ring record
   */
  problems(record: RingRecord, disks: RunningDisks): string[] {
    const told = new Set(disks.live.flatMap((hostId) => disks.rowsOf(hostId).notes.told))
    const isUnknown = (id: HostId): boolean => !told.has(id)
    return this.lacking(record, disks, isUnknown).map((what) => `${what}, and no node reports it`)
  }

  /**
   * Describes the replicas that still miss writes although a majority of the row's replicas is
   * alive.
   */
  late(record: RingRecord, disks: RunningDisks): string[] {
    const { live } = disks
    return this.lacking(record, disks, (id, keepers) => {
      const there = keepers.filter((keeper) => live.includes(keeper))
      return there.includes(id) && there.length >= majority(keepers.length)
    })
  }

  /** @param counts whether a replica must have the row, given all replicas of that row */
  private lacking(
    record: RingRecord,
    disks: RunningDisks,
    counts: (id: HostId, keepers: readonly HostId[]) => boolean,
  ): string[] {
    const keyspace = record.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined) return []
    const { live } = disks
    const found = new Set<string>()
    for (const { key: name, version, by, record: then } of this.written) {
      const key = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(name))
      const place = assertDefined(decodeRowLocation(key), 'the place of a key')
      const asked = getReplicaPlan(then, place)?.writes ?? []
      const keepers = getReplicaPlan(record, place)?.reads.members ?? []
      const { unheard, isSetBack } = disks.rowsOf(by).notes
      if (!live.includes(by) || isSetBack) continue
      // A former replica hands a row over to the current replicas before deleting it.
      const formers = live.filter((hostId) => keepers.every(({ id }) => id !== hostId))
      const isComing = formers.some((hostId) => {
        const held = disks.rowsOf(hostId).get(key)
        return held !== null && compareBytes(held, version) >= 0
      })
      if (isComing || isLost(key, version, getReplicaPlan(then, place), disks)) continue
      const ids = keepers.map(({ id }) => id)
      for (const id of ids) {
        const store = disks.rowsOf(id)
        // A replica that streamed the range after the write has only what its sources had.
        const isOwn = then.epoch >= store.filledAt && !store.hasDropped(key)
        const isAsked = isOwn && asked.some((copies) => includesReplica(copies, id))
        if (!isAsked || unheard.has(id) || !counts(id, ids) || store.isRotten(key)) continue
        if (!store.knows(key, version))
          found.add(`${id} lacks a write of ${name} that ${by} acknowledged`)
      }
    }
    return [...found]
  }
}

/**
 * Whether a version was on a single replica (enough for a write at ONE) whose disk has corrupted
 * it. A pending replica is ignored: it was not consulted when the corrupt row was restored, and may
 * have handed the version back since.
 * @param then the row's replicas at the time of the write
 */
function isLost(
  key: Uint8Array,
  version: Uint8Array,
  then: ReplicaPlan | undefined,
  { live, rowsOf }: RunningDisks,
): boolean {
  const isNew = (id: HostId): boolean =>
    then !== undefined &&
    !includesReplica(then.reads, id) &&
    then.writes.some((copies) => includesReplica(copies, id))
  const had = live.filter((hostId) => rowsOf(hostId).hasDamaged(key, version))
  const others = live.filter((hostId) => !had.includes(hostId) && !isNew(hostId))
  return had.length > 0 && others.every((hostId) => !rowsOf(hostId).knows(key, version))
}
