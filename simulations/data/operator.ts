/**
 * What an operator does when no more faults happen: sets clocks right, stops nodes with old disks, and removes nodes that
 * are gone for good. Every change of the ring must end after that, unless a majority of the voters or of the replicas of
 * some range is lost.
 */
import type { Millis } from '../../src/base/machine.js'
import type { HostId } from '../../src/gossip/identity.js'
import { getJoiningHosts } from '../../src/cluster/plan/stages.js'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.js'
import { listReplications, getTokenRing } from '../../src/cluster/plan/layout.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { hasFeature } from '../../src/cluster/record/features.js'
import {
  majority,
  findRingMember,
  getRingVoters,
  type RingRecord,
} from '../../src/cluster/record/record.js'
import { Placement, getEffectiveLocation } from '../../src/ring/placement.js'
import type { VirtualHost } from '../host.js'
import type { World } from '../world.js'

/** Whether the node with this host id runs, knows the ring and may vote. */
type Stays = (hostId: HostId) => boolean

/** A clock counts as wrong when it is further off than this. */
const WRONG: Millis = 60_000

/**
 * Sets wrong clocks right, but only if these are half of all or more, because then the ring cannot know which are right.
 * It must cope with fewer.
 */
export function setClocks(world: World): void {
  const started = world.hosts.filter(({ life }) => life > 0)
  const wrong = started.filter(({ clockOff }) => Math.abs(clockOff) > WRONG)
  if (2 * wrong.length >= started.length) for (const host of wrong) world.setClock(host, 0)
}

/** Stops nodes that may not vote any more, and asks for the removal of all members that are gone. */
export function tidyUp(world: World, record: RingRecord): void {
  for (const host of world.live) if (isMuted(host)) world.crash(host)
  const stays = staying(world)
  const asked = world.live.find(({ node }) => node?.record?.record.epoch === record.epoch)
  if (asked === undefined) return
  for (const { hostId } of record.members) {
    if (stays(hostId)) continue
    // An operator has to confirm this for a newcomer of such a movement, because it might only be cut off.
    const loseData = record.moves.some(
      (move) => move.stage === 'back' && getJoiningHosts(move).includes(hostId),
    )
    const wish = { kind: 'remove', hostIds: [hostId], loseData } as const
    world.tell(asked, { kind: 'intend', wish })
  }
}

/** Whether a majority is left of the voters, and of the replicas of each range in each datacenter. */
export function isSalvageable(world: World, record: RingRecord): boolean {
  const stays = staying(world)
  return groupsOf(record, stays).every(
    (group) => group.filter(stays).length >= majority(group.length),
  )
}

function groupsOf(record: RingRecord, stays: Stays): (readonly HostId[])[] {
  // A movement to a newcomer that is gone is turned back, if all agents are new enough for that.
  const isNeeded = (hostId: HostId): boolean =>
    stays(hostId) ||
    !hasFeature(record.features, 'removalDuringMovement') ||
    findRingMember(record, hostId)?.state !== 'joining'
  const hasSome = ({ length }: readonly HostId[]): boolean => length > 0
  const groups: (readonly HostId[])[] = [getRingVoters(record).map(({ hostId }) => hostId)]
  for (const move of record.moves) {
    // A movement in its first stage can always be turned back.
    if (move.stage === 'prepare') continue
    const { oldGroups, newGroups } = getAffectedReplicas(record, move)
    groups.push(...oldGroups, ...newGroups.map((group) => group.filter(isNeeded)).filter(hasSome))
  }
  const ring = getTokenRing(record)
  for (const replication of listReplications(record)) {
    const placement = new Placement(ring, replication)
    for (let i = 0; i < ring.size; i++) {
      const byPlace = new Map<string, HostId[]>()
      for (const member of placement.replicasAt(i)) {
        const { dc } = getEffectiveLocation(member, replication)
        byPlace.set(dc, [...(byPlace.get(dc) ?? []), member.id])
      }
      groups.push(...byPlace.values())
    }
  }
  return groups
}

function staying(world: World): Stays {
  const ids = new Set(
    world.live
      .filter((host) => host.node?.record !== undefined && !isMuted(host))
      .map(({ hostId }) => hostId),
  )
  return (hostId) => ids.has(hostId)
}

/** Whether a node must never vote again. One that cannot vote because its disk fails may do so later. */
function isMuted({ node, disk }: VirtualHost): boolean {
  return node !== undefined && !node.ringView().votes && disk.has(ringKeys.muted)
}
