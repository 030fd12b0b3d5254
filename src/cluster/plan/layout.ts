/**
 * Derives the token ring from a ring record, as it is now and as it will be after a movement.
 * Joining members have no tokens in the ring yet.
 */
import { known } from '../../base/assert.js'
import type { HostId } from '../../gossip/identity.js'
import type { TokenClaim, Member } from '../../ring/member.js'
import { factorsOf, simple, type Factor, type Replication } from '../../ring/replication.js'
import { changed, Ring, type PendingChange } from '../../ring/ring.js'
import { DEFAULT_COPIES } from '../keyspace.js'
import { hasFeature } from '../record/features.js'
import {
  labelOf,
  memberOf,
  type RecordKeyspace,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'

/** Keyed by member list, which records that differ only in other fields share. */
const rings = new WeakMap<RingRecord['members'], Ring>()

export function ringOf({ members }: RingRecord): Ring {
  const held = rings.get(members)
  if (held !== undefined) return held
  const ring = Ring.of(members.filter(({ state }) => state !== 'joining').map(claimOf))
  rings.set(members, ring)
  return ring
}

/** Keyed by member list, then by movement. */
const ringsAfter = new WeakMap<RingRecord['members'], WeakMap<Move, Ring>>()

/** Returns the token ring as it will be once the movement has completed. */
export function ringAfterMove(record: RingRecord, move: Move): Ring {
  const byMove = ringsAfter.get(record.members) ?? new WeakMap<Move, Ring>()
  ringsAfter.set(record.members, byMove)
  const held = byMove.get(move)
  if (held !== undefined) return held
  const ring = ringAfter(ringOf(record), changesOf(record, move))
  byMove.set(move, ring)
  return ring
}

export function claimOf(member: RecordMember): TokenClaim {
  return { ...ringMember(member), tokens: member.tokens }
}

export function ringMember({ hostId, dc, rack, weight }: RecordMember): Member {
  return { id: hostId, dc, rack, weight: weight / 1000 }
}

/** Returns the changes that a movement makes to the token ring when it completes. */
export function changesOf(record: RingRecord, move: Move): PendingChange[] {
  const member = (hostId: HostId): Member =>
    ringMember(known(memberOf(record, hostId), `member ${hostId} of a movement`))
  switch (move.kind) {
    case 'join':
      return move.tokens.map(({ hostId, tokens }) => ({
        kind: 'join',
        claim: { ...member(hostId), tokens },
      }))
    case 'leave':
    case 'remove':
      return move.nodes.map((id) => ({ kind: 'leave', id }))
    case 'replace':
      return move.nodes.map((id) => ({ kind: 'replace', id, by: member(move.by) }))
    case 'rebalance':
      return move.tokens.map(({ hostId, tokens }) => ({ kind: 'move', id: hostId, tokens }))
    case 'alter':
      return []
  }
}

/**
 * A rebalance passes tokens between members, so its changes are applied together. Applied one by
 * one, they would temporarily give a token two owners.
 */
export function ringAfter(ring: Ring, changes: readonly PendingChange[]): Ring {
  const moved = new Map(
    changes.flatMap((change) => (change.kind === 'move' ? [[change.id, change.tokens]] : [])),
  )
  const claims = (): TokenClaim[] =>
    ring.claims().map((claim) => ({ ...claim, tokens: moved.get(claim.id) ?? claim.tokens }))
  return changes
    .filter(({ kind }) => kind !== 'move')
    .reduce(changed, moved.size === 0 ? ring : Ring.of(claims()))
}

/** Returns the keyspace's replication once the movement has completed. */
export function replicationAfter({ alters }: Move, keyspace: RecordKeyspace): Replication {
  const alike = alters !== null && labelOf(alters) === labelOf(keyspace)
  return alike ? alters.replication : keyspace.replication
}

/** Returns the replication of each keyspace, ordered by keyspace name. */
export function replicationsOf(record: RingRecord): Replication[] {
  return record.keyspaces.map(({ replication }) => replication)
}

/**
 * Returns the replication factor per datacenter. For SimpleStrategy the datacenter is '', meaning
 * the whole ring.
 */
export function copiesOf(replication: Replication): (readonly [dc: string, copies: number])[] {
  return factorsOf(replication).map(([dc, { all }]) => [dc, all] as const)
}

/**
 * Returns the replication to optimize for when allocating tokens: in each datacenter, the highest
 * replication factor of any keyspace, or the default. It is SimpleStrategy if all keyspaces use
 * that.
 */
export function allocationOf(record: RingRecord, dcs: readonly string[]): Replication {
  const replications = replicationsOf(record)
  const isSimple = replications.length > 0 && replications.every(({ kind }) => kind === 'simple')
  if (isSimple && hasFeature(record.features, 'simpleStrategyIgnoresRacks'))
    return simple(mostCopies(replications, ''))
  const all = [...new Set([...record.members.map(({ dc }) => dc), ...dcs])].sort()
  const most = (dc: string): Factor => ({ all: mostCopies(replications, dc), transient: 0 })
  return { kind: 'network', factors: new Map(all.map((dc) => [dc, most(dc)])) }
}

function mostCopies(replications: readonly Replication[], dc: string): number {
  const there = replications.flatMap(copiesOf).filter(([where]) => where === '' || where === dc)
  return there.reduce((most, [, copies]) => Math.max(most, copies), 0) || DEFAULT_COPIES
}
