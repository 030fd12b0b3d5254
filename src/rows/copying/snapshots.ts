/**
 * Reads all rows of a cluster for a backup. Each node streams a snapshot of its store, and the
 * coordinating agent merges the streams. If a node is down or a row is corrupt, enough other
 * replicas must have the affected rows. Rows that a QUORUM read would treat as deleted are omitted.
 */
import { majority, type RingRecord } from '../../cluster/record/record.js'
import { newestOf } from '../store/newest.js'
import { DISTRUSTED, type NodeSight } from '../node-sight.js'
import { ALL_ROWS, keyspaceIn, rowPlace } from '../row.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { placeOf } from '../store/write-rules.js'
import { unknownStream, type Piece, type Rpc, type Service } from '../../base/rpc.js'
import {
  DamagedRow,
  behind,
  sizeOf,
  successor,
  type Entry,
  type Span,
  type Storage,
} from '../storage.js'
import { ringOf } from '../../cluster/plan/layout.js'
import { placesOf } from '../../cluster/plan/places.js'
import type { HostId } from '../../gossip/identity.js'
import { eachLacking, placed } from '../../ring/placement.js'
import { errorText } from '../../base/thrown.js'
import {
  addressedBytes,
  packed,
  partBytes,
  readAddressed,
  readPart,
  type Floor,
  type SnapshotPart,
} from './copy-bytes.js'
import { SnapshotSource } from './snapshot-source.js'
import type { Pace } from '../pace.js'

const METHOD = 'snapshot/rows'
/** How long a node may be silent, since it may be waiting for its disk or its rate limiter. */
const SILENCE = { timeout: 30_000 }
/**
 * Requests chunks that include purge watermarks and continue past corrupt rows. Older agents ignore
 * the flag.
 */
const IN_PARTS = Uint8Array.of(1)

export interface SnapshotParts {
  readonly storage: Storage
  readonly versions: Pick<VersionedStore, 'boundsNow'>
  readonly rpc: Rpc
  readonly sight: NodeSight
  /** Limits the rate of all rows that this node streams out. */
  readonly pace: Pace
}

/** Which members can supply rows for a snapshot (`there`), and which cannot (`away`). */
export interface Holders {
  readonly there: readonly HostId[]
  readonly away: readonly HostId[]
  /** Keyspaces that may be missing rows, because too many of their replicas are unavailable. */
  readonly short: readonly string[]
}

/** Sent while waiting for the rate limiter, so that the reader does not time out. */
const ALIVE: SnapshotPart = { floors: [], damaged: [], rows: [] }

/** Called with the label of a keyspace from which a row may be missing. */
type Partly = (keyspace: string) => void

type Sources = ReadonlyMap<HostId, SnapshotSource>

export class Snapshots implements Pick<Service, 'stream'> {
  private readonly parts: SnapshotParts
  /** The number of snapshots currently reading this node's rows. */
  private readers = 0

  constructor(parts: SnapshotParts) {
    this.parts = parts
  }

  /** Whether the rows of this node are being read for a snapshot. */
  get isRead(): boolean {
    return this.readers > 0
  }

  /**
   * Streams this node's rows. A broken stream is not resumed, because it would continue from a
   * newer snapshot.
   */
  async *stream(method: string, body: Uint8Array, from: Uint8Array): AsyncGenerator<Piece, void> {
    const { sight } = this.parts
    if (method !== METHOD) throw unknownStream(method)
    if (readAddressed(body)?.of !== sight.self)
      throw new Error('the request is addressed to another node')
    if (from.length > 0)
      throw new Error('the connection was lost, and a snapshot cannot be resumed')
    if (!sight.trusted) throw new Error(DISTRUSTED)
    const isInParts = readAddressed(body)?.body[0] === IN_PARTS[0]
    let position: Uint8Array = ALL_ROWS.from
    for await (const part of this.own()) {
      position = part.damaged[0] ?? part.rows.at(-1)?.key ?? successor(position)
      if (isInParts) yield { position, bytes: partBytes(part) }
      else if (part.damaged.length > 0) throw new Error('a row on this node is corrupt')
      else if (part.rows.length > 0) yield { position, bytes: packed(part.rows) }
    }
  }

  /**
   * Yields the newest version of each row on the given members, including tombstones.
   *
   * @param partial called with the keyspace of each row that too few members can read. If absent,
   *   such a row is an error
   * @throws {Error} if a member's stream fails, or a row is unreadable and `partial` is absent
   */
  async *rowsOf(hostIds: readonly HostId[], partial?: Partly): AsyncGenerator<Entry, void> {
    const { self } = this.parts.sight
    const sources = new Map(
      hostIds.map((hostId) => {
        const parts = hostId === self ? this.own() : this.their(hostId)
        return [hostId, new SnapshotSource(parts)] as const
      }),
    )
    const all = [...sources.values()]
    for await (const entry of newestOf(all.map((source) => source.batches()))) {
      this.check(sources, partial, entry.key)
      if (!this.isGone(entry, sources)) yield entry
      for (const source of all) source.pass(entry.key)
    }
    this.check(sources, partial)
  }

