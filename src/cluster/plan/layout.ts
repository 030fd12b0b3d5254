/**
 * The ring that a record describes, and the ring that one of its movements leads to. Joining members
 * have no tokens in the ring yet.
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

/** Rings by list of members: records that differ in other things share the list, and the ring. */
const rings = new WeakMap<RingRecord['members'], Ring>()

export function ringOf({ members }: RingRecord): Ring {
  const held = rings.get(members)
  if (held !== undefined) return held
  const ring = Ring.of(members.filter(({ state }) => state !== 'joining').map(claimOf))
  rings.set(members, ring)
  return ring
}

/** Rings after a movement, by list of members and movement. */
const ringsAfter = new WeakMap<RingRecord['members'], WeakMap<Move, Ring>>()

/** The ring with the movement done. */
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

/** The changes that a movement makes to the ring when it ends. */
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
 * The ring after some changes. A rebalance passes tokens between members, so all its changes are made
 * at once: one after the other, a token would have two owners in between.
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

/** How many copies the keyspace keeps once the movement is done. */
export function replicationAfter({ alters }: Move, keyspace: RecordKeyspace): Replication {
  const alike = alters !== null && labelOf(alters) === labelOf(keyspace)
  return alike ? alters.replication : keyspace.replication
}

/** The replications of all keyspaces, in order of name. */
export function replicationsOf(record: RingRecord): Replication[] {
  return record.keyspaces.map(({ replication }) => replication)
}

/** Copies by datacenter; '' stands for the whole ring, where a replication knows no datacenters. */
export function copiesOf(replication: Replication): (readonly [dc: string, copies: number])[] {
  return factorsOf(replication).map(([dc, { all }]) => [dc, all] as const)
}

/**
 * The replication that new tokens are placed for: in each datacenter the most copies that any
 * keyspace keeps there, or the default of a keyspace. Where all keyspaces ignore datacenters and racks, so does this.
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
