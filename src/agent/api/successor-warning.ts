/** Warns of a named successor that will not simply take the old node's place. */
import { formatPercent } from '../../base/format-percent.js'
import { msg, setting } from '../../base/message.js'
import { hasSuccessor, type RingChange } from '../../cluster/change-request.js'
import { createChangePreview } from '../../cluster/changes/preview/dry-run.js'
import { previewAfterMoves } from '../../cluster/changes/preview/preview.js'
import { findRingMember, weightToTokenCount, type RingRecord } from '../../cluster/record/record.js'
import { tokenCountToWeight } from '../../ring/weight.js'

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
  const weight = tokenCountToWeight(to.tokens)
  const tokens = weightToTokenCount(old.weight)
  const differences = [
    ...(to.tokens === tokens
      ? []
      : [
          {
            text: `weight (${weight / 1000}, not ${old.weight / 1000})`,
            fix: setting('tokens', tokens),
          },
        ]),
    ...(to.rack === old.rack
      ? []
      : [{ text: `rack (${to.rack}, not ${old.rack})`, fix: setting('rack', old.rack) }]),
  ]
  if (differences.length === 0) return []
  const { before, result } = previewAfterMoves(record, [change])
  const nodes =
    result?.kind === 'done' ? createChangePreview(before, result.record, new Map()).nodes : []
  const owned = nodes.find(({ hostId }) => hostId === old.hostId)?.ownership.before ?? null
  const ownership = nodes.find(({ hostId }) => hostId === to.hostId)?.ownership.after ?? null
  const effect =
    owned === null || ownership === null
      ? ''
      : ` It will own ${formatPercent(ownership)} of the data, where ${old.name} owns ${formatPercent(owned)}.`
  const fixes = differences.map(({ fix }) => msg`${fix}`.text).join(' ')
  const what =
    `${to.name} differs from ${old.name} in ${differences.map(({ text }) => text).join(' and ')}.${effect} ` +
    `To keep the shares as they are, use a standby agent with ${fixes}`
  return [{ code: 'successor-differs', what, node: to.name, ownership }]
}
