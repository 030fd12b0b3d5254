/**
 * Tracks which versions of each row a read may return. Each row has one writer, which numbers its
 * versions. The minimum is the highest version acknowledged or read at quorum, and the maximum is
 * the highest attempted. A deletion counts as the final version.
 */
import { assertDefined } from '../../../src/base/assert.ts'

export const ABSENT = 0
export const DELETED = 0xffff_ffff
/** Stands for a value that the row's writer never wrote. */
const UNKNOWN_VERSION = -1

export class Ledger {
  readonly keys: readonly string[]
  /** Descriptions of the violations found. */
  readonly violations: string[] = []
  private readonly bytes: number
  private readonly rows: ReadonlyMap<string, number>
  private readonly minVersions: Uint32Array
  /** The highest version of each row that was acknowledged at ALL. */
  private readonly minVersionsAtAll: Uint32Array
  private readonly maxVersions: Uint32Array

  /** @param bytes approximate size of a value */
  constructor(count: number, bytes: number) {
    this.keys = Array.from({ length: count }, (_, i) => `customer ${String(i).padStart(6, '0')}`)
    this.rows = new Map(this.keys.map((key, row) => [key, row]))
    this.bytes = bytes
    this.minVersions = new Uint32Array(count)
    this.minVersionsAtAll = new Uint32Array(count)
    this.maxVersions = new Uint32Array(count)
  }

  /** Returns the row number of a key, or undefined for an unknown key. */
  findRow(key: string): number | undefined {
    return this.rows.get(key)
  }

  /** Returns a value that is unique to this row and version. */
  formatValue(row: number, version: number): string {
    return `${version} of ${assertDefined(this.keys[row], 'a row')}, `.padEnd(
      this.bytes,
      `${row * 7919} `,
    )
  }

  parseVersion(row: number, text: string | null): number {
    if (text === null) return DELETED
    const version = parseInt(text, 10)
    return this.formatValue(row, version) === text ? version : UNKNOWN_VERSION
  }

  /** Records a write attempt and returns its version. */
  beginWrite(row: number): number {
    return (this.maxVersions[row] = (this.maxVersions[row] ?? 0) + 1)
  }

  beginDelete(row: number): void {
    this.maxVersions[row] = DELETED
  }

  isDeleted(row: number): boolean {
    return this.maxVersions[row] === DELETED
  }

  recordAck(row: number, version: number, level: 'QUORUM' | 'ALL'): void {
    this.minVersions[row] = Math.max(this.minVersion(row), version)
    if (level === 'ALL')
      this.minVersionsAtAll[row] = Math.max(this.minVersionOnAllReplicas(row), version)
  }

  /** At least this version must be on a majority of the replicas, and read by every quorum. */
  minVersion(row: number): number {
    return this.minVersions[row] ?? 0
  }

  /** At least this version must be on every replica. */
  minVersionOnAllReplicas(row: number): number {
    return this.minVersionsAtAll[row] ?? 0
  }

  maxVersion(row: number): number {
    return this.maxVersions[row] ?? 0
  }

  /**
   * Checks the result of a quorum read. Later quorum reads must not return an older version.
   *
   * @param minVersion the row's minimum version when the read started
   */
  recordRead(row: number, minVersion: number, text: string | null): void {
    const version = this.parseVersion(row, text)
    const violation = this.findViolation(row, minVersion, version)
    if (violation === undefined) this.minVersions[row] = Math.max(this.minVersion(row), version)
    else this.violations.push(`${this.keys[row] ?? row} ${violation}`)
  }

  private findViolation(row: number, minVersion: number, version: number): string | undefined {
    const maxVersion = this.maxVersion(row)
    if (version === UNKNOWN_VERSION) return 'reads what was never written'
    if (version === DELETED && maxVersion !== DELETED)
      return `is lost: nothing, not ${formatVersion(minVersion)}`
    if (version < minVersion)
      return `is stale: ${formatVersion(version)}, not ${formatVersion(minVersion)}`
    return version > maxVersion
      ? `is ahead: ${formatVersion(version)}, tried ${formatVersion(maxVersion)}`
      : undefined
  }
}

export function formatVersion(version: number): string {
  return version === DELETED ? 'deleted' : version === ABSENT ? 'nothing' : `version ${version}`
}
