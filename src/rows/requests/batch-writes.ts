/**
 * Bulk writes, such as imports. Each replica receives its rows in one request and stores them in
 * one batch. From feature level 4, a preceding request reads the replicas' latest timestamps, so
 * that the rows supersede earlier writes.
 *
 * A row succeeds only if all of its replicas accept it, which satisfies every consistency level
 * that it has enough replicas for. In any other case (a replica is down, the range is moving, the
 * row is fenced) the caller retries it as a single write. If a replica may have stored the row, the
 * retry keeps its timestamp: a later one would undo what other clients have written since reading
 * it.
 */
import type { Level } from '../../base/level.js'
import type { Moment } from '../hybrid-clock.js'
import { fitting } from '../../base/fitting.js'
import type { Millis } from '../../base/machine.js'
import type { Rpc } from '../../base/rpc.js'
import { inTime, type ServiceClock } from '../../base/timers.js'
import { hasFeature } from '../../cluster/record/features.js'
import { placesOf } from '../../cluster/plan/places.js'
import type { RingRecord } from '../../cluster/record/record.js'
import type { HostId } from '../../gossip/identity.js'
import type { NodeSight } from '../node-sight.js'
import { rowPlace, stampIn } from '../row.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { DamagedRow, sizeOf, type Entry } from '../storage.js'
import { isMetByAll } from './consistency.js'
import type { DataPlane, Put } from './data-plane.js'
import {
  batchBytes,
  batchReplyBytes,
  readBatch,
  readBatchReply,
  ROWS_MAX,
} from './request-bytes.js'
import type { Batch } from './request.js'

export const BATCH = 'kv/batch'

/**
 * Limits the keys and values in one request, which must fit in an RPC message. A larger row is sent
 * alone.
 */
const QUESTION_BYTES = 512 * 1024

export interface BatchParts {
  readonly sight: Pick<NodeSight, 'record' | 'self' | 'dc' | 'isPresent' | 'addressOf'>
  readonly versions: Pick<VersionedStore, 'putAll'>
  readonly rpc: Pick<Rpc, 'ask'>
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  readonly plane: Pick<
    DataPlane<never>,
    'keyOf' | 'stamped' | 'serves' | 'saw' | 'moment' | 'knowsMoments'
  >
  /** Reads the latest timestamp from a row's replicas. Returns undefined if too few respond. */
  readonly look: (key: Uint8Array, level: Level, patience: Millis) => Promise<Moment | undefined>
  /** Called when a replica has accepted writes. */
  readonly took: (hostId: HostId) => void
}

/** A row to send, with its index in the client's request. */
interface Sent {
  readonly place: number
  readonly entry: Entry
}

/** A row that some replicas may have stored. */
export interface Tried {
  readonly entry: Entry
  /** Whether all replicas have it. */
  readonly isStored: boolean
  readonly epoch: number
}

export class BatchWrites {
  private readonly parts: BatchParts

  constructor(parts: BatchParts) {
    this.parts = parts
  }

  /**
   * Writes the rows that qualify for batching.
   * @returns the outcome for each row; undefined if no replica has stored it
   */
  async write(puts: readonly Put[], patience: Millis): Promise<readonly (Tried | undefined)[]> {
    const { record } = this.parts.sight
    const tried = puts.map((): Tried | undefined => undefined)
    if (record === undefined || !hasFeature(record.features, 'batchWrites')) return tried
    // External stores do not report their latest timestamp, so each row needs its own read before
    // the write.
    if (hasFeature(record.features, 'timestampReads') && !this.parts.plane.knowsMoments)
      return tried
    const until = this.parts.time.now() + patience
    const sending = this.grouped(puts, record).map(async (group) => {
      const rows = await this.stamped(group, record, patience)
      await this.send(group.replicas, rows, record, until, tried)
    })
    await Promise.all(sending)
    return tried
  }

  /**
   * Timestamps and encodes a group's rows. Returns none if their timestamps cannot be guaranteed to
   * supersede earlier writes.
   */
  private async stamped(
    { wishes }: Group,
    record: RingRecord,
    patience: Millis,
  ): Promise<readonly Sent[]> {
    const { plane, look, time, sight } = this.parts
    const [first] = wishes
    if (first === undefined) return []
    if (plane.knowsMoments) {
      const latest = await look(first.key, first.put.level, patience)
      // If the ring record changed, the replicas that responded may cover only the first row.
      if (sight.record !== record) return []
      if (latest === undefined || !plane.saw(latest, time.now())) return []
    }
    const now = time.now()
    return wishes.flatMap(({ place, put, key }) => {
      const entry = plane.saw(put.seen, now) ? plane.stamped(put, key, now) : undefined
      return entry === undefined ? [] : [{ place, entry }]
    })
  }

