/** The conditions under which a `DataCluster` runs: its message delays, disks and clocks. */
import type { Millis } from '../../../../../src/base/machine.ts'
import { at } from '../../../../../src/base/assert.ts'
import { Random } from '../../../../../src/base/random.ts'
import type { Storage } from '../../../../../src/base/storage.ts'
import type { WorkerClock } from '../../../../../src/base/timers.ts'
import { MemoryStorage } from '../../../../../src/features/kv/core/memory-storage.ts'
import { RowStore } from '../../../../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { SimulatedAgentStorage } from '../../../../../simulations/swarm/ring/simulated-parts/virtual-engine.ts'
import { VirtualStorage } from '../../../../../simulations/swarm/ring/simulated-parts/virtual-storage.ts'

export const LOCAL_ROUND_TRIP_MS = 2
export const REMOTE_ROUND_TRIP_MS = 100

export interface Conditions {
  /** Returns the delay of the next message, which may cross between datacenters. */
  getDelay(isRemote?: boolean): Millis
  /** Whether the connection breaks instead of delivering the next message. */
  breaksConnection(): boolean
  /** Called at each start of a node. */
  openStorage(name: string, clock: WorkerClock): Storage
  /** Called at each start of a node. */
  getClockOffset(): Millis
  /** Chooses a node where the test names none. */
  pickNode(names: readonly string[]): string
}

/** Fixed delays and exact clocks. The rows are in memory, and do not survive a restart. */
export const STEADY_CONDITIONS: Conditions = {
  getDelay: (isRemote = false) => (isRemote ? REMOTE_ROUND_TRIP_MS : LOCAL_ROUND_TRIP_MS) / 2,
  breaksConnection: () => false,
  openStorage: () => new MemoryStorage(),
  getClockOffset: () => 0,
  pickNode: (names) => at(names, 0),
}

const DEFAULT_OPTIONS = {
  /** Each message is lost with probability 1 / this value. */
  lossOneIn: 12,
  /** Upper bound on the clock offset between nodes. */
  maxClockSkew: 40,
  /** Upper bound on the time that an engine call takes before its effect, and again after it. */
  maxEngineDelay: 4,
  /** The mean number of lookups after which a row cache is emptied. */
  lookupsPerEviction: 8,
}

export const NO_LOSS = { lossOneIn: 2 ** 30 }

/**
 * Reordered and lost messages, skewed clocks and slow disks, all drawn from a seed. The rows are in
 * the agent's storage wrapper with its cache.
 */
export class RandomConditions implements Conditions {
  /** The disks by node name. They survive restarts. */
  readonly disks = new Map<string, RowStore>()
  /** The number of writes to all disks, each of which would take a sync. */
  syncCount = 0
  private readonly random: Random
  private readonly options: typeof DEFAULT_OPTIONS

  constructor(seed: number, options: Partial<typeof DEFAULT_OPTIONS> = {}) {
    this.random = Random.from(seed)
    this.options = { ...DEFAULT_OPTIONS, ...options }
  }

  /** Most messages are fast, so that whole operations can overtake a slow one. */
  getDelay(): Millis {
    return this.random.between(0.1, this.random.int(8) === 0 ? 40 : 1)
  }

  breaksConnection(): boolean {
    return this.random.int(this.options.lossOneIn) === 0
  }

  openStorage(name: string, clock: WorkerClock): Storage {
    const { random, options } = this
    const rows = this.disks.get(name) ?? new RowStore()
    this.disks.set(name, rows)
    const delay = (): Promise<unknown> =>
      clock.sleep(random.int(2) === 0 ? 0 : random.between(0, options.maxEngineDelay))
    const write = (): Promise<unknown> => {
      this.syncCount++
      return delay()
    }
    const ignore = (): undefined => undefined
    const observer = { count: ignore, onWatermarkRaised: ignore, onScanned: ignore }
    const disk = new VirtualStorage(rows, { read: () => Promise.resolve(), write }, observer)
    const isEvictionDue = (): boolean => random.int(options.lookupsPerEviction) === 0
    return new SimulatedAgentStorage(disk, rows, delay, isEvictionDue)
  }

  getClockOffset(): Millis {
    return this.random.int(this.options.maxClockSkew)
  }

  pickNode(names: readonly string[]): string {
    return this.random.pick(names)
  }
}
