/**
 * A store that mends damaged rows from the other replicas while it is read. Copies, comparisons and
 * snapshots use it, because they need every row of a range. After a damaged row a scan goes on with a newer
 * snapshot of the store. A row that cannot be mended ends the scan: without it the range would look whole.
 */
import { compareBytes } from '../../base/byte-order.js'
import { Digester, type Hash } from '../digester.js'
import type { Mend } from './versioned-store.js'
import {
  DamagedRow,
  behind,
  type Change,
  type Digest,
  type Entry,
  type Span,
  type Storage,
} from '../storage.js'

export class MendedStorage implements Storage {
  private readonly storage: Storage
  private readonly mend: Mend
  private readonly hash: (() => Hash) | undefined

  /** @param hash see `RowServicesParts.hash` */
  constructor(storage: Storage, mend: Mend, hash?: () => Hash) {
    this.storage = storage
    this.mend = mend
    this.hash = hash
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    try {
      return await this.storage.get(key)
    } catch (error) {
      await this.mended(error)
      return this.storage.get(key)
    }
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.storage.write(changes)
  }

  async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    let rest: Span | undefined = span
    let mended: Uint8Array | undefined
    while (rest !== undefined) {
      const current: Span = rest
      rest = undefined
      let last: Uint8Array | undefined
      try {
        for await (const batch of this.storage.scan(current)) {
          last = batch[batch.length - 1]?.key
          yield batch
        }
      } catch (error) {
        mended = await this.mended(error, mended)
        rest = last === undefined ? current : behind(span, last)
      }
    }
  }

  async digest(span: Span): Promise<Digest> {
    try {
      return await this.storage.digest(span)
    } catch (error) {
      await this.mended(error)
    }
    const digester = new Digester(this.hash?.())
    for await (const batch of this.scan(span)) for (const entry of batch) digester.add(entry)
    return digester.digest()
  }

  drop(span: Span): Promise<void> {
    return this.storage.drop(span)
  }

  async compact(from: Uint8Array, to: Uint8Array): Promise<void> {
    await this.storage.compact?.(from, to)
  }

  close(): Promise<void> {
    return this.storage.close()
  }

  /**
   * Mends the row that an error names.
   *
   * @param before the row that was mended last: if it is damaged still, the store does not keep what it is given
   * @returns the key of the row
   * @throws the same error, where it names no row, the same one again, or one that is lost
   */
  private async mended(error: unknown, before?: Uint8Array): Promise<Uint8Array> {
    if (!(error instanceof DamagedRow)) throw error
    const isSame = before !== undefined && compareBytes(before, error.key) === 0
    if (isSame || (await this.mend(error.key)) === 'lost') throw error
    return error.key
  }
}
