/**
 * Records client operations and checks their results. If the consistency levels overlap, a read
 * must return the latest write acknowledged or read before it started, or a later one. It must
 * never return a value that no client wrote. Stored versions are compared as bytes, which sort by
 * timestamp.
 */
import { compareBytes } from '../../src/base/byte-order.js'
import { compareHlcTimes } from '../../src/features/kv/core/hybrid-clock.js'
import type { ConsistencyLevel } from '../../src/base/consistency-level.js'
import { decodeRowEntry, encodeRowKey } from '../../src/features/kv/core/row.js'
import { isWritten } from '../../src/features/kv/core/store/row-fence.js'
import {
  compareVersions,
  hasGuardOrToken,
  isTombstoneVersion,
  decodeVersionMillis,
  decodeRowVersion,
  encodeRowVersion,
} from '../../src/features/kv/core/version.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { mustReadSeeWrite } from './read-write-overlap.js'
import { FencingOrderCheck } from './fencing-order.js'

/** Used to decode a version whose key is irrelevant. */
const PLACEHOLDER_KEY = encodeRowKey('any', new Uint8Array())

/** The oldest version that a read may return. */
export interface ReadLowerBound {
  readonly version: Uint8Array | null
  /**
   * The number of data losses before the read started. After a further loss, the bound no longer
   * applies.
   */
  readonly losses: number
}

/** The coordinator of an operation. */
export interface CoordinatorInfo {
  readonly dc: string
  readonly record: RingRecord
}

/** A majority of all replicas, or of those in one datacenter. */
type QuorumScope = 'quorum' | `dc ${string}`

/** A version that all replicas acknowledged, with the ring record that defined those replicas. */
interface FullyAckedVersion {
  readonly version: Uint8Array
  readonly record: RingRecord
}

interface Write {
  readonly version: Uint8Array
  /** The acknowledged version. Its timestamp is later if the coordinator had to rewrite the row. */
  ackedVersion?: Uint8Array
}

export class ClientHistory {
  /** Checks the fenced rows. */
  readonly tokenOrder = new FencingOrderCheck()
  /** Every write that a client attempted, by key; bounded by the run. */
  private readonly written = new Map<string, Write[]>()
  /** The newest acknowledged version by key and quorum scope; bounded by the run. */
  private readonly lowerBounds = new Map<string, Map<QuorumScope, Uint8Array>>()
  /**
   * The newest version that was acknowledged at ALL under each record, by key; bounded by the run.
   */
  private readonly fullyAcked = new Map<string, FullyAckedVersion[]>()
  /** The newest version that was acknowledged at any level, by key; bounded by the run. */
  private readonly latest = new Map<string, Uint8Array>()
  private readonly keyspace: string
  private readonly dcs: readonly string[] // bounded by the scenario
  /** Whether replicas purge a tombstone once all of them have received it. */
  purgesTombstones = false
  private losses = 0

  constructor(keyspace: string, dcs: readonly string[]) {
    this.keyspace = keyspace
    this.dcs = dcs
  }

