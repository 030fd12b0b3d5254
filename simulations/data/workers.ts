/** The `RowServices` of an agent on a simulated disk, with what the checks need to know of their work. */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { STREAM_ROWS_METHOD } from '../../src/rows/copying/streaming-source.js'
import { decodeStreamingRequest } from '../../src/rows/copying/streaming-codec.js'
import { StreamingJournal } from '../../src/rows/copying/streaming-journal.js'
import type { KeyValue } from '../../src/rows/requests/key-value.js'
import { HINT_FLUSH_DELAY_MS, RowServices } from '../../src/rows/row-services.js'
import type { WriteOrigin, WriteResult } from '../../src/rows/store/write-rules.js'
import { VersionedStore, type Removal } from '../../src/rows/store/versioned-store.js'
import type { NodeSight } from '../../src/rows/cluster-view.js'
import { decodeRowLocation } from '../../src/rows/row.js'
import {
  UNKNOWN_SERVICE_CODE,
  ServiceRejection,
  type Rpc,
  type Service,
} from '../../src/base/rpc.js'
import type { Entry } from '../../src/rows/storage.js'
import type { NodeCommand, NodeEvent } from '../../src/cluster/node.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { Hints } from '../../src/rows/repair/hints.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import { rangeContains } from '../../src/ring/range.js'
import type { MissedNotes } from './missed-notes.js'
import type { RingCount } from './ring-counts.js'
import { promptRounds, roundTimes } from './rounds.js'
import type { RowStore } from './row-store.js'
import { savedRows, type Saved } from './saved-rows.js'
import type { VirtualProcess } from './virtual-process.js'
import { VirtualStorage, VirtualWal, type EngineLimits } from './virtual-storage.js'
import type { WatchedPlane } from './watched-plane.js'

/** How many ranges are copied at a time, as in an agent. */
const PARALLEL = 4
/** Bytes of copies a second: mostly without a limit, for these runs have few rows. */
const RATES = [0, 0, 1000]

/** One read of so many has to wait for the disk. */
const UNCACHED = 8
/** One write of so many is slow. The others are QUICK times as fast, because otherwise they would pile up. */
const SLOW = 4
const QUICK = 20

/** The services that a build without repair does not know. */
const NEWER = /^(repair|hints|hasten)\//

export interface WorkersHost {
  readonly process: VirtualProcess
  readonly sight: NodeSight
  readonly plane: WatchedPlane
  readonly rows: RowStore
  readonly random: Random
  /** The longest time that the disk takes. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
  /** The number of this start of the host. */
  readonly life: number
  /** Whether the host runs an older build, without repair. */
  readonly isReleased: boolean
  /** The present mean time between rounds of repair; undefined where there are none. */
  readonly repairs: (() => Millis) | undefined
  readonly command: (command: NodeCommand) => void
  readonly count: (what: RingCount, more?: number) => void
  /** Called when the rows are found to be an earlier copy. */
  readonly onEarlier: () => void
  /** Called when a floor has risen. */
  readonly onProved: () => void
  /** Called when so many rows were read in a scan. */
  readonly onScanned: (rows: number) => void
  /** Called for each piece of a copy. @param piece names the rows, their source and the movement */
  readonly onCopied: (piece: string) => void
  /** Called when rows of other owners were deleted. @param record the record by which that was decided */
  readonly dropped: (spare: ObsoleteRange, gone: readonly Entry[], record: RingRecord) => void
}

export class Workers {
  private readonly host: WorkersHost
  private readonly versions: WatchedStore
  /** Until the disk has been read, everything waits, as an agent does before it starts its node. */
  private readonly opening: Promise<void>
  private services: RowServices | undefined
  /** Ranges of other owners, whose rows may be deleted; bounded by the ranges of the record. */
  private spares: readonly ObsoleteRange[] = []
  private forgotten = 0
  /** The epoch at which the copy of each movement began here; bounded by the movements of a run. */
  private readonly epochs = new Map<string, number>()
  /**
   * For each movement the replicas from which each part was copied, by the upper bound of the part: a copy that goes on
   * after a break has another lower bound. Bounded by the movements of a run.
   */
  private readonly sources = new Map<string, Map<string, Set<string>>>()

