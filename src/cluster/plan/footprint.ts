/**
 * Computes the ranges that a movement affects, with their replicas before and after. The movement's
 * barriers wait for majorities of these replica sets, counted per datacenter as for LOCAL_QUORUM.
 */
import { at } from '../../base/assert.js'
import { grouped } from '../../base/grouped.js'
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { placed, placeOf, type Placement } from '../../ring/placement.js'
import { areTooFewLeft, refillsIn, stayersOf, type Refill } from '../../ring/refill.js'
import type { Replication } from '../../ring/replication.js'
import { Ring, type PendingChange } from '../../ring/ring.js'
import { textOf, type Token } from '../../ring/token.js'
import { differences, transfer, type Transfer } from '../../ring/transfer.js'
import { FEATURE_LEVELS, hasFeature } from '../record/features.js'
import { majority, type Move, type RecordKeyspace, type RingRecord } from '../record/record.js'
import { replicationAfter, ringAfterMove, ringOf } from './layout.js'

interface Footprint {
  /** The nodes that gain a range or need a refill, ordered by host ID. */
  readonly targets: readonly HostId[]
  /**
   * The nodes that replicate an affected range before or after the movement, ordered by host ID.
   */
  readonly parties: readonly HostId[]
  /** The distinct replica sets, per datacenter, of the affected ranges before the movement. */
  readonly olds: readonly ReplicaGroup[]
  /** The same after the movement. */
  readonly news: readonly ReplicaGroup[]
  /** Data streamed, as a fraction of the ring, summed over all keyspaces. */
  readonly share: number
}

/** A cached result, with the inputs that are not part of the cache key. */
interface Measured {
  readonly keyspaces: RingRecord['keyspaces']
  readonly features: number
  readonly footprint: Footprint
}

/**
 * Keyed by member list, then by the movement's ID and nodes. A plan and the records that follow it
 * share the member list, and so the cached results.
 */
const footprints = new WeakMap<RingRecord['members'], Map<string, Measured>>()

export function footprintOf(record: RingRecord, move: Move): Footprint {
  const { members, keyspaces, features } = record
  const all = footprints.get(members) ?? new Map<string, Measured>()
  footprints.set(members, all)
  // A removal may absorb the nodes of another, so the same ID can have different nodes in two
  // plans.
  const key = `${move.id} ${move.nodes.join()}`
  const held = all.get(key)
  if (held?.keyspaces === keyspaces && held.features === features) return held.footprint
  const footprint = measure(record, move)
  all.set(key, { keyspaces, features, footprint })
  return footprint
}

/** Returns the ranges of a keyspace that the movement streams, with their sources. */
export function transfersOf(record: RingRecord, move: Move, keyspace: RecordKeyspace): Transfer[] {
  return transfer(...placementsOf(record, move, keyspace))
}

/** Returns what the remaining replicas of a range must stream before other replicas leave it. */
export function refillsOf(record: RingRecord, move: Move, keyspace: RecordKeyspace): Refill[] {
  return refills(record, ...placementsOf(record, move, keyspace))
}

/** Returns a keyspace's replica placement before and after the movement. */
export function placementsOf(
  record: RingRecord,
  move: Move,
  keyspace: RecordKeyspace,
): [before: Placement, after: Placement] {
  return [
    placed(ringOf(record), keyspace.replication),
    placed(ringAfterMove(record, move), replicationAfter(move, keyspace)),
  ]
}

/** Whether the movement would leave the keyspace without any replica. */
export function isEmptied(record: RingRecord, move: Move, keyspace: RecordKeyspace): boolean {
  const [before, after] = placementsOf(record, move, keyspace)
  return before.width > 0 && after.width === 0
}

