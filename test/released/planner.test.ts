/**
 * Voters recompute each proposed ring record and compare digests. If this build planned other bytes
 * than a released one at that release's level, ring changes would stall in a rolling upgrade.
 */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { decodeBytes } from '../../src/base/codec.js'
import { recoverRing } from '../../src/cluster/changes/recovery/recovery.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { PlannerInputs, computePlan } from '../../src/cluster/plan/plan.js'
import { FEATURE_LEVELS, type RingFeature } from '../../src/cluster/record/features.js'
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

/** Returns the first record that differs from the released one, or undefined if none does. */
function findDifference({ founders, firstDigest, steps }: PlannerHistory): object | undefined {
  let current = createFirstRecord(founders, 0)
  if (current.digest !== firstDigest) return { step: 'first record' }
  for (const [index, step] of steps.entries()) {
    const next = replayStep(current, step)
    const digest = next?.digest ?? null
    if (digest !== step.digest)
      return { step: index, digest, released: step.digest, why: next?.record.why }
    current = next ?? current
  }
  return undefined
}

const level5Histories = readJsonLines<PlannerHistory>('planner-b1117093.jsonl.gz')
const level6Histories = readJsonLines<PlannerHistory>('planner-ec7a2f0c.jsonl.gz')

test.each([...level5Histories, ...level6Histories])(
  'the planner produces the released records at feature level $level (history $seed)',
  (history) => {
    expect(findDifference(history)).toBeUndefined()
  },
)

const level6Features = Object.entries(FEATURE_LEVELS).flatMap(([feature, level]) =>
  level === 6 ? [feature as RingFeature] : [],
)

test.each(level6Features)(
  'a history of level 6 differs if the rule %s is turned off',
  (feature) => {
    const replaced = jest.replaceProperty(FEATURE_LEVELS, feature, 7)
    try {
      expect(level6Histories.some((history) => findDifference(history) !== undefined)).toBe(true)
    } finally {
      replaced.restore()
    }
  },
)
