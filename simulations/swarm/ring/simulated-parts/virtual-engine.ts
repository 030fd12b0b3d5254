/**
 * The storage of a simulated agent: the agent's own wrapper, with its checksums and row cache, over
 * an engine that delays each call before and after its effect. Reads can thus overtake each other
 * and writes, as behind a connection pool.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import {
  CorruptRowError,
  type Change,
  type Engine,
  type Entry,
  type PointInTimeScan,
  type Span,
} from '../../../../src/base/storage.ts'
import {
  addValueChecksum,
  ChecksummedStorage,
  stripValueChecksum,
} from '../../../../src/features/kv/agent/checksummed-storage.ts'
import type { RowStore } from './row-store.ts'
import type { DiskDelay, VirtualStorage } from './virtual-storage.ts'

/** What the engine returns for a corrupt row. Its checksum matches no key of a simulation. */
const CORRUPT_VALUE = addValueChecksum(new Uint8Array(), new Uint8Array())

export class SimulatedAgentStorage extends ChecksummedStorage {
  readonly hasNoOtherWriter = true
  private readonly disk: VirtualStorage
  private readonly rows: RowStore
  private readonly isEvictionDue: () => boolean

  /**
   * @param disk the disk that holds `rows`
   * @param delay the time that a call takes to reach the disk, or its reply to return
   * @param isEvictionDue whether to empty the cache before a lookup. The few rows of a run never
   *   fill it.
   */
  constructor(
    disk: VirtualStorage,
    rows: RowStore,
    delay: DiskDelay,
    isEvictionDue: () => boolean,
  ) {
    super(new VirtualEngine(disk, delay))
    this.disk = disk
    this.rows = rows
    this.isEvictionDue = isEvictionDue
    rows.onRowsDamaged = () => this.clearCache()
  }

  /** A fault of the disk hits rows that are not cached, or the run would never notice it. */
  override recent(key: Uint8Array): Uint8Array | null | undefined {
    if (this.isEvictionDue() || this.rows.isCorrupt(key)) this.clearCache()
    return super.recent(key)
  }

  /** It never yields. `level-model.medium.test.ts` checks the real engine's scan. */
  openPointInTimeScan(span: Span): Promise<PointInTimeScan> {
    const found = this.disk.scanAsOfNow(span)
    async function* addChecksums(): AsyncIterable<readonly Entry[]> {
      for await (const batch of found)
        yield batch.map((row) => ({
          key: row.key,
          value: 'value' in row ? addValueChecksum(row.key, row.value) : CORRUPT_VALUE,
        }))
    }
    const close = (): Promise<void> => Promise.resolve()
    return Promise.resolve(this.verifyOpenScan({ batches: addChecksums(), close }))
  }
}

/** The disk holds values without checksums, because the checks read them. */
class VirtualEngine implements Engine {
  private readonly disk: VirtualStorage
  private readonly delay: DiskDelay
  private lastMutation: Promise<unknown> = Promise.resolve()

  constructor(disk: VirtualStorage, delay: DiskDelay) {
    this.disk = disk
    this.delay = delay
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    await this.delay()
    try {
      const value = await this.disk.get(key)
      return value && addValueChecksum(key, value)
    } catch (error) {
      return toCorruptEntry(error).value
    } finally {
      await this.delay()
    }
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.mutate(() => this.disk.write(changes.map(withoutChecksum)))
  }

  async *scan(span: Span): AsyncGenerator<readonly Entry[], void, undefined> {
    try {
      for await (const batch of this.disk.scan(span))
        yield batch.map(({ key, value }) => ({ key, value: addValueChecksum(key, value) }))
    } catch (error) {
      yield [toCorruptEntry(error)]
    }
  }

  drop(span: Span): Promise<void> {
    return this.mutate(() => this.disk.drop(span))
  }

  close(): Promise<void> {
    return this.disk.close()
  }

  /** As in an agent, writes and drops never overlap. The disk delays them before their effect. */
  private mutate(action: () => Promise<void>): Promise<void> {
    const done = this.lastMutation.then(action).finally(this.delay)
    this.lastMutation = done.catch(() => undefined)
    return done
  }
}

function withoutChecksum({ key, value }: Change): Change {
  return {
    key,
    value: value && assertDefined(stripValueChecksum(key, value, false), 'a valid checksum'),
  }
}

/** @throws the same error, unless it reports a corrupt row */
function toCorruptEntry(error: unknown): Entry {
  if (!(error instanceof CorruptRowError)) throw error
  return { key: error.key, value: CORRUPT_VALUE }
}
