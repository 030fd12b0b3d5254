/** The load of the simulated clients, and the random choice of their operations. */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { MIN_DIGESTED_VERSION_BYTES } from '../../../../src/features/kv/core/requests/digest-reads.ts'
import type { Fence } from '../../../../src/features/kv/core/version.ts'

export interface Workload {
  readonly clients: number
  readonly keys: number
  /** The mean pause of a client between two operations. */
  readonly pause: Millis
  /** One in this many writes is a deletion. */
  readonly deletions?: number
  /** Whether most operations are at ONE. */
  readonly atOne?: boolean
  /** Whether rows are written through the batch API, as in an import. */
  readonly batches?: boolean
  /** False to skip the batcher, which merges the concurrent writes of HTTP clients. */
  readonly merged?: boolean
  /** The same for reads. */
  readonly mergedReads?: boolean
  /** False to write no values that are long enough for digest reads. */
  readonly longValues?: boolean
  /**
   * Whether some writes and merged reads come with others at the same coordinator and level.
   * Independent clients almost never share a batch.
   */
  readonly bursts?: boolean
  /** Whether a batch starts whenever the first node applies a new ring record. */
  readonly burstsAtRingChanges?: boolean
  /**
   * Whether half of the keys are protected by a lock, whose fencing token most of their reads and
   * writes carry.
   */
  readonly fencing?: boolean
  /** Whether one in eight operations uses a key that is too long for the engine. */
  readonly longKeys?: boolean
  /**
   * Whether the only fault is one disk or the long keys. All unaffected operations must then
   * succeed.
   */
  readonly mustSucceed?: boolean
}

/** The length of a key that is too long for some engines. */
export const LONG_KEY_LENGTH = 80

/** The consistency levels to draw from: mostly quorums, because the others guarantee little. */
const WEIGHTED_LEVELS: readonly ConsistencyLevel[] = [
  'QUORUM',
  'QUORUM',
  'QUORUM',
  'QUORUM',
  'ONE',
  'TWO',
  'ALL',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
]
/** How far the fencing token of an operation is behind that of the latest lock holder. */
const WEIGHTED_TOKEN_LAGS = [0, 0, 0, 1, 2]
const LOCK_NAME = 'till'
const DEFAULT_DELETION_ONE_IN = 8
const LONG_KEY_ONE_IN = 8
const LONG_VALUE_ONE_IN = 3
const UNFENCED_ONE_IN = 8
const NEW_LOCK_HOLDER_ONE_IN = 12

/** Draws keys, consistency levels, values and fencing tokens. */
export class WorkloadGenerator {
  private readonly load: Workload
  private readonly random: Random
  private valueCount = 0
  /** The fencing token of the latest lock holder. */
  private latestFencingToken = 1

  constructor(load: Workload, random: Random) {
    this.load = load
    this.random = random
  }

  /** Draws a key that every engine accepts. */
  drawShortKey(): string {
    return `k${this.random.int(this.load.keys)}`
  }

  drawKey(): string {
    const key = this.drawShortKey()
    const isLong = this.load.longKeys === true && this.random.int(LONG_KEY_ONE_IN) === 0
    return isLong ? key.padEnd(LONG_KEY_LENGTH, '-') : key
  }

  /** @param operationNumber every fourth operation of a client uses LOCAL_ONE in place of ONE */
  drawLevel(operationNumber: number): ConsistencyLevel {
    const { random } = this
    const level =
      this.load.atOne === true && random.int(4) > 0 ? 'ONE' : random.pick(WEIGHTED_LEVELS)
    return level === 'ONE' && operationNumber % 4 === 0 ? 'LOCAL_ONE' : level
  }

  /** @returns null for a deletion */
  drawValue(): string | null {
    const isDeletion = this.random.int(this.load.deletions ?? DEFAULT_DELETION_ONE_IN) === 0
    return isDeletion ? null : this.createUniqueValue()
  }

  /** Returns a value that no client has written before, so that a read identifies its write. */
  createUniqueValue(): string {
    const value = `v${++this.valueCount}`
    const isLong = this.load.longValues !== false && this.valueCount % LONG_VALUE_ONE_IN === 0
    return isLong ? value.padEnd(MIN_DIGESTED_VERSION_BYTES, '.') : value
  }

  /**
   * Draws the fencing token of an operation, if it has one. Some are stale, to model holders that
   * are unaware of having lost the lock. The lock does not protect odd-numbered keys.
   */
  drawFence(key: string): Fence | undefined {
    const { random } = this
    const isOddKey = Number(key.slice(1)) % 2 === 1
    if (this.load.fencing !== true || isOddKey || random.int(UNFENCED_ONE_IN) === 0)
      return undefined
    if (random.int(NEW_LOCK_HOLDER_ONE_IN) === 0) this.latestFencingToken++
    const token = Math.max(1, this.latestFencingToken - random.pick(WEIGHTED_TOKEN_LAGS))
    return { lock: LOCK_NAME, token }
  }
}
