/** Findings about what autoReplace will do with the members that are down. */
import type { WallMillis } from '../../../base/machine.js'
import { EPHEMERAL_METADATA_KEY } from '../../../base/metadata-keys.js'
import { isExemptFromAutoReplace } from '../../../cluster/changes/requests/cancel-requests.js'
import {
  predictChangeRisks,
  type ChangeRisk,
} from '../../../cluster/changes/preview/change-risks.js'
import { getMemberLoads } from '../../../cluster/changes/wire/load-metadata.js'
import {
  CORRELATED_FAILURE_WINDOW_MS,
  SECOND_MS,
} from '../../../cluster/changes/rules/policy-objections.js'
import { findAwaitedNodes } from '../../../cluster/changes/preview/preview.js'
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
  const { removable, risks } = predictRemovals(record, candidates, outage, view)
  const expiring = candidates.slice(0, removable).map(({ node, since }) => {
    const secondsLeft = Math.max(0, Math.ceil(autoReplaceAfter - (now - since) / SECOND_MS))
    return createFinding('node.expiring', { node, secondsLeft })
  })
  if (risks.length === 0) return expiring
  const nodes = candidates.slice(removable).map(({ node }) => node)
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
 * Returns how many of the candidates are removed, and the risks that hold back the rest. Members
 * that failed together are removed together. So are those whose removal needs a later candidate.
 */
function predictRemovals(
  record: RingRecord,
  candidates: readonly Candidate[],
  { down }: Outage,
  view: GossipView,
): { readonly removable: number; readonly risks: readonly ChangeRisk[] } {
  const predict = (count: number): { risks: ChangeRisk[]; completes: boolean } => {
    const hostIds = candidates.slice(0, count).map(({ hostId }) => hostId)
    const removal = { kind: 'remove', hostIds: hostIds.sort(), loseData: false } as const
    const risks = predictChangeRisks(record, [removal], getMemberLoads(view))
    const completes =
      risks.length === 0 &&
      (count === down.size || findAwaitedNodes(record, removal, (id) => down.has(id)).length === 0)
    return { risks, completes }
  }
  if (candidates.length === 0 || predict(candidates.length).completes)
    return { removable: candidates.length, risks: [] }
  let removable = 0
  for (const [index, { since }] of candidates.entries()) {
    const gap = (candidates[index + 1]?.since ?? Infinity) - since
    if (gap <= CORRELATED_FAILURE_WINDOW_MS) continue
    const { risks, completes } = predict(index + 1)
    if (risks.length > 0) return { removable, risks }
    if (completes) removable = index + 1
  }
  return { removable, risks: [] }
}