function measure(record: RingRecord, move: Move): Footprint {
  const targets = new Set<HostId>()
  /** Replica sets before and after, keyed by host IDs. At most one per range and datacenter. */
  const [olds, news] = [new Map<string, ReplicaGroup>(), new Map<string, ReplicaGroup>()]
  /** Keyspaces with the same replication share their placements, so each pair is processed once. */
  const seen = new Map<Placement, Placement>()
  for (const keyspace of record.keyspaces) {
    const [before, after] = placementsOf(record, move, keyspace)
    if (seen.get(before) === after) continue
    seen.set(before, after)
    const stayersToo = isThinned(record, before, after)
    const recounted = isRecounted(record, before, after)
    // Many ranges have the same replicas.
    for (const parties of new Set(
      differences(before, after, recounted).map((each) => each.parties),
    )) {
      const stayers = stayersOf(parties)
      for (const member of parties.news)
        if (stayersToo || !stayers.includes(member)) targets.add(member.id)
      if (stayers.length === before.width && stayers.length === after.width && !recounted) continue
      addGroups(olds, parties.olds, before)
      addGroups(news, parties.news, after)
    }
  }
  let share: number | undefined
  return {
    targets: [...targets].sort(),
    parties: [...new Set([...targets, ...[...olds.values(), ...news.values()].flat()])].sort(),
    olds: [...olds.values()],
    news: [...news.values()],
    // Computed on demand: reports show it, and no plan needs it.
    get share() {
      return (share ??= copiedBy(record, move))
    },
  }
}

/** Adds the replicas of a range, one set for each datacenter that a LOCAL_QUORUM counts in. */
function addGroups(
  groups: Map<string, ReplicaGroup>,
  members: readonly Member[],
  { replication }: Placement,
): void {
  for (const group of grouped(members, (member) => placeOf(member, replication).dc).values()) {
    const hostIds = group.map(({ id }) => id).sort()
    groups.set(hostIds.join(), hostIds)
  }
}

function copiedBy(record: RingRecord, move: Move): number {
  const copies = record.keyspaces.flatMap((keyspace) => [
    ...transfersOf(record, move, keyspace),
    ...refillsOf(record, move, keyspace),
  ])
  return copies.reduce((sum, { share }) => sum + share, 0)
}

/**
 * The replicas of a range in one datacenter, ordered by host ID. Barriers wait for a majority of
 * each group.
 */
export type ReplicaGroup = readonly HostId[]

// ---- Which movements may run concurrently ----

/** Returns the tokens that a movement adds, removes or reassigns. */
function touched(ring: Ring, changes: readonly PendingChange[]): Token[] {
  return changes.flatMap((change) => {
    switch (change.kind) {
      case 'join':
        return change.claim.tokens
      case 'leave':
      case 'replace':
        return ring.tokensOf(change.id)
      case 'move':
        return moved(ring.tokensOf(change.id), change.tokens)
    }
  })
}

function moved(before: readonly Token[], after: readonly Token[]): Token[] {
  const missing = (from: readonly Token[], of: readonly Token[]): Token[] => {
    const there = new Set(from.map(textOf))
    return of.filter((token) => !there.has(textOf(token)))
  }
  return [...missing(after, before), ...missing(before, after)]
}

/**
 * Returns the indexes of the first two movements that conflict. Undefined if all may run
 * concurrently, because each range is changed by at most one of them, in whatever order they
 * finish.
 *
 * A range's replicas are found by walking the ring, so a movement affects the range only if it adds
 * or removes a token on that walk. The walk is longest on the sparsest ring, the one without any of
 * the movements' tokens.
 */
export function clash(
  ring: Ring,
  replications: readonly Replication[],
  moves: readonly (readonly PendingChange[])[],
): readonly [number, number] | undefined {
  if (moves.length < 2) return undefined
  const tokens = moves.map((changes) => touched(ring, changes))
  const sparse = without(ring, tokens.flat())
  const joins = moves.flat().flatMap((change) => (change.kind === 'join' ? [change.claim] : []))
  const dense = joins.reduce((held, claim) => held.with(claim), ring)
  for (const replication of replications) {
    const [few, many] = [placed(sparse, replication), placed(dense, replication)]
    // The number of nodes or racks determines the length of a walk, so if it changes, any range may
    // depend on any movement.
    if (JSON.stringify(few.quotas) !== JSON.stringify(many.quotas)) return [0, 1]
    const found = overlap(few, tokens)
    if (found !== undefined) return found
  }
  return undefined
}

