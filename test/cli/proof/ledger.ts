/**
 * Tracks which versions of each row a read may return. Each row has one writer, which numbers its
 * versions. The minimum is the highest version acknowledged or read at quorum, and the maximum is
 * the highest attempted. A deletion counts as the final version.
 */
import { assertDefined } from '../../../src/base/assert.js'

export const ABSENT = 0
export const DELETED = 0xffff_ffff
/** Stands for a value that the row's writer never wrote. */
const FOREIGN = -1

export class Ledger {
  readonly keys: readonly string[]
  /** Descriptions of the violations found. */
  readonly wrong: string[] = []
  private readonly bytes: number
  private readonly rows: ReadonlyMap<string, number>
  private readonly least: Uint32Array
  /** The highest version of each row that was acknowledged at ALL. */
  private readonly everywhere: Uint32Array
  private readonly most: Uint32Array

  /** @param bytes approximate size of a value */
  constructor(count: number, bytes: number) {
    this.keys = Array.from({ length: count }, (_, i) => `customer ${String(i).padStart(6, '0')}`)
    this.rows = new Map(this.keys.map((key, row) => [key, row]))
    this.bytes = bytes
    this.least = new Uint32Array(count)
    this.everywhere = new Uint32Array(count)
    this.most = new Uint32Array(count)
  }

  /** Returns the row number of a key, or undefined for an unknown key. */
  rowOf(key: string): number | undefined {
    return this.rows.get(key)
  }

  /** Returns a value that is unique to this row and version. */
  text(row: number, version: number): string {
    return `${version} of ${assertDefined(this.keys[row], 'a row')}, `.padEnd(
      this.bytes,
      `${row * 7919} `,
    )
  }

  versionOf(row: number, text: string | null): number {
    if (text === null) return DELETED
    const version = parseInt(text, 10)
    return this.text(row, version) === text ? version : FOREIGN
  }

  /** Records a write attempt and returns its version. */
  next(row: number): number {
    return (this.most[row] = (this.most[row] ?? 0) + 1)
  }

  deleting(row: number): void {
    this.most[row] = DELETED
  }

  isDeleted(row: number): boolean {
    return this.most[row] === DELETED
  }

  acknowledged(row: number, version: number, level: 'QUORUM' | 'ALL'): void {
    this.least[row] = Math.max(this.floor(row), version)
    if (level === 'ALL') this.everywhere[row] = Math.max(this.floorEverywhere(row), version)
  }

  /** At least this version must be on a majority of the replicas, and read by every quorum. */
  floor(row: number): number {
    return this.least[row] ?? 0
  }

  /** At least this version must be on every replica. */
  floorEverywhere(row: number): number {
    return this.everywhere[row] ?? 0
  }

  ceiling(row: number): number {
    return this.most[row] ?? 0
  }

  /**
   * Checks the result of a quorum read. Later quorum reads must not return an older version.
   *
   * @param floor the row's minimum version when the read started
   */
  read(row: number, floor: number, text: string | null): void {
    const version = this.versionOf(row, text)
    const why = this.objection(row, floor, version)
    if (why === undefined) this.least[row] = Math.max(this.floor(row), version)
    else this.wrong.push(`${this.keys[row] ?? row} ${why}`)
  }

  private objection(row: number, floor: number, version: number): string | undefined {
    const most = this.ceiling(row)
    if (version === FOREIGN) return 'reads what was never written'
    if (version === DELETED && most !== DELETED) return `is lost: nothing, not ${said(floor)}`
    if (version < floor) return `is stale: ${said(version)}, not ${said(floor)}`
    return version > most ? `is ahead: ${said(version)}, tried ${said(most)}` : undefined
  }
}

export function said(version: number): string {
  return version === DELETED ? 'deleted' : version === ABSENT ? 'nothing' : `version ${version}`
}
