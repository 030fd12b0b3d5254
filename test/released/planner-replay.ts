/** Runs this checkout's planner on recorded inputs. */
import { assertDefined } from '../../src/base/assert.ts'
import { decodeBytes } from '../../src/base/wire/codec.ts'
import {
  listOmittedByRecovery,
  listSurvivors,
} from '../../src/cluster/changes/recovery/online-recovery.ts'
import { buildRecovery, recoverRing } from '../../src/cluster/changes/recovery/recovery.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { PlannerInputs, computePlan } from '../../src/cluster/plan/plan.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { fromHex, type PlannerCall, type PlannerHistory } from './fixtures.ts'

/** Returns the record that follows `parent`, or undefined if the call produces none. */
export function replayCall(parent: EncodedRecord, call: PlannerCall): EncodedRecord | undefined {
  if ('inputs' in call) {
    const inputs = assertDefined(decodeBytes(PlannerInputs, fromHex(call.inputs)), 'planner inputs')
    const planned = computePlan(parent, inputs)
    return planned.kind === 'next' ? encodeRecord(planned.record) : undefined
  }
  const recovery =
    'survivors' in call ? recoverRing(parent, call.survivors) : recoverOnline(parent, call.lost)
  return recovery.kind === 'recovered' ? recovery.encoded : undefined
}

function recoverOnline(parent: EncodedRecord, lost: readonly string[]) {
  const survivors = listSurvivors(parent.record, lost).map(({ hostId }) => hostId)
  return buildRecovery(parent, survivors, listOmittedByRecovery(parent.record, lost))
}

/** Returns the first record that differs from the released one, or undefined if none does. */
export function findDifference({
  founders,
  firstDigest,
  steps,
}: PlannerHistory): object | undefined {
  let current = createFirstRecord(founders, 0)
  if (current.digest !== firstDigest) return { step: 'first record' }
  for (const [index, step] of steps.entries()) {
    const next = replayCall(current, step)
    const digest = next?.digest ?? null
    if (digest !== step.digest)
      return { step: index, digest, released: step.digest, why: next?.record.why }
    current = next ?? current
  }
  return undefined
}
