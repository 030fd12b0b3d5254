/**
 * Runs an agent's `RowServices` on a simulated disk, and records what the checks need to know about
 * them.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { STREAM_ROWS_METHOD } from '../../src/features/kv/core/streaming/streaming-source.js'
import { decodeStreamingRequest } from '../../src/features/kv/core/streaming/streaming-codec.js'
import { StreamingJournal } from '../../src/features/kv/core/streaming/streaming-journal.js'
import type { KeyValue } from '../../src/features/kv/core/requests/key-value.js'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../../src/features/kv/core/row-services.js'
import type { WriteOrigin, WriteResult } from '../../src/features/kv/core/store/write-rules.js'
import { VersionedStore, type Removal } from '../../src/features/kv/core/store/versioned-store.js'
import type { NodeSight } from '../../src/features/kv/core/cluster-view.js'
import { decodeRowLocation } from '../../src/features/kv/core/row.js'
import {
  UNKNOWN_SERVICE_CODE,
  ServiceRejection,
  type Rpc,
  type Service,
} from '../../src/base/rpc.js'
import type { Entry } from '../../src/base/storage.js'
import type { NodeCommand, NodeEvent } from '../../src/cluster/node.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { Hints } from '../../src/features/kv/core/repair/hints.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import { rangeContains } from '../../src/ring/range.js'
import type { SimulatedMissedWriteTracker } from './missed-write-tracker.js'
import type { RingCount } from './ring-counts.js'
import { scheduleRepairRounds, createRepairTimes } from './repair-rounds.js'
import type { RowStore } from './row-store.js'
import { collectSnapshotRows, type SnapshotRows } from './snapshot-rows.js'
import type { VirtualProcess } from './virtual-process.js'
import { VirtualStorage, VirtualWal, type EngineLimits } from './virtual-storage.js'
import type { ObservedDataPlane } from './watched-plane.js'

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

/** The RPC methods that a build without repair does not have. */
const REPAIR_METHODS = /^(repair|hints|hasten)\//

export interface SimulatedRowServicesDeps {
  readonly process: VirtualProcess
  readonly sight: NodeSight
  readonly plane: ObservedDataPlane
  readonly rows: RowStore
  readonly random: Random
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
  /** The host's start count. */
  readonly life: number
  /** Whether the host runs an older build, without repair. */
  readonly isReleased: boolean
  /** Returns the current mean interval between repair rounds; undefined if repair is disabled. */
  readonly repairs: (() => Millis) | undefined
  readonly command: (command: NodeCommand) => void
  readonly count: (what: RingCount, more?: number) => void
  /** Called when the node detects that its rows were restored from a stale disk. */
  readonly onStaleDisk: () => void
  /** Called when repair raises a purge watermark. */
  readonly onWatermarkRaised: () => void
  /** Called with the number of rows that a scan has read. */
  readonly onScanned: (rows: number) => void
  /**
   * Called for each streamed chunk.
   * @param piece identifies the rows, their source and the range movement
   */
  readonly onCopied: (piece: string) => void
  /**
   * Called when rows of obsolete ranges are deleted.
   * @param record the ring record that justified the deletion
   */
  readonly dropped: (spare: ObsoleteRange, gone: readonly Entry[], record: RingRecord) => void
}

export class SimulatedRowServices {
  private readonly host: SimulatedRowServicesDeps
  private readonly versions: ObservedStore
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

  constructor(host: SimulatedRowServicesDeps) {
    this.host = host
    const { sight, rows, random, process } = host
    const { time } = process
    const write = async (): Promise<void> => {
      const most =
        random.int(SLOW_WRITE_ONE_IN) === 0 ? host.latency() : host.latency() / FAST_WRITE_SPEEDUP
      await time.sleep(random.between(0, most))
      while (process.now < rows.hangsUntil) await time.sleep(rows.hangsUntil - process.now)
    }
    const read = (): Promise<void> =>
      random.int(CACHE_MISS_ONE_IN) === 0 ? write() : Promise.resolve()
    const { keyBytes, perRow } = host.engine
    const scan = perRow && ((count: number) => time.sleep(count * perRow))
    const delays = { read, write, ...(scan && { scan }) }
    const stored = new VirtualStorage(rows, delays, host, keyBytes)
    this.versions = new ObservedStore(stored, rows.missedWrites, sight.self)
    process.rpc.onPiece = (method, body, { position, bytes }) => {
      const request =
        method === STREAM_ROWS_METHOD && bytes.length > 0 ? decodeStreamingRequest(body) : undefined
      if (request !== undefined) host.onCopied(`${request.move} ${request.of} ${position.join()}`)
    }
    const misses = rows.missedWrites.openLog(host, async () => {
      await write()
      if (rows.diskFullFaults > 0) throw new Error('the disk is full')
    })
    const journal = StreamingJournal.open(new VirtualWal(rows.streamingLog, write))
    const wall = (): Millis => sight.time(process.now)
    const hints = Hints.open(stored, { pause: () => time.sleep(HINT_FLUSH_DELAY_MS), time: wall })
    this.opening = Promise.all([journal, hints]).then((opened) => {
      this.services = new RowServices({
        sight,
        stored,
        versions: this.versions,
        cleanupStore: {
          bind: (...what) => this.versions.bind(...what),
          boundsNow: () => this.versions.boundsNow(),
          flush: () => this.versions.flush(),
          remove: (...what) => this.remove(...what),
        },
        journal: opened[0],
        hints: opened[1],
        misses,
        rpc: this.createObservedRpc(),
        settings: {
          rate: random.fork('pace').pick(STREAMING_RATES),
          linkRate: 0,
          parallel: PARALLEL_STREAMS,
        },
        time,
        plane: host.plane,
        // Must be positive: in a repair request, 0 denotes a replica that has not responded yet.
        sessionId: host.life + 1,
        ...(host.repairs && { repairTimes: createRepairTimes(random.fork('times'), host.repairs) }),
        size: () => 0,
        command: (command) => this.command(command),
        say: () => undefined,
        tell: ({ code }) => {
          if (code === 'rows.lost') host.count('replicas in doubt')
        },
        onEarlier: () => host.onStaleDisk(),
      })
      this.startRepair(this.services)
    })
  }

