/**
 * What a movement touches: for every range whose replicas change, the replicas before and after.
 * The barriers of a movement are majorities of these sets, counted in each datacenter because
 * LOCAL_QUORUM is.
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
  /** Who gains a range, or must be brought up to date in one, in order of host id. */
  readonly targets: readonly HostId[]
  /** Who holds a touched range before or after, in order of host id. */
  readonly parties: readonly HostId[]
  /** The sets of replicas that touched ranges have before the movement, by datacenter, each once. */
  readonly olds: readonly ReplicaGroup[]
  /** The sets that they have after the movement. */
  readonly news: readonly ReplicaGroup[]
  /** Data copied, as a share of the ring, over all keyspaces. */
  readonly share: number
}

/** A footprint with what it depends on beside the members and the movement. */
interface Measured {
  readonly keyspaces: RingRecord['keyspaces']
  readonly features: number
  readonly footprint: Footprint
}

/**
 * Footprints by list of members, then by id and nodes of the movement. A plan and the records that follow it
 * share the list of members, and so the footprints.
 */
const footprints = new WeakMap<RingRecord['members'], Map<string, Measured>>()

export function footprintOf(record: RingRecord, move: Move): Footprint {
  const { members, keyspaces, features } = record
  const all = footprints.get(members) ?? new Map<string, Measured>()
  footprints.set(members, all)
  // A removal may take in the nodes of another one, so two plans can give one id different nodes.
  const key = `${move.id} ${move.nodes.join()}`
  const held = all.get(key)
  if (held?.keyspaces === keyspaces && held.features === features) return held.footprint
  const footprint = measure(record, move)
  all.set(key, { keyspaces, features, footprint })
  return footprint
}

/** What is copied in one keyspace, and from whom. */
export function transfersOf(record: RingRecord, move: Move, keyspace: RecordKeyspace): Transfer[] {
  return transfer(...placementsOf(record, move, keyspace))
}

/** What the replicas that stay in a range copy before others leave it. */
export function refillsOf(record: RingRecord, move: Move, keyspace: RecordKeyspace): Refill[] {
  return refills(record, ...placementsOf(record, move, keyspace))
}

/** Where the copies of a keyspace are before the movement, and where they are after it. */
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

/** Whether a movement takes the last copy of a keyspace. */
export function isEmptied(record: RingRecord, move: Move, keyspace: RecordKeyspace): boolean {
  const [before, after] = placementsOf(record, move, keyspace)
  return before.width > 0 && after.width === 0
}

function measure(record: RingRecord, move: Move): Footprint {
  const targets = new Set<HostId>()
  /** Sets of replicas by their host ids, before and after; at most one for each range and datacenter. */
  const [olds, news] = [new Map<string, ReplicaGroup>(), new Map<string, ReplicaGroup>()]
  /** Placements before and after: keyspaces of one replication share them, and touch the same. */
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

/** Replicas of some range in one datacenter, in order of host id; a majority of them decides. */
export type ReplicaGroup = readonly HostId[]

// ---- Which movements may go on together ----

/** The tokens that a movement sets, lifts or gives to another. */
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

/** Tokens that are in one list and not in the other. */
function moved(before: readonly Token[], after: readonly Token[]): Token[] {
  const missing = (from: readonly Token[], of: readonly Token[]): Token[] => {
    const there = new Set(from.map(textOf))
    return of.filter((token) => !there.has(textOf(token)))
  }
  return [...missing(after, before), ...missing(before, after)]
}

/**
 * The first two movements that depend on each other, by their places in the list; undefined when all may go on together: each
 * range is changed by at most one, in whatever order they finish. The replicas of a range are found by a walk over tokens, so a
 * movement matters to it only if it sets or lifts a token on that walk. The walk is longest on the sparsest ring, which lacks all
 * tokens of the movements.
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
    // The number of nodes or racks decides how far a walk goes, so every range may depend on every movement.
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

// ---- Refills: copies to replicas that keep their range ----

/**
 * The refills that a change of placement needs: where ranges lose replicas, and at a change between SimpleStrategy and
 * NetworkTopologyStrategy, since quorums are then counted by datacenter: two of three replicas acknowledged a row, and the
 * third may be the only one of its datacenter, and so a quorum by itself.
 */
export function refills(record: RingRecord, before: Placement, after: Placement): Refill[] {
  if (!isThinned(record, before, after)) return []
  return refillsIn(differences(before, after, isRecounted(record, before, after)))
}

/**
 * Whether the strategy changes, and with it the sets that quorums are counted in: SimpleStrategy
 * knows no datacenters. Below level 3 planners ignore that, and all must plan alike.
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
