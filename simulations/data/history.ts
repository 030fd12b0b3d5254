/**
 * Checks the answers to clients. A read must return the newest write that was acknowledged or read before it began, or a
 * later one, if the two consistency levels overlap, and nothing that no client wrote. Stored versions are compared as bytes,
 * whose order is that of their stamps.
 */
import { compareBytes } from '../../src/base/byte-order.js'
import { compareHlcTimes } from '../../src/rows/hybrid-clock.js'
import type { ConsistencyLevel } from '../../src/base/consistency-level.js'
import { decodeRowEntry, encodeRowKey } from '../../src/rows/row.js'
import { isWritten } from '../../src/rows/store/row-fence.js'
import {
  compareVersions,
  hasGuardOrToken,
  isTombstoneVersion,
  decodeVersionMillis,
  decodeRowVersion,
  encodeRowVersion,
} from '../../src/rows/version.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { meets } from './meeting.js'
import { TokenOrder } from './token-order.js'

/** Any key, to decode a version without its own. */
const ANY = encodeRowKey('any', new Uint8Array())

/** What a read must return at least. */
export interface ReadFloor {
  readonly version: Uint8Array | null
  /** How often data had been lost when the read began. If it has been lost since, nothing is required. */
  readonly losses: number
}

/** The coordinator of an operation. */
export interface Coordinating {
  readonly dc: string
  readonly record: RingRecord
}

/** A majority of all replicas, or of those in one datacenter. */
type Reach = 'quorum' | `dc ${string}`

/** A version that all replicas have acknowledged, with the record that named them. */
interface Everywhere {
  readonly version: Uint8Array
  readonly record: RingRecord
}

/** A write of a client. */
interface Write {
  readonly version: Uint8Array
  /** The acknowledged version, which has a later stamp where the coordinator had to write it again. */
  told?: Uint8Array
}

export class History {
  /** Checks the rows that a lock protects. */
  readonly tokenOrder = new TokenOrder()
  /** Every write that a client tried, by key; bounded by the run. */
  private readonly written = new Map<string, Write[]>()
  /** The newest acknowledged version by key and reach; bounded by the run. */
  private readonly floors = new Map<string, Map<Reach, Uint8Array>>()
  /** The newest version that was acknowledged at ALL under each record, by key; bounded by the run. */
  private readonly everywhere = new Map<string, Everywhere[]>()
  /** The newest version that was acknowledged at any level, by key; bounded by the run. */
  private readonly latest = new Map<string, Uint8Array>()
  private readonly keyspace: string
  private readonly dcs: readonly string[] // bounded by the scenario
  /** Whether replicas drop tombstones once all of them have had these. */
  forgets = false
  private losses = 0

  constructor(keyspace: string, dcs: readonly string[]) {
    this.keyspace = keyspace
    this.dcs = dcs
  }

  /** A client begins a write, which may fail. */
  tried(key: string, version: Uint8Array): void {
    this.written.set(key, [...(this.written.get(key) ?? []), { version }])
  }

  /** A client has read a version. Later reads must return it or a later one. */
  read(key: string, level: ConsistencyLevel, by: Coordinating, version: Uint8Array): void {
    // While a range moves, a read at ALL needs only a majority of the replicas that are not read from.
    this.raise(key, this.reachOf(level === 'ALL' ? 'QUORUM' : level, by.dc), version)
  }

  /** A write was acknowledged. @param first the version that the client tried, if the coordinator wrote a later one */
  acknowledged(
    key: string,
    level: ConsistencyLevel,
    by: Coordinating,
    version: Uint8Array,
    first = version,
  ): void {
    const tried = this.written.get(key)?.find((each) => compareBytes(each.version, first) === 0)
    if (tried !== undefined) tried.told = version
    const latest = this.latest.get(key)
    if (latest === undefined || compareBytes(version, latest) > 0) this.latest.set(key, version)
    this.raise(key, this.reachOf(level, by.dc), version)
    if (level !== 'ALL') return
    const { record } = by
    const others = (this.everywhere.get(key) ?? []).filter((old) => old.record !== record)
    const held = this.everywhere.get(key)?.find((old) => old.record === record)
    const isNewer = held === undefined || compareBytes(version, held.version) > 0
    this.everywhere.set(key, [...others, isNewer ? { version, record } : held])
  }

  /** What a read that begins now must return at least. */
  floor(key: string, level: ConsistencyLevel, by: Coordinating): ReadFloor {
    const { keyspace, losses } = this
    const everywhere = (this.everywhere.get(key) ?? []).filter(({ record: written }) =>
      meets({ keyspace, key, read: by.record, written }),
    )
    const reached = this.reachOf(level, by.dc).flatMap(
      (reach) => this.floors.get(key)?.get(reach) ?? [],
    )
    const met = [...everywhere.map(({ version }) => version), ...reached]
    return { version: met.sort(compareBytes).at(-1) ?? null, losses }
  }

