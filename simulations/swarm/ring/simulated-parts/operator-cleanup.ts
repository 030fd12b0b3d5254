/**
 * The operator's actions after the fault phase: correct clocks, stop nodes with stale disks, and
 * remove permanently lost nodes. Every ring change must then terminate, unless the voters or the
 * replicas of a range that it moves have lost their majority.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { getAffectedReplicas } from '../../../../src/cluster/plan/affected-ranges.ts'
import { listReplications, getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { getJoiningHosts, listMoveParts } from '../../../../src/cluster/record/batch.ts'
import {
  findRingMember,
  getRingVoters,
  type Move,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import { Placement, getEffectiveLocation } from '../../../../src/ring/placement.ts'
import { majority } from '../checkers/quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { locateRow } from '../checkers/data-loss.ts'
import { needsLostNode } from '../checkers/moved-ranges.ts'

/** Whether the node with this host ID is running, has a ring record and may vote. */
type SurvivorPredicate = (hostId: HostId) => boolean

const MAX_CLOCK_ERROR_MS: Millis = 60_000

/**
 * Corrects wrong clocks only if at least half of these hosts have one, because they then
 * cannot determine the right time. It must tolerate a minority.
 */
export function correctClocks(world: World, hosts: readonly VirtualHost[] = world.hosts): void {
  const started = hosts.filter(({ startCount }) => startCount > 0)
  const wrong = started.filter(
    ({ wallClockOffset }) => Math.abs(wallClockOffset) > MAX_CLOCK_ERROR_MS,
  )
  if (2 * wrong.length >= started.length) for (const host of wrong) world.setClock(host, 0)
}

/** Stops nodes that may no longer vote, and requests the removal of all lost members. */
export function removeLostMembers(world: World, record: RingRecord): void {
  for (const host of world.live) if (isMuted(host)) world.crash(host)
  const survives = createSurvivorPredicate(world)
  const requester = world.live.find(({ node }) => node?.record?.record.epoch === record.epoch)
  if (requester === undefined) return
  for (const { hostId } of record.members) {
    if (survives(hostId)) continue
    // Removing the joining node of a movement that is rolling back requires confirmation, because
    // the node might only be partitioned.
    const loseData = listMoveParts(record).some(
      (move) => move.stage === 'back' && getJoiningHosts(move).includes(hostId),
    )
    const change = { kind: 'remove', hostIds: [hostId], loseData } as const
    world.sendCommand(requester, { kind: 'intend', change })
  }
}

/**
 * Whether a majority of the voters survives, and a majority of each range's replicas in each
 * datacenter.
 */
export function isSalvageable(world: World, record: RingRecord): boolean {
  const survives = createSurvivorPredicate(world)
  return listQuorumGroups(record, survives).every(
    (group) => group.filter(survives).length >= majority(group.length),
  )
}

/** Whether a majority of the voters survives, so that the ring can still change. */
export function hasVoterQuorum(world: World, record: RingRecord): boolean {
  return hasMajority(
    world,
    getRingVoters(record).map(({ hostId }) => hostId),
  )
}

/** Whether a majority of a key's replicas survives, in each of its replica sets. */
export function hasReplicaQuorum(world: World, record: RingRecord, key: string): boolean {
  const replicaSets = locateRow(record, key)?.plan.writes ?? []
  return replicaSets.every(({ members }) =>
    hasMajority(
      world,
      members.map(({ id }) => id),
    ),
  )
}

/**
 * Whether a movement needs a lost node, in a ring that cannot remove lost nodes because some range
 * has no majority.
 */
export function isBlockedForGood(world: World, record: RingRecord, move: Move): boolean {
  const survives = createSurvivorPredicate(world)
  return !isSalvageable(world, record) && needsLostNode(record, move, (id) => !survives(id))
}

function hasMajority(world: World, group: readonly HostId[]): boolean {
  return group.filter(createSurvivorPredicate(world)).length >= majority(group.length)
}

function listQuorumGroups(record: RingRecord, survives: SurvivorPredicate): (readonly HostId[])[] {
  // A movement to a lost joining node is rolled back.
  const isNeeded = (hostId: HostId): boolean =>
    survives(hostId) || findRingMember(record, hostId)?.state !== 'joining'
  const hasSome = ({ length }: readonly HostId[]): boolean => length > 0
  const groups: (readonly HostId[])[] = [getRingVoters(record).map(({ hostId }) => hostId)]
  for (const move of record.moves) {
    // A movement in its first stage can always be rolled back.
    if (move.stage === 'prepare') continue
    const { oldGroups, newGroups } = getAffectedReplicas(record, move)
    groups.push(...oldGroups, ...newGroups.map((group) => group.filter(isNeeded)).filter(hasSome))
  }
  const ring = getTokenRing(record)
  for (const replication of listReplications(record)) {
    const placement = new Placement(ring, replication)
    for (let i = 0; i < ring.size; i++) {
      const byDc = new Map<string, HostId[]>()
      for (const member of placement.replicasAt(i)) {
        const { dc } = getEffectiveLocation(member, replication)
        byDc.set(dc, [...(byDc.get(dc) ?? []), member.id])
      }
      groups.push(...byDc.values())
    }
  }
  return groups
}

function createSurvivorPredicate(world: World): SurvivorPredicate {
  const ids = new Set(
    world.live
      .filter((host) => host.node?.record !== undefined && !isMuted(host))
      .map(({ hostId }) => hostId),
  )
  return (hostId) => ids.has(hostId)
}

/**
 * Whether a node must never vote again. One that cannot vote because its disk fails may do so
 * later.
 */
function isMuted({ node, disk }: VirtualHost): boolean {
  return disk.has(ringKeys.staleDiskReason) && node?.lazyRingView().votes === false
}
