/** Findings about what autoReplace will do with the members that are down. */
import type { WallMillis } from '../../../base/machine.js'
import { EPHEMERAL_METADATA_KEY } from '../../../base/metadata-keys.js'
import { isExemptFromAutoReplace } from '../../../cluster/changes/requests/cancel-requests.js'
import type { ChangeRisk } from '../../../cluster/changes/preview/change-risks.js'
import { getMemberLoads } from '../../../cluster/changes/wire/load-metadata.js'
import {
  CORRELATED_FAILURE_WINDOW_MS,
  SECOND_MS,
} from '../../../cluster/changes/rules/policy-objections.js'
import {
  awaitsDownMembers,
  chooseAutoRemoval,
} from '../../../cluster/changes/rules/auto-replace.js'
import { findSafelyRemovable } from '../../../cluster/changes/rules/safe-removal.js'
import { parseClusterSettings } from '../../../cluster/cluster-settings.js'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.js'
import { createFinding, type Finding } from '../../../cluster/reports/finding.js'
import type { Outage } from '../../../cluster/reports/outage.js'
import type { RingView } from '../../../cluster/reports/ring-view.js'
import type { HostId } from '../../../gossip/identity.js'
import type { GossipView } from '../../../gossip/view.js'

interface Candidate {
  readonly hostId: HostId
  readonly node: string
  /** The time from which autoReplace counts the downtime. */
  readonly since: number
}

/** Reports the down nodes that autoReplace will remove, and those whose removal has a risk. */
export function checkAutoReplace(
  record: RingRecord,
  outage: Outage,
  view: GossipView,
  now: WallMillis,
  autoReplaceFrom: RingView['autoReplaceFrom'],
): Finding[] {
  const { autoReplace, autoReplaceAfter } = parseClusterSettings(record.config)
  if (!autoReplace || outage.quorumLoss === 'voters') return []
  const candidates = listCandidates(record, outage, view, autoReplaceFrom)
  const { removed, held, risks } = predictRemovals(record, candidates, outage, view)
  const expiring = candidates
    .filter(({ hostId }) => removed.has(hostId))
    .map(({ node, since }) => {
      const secondsLeft = Math.max(0, Math.ceil(autoReplaceAfter - (now - since) / SECOND_MS))
      return createFinding('node.expiring', { node, secondsLeft })
    })
  if (held.length === 0) return expiring
  const nodes = candidates.filter(({ hostId }) => held.includes(hostId)).map(({ node }) => node)
  return [...expiring, createFinding('policy.waits', { policy: 'autoReplace', nodes, risks })]
}

/**
 * Returns the members that autoReplace considers, in the order in which they become due. It leaves
 * out those that were stopped gracefully, those whose rows are still needed, and ephemeral ones,
 * which another rule removes whatever the risks.
 */
function listCandidates(
  record: RingRecord,
  { down }: Outage,
  view: GossipView,
  autoReplaceFrom: RingView['autoReplaceFrom'],
): Candidate[] {
  // A node named by a range movement is either joining or already being removed.
  const inMovement = record.moves.flatMap(({ nodes, by }) => [...nodes, by])
  return findSafelyRemovable(record, [...down], down)
    .flatMap((hostId) => {
      // A member that has not been seen since this agent started is missing from the view.
      const member = view.members.find((each) => each.hostId === hostId)
      const since =
        autoReplaceFrom?.get(hostId) ?? (member?.gone === null ? member.since : undefined)
      const isExempt =
        inMovement.includes(hostId) ||
        isExemptFromAutoReplace(record, hostId, member?.generation ?? 0) ||
        member?.facts.some(({ key }) => key === EPHEMERAL_METADATA_KEY) === true
      if (since === undefined || isExempt) return []
      return { hostId, node: member?.name ?? getNodeName(record, hostId), since }
    })
    .sort((a, b) => a.since - b.since)
}

/**
 * Makes the voters' choice for each time at which candidates become due. Members that failed
 * together become due together.
 */
function predictRemovals(
  record: RingRecord,
  candidates: readonly Candidate[],
  { down }: Outage,
  view: GossipView,
): {
  readonly removed: ReadonlySet<HostId>
  readonly held: readonly HostId[]
  readonly risks: readonly ChangeRisk[]
} {
  const loads = getMemberLoads(view)
  const removed = new Set<HostId>()
  const chooseAmongFirst = (count: number) => {
    const overdue = candidates.slice(0, count).map(({ hostId }) => hostId)
    const choice = chooseAutoRemoval(record, overdue, down, loads)
    if (choice.hostIds.length > 0 && !awaitsDownMembers(record, choice.hostIds, down))
      for (const hostId of choice.hostIds) removed.add(hostId)
    return choice
  }
  const { held, risks } = chooseAmongFirst(candidates.length)
  // A member that is due earlier may be removed before the rest of its rack causes a risk.
  for (const [index, { since }] of candidates.entries()) {
    const gap = (candidates[index + 1]?.since ?? since) - since
    if (gap > CORRELATED_FAILURE_WINDOW_MS && removed.size < candidates.length)
      chooseAmongFirst(index + 1)
  }
  return { removed, held: held.filter((hostId) => !removed.has(hostId)), risks }
}