  /** Checks an answer to a read. @returns what is wrong with it */
  wrong(key: string, floor: ReadFloor, got: Uint8Array | null): string | undefined {
    const version = floor.losses === this.losses ? floor.version : null
    // When an old disk has brought a deleted row back, its new tombstone has the old stamp of that row.
    const isGone = got === null || isTombstoneVersion(got)
    if (isGone && version !== null && this.mayBeGone(key, version)) return undefined
    if (version !== null && (got === null || compareBytes(got, version) < 0)) {
      const what = got === null ? 'nothing' : 'a stale row'
      return `${what} of ${key} where a later write was acknowledged`
    }
    if (got === null) return undefined
    const written = this.written.get(key) ?? []
    const isKnown = written.some((write) => isOf(write, got)) || isNothing(got)
    const isEnd = (write: Write): boolean => isEndOf(write, got) && this.isDeleted(key, got)
    return isKnown || written.some(isEnd) ? undefined : `a row of ${key} that no client wrote`
  }

  /**
   * Checks a row when all its replicas are equal. Then every acknowledged write must be there, or a later one, even if
   * its level was ONE.
   */
  lost(key: string, got: Uint8Array | null): string | undefined {
    const version = this.latest.get(key) ?? null
    return this.wrong(key, { version, losses: this.losses }, got)
  }

  /** Checks a row of a snapshot, which must have what a majority has acknowledged, and nothing that was deleted since. */
  unsaved(key: string, got: Uint8Array | null): string | undefined {
    const promised = this.promised(key)
    // A read may have found a bid alone, which is no row.
    const held = promised && decodeRowVersion(promised)
    const version = promised && held && isWritten(held) ? promised : null
    return this.wrong(key, { version, losses: this.losses }, got)
  }

  /** Whether a version may be gone, because somebody tried to delete it and the tombstone was dropped. */
  mayBeGone(key: string, version: Uint8Array): boolean {
    return this.forgets && (isTombstoneVersion(version) || this.isDeleted(key, version))
  }

  private isDeleted(key: string, version: Uint8Array): boolean {
    const tried = this.written.get(key) ?? []
    return tried.some(({ version: mark, told }) => {
      return isTombstoneVersion(mark) && (told === undefined || compareBytes(told, version) >= 0)
    })
  }

  /**
   * Checks that an acknowledged write is not hidden by an earlier one.
   *
   * @param floor what a read had to return when the write began
   */
  hidden(key: string, { version, losses }: ReadFloor, written: Uint8Array): string | undefined {
    const isHidden = version !== null && compareBytes(version, written) > 0
    if (!isHidden || losses !== this.losses) return undefined
    const by = decodeVersionMillis(version) - decodeVersionMillis(written)
    return `a write of ${key} hidden behind an earlier one, which was stamped ${by} ms later`
  }

  /** The newest version of a row that a majority has acknowledged. */
  promised(key: string): Uint8Array | undefined {
    return this.floors.get(key)?.get('quorum')
  }

  get keys(): IterableIterator<string> {
    return this.floors.keys()
  }

  /** An operator has given up data, so that acknowledged writes may be lost. */
  giveUp(): void {
    this.losses++
    this.tokenOrder.giveUp()
    this.floors.clear()
    this.everywhere.clear()
  }

  /** A disk has lost rows or was set back, so that a read of this one replica may miss writes at ALL. */
  doubt(): void {
    this.losses++
    this.everywhere.clear()
  }

  private raise(key: string, reaches: readonly Reach[], version: Uint8Array): void {
    const floors = this.floors.get(key) ?? new Map<Reach, Uint8Array>()
    this.floors.set(key, floors)
    for (const reach of reaches) {
      const held = floors.get(reach)
      if (held === undefined || compareBytes(version, held) > 0) floors.set(reach, version)
    }
  }

  /** The majorities that a read or a write at a level includes. Two operations overlap if they have one in common. */
  private reachOf(level: ConsistencyLevel, dc: string): Reach[] {
    switch (level) {
      case 'ONE':
      case 'TWO':
        return []
      case 'QUORUM':
        return ['quorum']
      case 'LOCAL_QUORUM':
        return [`dc ${dc}`]
      case 'EACH_QUORUM':
      case 'ALL':
        return ['quorum', ...this.dcs.map((each): Reach => `dc ${each}`)]
    }
  }
}

/** Whether a version is this write, perhaps with a later stamp that its coordinator gave it. */
function isOf({ version, told }: Write, got: Uint8Array): boolean {
  if (compareBytes(version, got) === 0) return true
  if (told !== undefined && !hasGuardOrToken(got) && compareBytes(got, told) > 0) return false
  const [then, now] = [version, got].map((value) => decodeRowEntry({ key: ANY, value }))
  // A new holder of the lock writes the row again with its own stamp.
  if (now?.guard?.own === false) return compareVersions(then?.value ?? null, now.value) === 0
  if (then === undefined || then.stamp.hostId !== now?.stamp.hostId) return false
  const isSame = compareHlcTimes(now.stamp, then.stamp) === 0 && hasGuardOrToken(got)
  const isLater = compareHlcTimes(now.stamp, then.stamp) > 0
  return (isSame || isLater) && compareVersions(then.value, now.value) === 0
}

/** Whether a version is the tombstone for a deleted row that an old disk has brought back, which has its stamp. */
function isEndOf(write: Write, got: Uint8Array): boolean {
  const [then, now] = [decodeRowVersion(write.version), decodeRowVersion(got)]
  if (then === undefined || now?.value !== null) return false
  return isOf(write, encodeRowVersion({ ...now, value: then.value }))
}

/** Whether a version only says that there was no row when a new holder of the lock took it over. */
function isNothing(got: Uint8Array): boolean {
  const version = decodeRowVersion(got)
  if (version?.value !== null) return false
  return version.guard === undefined ? !isWritten(version) : !version.guard.own
}