  constructor(host: WorkersHost) {
    this.host = host
    const { sight, rows, random, process } = host
    const { time } = process
    const write = async (): Promise<void> => {
      const most = random.int(SLOW) === 0 ? host.latency() : host.latency() / QUICK
      await time.sleep(random.between(0, most))
      while (process.now < rows.hangsUntil) await time.sleep(rows.hangsUntil - process.now)
    }
    const read = (): Promise<void> => (random.int(UNCACHED) === 0 ? write() : Promise.resolve())
    const { keyBytes, perRow } = host.engine
    const scan = perRow && ((count: number) => time.sleep(count * perRow))
    const turns = { read, write, ...(scan && { scan }) }
    const stored = new VirtualStorage(rows, turns, host, keyBytes)
    this.versions = new WatchedStore(stored, rows.notes, sight.self)
    process.rpc.onPiece = (method, body, { position, bytes }) => {
      const asked =
        method === STREAM_ROWS_METHOD && bytes.length > 0 ? decodeStreamingRequest(body) : undefined
      if (asked !== undefined) host.onCopied(`${asked.move} ${asked.of} ${position.join()}`)
    }
    const misses = rows.notes.log(host, async () => {
      await write()
      if (rows.fills > 0) throw new Error('the disk is full')
    })
    const journal = StreamingJournal.open(new VirtualWal(rows.copies, write))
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
        rpc: this.watched(),
        settings: { rate: random.fork('pace').pick(RATES), linkRate: 0, parallel: PARALLEL },
        time,
        plane: host.plane,
        // Above 0, which in a question stands for a replica that has not answered yet.
        sessionId: host.life + 1,
        ...(host.repairs && { repairTimes: roundTimes(random.fork('times'), host.repairs) }),
        size: () => 0,
        command: (command) => this.command(command),
        say: () => undefined,
        tell: ({ code }) => {
          if (code === 'rows.lost') host.count('replicas in doubt')
        },
        onEarlier: () => host.onEarlier(),
      })
      this.beginRounds(this.services)
    })
  }

  /** Takes an event of the node. */
  hear(event: NodeEvent): void {
    if (event.kind === 'ring.copy') this.epochs.set(event.move, event.epoch)
    if (event.kind === 'ring.drop') this.spares = event.spares
    this.whenOpen((services) => services.handleEvent(event))
  }

  /** Has this node coordinate operations of a client. */
  coordinate(act: (keyValue: KeyValue) => void): void {
    this.whenOpen(({ keyValue }) => act(keyValue))
  }

  /** Takes a snapshot of the cluster. */
  save(record: RingRecord, then: (saved: Saved) => void): void {
    this.whenOpen(({ snapshots }) => void savedRows(snapshots, record).then(then))
  }

  /** Takes a row of another coordinator, as any write: in turn with those that are under way. */
  copied(entry: Entry): void {
    this.versions.put(entry).catch(() => undefined)
  }

  /** Counts what has been done since the last call. */
  count(): void {
    const { purgedTombstones = 0 } = this.services?.repairReplica ?? {}
    if (purgedTombstones > this.forgotten)
      this.host.count('marks forgotten', purgedTombstones - this.forgotten)
    this.forgotten = purgedTombstones
  }

  private whenOpen(act: (services: RowServices) => void): void {
    const { services, opening } = this
    if (services !== undefined) act(services)
    else void opening.then(() => this.services && act(this.services))
    this.host.process.stir()
  }

  private beginRounds({ repairer }: RowServices): void {
    const { repairs, isReleased, process, random, rows } = this.host
    if (repairs === undefined || isReleased) return
    repairer.start()
    promptRounds(repairer, process.time, random.fork('repair'), repairs, () => rows.bounds)
  }

  private command(command: NodeCommand): void {
    const { host } = this
    if (command.kind === 'copied') this.tellCopied(command.move)
    host.command(command)
  }

  private tellCopied(move: string): void {
    const { rows, count } = this.host
    const parts = [...(this.sources.get(move)?.values() ?? [])]
    rows.filledAt = Math.max(rows.filledAt, this.epochs.get(move) ?? 0)
    const isMerged = parts.some((replicas) => replicas.size > 1)
    count(isMerged ? 'copies merged' : 'copies of the replaced')
  }

  /** Removes rows for the cleaner, and reports them to the host. */
  private async remove(entries: readonly Removal[], may: () => boolean): Promise<boolean> {
    const { sight, rows, dropped } = this.host
    let record: RingRecord | undefined
    const isAllowed = await this.versions.remove(entries, () => {
      record = sight.record
      return may()
    })
    const gone = isAllowed ? rows.handedOver(entries) : []
    for (const spare of this.spares) {
      const own = gone.filter(({ key }) => isOf(spare, key))
      if (own.length > 0 && record !== undefined) dropped(spare, own, record)
    }
    return isAllowed
  }

  /** The `Rpc` of the services, which also notes the sources of copies, and writes that were not answered yet. */
  private watched(): Rpc {
    const { sources } = this
    const { isReleased, process, rows } = this.host
    const { rpc } = process
    return {
      serve: (service) => rpc.serve(isReleased ? olderThan(service) : service),
      ask: (...question) => rows.notes.ask(rpc, ...question),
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

/** The way in for rows, which also notes writes of clients that are not on the disk yet. */
class WatchedStore extends VersionedStore {
  private readonly notes: MissedNotes
  private readonly self: string

  constructor(storage: VirtualStorage, notes: MissedNotes, self: string) {
    super(storage)
    this.notes = notes
    this.self = self
  }

  override put(entry: Entry, origin?: WriteOrigin): Promise<WriteResult> {
    const taken = super.put(entry, origin)
    return origin === 'client' ? this.notes.until(this.self, taken) : taken
  }
}

function olderThan(service: Service): Service {
  const refused = (): ServiceRejection =>
    new ServiceRejection(UNKNOWN_SERVICE_CODE, 'this build is older')
  return {
    answer: (method, ...rest) =>
      NEWER.test(method) ? Promise.reject(refused()) : service.answer(method, ...rest),
    stream: (...what) => service.stream(...what),
  }
}

function isOf({ keyspace, range }: ObsoleteRange, key: Uint8Array): boolean {
  const place = decodeRowLocation(key)
  return place?.keyspace === keyspace && rangeContains(range, place.token)
}