  async answer(body: Uint8Array): Promise<Uint8Array> {
    const batch = readBatch(body)
    if (batch === undefined) throw new Error(`malformed ${BATCH} request`)
    const refused = await this.take(batch)
    if (refused === undefined) throw new Error('the outcome of the batch is unknown')
    return batchReplyBytes({ moment: this.parts.plane.moment, refused })
  }

  /**
   * Groups the rows by replica set. Omits rows that one request to each replica cannot complete.
   */
  private grouped(puts: readonly Put[], record: RingRecord): readonly Group[] {
    const { plane, sight } = this.parts
    /** Keyed by consistency level and replicas; null if a replica is down or there are too few. */
    const groups = new Map<string, Group | null>()
    puts.forEach((put, place) => {
      const key = plane.keyOf(put)
      const row = put.fence === undefined && put.again === undefined ? rowPlace(key) : undefined
      const [copies, moving] = (row && placesOf(record, row)?.writes) ?? []
      if (copies === undefined || moving !== undefined) return
      const replicas = copies.members.map(({ id }) => id).sort()
      const name = `${put.level} ${replicas.join()}`
      if (!groups.has(name)) {
        const isWhole = replicas.every((id) => sight.isPresent(id))
        const isEnough = isWhole && isMetByAll(put.level, copies, sight.dc)
        groups.set(name, isEnough ? { replicas, wishes: [] } : null)
      }
      groups.get(name)?.wishes.push({ place, put, key })
    })
    return [...groups.values()].filter((group) => group !== null)
  }

  /**
   * Sends the rows to all replicas, in requests of bounded size.
   * @param tried receives, by index, the rows that some replica may have stored
   */
  private async send(
    replicas: readonly HostId[],
    rows: readonly Sent[],
    { epoch }: RingRecord,
    until: Millis,
    tried: (Tried | undefined)[],
  ): Promise<void> {
    for (let rest = rows; rest.length > 0;) {
      const timeout = until - this.parts.time.now()
      if (timeout <= 0) return
      const size = fitting(rest, QUESTION_BYTES, ({ entry }) => sizeOf([entry]))
      const some = rest.slice(0, Math.min(size, ROWS_MAX))
      rest = rest.slice(some.length)
      const entries = some.map((row) => row.entry)
      const refused = await Promise.all(
        replicas.map((to) => this.ask({ epoch, by: this.parts.sight.self, to, entries }, timeout)),
      )
      some.forEach(({ entry, place }, i) => {
        const isStored = refused.every((each) => each?.has(i) === false)
        if (isStored || refused.some((each) => each?.has(i) !== true))
          tried[place] = { entry, epoch, isStored }
      })
    }
  }

  /**
   * Sends a batch to one replica.
   * @returns the indexes of the rejected rows, or undefined if the replica does not respond
   */
  private async ask(batch: Batch, timeout: Millis): Promise<ReadonlySet<number> | undefined> {
    const { sight, rpc, plane, time, took } = this.parts
    const { to, entries } = batch
    if (to === sight.self) return inTime(this.take(batch), timeout, time.after)
    const address = sight.addressOf(to)
    if (address === undefined) return undefined
    const said = rpc.ask(address, BATCH, batchBytes(batch), { timeout, lane: 'rows' })
    const reply = await said.then(readBatchReply, () => undefined)
    if (reply === undefined) return undefined
    plane.saw(reply.moment, time.now())
    if (reply.refused.size < entries.length) took(to)
    return reply.refused
  }

  /**
   * Applies a batch as a replica. The epoch fence is checked before and after the write, because
   * the ring may change while the write is in flight.
   *
   * @returns the indexes of the rejected rows, or undefined if the outcome is unknown. In that case
   *   the rows may be stored and already read, so a retry must reuse their timestamps
   */
  private async take({ epoch, by, to, entries }: Batch): Promise<ReadonlySet<number> | undefined> {
    const { versions, plane, time, sight } = this.parts
    const { record } = sight
    const isServed = (each: Entry): boolean =>
      plane.serves({ epoch, by, to, ask: { kind: 'write', entry: each } })
    if (!entries.every(isServed)) return new Set(entries.keys())
    // The coordinator assigns timestamps in order, so the last one is the highest.
    const last = entries.at(-1)
    const stamp = last && stampIn(last.value)
    if (stamp !== undefined) plane.saw(stamp, time.now())
    // A corrupt row aborts the batch before any write. No results means that all rows are rejected.
    const taken = await versions
      .putAll(entries)
      .catch((error: unknown) => (error instanceof DamagedRow ? [] : undefined))
    // The fence needs rechecking only if the ring record has changed.
    if (taken === undefined || (sight.record !== record && !entries.every(isServed)))
      return undefined
    const refused = new Set<number>()
    entries.forEach((_, i) => {
      const found = taken[i]
      if (found?.kind !== 'written' || found.instead !== undefined) refused.add(i)
    })
    return refused
  }
}

interface Group {
  readonly replicas: readonly HostId[]
  readonly wishes: { readonly place: number; readonly put: Put; readonly key: Uint8Array }[]
}
