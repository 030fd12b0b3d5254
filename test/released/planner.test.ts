/**
 * Voters recompute each proposed ring record and compare digests. If this build planned other bytes
 * than a released one at that release's level, ring changes would stall in a rolling upgrade.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { decodeBytes } from '../../src/base/codec.js'
import { recoverRing } from '../../src/cluster/changes/recovery.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { PlannerInputs, computePlan } from '../../src/cluster/plan/plan.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { fromHex, readJsonLines, type PlannerHistory, type PlannerStep } from './fixtures.js'

function replayStep(parent: EncodedRecord, step: PlannerStep): EncodedRecord | undefined {
  if ('survivors' in step) {
    const recovery = recoverRing(parent, step.survivors)
    return recovery.kind === 'recovered' ? recovery.encoded : undefined
  }
  const planned = computePlan(
    parent,
    assertDefined(decodeBytes(PlannerInputs, fromHex(step.inputs)), 'planner inputs'),
  )
  return planned.kind === 'next' ? encodeRecord(planned.record) : undefined
}

const histories = readJsonLines<PlannerHistory>('planner-b1117093.jsonl.gz')

test.each(histories)(
  'the planner produces the records of b1117093 at feature level $level (history $seed)',
  ({ founders, firstDigest, steps }) => {
    let current = createFirstRecord(founders, 0)
    expect(current.digest).toBe(firstDigest)
    for (const [index, step] of steps.entries()) {
      const next = replayStep(current, step)
      // The index and the reasons are included only to make a failure readable.
      const context = { index, why: next?.record.why }
      expect({ ...context, digest: next?.digest ?? null }).toEqual({
        ...context,
        digest: step.digest,
      })
      current = next ?? current
    }
  },
)
