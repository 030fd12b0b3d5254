/** Detects a rolling upgrade that does not start from the previous release's feature level. */
import type { MemberView } from '../gossip/view.js'
import { MAX_FEATURE_LEVEL, PREVIOUS_RELEASE_LEVEL } from '../cluster/record/features.js'
import type { RingRecord } from '../cluster/record/record.js'
import { findBuild } from './build-info.js'
import { createFinding, type Finding } from './finding.js'

/**
 * Reports a ring whose level is too old, while only some of its members are known to be upgraded.
 * Gossip counts as well as the record, because such a ring may be unable to agree on a new record.
 */
export function checkUpgradePath(
  view: { readonly members: readonly Pick<MemberView, 'hostId' | 'facts'>[] },
  { features, members }: RingRecord,
): Finding[] {
  if (features >= PREVIOUS_RELEASE_LEVEL) return []
  const gossipedLevels = new Map(
    view.members.map((member) => [member.hostId, findBuild(member)?.featureLevel]),
  )
  const nodes = members
    .filter((member) => (gossipedLevels.get(member.hostId) ?? member.features) < MAX_FEATURE_LEVEL)
    .map(({ name }) => name)
  if (nodes.length === 0 || nodes.length === members.length) return []
  return [createFinding('upgrade.unsupported', { level: features, nodes })]
}