  /** Records the start of a write, which may still fail. */
  recordAttempt(key: string, version: Uint8Array): void {
    this.written.set(key, [...(this.written.get(key) ?? []), { version }])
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
      this.getQuorumScopes(level === 'ALL' ? 'QUORUM' : level, coordinator.dc),
      version,
    )
  }

  /**
   * Records an acknowledged write.
   * @param first the version that the client attempted, if the coordinator wrote a later one
   */
  recordAck(
    key: string,
    level: ConsistencyLevel,
    coordinator: CoordinatorInfo,
    version: Uint8Array,
    first = version,
  ): void {
    const attempt = this.written.get(key)?.find((each) => compareBytes(each.version, first) === 0)
    if (attempt !== undefined) attempt.ackedVersion = version
    const latest = this.latest.get(key)
    if (latest === undefined || compareBytes(version, latest) > 0) this.latest.set(key, version)
    this.raiseLowerBounds(key, this.getQuorumScopes(level, coordinator.dc), version)
    if (level !== 'ALL') return
    const { record } = coordinator
    const others = (this.fullyAcked.get(key) ?? []).filter((old) => old.record !== record)
    const existing = this.fullyAcked.get(key)?.find((old) => old.record === record)
    const isNewer = existing === undefined || compareBytes(version, existing.version) > 0
    this.fullyAcked.set(key, [...others, isNewer ? { version, record } : existing])
  }

  /** Returns the oldest version that a read starting now may return. */
  getLowerBound(
    key: string,
    level: ConsistencyLevel,
    coordinator: CoordinatorInfo,
  ): ReadLowerBound {
    const { keyspace, losses } = this
    const fullyAcked = (this.fullyAcked.get(key) ?? []).filter(({ record: written }) =>
      mustReadSeeWrite({ keyspace, key, read: coordinator.record, written }),
    )
    const quorumAcked = this.getQuorumScopes(level, coordinator.dc).flatMap(
      (scope) => this.lowerBounds.get(key)?.get(scope) ?? [],
    )
    const candidates = [...fullyAcked.map(({ version }) => version), ...quorumAcked]
    return { version: candidates.sort(compareBytes).at(-1) ?? null, losses }
  }

  /**
   * Checks the result of a read.
   * @returns a description of the violation, if any
   */
  checkRead(
    key: string,
    lowerBound: ReadLowerBound,
    actual: Uint8Array | null,
  ): string | undefined {
    const version = lowerBound.losses === this.losses ? lowerBound.version : null
    // If a stale disk resurrected a deleted row, the new tombstone carries that row's old
    // timestamp.
    const isGone = actual === null || isTombstoneVersion(actual)
    if (isGone && version !== null && this.mayBePurged(key, version)) return undefined
    if (version !== null && (actual === null || compareBytes(actual, version) < 0)) {
      const what = actual === null ? 'nothing' : 'a stale row'
      return `${what} of ${key} where a later write was acknowledged`
    }
    if (actual === null) return undefined
    const written = this.written.get(key) ?? []
    const isKnown =
      written.some((write) => isVersionOfWrite(write, actual)) || isAbsenceMarker(actual)
    const isDeletedAgain = (write: Write): boolean =>
      isTombstoneOfWrite(write, actual) && this.isDeleted(key, actual)
    return isKnown || written.some(isDeletedAgain)
      ? undefined
      : `a row of ${key} that no client wrote`
  }

  /**
   * Checks a row once all its replicas are equal. It must then reflect every acknowledged write,
   * even one at ONE.
   */
  checkAfterRepair(key: string, actual: Uint8Array | null): string | undefined {
    const version = this.latest.get(key) ?? null
    return this.checkRead(key, { version, losses: this.losses }, actual)
  }

  /**
   * Checks a row in a snapshot, which must contain what a quorum acknowledged and nothing that was
   * deleted since.
   */
  checkSnapshotRow(key: string, actual: Uint8Array | null): string | undefined {
    const quorumVersion = this.getQuorumVersion(key)
    // The version may hold only a fencing token and no value.
    const existing = quorumVersion && decodeRowVersion(quorumVersion)
    const version = quorumVersion && existing && isWritten(existing) ? quorumVersion : null
    return this.checkRead(key, { version, losses: this.losses }, actual)
  }

  /**
   * Whether a version may legitimately be absent, because a client attempted to delete it and the
   * tombstone was purged.
   */
  mayBePurged(key: string, version: Uint8Array): boolean {
    return this.purgesTombstones && (isTombstoneVersion(version) || this.isDeleted(key, version))
  }

  private isDeleted(key: string, version: Uint8Array): boolean {
    const attempts = this.written.get(key) ?? []
    return attempts.some(({ version: attempted, ackedVersion }) => {
      return (
        isTombstoneVersion(attempted) &&
        (ackedVersion === undefined || compareBytes(ackedVersion, version) >= 0)
      )
    })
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
    const { version, losses } = lowerBound
    const isHidden = version !== null && compareBytes(version, written) > 0
    if (!isHidden || losses !== this.losses) return undefined
    const lead = decodeVersionMillis(version) - decodeVersionMillis(written)
    return `a write of ${key} hidden behind an earlier one, which was stamped ${lead} ms later`
  }

  /** The newest version of a row that a majority has acknowledged. */
  getQuorumVersion(key: string): Uint8Array | undefined {
    return this.lowerBounds.get(key)?.get('quorum')
  }

  get keys(): IterableIterator<string> {
    return this.lowerBounds.keys()
  }

  /**
   * Records that an operator accepted data loss, after which acknowledged writes may be missing.
   */
  acceptDataLoss(): void {
    this.losses++
    this.tokenOrder.acceptDataLoss()
    this.lowerBounds.clear()
    this.fullyAcked.clear()
  }

  /**
   * Records that a disk lost rows or was rolled back, after which a read of that replica alone may
   * miss writes at ALL.
   */
  recordReplicaLoss(): void {
    this.losses++
    this.fullyAcked.clear()
  }

  private raiseLowerBounds(key: string, scopes: readonly QuorumScope[], version: Uint8Array): void {
    const byScope = this.lowerBounds.get(key) ?? new Map<QuorumScope, Uint8Array>()
    this.lowerBounds.set(key, byScope)
    for (const scope of scopes) {
      const existing = byScope.get(scope)
      if (existing === undefined || compareBytes(version, existing) > 0) byScope.set(scope, version)
    }
  }

  /**
   * Returns the quorums that an operation at this level includes. Two operations overlap if they
   * share one.
   */
  private getQuorumScopes(level: ConsistencyLevel, dc: string): QuorumScope[] {
    switch (level) {
      case 'ONE':
      case 'LOCAL_ONE':
      case 'TWO':
        return []
      case 'QUORUM':
        return ['quorum']
      case 'LOCAL_QUORUM':
        return [`dc ${dc}`]
      case 'EACH_QUORUM':
      case 'ALL':
        return ['quorum', ...this.dcs.map((each): QuorumScope => `dc ${each}`)]
    }
  }
}

