/**
 * Records the stored versions that clients wrote and read, for the checks that values alone cannot
 * decide. `OperationHistory` checks linearizability. Versions are compared as bytes, which sort by
 * timestamp.
 */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import { compareTimestamps, isWritten } from '../../../../src/features/kv/core/store/row-fence.ts'
import {
  isTombstoneVersion,
  decodeVersionMillis,
  decodeRowVersion,
} from '../../../../src/features/kv/core/version.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { mustReadSeeWrite } from './read-write-overlap.ts'
import { FencingOrderCheck } from './fencing-order.ts'
import { getQuorumScopes, type IsLost, type QuorumScope } from './operation-history.ts'
import { Exemptions } from '../../../checkers/exemptions.ts'

/**
 * The versions that were acknowledged when an operation started. It must reflect the newest one
 * that has not been lost by its end.
 */
export type ReadLowerBound = readonly {
  readonly scope: BoundScope
  /** Oldest first. Later versions are appended, so only the first `count` apply. */
  readonly versions: readonly Uint8Array[]
  readonly count: number
}[]

/** The replicas that have acknowledged a version: a quorum, or every replica. */
type BoundScope = QuorumScope | typeof EVERY_REPLICA
const EVERY_REPLICA = Symbol('every replica')

/** The newest version that a majority had acknowledged when a snapshot started, by key. */
export type SnapshotBounds = ReadonlyMap<string, Uint8Array | undefined>

/** The coordinator of an operation. */
export interface CoordinatorInfo {
  readonly dc: string
  readonly record: RingRecord
}

export class ClientHistory {
  /** Checks the fenced rows. */
  readonly tokenOrder = new FencingOrderCheck()
  /** The tombstone of every attempt to delete a row, by key; bounded by the run. */
  private readonly deletes = new Map<string, Uint8Array[]>()
  /** The acknowledged versions by key and quorum scope, oldest first; bounded by the run. */
  private readonly lowerBounds = new Map<string, Map<QuorumScope, Uint8Array[]>>()
  /** The versions that were acknowledged at ALL, by key and record, oldest first; bounded by the run. */
  private readonly fullyAcked = new Map<string, Map<RingRecord, Uint8Array[]>>()
  /** The versions that have been removed from the lists above; bounded by those lists. */
  private readonly lost = new Map<BoundScope, Set<Uint8Array>>()
  /** The versions that were acknowledged at any level, by key, oldest first; bounded by the run. */
  private readonly acked = new Map<string, Uint8Array[]>()
  private readonly keyspace: string
  private readonly dcs: readonly string[] // bounded by the scenario
  private readonly exemptions: Exemptions
  /** Whether replicas purge a tombstone once all of them have received it. */
  purgesTombstones = false

  constructor(keyspace: string, dcs: readonly string[], exemptions = new Exemptions()) {
    this.exemptions = exemptions
    this.keyspace = keyspace
    this.dcs = dcs
  }

  /** Records a timestamp that a write was given. The write may still fail. */
  recordAttempt(key: string, version: Uint8Array): void {
    if (isTombstoneVersion(version))
      this.deletes.set(key, [...(this.deletes.get(key) ?? []), version])
  }

  /** Records that a client read a version. Later reads must return it or a later one. */
  recordRead(
    key: string,
    level: ConsistencyLevel,
    coordinator: CoordinatorInfo,
    version: Uint8Array,
  ): void {
    // While a range moves, a read at ALL needs only a majority of the replicas that are not read
    // from.
    this.raiseLowerBounds(
      key,
      getQuorumScopes({ level: level === 'ALL' ? 'QUORUM' : level, dc: coordinator.dc }, this.dcs),
      version,
    )
  }

  /** Records an acknowledged write. */
  recordAck(
    key: string,
    level: ConsistencyLevel,
    coordinator: CoordinatorInfo,
    version: Uint8Array,
  ): void {
    appendIfNewer(this.acked, key, version)
    this.raiseLowerBounds(key, getQuorumScopes({ level, dc: coordinator.dc }, this.dcs), version)
    if (level !== 'ALL') return
    const byRecord = getOrCompute(this.fullyAcked, key, () => new Map<RingRecord, Uint8Array[]>())
    appendIfNewer(byRecord, coordinator.record, version)
  }

