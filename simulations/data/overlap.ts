/**
 * Checks invariants I2 and I3 for all requests that could succeed now, not only for those that
 * clients make:
 *
 * 1. No quorum read under any agreed record may miss a write that a majority acknowledged.
 * 2. If requests under two placements can still succeed, writes under one must reach the replicas
 *   read under the other.
 * 3. Once a movement has passed a barrier, no request from before the stage that waited for it may
 *   succeed.
 */
import { assertDefined } from '../../src/base/assert.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import {
  getReplicaPlan,
  hasSameReplicas,
  isSameReplicaPlan,
  type ReplicaSet,
  type ReplicaPlan,
  type RowLocation,
} from '../../src/cluster/plan/replica-plan.js'
import { decodeRowLocation, encodeRowKey } from '../../src/rows/row.js'
import { getKeyspaceLabel, majority, type RingRecord } from '../../src/cluster/record/record.js'
import type { HostId } from '../../src/gossip/identity.js'
import { KEYSPACE } from './keyspace.js'

/** A range of epochs in which a key had the same placement. */
interface Era {
  readonly since: number
  until: number
  readonly places: ReplicaPlan
  /** Whether a cancelled movement was rolling back. */
  readonly isBack: boolean
  readonly behindBarrier: boolean
}

interface Problem {
  readonly check: 'overlap' | 'adjacency'
  readonly what: string
}

/** Queries the current state of the replicas. */
export interface Replicas {
  /** Whether a replica would serve a request of this epoch. @param key always the same array for the same key */
  serves(hostId: HostId, epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean
  /** Whether a replica has this version or a newer one, or has purged its tombstone. */
  knows(hostId: HostId, key: Uint8Array, version: Uint8Array): boolean
}

interface Watched {
  readonly key: Uint8Array
  readonly place: RowLocation
  /** Oldest first; bounded by the records of the run. */
  readonly eras: Era[]
  /** The number of ring records already processed. */
  seen: number
}

export class Overlap {
  /** Bounded by the run. */
  private readonly records: readonly RingRecord[]
  private readonly replicas: Replicas
  /** By the label of the keyspace and the name of the key; bounded by the run. */
  private readonly watched = new Map<string, Watched>()

  /** @param records all agreed records, oldest first; the array grows during the run */
  constructor(records: readonly RingRecord[], replicas: Replicas) {
    this.records = records
    this.replicas = replicas
  }

  /** The violations for a key. @param promised the newest version that a majority has acknowledged */
  problems(name: string, promised: Uint8Array | undefined): Problem[] {
    const { replicas } = this
    const record = this.records.at(-1)
    const keyspace = record?.keyspaces.find((each) => each.name === KEYSPACE)
    if (record === undefined || keyspace === undefined) return []
    const newest = record.epoch
    const { key, eras } = this.upToDate(getKeyspaceLabel(keyspace), name)
    const last = (era: Era): number => Math.min(era.until - 1, newest)
    const readable = eras.filter((era) => can('read', era.places.reads, last(era), key, replicas))
    const writable = eras.filter((era) =>
      era.places.writes.every((copies) => can('write', copies, last(era), key, replicas)),
    )
    const lost = readable.filter((era) => {
      if (promised === undefined) return false
      return canMiss(era.places.reads, last(era), key, promised, replicas)
    })
    const missed = lost.map(({ since }): Problem => {
      const what = `a quorum read of epoch ${since} can miss an acknowledged write`
      return { check: 'overlap', what }
    })
    const apart = [...strangers(readable, writable), ...undead(eras, [...readable, ...writable])]
    return [...missed, ...apart.map((what): Problem => ({ check: 'adjacency', what }))]
  }

  private upToDate(label: string, name: string): Watched {
    const watched = this.watched.get(`${label} ${name}`) ?? newWatched(label, name)
    this.watched.set(`${label} ${name}`, watched)
    const { place, eras } = watched
    for (const record of this.records.slice(watched.seen)) {
      const places = getReplicaPlan(record, place)
      const last = eras.at(-1)
      if (places === undefined || isSameReplicaPlan(last?.places, places)) continue
      if (last !== undefined) last.until = record.epoch
      eras.push(eraAfter(last, places, record.epoch))
    }
    watched.seen = this.records.length
    return watched
  }
}

function newWatched(label: string, name: string): Watched {
  const key = encodeRowKey(label, encodeUtf8(name))
  return {
    key,
    place: assertDefined(decodeRowLocation(key), 'the place of a key'),
    eras: [],
    seen: 0,
  }
}

/**
 * Describes pairs of a readable and a writable placement in which the reads would not see the
 * writes.
 */
function strangers(readable: readonly Era[], writable: readonly Era[]): string[] {
  return readable.flatMap((reading) =>
    writable
      .filter(
        ({ places }) =>
          !places.writes.some((copies) => hasSameReplicas(copies, reading.places.reads)),
      )
      .map(({ since }) => `epoch ${since} can write what epoch ${reading.since} cannot read`),
  )
}

/**
 * Describes placements that are still usable although a barrier should have ended them. A barrier
 * waits until a majority has the record of the preceding stage, so no request from before that
 * stage may succeed.
 */
function undead(eras: readonly Era[], alive: readonly Era[]): string[] {
  const last = eras.findLastIndex(({ behindBarrier }) => behindBarrier)
  const barrier = eras[last]
  if (barrier === undefined) return []
  const over = new Set(eras.slice(0, last - 1))
  return [...new Set(alive)]
    .filter((era) => over.has(era))
    .map(({ since }) => `epoch ${since} outlives the barrier before epoch ${barrier.since}`)
}

function eraAfter(before: Era | undefined, places: ReplicaPlan, since: number): Era {
  const until = Infinity
  const moved = before !== undefined && before.places.writes.length > 1
  if (!moved) return { since, until, places, isBack: false, behindBarrier: false }
  const readNew = readsNew(before.places)
  const goesOn = before.places.writes.every((copies, i) =>
    hasSameReplicas(copies, places.writes[i]),
  )
  const isBack = goesOn && readNew && places.writes.length > 1 && !readsNew(places)
  const behindBarrier = goesOn && places.writes.length > 1 ? !readNew : readNew || before.isBack
  return { since, until, places, isBack, behindBarrier }
}

function readsNew({ reads, writes }: ReplicaPlan): boolean {
  return writes.length > 1 && hasSameReplicas(reads, writes[1])
}

/** Whether a majority of the replicas would serve a request of an epoch. */
function can(
  kind: 'read' | 'write',
  copies: ReplicaSet,
  epoch: number,
  key: Uint8Array,
  replicas: Replicas,
): boolean {
  const ready = countOf(copies, (id) => replicas.serves(id, epoch, kind, key))
  return ready >= majority(copies.members.length)
}

/**
 * Whether a majority of replicas would serve a read of this epoch while all of them lack the given
 * version.
 */
function canMiss(
  copies: ReplicaSet,
  epoch: number,
  key: Uint8Array,
  promised: Uint8Array,
  replicas: Replicas,
): boolean {
  const blind = countOf(
    copies,
    (id) => !replicas.knows(id, key, promised) && replicas.serves(id, epoch, 'read', key),
  )
  return blind >= majority(copies.members.length)
}

function countOf({ members }: ReplicaSet, holds: (id: HostId) => boolean): number {
  return members.reduce((sum, { id }) => sum + (holds(id) ? 1 : 0), 0)
}