/**
 * Whether a version results from this write, possibly with a later timestamp assigned by its
 * coordinator.
 */
function isVersionOfWrite({ version, ackedVersion }: Write, actual: Uint8Array): boolean {
  if (compareBytes(version, actual) === 0) return true
  if (
    ackedVersion !== undefined &&
    !hasGuardOrToken(actual) &&
    compareBytes(actual, ackedVersion) > 0
  )
    return false
  const [written, found] = [version, actual].map((value) =>
    decodeRowEntry({ key: PLACEHOLDER_KEY, value }),
  )
  // A new lock holder rewrites the row with its own timestamp.
  if (found?.guard?.own === false) return compareVersions(written?.value ?? null, found.value) === 0
  if (written === undefined || written.stamp.hostId !== found?.stamp.hostId) return false
  const isSame = compareHlcTimes(found.stamp, written.stamp) === 0 && hasGuardOrToken(actual)
  const isLater = compareHlcTimes(found.stamp, written.stamp) > 0
  return (isSame || isLater) && compareVersions(written.value, found.value) === 0
}

/**
 * Whether a version is the tombstone that deletes this write again after a stale disk resurrected
 * it. Such a tombstone has the write's timestamp.
 */
function isTombstoneOfWrite(write: Write, actual: Uint8Array): boolean {
  const [written, found] = [decodeRowVersion(write.version), decodeRowVersion(actual)]
  if (written === undefined || found?.value !== null) return false
  return isVersionOfWrite(write, encodeRowVersion({ ...found, value: written.value }))
}

/**
 * Whether a version only records that the row did not exist when a new lock holder took it over.
 */
function isAbsenceMarker(actual: Uint8Array): boolean {
  const version = decodeRowVersion(actual)
  if (version?.value !== null) return false
  return version.guard === undefined ? !isWritten(version) : !version.guard.own
}
