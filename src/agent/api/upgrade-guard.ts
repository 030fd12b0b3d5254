/**
 * Decides whether the feature level may rise beside the application hosts. The planner knows only the
 * members, but an older host could no longer follow the ring, and a level never falls.
 */
import { manualStep } from '../../base/advice.js'
import { formatList } from '../../base/format-list.js'
import { describeReason } from '../../cluster/record/reason-text.js'
import type { RingRecord } from '../../cluster/record/record.js'
import type { GossipView } from '../../gossip/view.js'
import { findBuild } from '../../reports/build-info.js'
import { listApplicationHosts } from '../../reports/cluster-description.js'
import type { Refusal } from './change-input.js'

export function findUpgradeRefusal(
  requested: number,
  record: RingRecord,
  view: GossipView,
): Refusal | undefined {
  const older = listApplicationHosts(view).flatMap((host) => {
    const supported = findBuild(host)?.featureLevel ?? requested
    return supported < requested ? { node: host.name, supported } : []
  })
  const [first] = older
  if (first === undefined || requested <= record.features) return undefined
  const reason = { code: 'level.unsupported', ...first, requested } as const
  const names = formatList(older.map(({ node }) => node))
  return {
    why: describeReason(reason),
    reason,
    steps: [manualStep(`Upgrade or stop ${names} first`)],
  }
}
