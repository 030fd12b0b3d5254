/** Warns of a named successor that will not simply take the old node's place. */
import { formatPercent } from '../../base/text/format-percent.ts'
import { formatList } from '../../base/text/format-list.ts'
import { joinMessages, msg, setting, type MessageText } from '../../base/text/message.ts'
import { hasSuccessor, type RingChange } from '../../cluster/change-request.ts'
import { createChangePreview } from '../../cluster/changes/preview/dry-run.ts'
import { previewAfterMoves } from '../../cluster/changes/preview/preview.ts'
import { findRingMember, weightToTokenCount, type RingRecord } from '../../cluster/record/record.ts'
import { tokenCountToWeight } from '../../ring/weight.ts'

/** The API returns this as JSON, so the field names and the code are frozen. */
export interface SuccessorWarning {
  readonly code: 'successor-differs'
  readonly what: string
  readonly node: string
  /** The share of the data that it will own, from 0 to 1. Null if that cannot be predicted. */
  readonly ownership: number | null
}

export function warnOfDifferentSuccessor(
  change: RingChange,
  record: RingRecord,
): SuccessorWarning[] {
  if (!hasSuccessor(change)) return []
  const { to } = change
  const old = findRingMember(record, change.hostId)
  if (old === undefined) return []
  const tokens = weightToTokenCount(old.weight)
  const differences: string[] = []
  const settings: MessageText[] = []
  if (to.tokens !== tokens) {
    differences.push(`weight (${tokenCountToWeight(to.tokens) / 1000}, not ${old.weight / 1000})`)
    settings.push(setting('tokens', tokens))
  }
  if (to.rack !== old.rack) {
    differences.push(`rack (${to.rack}, not ${old.rack})`)
    settings.push(setting('rack', old.rack))
  }
  if (differences.length === 0) return []
  const shares = predictShares(change, record)
  const owned = shares.get(old.hostId)?.before ?? null
  const ownership = shares.get(to.hostId)?.after ?? null
  const effect =
    owned === null || ownership === null
      ? ''
      : `, and will own ${formatPercent(ownership)} of the data in place of ${formatPercent(owned)}`
  const what = msg`${to.name} differs from ${old.name} in ${formatList(differences)}${effect}. For
    the same share, use a standby agent with ${joinMessages(settings, ' and ')}`.text
  return [{ code: 'successor-differs', what, node: to.name, ownership }]
}

/** Returns each node's ownership before and after a change, or none if the change would not start. */
function predictShares(change: RingChange, record: RingRecord) {
  const { before, result } = previewAfterMoves(record, [change])
  const nodes =
    result?.kind === 'done' ? createChangePreview(before, result.record, new Map()).nodes : []
  return new Map(nodes.map(({ hostId, ownership }) => [hostId, ownership]))
}
