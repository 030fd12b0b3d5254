/** Findings about what autoReplace will do with the members that are down. */
import type { WallMillis } from '../../../base/machine.ts'
import { EPHEMERAL_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { isExemptFromAutoReplace } from '../../../cluster/changes/requests/cancel-requests.ts'
import { getMemberLoads } from '../../../cluster/changes/wire/load-metadata.ts'
import { SECOND_MS } from '../../../cluster/changes/rules/policy-objections.ts'
import { chooseAutoRemoval } from '../../../cluster/changes/rules/auto-replace.ts'
import { parseClusterSettings } from '../../../cluster/cluster-settings.ts'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import type { Outage } from '../../../reports/outage.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { GossipView } from '../../../gossip/view.ts'

/** Reports the running countdowns, and the down nodes that have none because of a risk. */
export function checkAutoReplace(
  record: RingRecord,
  outage: Outage,
  view: GossipView,
  now: WallMillis,
  autoReplaceFrom: RingView['autoReplaceFrom'] = new Map(),
): Finding[] {
  const { autoReplace, autoReplaceAfter } = parseClusterSettings(record.config)
  if (!autoReplace || outage.quorumLoss === 'voters') return []
  const candidates = listCandidates(record, outage, view)
  const expiring = [...autoReplaceFrom]
    .filter(([hostId]) => candidates.includes(hostId))
    .sort(([, a], [, b]) => a - b)
    .map(([hostId, since]) => {
      const secondsLeft = Math.max(0, Math.ceil(autoReplaceAfter - (now - since) / SECOND_MS))
      return createFinding('node.expiring', { node: getNodeName(record, hostId), secondsLeft })
    })
  const { held, risks } = chooseAutoRemoval(record, candidates, outage.down, getMemberLoads(view))
  const nodes = record.members
    .filter(({ hostId }) => held.includes(hostId) && !autoReplaceFrom.has(hostId))
    .map(({ name }) => name)
    .sort(compareNatural)
  if (nodes.length === 0) return expiring
  return [...expiring, createFinding('policy.waits', { policy: 'autoReplace', nodes, risks })]
}

/**
 * Returns the members that autoReplace considers. It leaves out those that have left on purpose, and
 * ephemeral ones, which another rule removes whatever the risks.
 */
function listCandidates(record: RingRecord, { down }: Outage, view: GossipView): HostId[] {
  // A node named by a range movement is either joining or already being removed.
  const inMovement = record.moves.flatMap(({ nodes, by }) => [...nodes, by])
  return [...down].filter((hostId) => {
    // A member that has not been seen since this agent started is missing from the view.
    const member = view.members.find((each) => each.hostId === hostId)
    const { gone = null, generation = 0, facts = [] } = member ?? {}
    return (
      gone === null &&
      !inMovement.includes(hostId) &&
      !isExemptFromAutoReplace(record, hostId, generation) &&
      facts.every(({ key }) => key !== EPHEMERAL_METADATA_KEY)
    )
  })
}
