/**
 * Decides whether the feature level may rise beside the standby agents and application hosts. The planner
 * knows only the members, but an older agent could no longer follow the ring, and a level never falls.
 */
import { formatList } from '../../base/text/format-list.ts'
import { describeReason } from '../../cluster/record/reason-text.ts'
import { findBuild } from '../../reports/build-info.ts'
import type { RingChange } from '../../cluster/change-request.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { StateInRing } from '../request.ts'
import { isStandby } from '../../cluster/changes/wire/standby-metadata.ts'

export function refuseUnsafeUpgrade(
  change: RingChange,
  { view, current: { record } }: StateInRing,
): OperatorRefusal | undefined {
  if (change.kind !== 'upgrade') return undefined
  const requested = change.features
  const outsiders = view.members.filter(
    (each) => each.liveness !== 'down' && isStandby(each, record),
  )
  const older = outsiders.flatMap((host) => {
    const supported = findBuild(host)?.featureLevel ?? requested
    return supported < requested ? { node: host.name, supported } : []
  })
  const [first] = older
  if (first === undefined || requested <= record.features) return undefined
  const reason = { code: 'level.unsupported', ...first, requested } as const
  const names = formatList(older.map(({ node }) => node))
  const refusal = refuse('change.refused', describeReason(reason), `Upgrade or stop ${names} first`)
  return { ...refusal, reason }
}
