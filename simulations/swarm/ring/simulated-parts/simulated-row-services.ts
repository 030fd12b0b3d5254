/**
 * Runs an agent's `RowServices` on a simulated disk, and records what the checks need to know about
 * them.
 */
import type { Millis } from '../../../../src/base/machine.js'
import { REPLICA_STATE_METADATA_KEY } from '../../../../src/base/metadata-keys.js'
import type { Random } from '../../../../src/base/random.js'
import {
  STREAM_DIGESTS_METHOD,
  STREAM_ROWS_METHOD,
} from '../../../../src/features/kv/core/streaming/streaming-source.js'
import { StreamingRequest } from '../../../../src/features/kv/core/streaming/streaming-codec.js'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.js'
import type { KeyValue } from '../../../../src/features/kv/core/requests/key-value.js'
import {
  HINT_FLUSH_DELAY_MS,
  RowServices,
  type RowServicesDeps,
} from '../../../../src/features/kv/core/row-services.js'
import type {
  WriteOrigin,
  WriteResult,
} from '../../../../src/features/kv/core/store/write-rules.js'
import {
  VersionedStore,
  type Removal,
} from '../../../../src/features/kv/core/store/versioned-store.js'
import type { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import type { Rpc, Service } from '../../../../src/base/rpc.js'
import type { Entry, Storage } from '../../../../src/base/storage.js'
import type { ServiceClock } from '../../../../src/base/timers.js'
import type { NodeCommand, NodeEvent } from '../../../../src/node/node.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import { createFinding } from '../../../../src/reports/finding.js'
import { encodeReplicaState } from '../../../../src/reports/replica-state.js'
import { REPAIR_METHOD } from '../../../../src/features/kv/core/repair/repair-service.js'
import { Hints } from '../../../../src/features/kv/core/repair/hints.js'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.js'
import { rangeContains, type Range } from '../../../../src/ring/range.js'
import { publishStoreKind, startAgentReports } from './agent-reports.js'
import type { SimulatedMissedWriteTracker } from './missed-write-tracker.js'
import type { RingCount } from '../ring-counts.js'
import { scheduleRepairRounds, createRepairTimes } from './repair-rounds.js'
import type { RowStore } from './row-store.js'
import { collectSnapshotRows, type SnapshotRows } from './snapshot-rows.js'
import { SimulatedAgentStorage } from './virtual-engine.js'
import type { VirtualProcess } from './virtual-process.js'
import {
  createDiskFullError,
  VirtualStorage,
  VirtualWal,
  type EngineLimits,
  type StorageDelays,
} from './virtual-storage.js'
import type { ObservedDataPlane } from './observed-data-plane.js'

/** The number of ranges streamed at a time, as in an agent. */
const PARALLEL_STREAMS = 4
/** In bytes per second. Mostly 0 (unlimited), because these runs have few rows. */
const STREAMING_RATES = [0, 0, 1000]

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
const HOLD_POLL_MS: Millis = 1000

const LOST_ROWS_FINDING = createFinding('rows.lost', { detectedBy: 'log', isBlocked: true })
const DISK_FULL_FINDING = createFinding('rows.refused', { error: 'The disk is full.' })

/** Each loss of rows takes the next session ID. An agent's clock leaves such room between starts. */
const SESSION_IDS_PER_START = 1024

/** What an agent's reporters work with. */
export interface OpenStore {
  readonly services: RowServices
  readonly hints: Hints
  readonly time: ServiceClock
  readonly sendCommand: (command: NodeCommand) => void
}

export interface SimulatedRowServicesDeps {
  readonly process: VirtualProcess
  readonly cluster: ClusterView
  readonly plane: ObservedDataPlane
  readonly rows: RowStore
  readonly random: Random
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
  /** The host's start count. */
  readonly startCount: number
  /** Returns the current mean interval between repair rounds; undefined if repair is disabled. */
  readonly repairInterval: (() => Millis) | undefined
  /** The lags of the write barrier, from which each repair round draws one. */
  readonly barrierLags: readonly Millis[]
  readonly sendCommand: (command: NodeCommand) => void
  readonly count: (name: RingCount, amount?: number) => void
  /** Whether to publish what an agent does, see `startAgentReports`. */
  readonly publishesReports: boolean
  /** Called once the store is open. */
  readonly onOpen?: (store: OpenStore) => void
  /** Whether repair requests to other nodes must wait. */
  readonly isRepairHeld: () => boolean
  /** Called when the node declares that repair has restored the rows which it had lost. */
  readonly onLostRowsRepaired: () => void
  /** Called when repair reports that the node's disk is stale. */
  readonly onStaleDisk: () => void
  /** Called when repair reports that the node has lost rows of a segment. */
  readonly onRowsMissing: (keyspace: string, range: Range) => void
  /** Called when repair raises a purge watermark. */
  readonly onWatermarkRaised: () => void
  /** Called with the number of rows that a scan has read. */
  readonly onScanned: (rows: number) => void
  /**
   * Called for each streamed chunk.
   * @param chunkId identifies the rows, their source and the range movement
   */
  readonly onChunkStreamed: (chunkId: string) => void
  /**
   * Called when rows of obsolete ranges are deleted.
   * @param record the ring record that justified the deletion
   */
  readonly onRangeCleaned: (
    range: ObsoleteRange,
    deleted: readonly Entry[],
    record: RingRecord,
  ) => void
}

export class SimulatedRowServices {
  private readonly deps: SimulatedRowServicesDeps
  private readonly store: ObservedStore
  /**
   * Resolves once the disk has been read. All calls wait for it, as an agent does before it starts
   * its node.
   */
  private readonly opening: Promise<void>
  private services: RowServices | undefined
  /** Ranges that this node no longer owns and may delete; bounded by the ranges of the record. */
  private obsoleteRanges: readonly ObsoleteRange[] = []
  private purgedTombstones = 0
  /**
   * The epoch at which each movement started streaming to this node; bounded by the movements of a
   * run.
   */
  private readonly epochs = new Map<string, number>()
  /**
   * For each movement, the source replicas of each subrange. Subranges are keyed by their upper
   * bound, because a resumed stream has a different lower bound. Bounded by the movements of a run.
   */
  private readonly sources = new Map<string, Map<string, Set<string>>>()

  constructor(deps: SimulatedRowServicesDeps) {
    this.deps = deps
    const { cluster, rows, process } = deps
    const delays = createDiskDelays(deps)
    const disk = new VirtualStorage(rows, delays, deps, deps.engine.keyBytes)
    const rawStorage = deps.engine.bare === true ? disk : createAgentStorage(disk, deps)
    this.store = new ObservedStore(rawStorage, rows.missedWrites, cluster.self)
    observeStreamedChunks(deps)
    if (deps.publishesReports) publishStoreKind(process.time, deps.sendCommand, 'kv')
    if (deps.publishesReports && process.now < rows.hangsUntil) this.reportUnopenedStore()
    const missedLog = rows.missedWrites.openLog(deps, async () => {
      await delays.write()
      if (rows.diskFullFaults > 0) throw new Error('the disk is full')
    })
    this.opening = Promise.all([
      StreamingJournal.open(new VirtualWal(rows.streamingLog, delays.write)),
      Hints.open(rawStorage, {
        pause: () => process.time.sleep(HINT_FLUSH_DELAY_MS),
        time: () => cluster.time(process.now),
      }),
    ]).then(([journal, hints]) => {
      rows.missedWrites.hints = hints
      this.services = this.createServices({ rawStorage, journal, hints, missedLog })
      if (rows.hasLostRows) void this.awaitRecovery(this.services.recoverLostRows())
      if (deps.publishesReports) this.startReports(this.services, hints)
      this.startRepair(this.services)
      deps.onOpen?.({ ...deps, services: this.services, hints, time: process.time })
    })
  }

  handleEvent(event: NodeEvent): void {
    if (event.kind === 'ring.copy') this.epochs.set(event.move, event.epoch)
    if (event.kind === 'ring.drop') this.obsoleteRanges = event.spares
    this.whenOpen((services) => services.handleEvent(event))
  }

  serve(prefix: string, service: Partial<Service>): void {
    this.whenOpen((services) => services.serve(prefix, service))
  }

  /** Runs a client operation with this node as coordinator. */
  coordinate(action: (keyValue: KeyValue) => void): void {
    this.whenOpen(({ keyValue }) => action(keyValue))
  }

  takeSnapshot(record: RingRecord, onDone: (saved: SnapshotRows) => void): void {
    this.whenOpen(({ snapshots }) => void collectSnapshotRows(snapshots, record).then(onDone))
  }

  /**
   * Applies a row from another coordinator like any other write, serialized with the writes in
   * flight.
   */
  reportStreamed(entry: Entry): void {
    this.store.put(entry).catch(() => undefined)
  }

  /** Reports the tombstones purged since the last call. */
  updateCounters(): void {
    const { purgedTombstones = 0 } = this.services?.repairReplica ?? {}
    if (purgedTombstones > this.purgedTombstones)
      this.deps.count('tombstones purged', purgedTombstones - this.purgedTombstones)
    this.purgedTombstones = purgedTombstones
  }

  private createServices(
    onDisk: Pick<RowServicesDeps, 'rawStorage' | 'journal' | 'hints' | 'missedLog'>,
  ): RowServices {
    const { deps, store } = this
    const { cluster, rows, random, process, repairInterval } = deps
    return new RowServices({
      ...onDisk,
      cluster,
      store,
      cleanupStore: {
        updateWatermarks: (...args) => store.updateWatermarks(...args),
        readWatermarks: () => store.readWatermarks(),
        flush: () => store.flush(),
        remove: (...args) => this.remove(...args),
      },
      rpc: this.createObservedRpc(),
      settings: {
        rate: random.fork('pace').pick(STREAMING_RATES),
        linkRate: 0,
        interDcRate: random.fork('link pace').pick(STREAMING_RATES),
        parallel: PARALLEL_STREAMS,
      },
      time: process.time,
      plane: deps.plane,
      // Must be positive: in a repair request, 0 denotes a replica that has not responded yet.
      sessionId: (deps.startCount + 1) * SESSION_IDS_PER_START,
      ...(repairInterval && {
        repairTimes: createRepairTimes(random.fork('times'), repairInterval, deps.barrierLags),
      }),
      getStoredBytes: () => 0,
      getWriteError: () => (rows.diskFullFaults > 0 ? createDiskFullError() : undefined),
      sendCommand: (command) => this.sendCommand(command),
      log: () => undefined,
      onRowsMissing: deps.onRowsMissing,
      onStaleDisk: (recovery) => {
        deps.onStaleDisk()
        void this.awaitRecovery(recovery)
      },
    })
  }

  private whenOpen(action: (services: RowServices) => void): void {
    const { services, opening } = this
    if (services !== undefined) action(services)
    else void opening.then(() => this.services && action(this.services))
    this.deps.process.markRunnable()
  }

  private async awaitRecovery(recovery: Promise<boolean>): Promise<void> {
    if (await recovery) this.deps.onLostRowsRepaired()
  }

  /**
   * An agent whose disk hangs while it opens its store never starts its node, so nobody counts it as
   * a replica. A simulated node starts at once, and without a state it would pass for a serving
   * replica of version 0.3.0. The open store publishes its own state.
   */
  private reportUnopenedStore(): void {
    const { process, sendCommand } = this.deps
    const value = encodeReplicaState('unknown')
    process.time.after(HOLD_POLL_MS, () => {
      if (this.services === undefined)
        sendCommand({ kind: 'publish', key: REPLICA_STATE_METADATA_KEY, value })
    })
  }

  private startReports({ repairer }: RowServices, hints: Hints): void {
    const { process, rows, sendCommand } = this.deps
    startAgentReports(process.time, sendCommand, () => ({
      repair: { keyspaces: repairer.progress, hints: hints.all },
      findings: [
        ...(rows.hasLostRows ? [LOST_ROWS_FINDING] : []),
        ...(rows.diskFullFaults > 0 ? [DISK_FULL_FINDING] : []),
      ],
    }))
  }

  private startRepair({ repairer }: RowServices): void {
    const { repairInterval, process, random, rows } = this.deps
    if (repairInterval === undefined) return
    repairer.start()
    scheduleRepairRounds(
      repairer,
      process.time,
      random.fork('repair'),
      repairInterval,
      () => rows.watermarks,
    )
  }

  private sendCommand(command: NodeCommand): void {
    const { deps } = this
    if (command.kind === 'copied') this.recordStreamingDone(command.move)
    deps.sendCommand(command)
  }

  private recordStreamingSource({ move, to, source }: StreamingRequest): void {
    const subranges = this.sources.get(move) ?? new Map<string, Set<string>>()
    const upperBound = to?.join() ?? ''
    const replicas = subranges.get(upperBound) ?? new Set<string>()
    replicas.add(source)
    subranges.set(upperBound, replicas)
    this.sources.set(move, subranges)
  }

  private recordStreamingDone(move: string): void {
    const { rows, count } = this.deps
    const subranges = [...(this.sources.get(move)?.values() ?? [])]
    rows.recordStream(this.epochs.get(move) ?? 0)
    const isMerged = subranges.some((replicas) => replicas.size > 1)
    count(isMerged ? 'multi-source streams' : 'single-source streams')
  }

  /** Deletes rows for range cleanup, and reports them to the checks. */
  private async remove(entries: readonly Removal[], mayRemove: () => boolean): Promise<boolean> {
    const { cluster, rows, onRangeCleaned } = this.deps
    let record: RingRecord | undefined
    const isAllowed = await this.store.remove(entries, () => {
      record = cluster.record
      return mayRemove()
    })
    const deleted = isAllowed ? rows.recordHandover(entries) : []
    for (const range of this.obsoleteRanges) {
      const inRange = deleted.filter(({ key }) => isKeyInRange(range, key))
      if (inRange.length > 0 && record !== undefined) onRangeCleaned(range, inRange, record)
    }
    return isAllowed
  }

  /** Wraps the RPC layer to record streaming sources and writes in flight. */
  private createObservedRpc(): Rpc {
    const { process, rows, isRepairHeld } = this.deps
    const { rpc } = process
    const ask: Rpc['ask'] = (...args) =>
      args[1] === REPAIR_METHOD && isRepairHeld()
        ? process.time.sleep(HOLD_POLL_MS).then(() => ask(...args))
        : rows.missedWrites.call(rpc, ...args)
    return {
      serve: (service) => rpc.serve(service),
      ask,
      close: () => rpc.close(),
      open: (to, method, body, options) => {
        const request = method === STREAM_DIGESTS_METHOD ? StreamingRequest.decode(body) : undefined
        if (request !== undefined) this.recordStreamingSource(request)
        return rpc.open(to, method, body, options)
      },
    }
  }
}

function createDiskDelays(deps: SimulatedRowServicesDeps): StorageDelays {
  const { rows, random, process } = deps
  const { time } = process
  const access = async (): Promise<void> => {
    const isSlow = random.int(SLOW_WRITE_ONE_IN) === 0
    const maxDelay = isSlow ? deps.latency() : deps.latency() / FAST_WRITE_SPEEDUP
    await time.sleep(random.between(0, maxDelay))
    while (process.now < rows.hangsUntil)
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

/** Reports each streamed chunk that has rows to the checks. */
function observeStreamedChunks(deps: SimulatedRowServicesDeps): void {
  deps.process.rpc.onChunk = (method, body, { position, bytes }) => {
    if (method !== STREAM_ROWS_METHOD || bytes.length === 0) return
    const request = StreamingRequest.decode(body)
    if (request !== undefined)
      deps.onChunkStreamed(`${request.move} ${request.source} ${position.join()}`)
  }
}

function createAgentStorage(disk: VirtualStorage, deps: SimulatedRowServicesDeps): Storage {
  const random = deps.random.fork('engine')
  const lookupsPerEviction = random.pick(LOOKUPS_PER_EVICTION)
  const delay = (): Promise<unknown> =>
    random.int(SLOW_ENGINE_STEP_ONE_IN) === 0
      ? deps.process.time.sleep(random.between(0, deps.latency() * ENGINE_LATENCY_FRACTION))
      : Promise.resolve()
  const isEvictionDue = (): boolean => random.int(lookupsPerEviction) === 0
  return new SimulatedAgentStorage(disk, deps.rows, delay, isEvictionDue)
}

/** A `VersionedStore` that also tracks client writes until they are on disk. */
class ObservedStore extends VersionedStore {
  private readonly missedWrites: SimulatedMissedWriteTracker
  private readonly self: string

  constructor(storage: Storage, missedWrites: SimulatedMissedWriteTracker, self: string) {
    super(storage)
    this.missedWrites = missedWrites
    this.self = self
  }

  override put(entry: Entry, origin?: WriteOrigin): Promise<WriteResult> {
    const result = super.put(entry, origin)
    return origin === 'client' ? this.missedWrites.trackWrite(this.self, result) : result
  }
}

function isKeyInRange({ keyspace, range }: ObsoleteRange, key: Uint8Array): boolean {
  const location = decodeRowLocation(key)
  return location?.keyspace === keyspace && rangeContains(range, location.token)
}
