/**
 * Finds the members that quorums cannot do without. The one rule: a group needs a member if some
 * other node would not reach a majority of counted members without it. Relayed requests do not
 * count, because ring changes, locks and streaming use only direct links.
 */
import { getOrCompute } from '../base/collections/cache.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority } from '../cluster/record/record.ts'
import type { Availability } from './availability.ts'
import type { QuorumGroup, QuorumPurpose } from './quorums.ts'

/** Nodes that cannot reach the same members, and so see the same quorums. */
interface Viewpoint {
  readonly observers: readonly HostId[]
  readonly missed: ReadonlySet<HostId>
}

/** How the groups of one purpose would fall short without a member. */
export interface QuorumShortfall {
  /** Undefined if they fall short even for nodes whose links all work. */
  readonly viewpoint: Viewpoint | undefined
  /** The number of groups that fall short from this viewpoint. */
  groups: number
  /** The size of the first such group, and its counted members that would be left. */
  readonly size: number
  readonly left: number
}

interface QuorumMargins {
  /** By how many members the closest group exceeds its majority. */
  readonly margin: number
  readonly shortfalls: ReadonlyMap<HostId, ReadonlyMap<QuorumPurpose, QuorumShortfall>>
}

export function computeQuorumMargins(
  groups: Iterable<QuorumGroup>,
  { capable, counted, unreachable }: Availability,
): QuorumMargins {
  const viewpointsByMissed = indexViewpoints(unreachable)
  const shortfalls = new Map<HostId, Map<QuorumPurpose, QuorumShortfall>>()
  let margin = Infinity

  const assess = ({ purpose, members }: QuorumGroup, viewpoint: Viewpoint | undefined): void => {
    const size = members.length
    const reached = members.filter(
      (hostId) => counted[purpose.role].has(hostId) && viewpoint?.missed.has(hostId) !== true,
    )
    // The ring can install new lock voters by removing the failed ones.
    if (purpose.kind !== 'locks') margin = Math.min(margin, reached.length - majority(size))
    if (reached.length > majority(size)) return
    // This goes by what members report, so that one which merely does not count excuses nothing.
    const running = members.filter((hostId) => capable[purpose.role].has(hostId))
    if (purpose.mayBeLost && running.length < majority(size)) return
    for (const hostId of members) {
      const left = reached.length - (reached.includes(hostId) ? 1 : 0)
      if (left >= majority(size) || (viewpoint && !isLossTo(viewpoint, hostId))) continue
      const byPurpose = getOrCompute(shortfalls, hostId, () => new Map())
      const known: QuorumShortfall | undefined = byPurpose.get(purpose)
      if (known !== undefined && known.viewpoint === viewpoint) known.groups++
      else if (known === undefined || viewpoint === undefined)
        byPurpose.set(purpose, { viewpoint, groups: 1, size, left })
    }
  }

  for (const group of groups) {
    assess(group, undefined)
    if (viewpointsByMissed.size === 0) continue
    const viewpoints = group.members.flatMap((hostId) => viewpointsByMissed.get(hostId) ?? [])
    for (const viewpoint of new Set(viewpoints)) assess(group, viewpoint)
  }
  return { margin, shortfalls }
}

/** A node that stops needs no quorum itself, and is no loss to nodes that do not reach it. */
function isLossTo({ observers, missed }: Viewpoint, hostId: HostId): boolean {
  return !missed.has(hostId) && observers.some((observer) => observer !== hostId)
}

/** Returns, for each member, the viewpoints from which it cannot be reached. */
function indexViewpoints(unreachable: Availability['unreachable']): Map<HostId, Viewpoint[]> {
  const observers = [...Map.groupBy(unreachable, ([observer]) => observer)].map(
    ([observer, links]) => {
      return { observer, missed: new Set(links.flatMap(([, missed]) => missed)) }
    },
  )
  const index = new Map<HostId, Viewpoint[]>()
  for (const alike of Map.groupBy(observers, ({ missed }) => [...missed].sort().join()).values()) {
    const missed = alike[0]?.missed ?? new Set<HostId>()
    const viewpoint = { observers: alike.map(({ observer }) => observer), missed }
    for (const hostId of missed) getOrCompute(index, hostId, () => []).push(viewpoint)
  }
  return index
}