  /** Returns the versions that a read starting now must reflect. */
  getLowerBound(
    key: string,
    level: ConsistencyLevel,
    coordinator: CoordinatorInfo,
  ): ReadLowerBound {
    const { keyspace } = this
    const fullyAcked = [...(this.fullyAcked.get(key) ?? [])]
      .filter(([written]) => mustReadSeeWrite({ keyspace, key, read: coordinator.record, written }))
      .map(([, versions]) => ({ scope: EVERY_REPLICA, versions, count: versions.length }) as const)
    const quorumAcked = getQuorumScopes({ level, dc: coordinator.dc }, this.dcs).map((scope) => {
      const versions = this.lowerBounds.get(key)?.get(scope) ?? []
      return { scope, versions, count: versions.length }
    })
    return [...fullyAcked, ...quorumAcked]
  }

  private findNewestSurvivor(lowerBound: ReadLowerBound): Uint8Array | undefined {
    return findNewest(
      lowerBound.flatMap(
        ({ scope, versions, count }) =>
          versions.findLast((each, i) => i < count && this.lost.get(scope)?.has(each) !== true) ??
          [],
      ),
    )
  }

  /**
   * Checks what linearizability leaves open about the result of a read. A read at any level must
   * see a write at ALL. A write or delete that failed or used a weaker level needs a later
   * timestamp than the lower bound: by value alone, it could take effect at any later time.
   *
   * @returns a description of the violation, if any
   */
  checkRead(
    key: string,
    lowerBound: ReadLowerBound,
    actual: Uint8Array | null,
  ): string | undefined {
    return this.checkVersion(key, this.findNewestSurvivor(lowerBound), actual)
  }

  /**
   * Checks a row once all its replicas are equal. It must then reflect every acknowledged write,
   * even one at ONE.
   */
  checkAfterRepair(key: string, actual: Uint8Array | null): string | undefined {
    return this.checkVersion(key, this.acked.get(key)?.at(-1), actual)
  }

  /** Returns the newest version of each row that a snapshot starting now must reflect. */
  getSnapshotBounds(): SnapshotBounds {
    return new Map([...this.keys].map((key) => [key, this.getQuorumVersion(key)]))
  }

  /**
   * Checks that a row in a snapshot is not stale, and is missing only if it was deleted. A snapshot
   * may miss what a quorum acknowledged after its start, and what has been lost with consent since.
   */
  checkSnapshotRow(
    key: string,
    bounds: SnapshotBounds,
    actual: Uint8Array | null,
  ): string | undefined {
    const bound = bounds.get(key)
    const held = this.lowerBounds.get(key)?.get('quorum')
    const version = bound && held?.findLast((each) => compareBytes(each, bound) <= 0)
    // The version may hold only a fencing token and no value.
    const existing = version && decodeRowVersion(version)
    if (existing === undefined || !isWritten(existing)) return undefined
    return this.checkVersion(key, version, actual)
  }

  /** Whether a version may be absent because it, or a later one, is a tombstone that was purged. */
  mayBePurged(key: string, version: Uint8Array): boolean {
    return this.purgesTombstones && this.mayBeDeleted(key, version)
  }

  private checkVersion(
    key: string,
    oldest: Uint8Array | undefined,
    actual: Uint8Array | null,
  ): string | undefined {
    if (oldest === undefined) return undefined
    const isRecent = actual !== null && compareBytes(actual, oldest) >= 0
    if (!isMissing(actual))
      return isRecent ? undefined : `a stale row of ${key} where a later write was acknowledged`
    // If a stale disk resurrected a deleted row, the new tombstone carries that row's old
    // timestamp.
    return (isRecent || this.purgesTombstones) && this.mayBeDeleted(key, oldest)
      ? undefined
      : `nothing of ${key} where a later write was acknowledged`
  }

  private mayBeDeleted(key: string, version: Uint8Array): boolean {
    if (isTombstoneVersion(version)) return true
    return this.deletes.get(key)?.some((each) => canSupersede(each, version)) === true
  }

