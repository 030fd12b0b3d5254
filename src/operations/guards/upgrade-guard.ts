/**
 * Decides whether the feature level may rise beside the application hosts. The planner knows only the
 * members, but an older host could no longer follow the ring, and a level never falls.
 */
import { manualStep } from '../../base/advice.ts'
import { formatList } from '../../base/format-list.ts'
import { describeReason } from '../../cluster/record/reason-text.ts'
import type { RingRecord } from '../../cluster/record/record.ts'
import type { GossipView } from '../../gossip/view.ts'
import { findBuild } from '../../reports/build-info.ts'
import { listApplicationHosts } from '../../reports/cluster-description.ts'
import type { Refusal } from '../change-input.ts'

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