  handleEvent(event: NodeEvent): void {
    if (event.kind === 'ring.copy') this.epochs.set(event.move, event.epoch)
    if (event.kind === 'ring.drop') this.obsoleteRanges = event.spares
    this.whenOpen((services) => services.handleEvent(event))
  }

  /** Runs a client operation with this node as coordinator. */
  coordinate(act: (keyValue: KeyValue) => void): void {
    this.whenOpen(({ keyValue }) => act(keyValue))
  }

  takeSnapshot(record: RingRecord, then: (saved: SnapshotRows) => void): void {
    this.whenOpen(({ snapshots }) => void collectSnapshotRows(snapshots, record).then(then))
  }

  /**
   * Applies a row from another coordinator like any other write, serialized with the writes in
   * flight.
   */
  applyReplicaWrite(entry: Entry): void {
    this.versions.put(entry).catch(() => undefined)
  }

  /** Reports the tombstones purged since the last call. */
  updateCounters(): void {
    const { purgedTombstones = 0 } = this.services?.repairReplica ?? {}
    if (purgedTombstones > this.purgedTombstones)
      this.host.count('marks forgotten', purgedTombstones - this.purgedTombstones)
    this.purgedTombstones = purgedTombstones
  }

  private whenOpen(act: (services: RowServices) => void): void {
    const { services, opening } = this
    if (services !== undefined) act(services)
    else void opening.then(() => this.services && act(this.services))
    this.host.process.stir()
  }

  private startRepair({ repairer }: RowServices): void {
    const { repairs, isReleased, process, random, rows } = this.host
    if (repairs === undefined || isReleased) return
    repairer.start()
    scheduleRepairRounds(repairer, process.time, random.fork('repair'), repairs, () => rows.bounds)
  }

  private command(command: NodeCommand): void {
    const { host } = this
    if (command.kind === 'copied') this.recordStreamingDone(command.move)
    host.command(command)
  }

  private recordStreamingDone(move: string): void {
    const { rows, count } = this.host
    const parts = [...(this.sources.get(move)?.values() ?? [])]
    rows.streamedAtEpoch = Math.max(rows.streamedAtEpoch, this.epochs.get(move) ?? 0)
    const isMerged = parts.some((replicas) => replicas.size > 1)
    count(isMerged ? 'copies merged' : 'copies of the replaced')
  }

  /** Deletes rows for range cleanup, and reports them to the checks. */
  private async remove(entries: readonly Removal[], may: () => boolean): Promise<boolean> {
    const { sight, rows, dropped } = this.host
    let record: RingRecord | undefined
    const isAllowed = await this.versions.remove(entries, () => {
      record = sight.record
      return may()
    })
    const gone = isAllowed ? rows.recordHandover(entries) : []
    for (const spare of this.obsoleteRanges) {
      const own = gone.filter(({ key }) => isKeyInRange(spare, key))
      if (own.length > 0 && record !== undefined) dropped(spare, own, record)
    }
    return isAllowed
  }

  /** Wraps the RPC layer to record streaming sources and writes in flight. */
  private createObservedRpc(): Rpc {
    const { sources } = this
    const { isReleased, process, rows } = this.host
    const { rpc } = process
    return {
      serve: (service) => rpc.serve(isReleased ? withoutRepairMethods(service) : service),
      ask: (...args) => rows.missedWrites.call(rpc, ...args),
      close: () => rpc.close(),
      open: (to, method, body, options) => {
        const request = method === STREAM_ROWS_METHOD ? decodeStreamingRequest(body) : undefined
        if (request !== undefined) {
          const parts = sources.get(request.move) ?? new Map<string, Set<string>>()
          const part = request.to?.join() ?? ''
          sources.set(request.move, parts.set(part, (parts.get(part) ?? new Set()).add(request.of)))
        }
        return rpc.open(to, method, body, options)
      },
    }
  }
}

/** A `VersionedStore` that also tracks client writes until they are on disk. */
class ObservedStore extends VersionedStore {
  private readonly notes: SimulatedMissedWriteTracker
  private readonly self: string

  constructor(storage: VirtualStorage, notes: SimulatedMissedWriteTracker, self: string) {
    super(storage)
    this.notes = notes
    this.self = self
  }

  override put(entry: Entry, origin?: WriteOrigin): Promise<WriteResult> {
    const result = super.put(entry, origin)
    return origin === 'client' ? this.notes.trackWrite(this.self, result) : result
  }
}

function withoutRepairMethods(service: Service): Service {
  const refused = (): ServiceRejection =>
    new ServiceRejection(UNKNOWN_SERVICE_CODE, 'this build is older')
  return {
    answer: (method, ...rest) =>
      REPAIR_METHODS.test(method) ? Promise.reject(refused()) : service.answer(method, ...rest),
    stream: (...what) => service.stream(...what),
  }
}

function isKeyInRange({ keyspace, range }: ObsoleteRange, key: Uint8Array): boolean {
  const place = decodeRowLocation(key)
  return place?.keyspace === keyspace && rangeContains(range, place.token)
}
