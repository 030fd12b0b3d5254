/**
 * Writes of many rows, such as an import: each replica gets its rows with one question, and stores them in one
 * batch. One more question before says how late the stamps of these replicas are, so that the rows win over what was
 * written before; below level 4 they go without. A row counts only if all of its replicas have taken it, which satisfies
 * every level that it has enough replicas for. Whatever else becomes of a row (a replica is away, a range moves, a lock guards it) is left to the way that single rows go: the caller
 * writes it again there. Where a replica may have taken the row, it keeps its stamp: with a later one it would undo
 * what other clients have written since they read it.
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

/** Bytes of keys and values in one question, which has at most PIECE_BYTES; a longer row goes alone. */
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
  /** Learns how late the stamps of a row's replicas are; undefined: too few of them say so. */
  readonly look: (key: Uint8Array, level: Level, patience: Millis) => Promise<Moment | undefined>
  /** Told that a replica has taken writes. */
  readonly took: (hostId: HostId) => void
}

/** A row on its way, with its place among those that the client gave. */
interface Sent {
  readonly place: number
  readonly entry: Entry
}

/** A row that replicas may have. */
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

  /** @returns what became of each row; undefined: no replica has it */
  async write(puts: readonly Put[], patience: Millis): Promise<readonly (Tried | undefined)[]> {
    const { record } = this.parts.sight
    const tried = puts.map((): Tried | undefined => undefined)
    if (record === undefined || !hasFeature(record.features, 'batchWrites')) return tried
    // Stores of their own do not say how late their stamps are, so each row is looked at before.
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

  /** The rows of a group as replicas store them; none where their stamps would not be late enough for sure. */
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
      // Under another record those who said so may be the replicas of the first row alone.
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

  /** The rows by their replicas. Those are left out that one question to each of these would not settle. */
  private grouped(puts: readonly Put[], record: RingRecord): readonly Group[] {
    const { plane, sight } = this.parts
    /** By level and replicas; null where one of these is away, or they are too few. */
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

  /** @param tried is given the rows that replicas may have, each at its place */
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

  /** @returns the places of rows that the replica has not taken; undefined where it gives no answer */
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
   * Takes rows as a replica. The fence is asked before and after, as for a single row.
   *
   * @returns the places of those that are not taken; undefined where rows do not count though the store may have them:
   *   clients may have read these, so they must keep their stamps
   */
  private async take({ epoch, by, to, entries }: Batch): Promise<ReadonlySet<number> | undefined> {
    const { versions, plane, time, sight } = this.parts
    const { record } = sight
    const isServed = (each: Entry): boolean =>
      plane.serves({ epoch, by, to, ask: { kind: 'write', entry: each } })
    if (!entries.every(isServed)) return new Set(entries.keys())
    // The coordinator's clock has stamped them one after the other.
    const last = entries.at(-1)
    const stamp = last && stampIn(last.value)
    if (stamp !== undefined) plane.saw(stamp, time.now())
    // A row that cannot be read fails the batch before anything is written.
    const taken = await versions
      .putAll(entries)
      .catch((error: unknown) => (error instanceof DamagedRow ? [] : undefined))
    // Under the same record the fence says the same.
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