  /**
   * Checks that an acknowledged write is not shadowed by an earlier write with a higher timestamp.
   *
   * @param lowerBound the lower bound for reads at the time when the write started
   */
  checkNotShadowed(
    key: string,
    lowerBound: ReadLowerBound,
    written: Uint8Array,
  ): string | undefined {
    const version = this.findNewestSurvivor(lowerBound)
    if (version === undefined || compareBytes(version, written) <= 0) return undefined
    const lead = decodeVersionMillis(version) - decodeVersionMillis(written)
    return `a write of ${key} hidden behind an earlier one, which was stamped ${lead} ms later`
  }

  /** The newest version of a row that a majority has acknowledged. */
  getQuorumVersion(key: string): Uint8Array | undefined {
    return this.lowerBounds.get(key)?.get('quorum')?.at(-1)
  }

  /** The versions of a row that were acknowledged at any level, oldest first. */
  listAckedVersions(key: string): readonly Uint8Array[] {
    return this.acked.get(key) ?? []
  }

  get keys(): IterableIterator<string> {
    return this.lowerBounds.keys()
  }

  /** Forgets the versions whose loss an operator has accepted. Older ones must still be read. */
  acceptDataLoss(isLost: IsLost): void {
    for (const [key, byScope] of this.lowerBounds) {
      for (const [scope, versions] of byScope) {
        const held = this.removeLost(scope, versions, (version) => isLost(key, version, scope))
        if (held.length < versions.length && scope === 'quorum') this.tokenOrder.acceptDataLoss(key)
        byScope.set(scope, held)
      }
    }
    for (const [key, versions] of this.acked)
      this.acked.set(
        key,
        versions.filter(
          (version) =>
            !isLost(key, version) ||
            !this.exemptions.allow('no survivor of an accepted data loss holds a write'),
        ),
      )
    this.removeLostFullyAcked(isLost)
  }

  /**
   * Records that a disk lost rows or was rolled back, after which a read of that replica alone may
   * miss writes at ALL.
   */
  recordReplicaLoss(): void {
    this.removeLostFullyAcked(() => true)
  }

  private removeLostFullyAcked(isLost: IsLost): void {
    for (const [key, byRecord] of this.fullyAcked)
      for (const [record, versions] of byRecord)
        byRecord.set(
          record,
          this.removeLost(EVERY_REPLICA, versions, (version) => isLost(key, version)),
        )
  }

  /** Returns the remaining versions as a new list, because operations in flight refer to the old one. */
  private removeLost(
    scope: BoundScope,
    versions: readonly Uint8Array[],
    isLost: (version: Uint8Array) => boolean,
  ): Uint8Array[] {
    const lost = getOrCompute(this.lost, scope, () => new Set<Uint8Array>())
    for (const version of versions) if (isLost(version)) lost.add(version)
    return versions.filter((version) => !lost.has(version))
  }

  private raiseLowerBounds(key: string, scopes: readonly QuorumScope[], version: Uint8Array): void {
    const byScope = this.lowerBounds.get(key) ?? new Map<QuorumScope, Uint8Array[]>()
    this.lowerBounds.set(key, byScope)
    for (const scope of scopes) appendIfNewer(byScope, scope, version)
  }
}

function appendIfNewer<K>(lists: Map<K, Uint8Array[]>, key: K, version: Uint8Array): void {
  const list = lists.get(key) ?? []
  lists.set(key, list)
  const last = list.at(-1)
  if (last === undefined || compareBytes(version, last) > 0) list.push(version)
}

/** Whether a client sees this version as a row that does not exist. */
function isMissing(version: Uint8Array | null): boolean {
  return version === null || isTombstoneVersion(version)
}

function findNewest(versions: readonly Uint8Array[]): Uint8Array | undefined {
  return versions.toSorted(compareBytes).at(-1)
}

/** Whether an attempted delete wins over a version if it reaches a replica. */
function canSupersede(tombstone: Uint8Array, version: Uint8Array): boolean {
  if (compareBytes(tombstone, version) >= 0) return true
  // On a row that its lock holder has released, the coordinator adds the row's fence to the delete.
  const [attempt, row] = [tombstone, version].map((each) => decodeRowVersion(each))
  if (attempt === undefined || row?.guard?.free !== true) return false
  return compareTimestamps(attempt.stamp, row.stamp) > 0
}
