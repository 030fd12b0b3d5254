/**
 * Voters recompute each proposed ring record and compare digests. If this build planned other bytes
 * than the last release at that release's level, ring changes would stall in a rolling upgrade.
 */
import { expect, test } from '@jest/globals'
import { BASE_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { LAST_RELEASE, readJsonLines, type PlannerHistory } from './fixtures.ts'
import { findDifference } from './planner-replay.ts'

const histories = readJsonLines<PlannerHistory>(`planner-${LAST_RELEASE}.jsonl.gz`)

test.each(histories)('the planner produces the released records (history $seed)', (history) => {
  expect(history.level).toBe(BASE_FEATURE_LEVEL)
  expect(findDifference(history)).toBeUndefined()
})
