/**
 * Preloads the member table for simulations, because discovery among 10,000 nodes would take 10^8
 * pings. Agents never use this.
 */
import { at } from '../../base/assert.ts'
import { partitionPoint } from '../../base/collections/binary-search.ts'
import type { Millis } from '../../base/machine.ts'
import {
  clockwiseDistance,
  ringPosition,
  type MonitoredPeers,
  type RingNeighbours,
} from '../probes/monitored-peers.ts'
import type { MetadataSet } from '../wire/metadata-set.ts'
import type { Identity, InstanceId } from '../identity.ts'
import { NO_MEMBER, SELF, type MemberTable } from '../table/members.ts'
import type { RumorQueue } from '../dissemination/rumors.ts'

/** A member to preload. The same object may be shared by the tables of many nodes. */
export interface PresetMember {
  readonly identity: Identity
  /** The member's metadata. `Node.settle` exposes this name and `version`, so both are frozen. */
  readonly facts: MetadataSet
  /** The highest version in the metadata. */
  readonly version: number
}

interface PresetDeps {
  readonly members: MemberTable
  readonly monitoredPeers: MonitoredPeers
  readonly rumors: RumorQueue
}

/** The present members of a table, in the order of one hash ring. */
type SortedRing = readonly { readonly position: number; readonly instanceId: InstanceId }[]

/** The hash rings of the tables that are being copied. Each is sorted once for all its copies. */
const sortedRings = new WeakMap<
  MemberTable,
  { readonly revision: number; readonly rings: readonly SortedRing[] }
>()

/** Fills the first node's table from a list of members. */
export function preloadMembers(
  presets: readonly PresetMember[],
  deps: PresetDeps,
  now: Millis,
): void {
  const { members } = deps
  members.reserve(presets.length)
  for (const { identity, facts: metadata, version } of presets) {
    if (members.indexOfIdentity(identity) !== NO_MEMBER) continue
    const index = members.add({ identity, state: 'alive', incarnation: 0 }, now)
    if (index !== NO_MEMBER) members.setMetadata(index, metadata, version)
  }
  finishPreload(deps, now)
}

/**
 * Fills another node's table by copying an already preloaded one. The node is also given its
 * monitored peers, because a scan of the table by every node would take quadratic time.
 */
export function preloadFromTable(source: MemberTable, deps: PresetDeps, now: Millis): void {
  const { members, monitoredPeers } = deps
  members.copyFrom(source)
  const successors = findSuccessors(members, getSortedRings(source, monitoredPeers.ringCount()))
  monitoredPeers.presetSuccessors = successors && { ...successors, revision: members.revision }
  finishPreload(deps, now)
}

function getSortedRings(members: MemberTable, ringCount: number): readonly SortedRing[] {
  const cached = sortedRings.get(members)
  if (cached?.revision === members.revision && cached.rings.length === ringCount)
    return cached.rings
  const instanceIds = Array.from({ length: members.end }, (_, index) => index)
    .filter((index) => members.isPresent(index))
    .map((index) => members.instanceId(index))
  const rings = Array.from({ length: ringCount }, (_, ring) =>
    instanceIds
      .map((instanceId) => ({ position: ringPosition(instanceId, ring), instanceId }))
      .sort((one, other) => one.position - other.position),
  )
  sortedRings.set(members, { revision: members.revision, rings })
  return rings
}

/**
 * Returns undefined where the order of the rings does not decide: in a cluster so small that every
 * member is monitored, and if two positions collide.
 */
function findSuccessors(
  members: MemberTable,
  rings: readonly SortedRing[],
): RingNeighbours | undefined {
  if (members.present - 1 <= rings.length || !members.isPresent(SELF)) return undefined
  const neighbours = new Set<number>()
  const distances: number[] = []
  for (const [ring, sorted] of rings.entries()) {
    const own = ringPosition(members.ownInstanceId, ring)
    const ownRank = partitionPoint(sorted, ({ position }) => position < own)
    const next = at(sorted, (ownRank + 1) % sorted.length)
    const afterNext = at(sorted, (ownRank + 2) % sorted.length)
    if (next.position === own || next.position === afterNext.position) return undefined
    neighbours.add(members.indexOfInstance(next.instanceId))
    distances.push(clockwiseDistance(own, next.position))
  }
  return { neighbours: [...neighbours], distances }
}

function finishPreload({ monitoredPeers, rumors }: PresetDeps, now: Millis): void {
  rumors.forget(SELF)
  monitoredPeers.scheduleReselection(now)
}
