/** The option `ifNeeded`, which makes a change safe to repeat. What is still needed is decided as usual. */
import { command, msg, setting } from '../base/text/message.ts'
import { toSentence } from '../base/text/sentence.ts'
import { toRingChange } from './change-input.ts'
import { assessNeed, type RepeatableChange } from './change-need.ts'
import {
  isRefusal,
  refuse,
  UNCONFIRMED_RECORD,
  type Decision,
  type OperatorRefusal,
} from './decision.ts'
import { refuseWhileDropping } from './guards/drop-guard.ts'
import type { StateInRing } from './request.ts'
import { decideNamedChange } from './ring-change.ts'

export function decideIfNeeded(request: RepeatableChange, state: StateInRing): Decision {
  const need = assessNeed(request, state)
  if (isRefusal(need)) return need
  const { repeated, needed } = need
  const conflict = repeated.find(({ kind }) => kind === 'conflict')
  if (conflict !== undefined) return refuseConflict(request, conflict.why, state)
  const ids = [...new Set(repeated.flatMap((each) => ('id' in each ? each.id : [])))]
  if (needed !== undefined) {
    const decision = decideNamedChange(needed, state)
    return decision.kind === 'allowed' ? { ...decision, earlierIds: ids } : decision
  }
  const { epoch } = state.current.record
  if (ids.length === 0 && epoch !== state.confirmedEpoch) return UNCONFIRMED_RECORD
  const why = repeated.map((each) => each.why)
  if (request.dry === true) return { kind: 'previewed', verdict: 'void', why: why.join('; ') }
  const [code] = repeated.flatMap((each) => (each.kind === 'holds' ? (each.code ?? []) : []))
  return { kind: 'unchanged', why, ids, code, epoch }
}

function refuseConflict(request: RepeatableChange, why: string, state: StateInRing): Decision {
  const change = toRingChange(request, state)
  // That guard has the more helpful step.
  const whileDropping = isRefusal(change) ? undefined : refuseWhileDropping(change, state)
  if (whileDropping !== undefined) return whileDropping
  if (request.dry === true) return { kind: 'previewed', verdict: 'refused', why }
  return refuse(
    'change.refused',
    why,
    msg`See ${command('moves')} and ${command('describecluster')}.`,
  )
}

/** Whether a change was requested before, in whole or in part. */
export function isRepeated(request: RepeatableChange, state: StateInRing): boolean {
  const need = assessNeed(request, state)
  if (isRefusal(need) || need.repeated.some(({ kind }) => kind === 'conflict')) return false
  // Beside other nodes, one that only waits is not the reason for a refusal.
  return need.needed === undefined || need.repeated.some(({ kind }) => kind !== 'waiting')
}

export function suggestIfNeeded(refusal: OperatorRefusal): OperatorRefusal {
  const why = msg`${toSentence(refusal.why)} To accept what is already done or in progress, add
    ${setting('ifNeeded')} (ifNeeded in the API).`.text
  return { ...refusal, why }
}