  /**
   * Determines which members can supply rows, and whether they cover every keyspace.
   *
   * @param partial whether to include this node even if its disk may be stale, as after a start
   *   without a quorum
   */
  holders(record: RingRecord, partial: boolean): Holders {
    const { sight } = this.parts
    const ids = record.members.map(({ hostId }) => hostId)
    const there = ids.filter((hostId) =>
      hostId === sight.self ? sight.trusted || partial : sight.givesRows(hostId),
    )
    const away = new Set(ids.filter((hostId) => !there.includes(hostId)))
    const short = record.keyspaces.filter(({ replication }) => {
      const placement = placed(ringOf(record), replication)
      let least = placement.width
      eachLacking(placement, away, (_, left) => (least = Math.min(least, left)))
      // Each write is on a majority of the replicas, so the remaining replicas must intersect every
      // majority.
      return least + majority(placement.width) <= placement.width
    })
    return { there, away: [...away], short: short.map(({ name }) => name) }
  }

  /**
   * Checks the corrupt rows up to a key.
   * @throws {Error} if too few replicas of a row are intact to rule out a missing write, unless
   *   `partial` is given
   */
  private check(sources: Sources, partial?: Partly, upTo?: Uint8Array): void {
    for (const [hostId, source] of sources)
      for (const key of source.damagedTo(upTo)) {
        const replicas = this.replicasOf(key)
        const intact = replicas.filter((id) => sources.get(id)?.isDamaged(key) === false)
        if (intact.length + majority(replicas.length) > replicas.length) continue
        const keyspace = keyspaceIn(key) ?? ''
        if (partial === undefined)
          throw new Error(
            `a row in keyspace ${keyspace} is corrupt on ${this.parts.sight.nameOf(hostId)}, and too few other replicas have it; use --partial to save the remaining rows`,
          )
        partial(keyspace)
      }
  }

  /**
   * Whether a row was deleted and its tombstone purged, so that the members that still have the row
   * merely missed the deletion. See `Bounds`.
   */
  private isGone({ key, value }: Entry, sources: Sources): boolean {
    const place = placeOf(value)
    const replicas = this.replicasOf(key)
    const asked = replicas.flatMap((hostId) => sources.get(hostId) ?? [])
    const isKnown = asked.some((source) => !source.has(key) && source.floorAt(key) >= place)
    // If a majority has the row, the replica without it has lost it.
    return isKnown && asked.filter((source) => source.has(key)).length < majority(replicas.length)
  }

  private replicasOf(key: Uint8Array): readonly HostId[] {
    const { record } = this.parts.sight
    const place = rowPlace(key)
    const places = record && place && placesOf(record, place)
    return places?.reads.members.map(({ id }) => id) ?? []
  }

  private async *own(): AsyncGenerator<SnapshotPart, void> {
    this.readers++
    try {
      yield* this.scanned()
    } finally {
      this.readers--
    }
  }

  /**
   * Scans this node's rows, together with the purge watermarks that held from the start of the scan
   * until each row was read.
   */
  private async *scanned(): AsyncGenerator<SnapshotPart, void> {
    const { storage, versions, pace } = this.parts
    let floors = await versions.boundsNow()
    let { from } = ALL_ROWS
    const upTo = async (to: Uint8Array | null): Promise<readonly Floor[]> => {
      // Take the minimum, because a range given away during the scan has lost both its rows and its
      // watermark.
      floors = floors.lowered(await versions.boundsNow())
      const parts = floors.within({ from, to }).filter(({ bounds }) => bounds.floor > 0)
      from = to ?? from
      return parts.map((part) => ({ from: part.from, to: part.to, floor: part.bounds.floor }))
    }
    for (let rest: Span | undefined = ALL_ROWS; rest !== undefined;) {
      const span: Span = rest
      rest = undefined
      try {
        for await (const batch of storage.scan(span)) {
          const last = batch.at(-1)
          if (last === undefined) continue
          yield* pace.taking(sizeOf(batch), ALIVE)
          yield { floors: await upTo(successor(last.key)), damaged: [], rows: batch }
        }
      } catch (error) {
        if (!(error instanceof DamagedRow)) throw error
        rest = behind(ALL_ROWS, error.key)
        yield { floors: await upTo(rest.from), damaged: [error.key], rows: [] }
      }
    }
    yield { floors: await upTo(null), damaged: [], rows: [] }
  }

  private async *their(hostId: HostId): AsyncGenerator<SnapshotPart, void> {
    const { rpc, sight } = this.parts
    const address = sight.addressOf(hostId)
    const name = sight.nameOf(hostId)
    if (address === undefined) throw new Error(`the address of ${name} is unknown`)
    const body = addressedBytes({ of: hostId, body: IN_PARTS })
    try {
      for await (const { bytes } of rpc.open(address, METHOD, body, SILENCE)) {
        const part = readPart(bytes)
        if (part === undefined) throw new Error('it sent malformed rows')
        yield part
      }
    } catch (error) {
      throw new Error(`${name}: ${errorText(error)}`, { cause: error })
    }
  }
}
