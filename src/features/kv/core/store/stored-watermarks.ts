/** Loads a store's repair watermarks, and keeps the copy in memory equal to the one on disk. */
import { assertDefined } from '../../../../base/assert.ts'
import {
  CorruptRowError,
  NO_OP_CHANGE,
  type Entry,
  type Storage,
} from '../../../../base/storage.ts'
import { MAX_HLC_TIME } from '../hybrid-clock.ts'
import { TIMESTAMP_BOUND_KEY, type LatestTimestampTracker } from './latest-timestamp.ts'
import { WATERMARK_KEYS_SPAN, WatermarkMap, type RepairWatermarks } from './repair-watermarks.ts'

export class StoredWatermarks {
  /**
   * A watermark write failed, but may still become visible with the next successful write. Until
   * then the watermarks are reloaded on every use.
   */
  isInDoubt = false
  private readonly storage: Storage
  private readonly timestamps: LatestTimestampTracker
  /** Undefined until loaded from the store. */
  private watermarks: WatermarkMap | undefined
  /** The in-flight load of the watermarks. */
  private loading: Promise<WatermarkMap> | undefined

  /** @param timestamps is loaded with the watermarks, and observes their write barriers */
  constructor(storage: Storage, timestamps: LatestTimestampTracker) {
    this.storage = storage
    this.timestamps = timestamps
  }

  at(key: Uint8Array): RepairWatermarks {
    return assertDefined(
      this.watermarks,
      'the repair watermarks, which are loaded before any write',
    ).at(key)
  }

  /** Returns the watermarks, loading them from the store if necessary. */
  async ensureLoaded(): Promise<WatermarkMap> {
    if (this.watermarks !== undefined && !this.isInDoubt) return this.watermarks
    // Callers share one load, because a second one could discard or miss watermarks written after
    // the first.
    this.loading ??= this.load().finally(() => (this.loading = undefined))
    return this.loading
  }

  /**
   * Loads the watermarks and the timestamp bound. Corrupt watermarks are discarded; until the next
   * repair round, the store then accepts rows that other replicas reject as late or deleted.
   */
  private async load(): Promise<WatermarkMap> {
    const entries: Entry[] = []
    try {
      for await (const batch of this.storage.scan(WATERMARK_KEYS_SPAN)) entries.push(...batch)
    } catch (error) {
      if (!(error instanceof CorruptRowError)) throw error
      await this.storage.drop(WATERMARK_KEYS_SPAN)
      entries.length = 0
    }
    const bound = await this.storage.get(TIMESTAMP_BOUND_KEY).catch((error: unknown) => {
      if (!(error instanceof CorruptRowError)) throw error
      return undefined
    })
    // On a reload after a failed write, the bound in memory is at least as late as the stored one.
    if (this.watermarks === undefined) this.timestamps.loadBound(bound)
    return this.set(WatermarkMap.fromEntries(entries))
  }

  /** Replaces the cached watermarks with ones that are durable. */
  set(watermarks: WatermarkMap): WatermarkMap {
    this.timestamps.observe({ millis: watermarks.highestBarrier, counter: MAX_HLC_TIME.counter })
    this.watermarks = watermarks
    return watermarks
  }

  /**
   * Writes a no-op, so that a failed watermark write becomes visible now if it ever will. Later
   * rows are then checked against the watermarks on disk.
   */
  async resolveDoubt(): Promise<void> {
    if (!this.isInDoubt) return
    await this.storage.write([NO_OP_CHANGE])
    this.watermarks = undefined
    this.isInDoubt = false
  }
}
