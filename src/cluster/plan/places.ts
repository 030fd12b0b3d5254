/**
 * Finds the replicas of a key under a ring record. While its range moves, a key is written to both
 * the old and the new replicas, as with Cassandra's pending ranges. It is read from the old
 * replicas until the movement reaches the stage `read-new`, and then from the new ones.
 */
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { placed, type Placement } from '../../ring/placement.js'
import type { Replication } from '../../ring/replication.js'
import type { Ring } from '../../ring/ring.js'
import type { Token } from '../../ring/token.js'
import { placementsOf, isRecounted } from './footprint.js'
import { ringOf } from './layout.js'
import { keyspaceLabelled, type Move, type RingRecord } from '../record/record.js'

/** A set of replicas, with the replication that selected them. */
export interface Copies {
  readonly members: readonly Member[]
  readonly replication: Replication
}

/** The replicas that a row is written to and read from. */
export interface Places {
  /**
   * One replica set, or the old and the new one during a movement. A write must reach its
   * consistency level in each.
   */
  readonly writes: readonly Copies[]
  /** The set among `writes` that is read from. */
  readonly reads: Copies
}

/** A row's keyspace and its position on the ring. */
export interface RowPlace {
  /** The label of the keyspace in the record. */
  readonly keyspace: string
  readonly token: Token
}

// ANCHOR: places
/** Returns the replicas of a row, or undefined if the record has no such keyspace. */
export function placesOf(record: RingRecord, { keyspace, token }: RowPlace): Places | undefined {
  const held = placedIn(record, keyspace)
  if (held === undefined) return undefined
  const olds = copiesAt(held.now, token)
  for (const { move, after } of held.moving) {
    const news = copiesAt(after, token)
    if (sameMembers(olds, news) && !isRecounted(record, held.now, after)) continue
    return { writes: [olds, news], reads: move.stage === 'read-new' ? news : olds }
  }
  return { writes: [olds], reads: olds }
}
// ANCHOR_END: places

/**
 * Returns a keyspace's current ring, followed by the ring that each movement in progress leads to.
 */
export function ringsIn(record: RingRecord, label: string): readonly Ring[] {
  const held = placedIn(record, label)
  return held === undefined ? [] : [held.now.ring, ...held.moving.map(({ after }) => after.ring)]
}

/** Whether two plans have the same write and read replicas, ignoring their order within a set. */
export function samePlaces(a: Places | undefined, b: Places | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (
    a.writes.length === b.writes.length &&
    a.writes.every((copies, i) => sameMembers(copies, b.writes[i])) &&
    sameMembers(a.reads, b.reads)
  )
}

/** Whether a node is among the replicas. */
export function keeps({ members }: Copies, hostId: HostId): boolean {
  return members.some(({ id }) => id === hostId)
}

interface Placements {
  readonly now: Placement
  /** The placement after each movement in progress, in record order. */
  readonly moving: readonly { readonly move: Move; readonly after: Placement }[]
}

/**
 * Keyed by record and keyspace label. Placements are needed for every request and are slow to
 * compute.
 */
const placements = new WeakMap<RingRecord, Map<string, Placements>>()

function placedIn(record: RingRecord, label: string): Placements | undefined {
  const held = placements.get(record) ?? new Map<string, Placements>()
  placements.set(record, held)
  const found = held.get(label)
  if (found !== undefined) return found
  const keyspace = keyspaceLabelled(record, label)
  if (keyspace === undefined) return undefined
  const moving = record.moves.map((move) => {
    const [, after] = placementsOf(record, move, keyspace)
    return { move, after }
  })
  const made = { now: placed(ringOf(record), keyspace.replication), moving }
  held.set(label, made)
  return made
}

function copiesAt(placement: Placement, token: Token): Copies {
  return { members: placement.replicasOf(token), replication: placement.replication }
}

/** Whether two sets have the same replicas, in any order. */
export function sameMembers(a: Copies, b: Copies | undefined): boolean {
  if (b?.members.length !== a.members.length) return false
  return a.members.every(({ id }) => keeps(b, id))
}
