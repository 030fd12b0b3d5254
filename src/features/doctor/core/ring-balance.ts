/** The finding about a ring whose nodes own more than their fair shares. */
import {
  AUTO_REBALANCE_MAX_IMBALANCE,
  isWorthRebalancing,
} from '../../../cluster/changes/rules/auto-rebalance.js'
import { predictChangeRisks } from '../../../cluster/changes/preview/change-risks.js'
import type { MemberLoad } from '../../../cluster/changes/wire/load-metadata.js'
import { parseClusterSettings } from '../../../cluster/cluster-settings.js'
import { findHighestFactor } from '../../../cluster/plan/balanced-ownership.js'
import {
  getAllocationReplication,
  getTokenRing,
  listReplications,
} from '../../../cluster/plan/layout.js'
import { predictRebalance } from '../../../cluster/plan/rebalancing.js'
import { FEATURE_LEVELS, hasFeature } from '../../../cluster/record/features.js'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.js'
import { createFinding, type Finding } from '../../../cluster/reports/finding.js'
import type { HostId } from '../../../gossip/identity.js'
import { findOverloadedNodes } from '../../../ring/overload.js'
import { getPlacement } from '../../../ring/placement.js'
import { DEFAULT_MAX_IMBALANCE } from '../../../ring/rebalance.js'

/**
 * Reports uneven ownership that a rebalance would improve. If the cluster starts one itself, it
 * reports only what holds that back.
 */
export function checkRingBalance(
  record: RingRecord,
  loads: ReadonlyMap<HostId, MemberLoad>,
): Finding[] {
  const { autoRebalance, rebalanceAbove } = parseClusterSettings(record.config)
  if (record.moves.length > 0 || record.members.length < 2) return []
  const placement = getPlacement(getTokenRing(record), getAllocationReplication(record, []))
  const upgraded = { ...record, features: FEATURE_LEVELS.fairShares }
  const replications = listReplications(record)
  const ownsData = (dc: string): boolean =>
    replications.length === 0 || findHighestFactor(replications, dc) > 0
  const [worst] = findOverloadedNodes(placement, Math.max(rebalanceAbove, DEFAULT_MAX_IMBALANCE), {
    now: () => predictRebalance(record),
    afterUpgrade: hasFeature(record.features, 'fairShares')
      ? undefined
      : () => predictRebalance(upgraded),
  })
    .filter(({ fullest, remedy }) => remedy !== 'none' && ownsData(fullest.dc))
    .sort((a, b) => b.ratio - a.ratio)
  if (worst === undefined) return []
  const pass = { kind: 'rebalance', bar: AUTO_REBALANCE_MAX_IMBALANCE } as const
  if (autoRebalance && isWorthRebalancing(record)) {
    const risks = predictChangeRisks(record, [pass], loads)
    if (risks.length === 0) return []
    return [createFinding('policy.waits', { policy: 'autoRebalance', nodes: [], risks })]
  }
  return [
    createFinding('ring.uneven', {
      fullest: getNodeName(record, worst.fullest.id),
      imbalance: worst.ratio,
      autoRebalanceAfterSeconds: null,
      ...(worst.remedy === 'upgrade' && { requiredLevel: FEATURE_LEVELS.fairShares }),
    }),
  ]
}