function without(ring: Ring, lifted: readonly Token[]): Ring {
  const keys = new Set(lifted.map(textOf))
  const claims = ring.claims().map((claim) => ({
    ...claim,
    tokens: claim.tokens.filter((token) => !keys.has(textOf(token))),
  }))
  return Ring.of(claims)
}

function overlap(
  sparse: Placement,
  tokens: readonly (readonly Token[])[],
): readonly [number, number] | undefined {
  const { ring } = sparse
  if (ring.size === 0 || sparse.width === 0) return ring.size === 0 ? [0, 1] : undefined
  const movesAt = Array.from({ length: ring.size }, (): number[] => [])
  tokens.forEach((list, move) => {
    for (const token of list) at(movesAt, ring.find(token)).push(move)
  })
  for (let start = 0; start < ring.size; start++) {
    const found = metTwice(ring, movesAt, start, sparse.replicasAt(start).at(-1))
    if (found !== undefined) return found
  }
  return undefined
}

/** Two movements with a token on the walk from `start` to the first token of `last`, if any. */
function metTwice(
  ring: Ring,
  movesAt: readonly (readonly number[])[],
  start: number,
  last: Member | undefined,
): readonly [number, number] | undefined {
  let first = -1
  for (let step = 0; step < ring.size; step++) {
    const position = (start + step) % ring.size
    for (const move of at(movesAt, position)) {
      if (first >= 0 && move !== first) return first < move ? [first, move] : [move, first]
      first = move
    }
    if (ring.ownerAt(position) === last) return undefined
  }
  return undefined
}

// ---- Refills: streaming to replicas that keep their range ----

/**
 * Returns the refills that a placement change needs. They are needed if ranges lose replicas, and
 * at a switch between SimpleStrategy and NetworkTopologyStrategy, which changes how quorums are
 * counted. For example, two of three replicas have acknowledged a row, and the third is the only
 * one in its datacenter and so becomes a quorum by itself.
 */
export function refills(record: RingRecord, before: Placement, after: Placement): Refill[] {
  if (!isThinned(record, before, after)) return []
  return refillsIn(differences(before, after, isRecounted(record, before, after)))
}

/**
 * Whether the replication strategy changes, and with it the groups in which quorums are counted
 * (SimpleStrategy ignores datacenters). Always false below feature level 3, because older planners
 * ignore this and all must produce the same plan.
 */
export function isRecounted(
  { features }: Pick<RingRecord, 'features'>,
  before: Placement,
  after: Placement,
): boolean {
  return (
    hasFeature(features, 'refillOnStrategyChange') &&
    before.replication.kind !== after.replication.kind
  )
}

/** Whether the remaining replicas need a refill that the feature level of the record does not allow. */
export function isLeftUnfilled(record: RingRecord, before: Placement, after: Placement): boolean {
  const isDue =
    isRecounted({ features: FEATURE_LEVELS.refillOnStrategyChange }, before, after) &&
    canMiss(before, after)
  return isDue && !isRecounted(record, before, after)
}

/** Whether the remaining replicas may lack acknowledged rows. */
function isThinned(record: RingRecord, before: Placement, after: Placement): boolean {
  return isRecounted(record, before, after) ? canMiss(before, after) : areTooFewLeft(before, after)
}

/**
 * Whether, after a change of strategy, a quorum can consist of replicas that missed a write which an
 * old quorum acknowledged. New replicas cannot: they copied from a quorum of each kind.
 */
function canMiss(before: Placement, after: Placement): boolean {
  const least = ({ quotas, width }: Placement): number =>
    Math.min(majority(width), ...quotas.map(({ replicas }) => majority(replicas)))
  return before.width - least(before) >= least(after)
}
