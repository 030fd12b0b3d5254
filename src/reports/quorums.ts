/**
 * Lists every group of members of which the cluster needs a majority: the replicas of each range
 * before and after a movement, the ring voters and the lock voters.
 */
import { at } from '../base/assert.ts'
import type { HostId } from '../gossip/identity.ts'
import { getPlacement, type Placement } from '../ring/placement.ts'
import { getAffectedReplicas } from '../cluster/plan/affected-ranges.ts'
import { getTokenRing } from '../cluster/plan/layout.ts'
import { getRingVoters, type Move, type RingRecord } from '../cluster/record/record.ts'

/** What a member does in a quorum: it serves rows, votes on ring changes, or votes on locks. */
export const QUORUM_ROLES = ['replica', 'ringVoter', 'lockVoter'] as const
export type QuorumRole = (typeof QUORUM_ROLES)[number]

/** What needs a majority. Groups with the same purpose share this object. */
export type QuorumPurpose = Readonly<
  {
    role: QuorumRole
    /**
     * Whether the group spans datacenters that can work without its majority. If that majority is
     * lost already, this is no reason to forbid maintenance in the datacenters that work.
     */
    mayBeLost: boolean
  } & (
    | { kind: 'ranges'; keyspaces: readonly string[]; ranges: number; dc: string | null }
    | { kind: 'movement'; move: Move }
    | { kind: 'ring' | 'locks' }
  )
>

export interface QuorumGroup {
  readonly purpose: QuorumPurpose
  readonly members: readonly HostId[]
}

export function* listQuorumGroups(record: RingRecord): Generator<QuorumGroup> {
  const ring = getTokenRing(record)
  const byPlacement = Map.groupBy(record.keyspaces, (each) => getPlacement(ring, each.replication))
  for (const [placement, keyspaces] of byPlacement)
    yield* listReplicaGroups(
      placement,
      keyspaces.map(({ name }) => name),
    )
  for (const move of record.moves) yield* listNewReplicaGroups(record, move)
  // No other node depends on the votes of a ring's only member.
  if (record.members.length < 2) return
  yield {
    purpose: { kind: 'ring', role: 'ringVoter', mayBeLost: true },
    members: getRingVoters(record).map(({ hostId }) => hostId),
  }
  // New lock voters grant nothing until they have the state from a majority of the previous ones.
  for (const members of [record.locks?.voters ?? [], record.locks?.before ?? []])
    if (members.length > 0)
      yield { purpose: { kind: 'locks', role: 'lockVoter', mayBeLost: false }, members }
}

/** LOCAL_QUORUM counts the replicas of one datacenter, and QUORUM those of all. */
function* listReplicaGroups(
  placement: Placement,
  keyspaces: readonly string[],
): Generator<QuorumGroup> {
  const { size, members } = placement.ring
  const common = { kind: 'ranges', role: 'replica', keyspaces, ranges: size } as const
  const group: number[] = []
  for (const [quota, { dc }] of placement.quotas.entries()) {
    const purpose = { ...common, dc, mayBeLost: false }
    for (let range = 0; range < size; range++) {
      group.length = placement.groupInto(group, range, quota)
      yield { purpose, members: group.map((member) => at(members, member).id) }
    }
  }
  if (placement.quotas.length < 2) return
  const purpose = { ...common, dc: null, mayBeLost: true }
  for (let range = 0; range < size; range++)
    yield { purpose, members: placement.replicasAt(range).map(({ id }) => id) }
}

/** While a range moves, a write needs a majority of its new replicas too. */
function* listNewReplicaGroups(record: RingRecord, move: Move): Generator<QuorumGroup> {
  const { newGroups, newCrossDcGroups } = getAffectedReplicas(record, move)
  const local = { kind: 'movement', role: 'replica', move, mayBeLost: false } as const
  const global = { ...local, mayBeLost: true }
  for (const members of newGroups) yield { purpose: local, members }
  for (const members of newCrossDcGroups) yield { purpose: global, members }
}
