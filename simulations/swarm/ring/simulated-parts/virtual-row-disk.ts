/** The disk of a simulated agent with the embedded store, with its delays and faults. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Storage } from '../../../../src/base/storage.ts'
import type {
  DiskListeners,
  RowDisk,
} from '../../../../src/features/kv/agent/data-plane-platform.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import type { RowStore } from './row-store.ts'
import { SimulatedAgentStorage } from './virtual-engine.ts'
import type { VirtualProcess } from './virtual-process.ts'
import {
  createDiskFullError,
  VirtualStorage,
  VirtualWal,
  type EngineLimits,
  type StorageDelays,
  type StorageObserver,
} from './virtual-storage.ts'

/** One in this many reads waits for the disk. */
const CACHE_MISS_ONE_IN = 8
/**
 * One in this many writes is slow. The others are `FAST_WRITE_SPEEDUP` times as fast, or writes
 * would pile up.
 */
const SLOW_WRITE_ONE_IN = 4
const FAST_WRITE_SPEEDUP = 20
/** One in this many calls or replies of the engine is slow, and the others take no time. */
const SLOW_ENGINE_STEP_ONE_IN = 4
/** The limit of that delay, as a fraction of the disk's maximum latency. */
const ENGINE_LATENCY_FRACTION = 1 / 4
/** The mean number of lookups after which a host's row cache is emptied. */
const LOOKUPS_PER_EVICTION = [4, 32, 1000]

/** How often a wait without a known end tests whether it is over. */
export const HOLD_POLL_MS: Millis = 1000

export interface VirtualDiskDeps extends Omit<StorageObserver, 'onWriteResult'> {
  readonly process: VirtualProcess
  /** Whether the data plane has finished opening. */
  readonly isOpen: () => boolean
  readonly rows: RowStore
  readonly random: Random
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
}

export async function openVirtualDisk(
  deps: VirtualDiskDeps,
  { onWriteResult, onLoss }: DiskListeners,
): Promise<RowDisk> {
  const { rows, engine } = deps
  const delays = createDiskDelays(deps)
  const disk = new VirtualStorage(rows, delays, { ...deps, onWriteResult }, engine.keyBytes)
  if (rows.hasCorruptLog) await onLoss('000003.log')
  rows.hasCorruptLog = false
  return {
    storage: engine.bare === true ? disk : createAgentStorage(disk, deps),
    journal: await StreamingJournal.open(new VirtualWal(rows.streamingLog, delays.write)),
    storedMisses: rows.missedWrites.stored,
    staleMarker: rows.staleMarker,
    async writeMisses(stored) {
      await delays.write()
      if (rows.diskFullFaults > 0) throw createDiskFullError()
      rows.missedWrites.stored = stored
    },
    writeStaleMarker() {
      rows.staleMarker = { isLossRecorded: true }
      return Promise.resolve()
    },
    probe() {
      onWriteResult(rows.diskFullFaults > 0 ? createDiskFullError() : undefined)
      return Promise.resolve()
    },
    measureSize: (span) => Promise.resolve(rows.measure(span)),
    close: () => disk.close(),
  }
}

function createDiskDelays(deps: VirtualDiskDeps): StorageDelays {
  const { rows, random, process } = deps
  const { time } = process
  // A disk without rows opens even while it hangs, so that a scenario can hold a new node's join.
  const isEmpty = rows.measure() === 0
  const isHanging = (): boolean => process.now < rows.hangsUntil && (deps.isOpen() || !isEmpty)
  const access = async (): Promise<void> => {
    const isSlow = random.int(SLOW_WRITE_ONE_IN) === 0
    const maxDelay = isSlow ? deps.latency() : deps.latency() / FAST_WRITE_SPEEDUP
    await time.sleep(random.between(0, maxDelay))
    while (isHanging())
      await time.sleep(rows.hangsUntil === Infinity ? HOLD_POLL_MS : rows.hangsUntil - process.now)
  }
  const write = (): Promise<void> =>
    rows.extraSyncMs > 0 ? time.sleep(rows.extraSyncMs).then(access) : access()
  const read = (): Promise<void> =>
    random.int(CACHE_MISS_ONE_IN) === 0 ? access() : Promise.resolve()
  const { perRow } = deps.engine
  const scan = perRow && ((count: number) => time.sleep(count * perRow))
  return { read, write, ...(scan && { scan }) }
}

function createAgentStorage(disk: VirtualStorage, deps: VirtualDiskDeps): Storage {
  const random = deps.random.fork('engine')
  const lookupsPerEviction = random.pick(LOOKUPS_PER_EVICTION)
  const delay = (): Promise<unknown> =>
    random.int(SLOW_ENGINE_STEP_ONE_IN) === 0
      ? deps.process.time.sleep(random.between(0, deps.latency() * ENGINE_LATENCY_FRACTION))
      : Promise.resolve()
  const isEvictionDue = (): boolean => random.int(lookupsPerEviction) === 0
  return new SimulatedAgentStorage(disk, deps.rows, delay, isEvictionDue)
}
