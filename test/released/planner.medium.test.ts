/**
 * Voters recompute each proposed ring record and compare digests. If this build planned other bytes
 * than a released one at that release's level, ring changes would stall in a rolling upgrade.
 */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import {
  FEATURE_LEVELS,
  PREVIOUS_RELEASE_LEVEL,
  type RingFeature,
} from '../../src/cluster/record/features.js'
import { FAIR_SHARE_RULES, RACK_MEAN_RULES } from '../../src/ring/balance-rules.js'
import { readJsonLines, RELEASES, type PlannerHistory } from './fixtures.js'
import { findDifference } from './planner-replay.js'

const FIRST_FROZEN_LEVEL = 5

/** For each feature that the planner consults, the seed of a history that depends on it. */
const DEPENDENT_SEEDS: Readonly<Partial<Record<string, number>>> = {
  joinRetry: 9,
  abortBeforeRollback: 3,
  shrinkingCommittee: 3,
  lockVoterReplacement: 3,
  largerDatacenterMajority: 9,
  weightChanges: 3,
  datacenterRemoval: 34,
  fairShares: 34,
  rackMixing: 37,
  balanceKeyspace: 39,
  exchanges: 41,
  steadyLockVoters: 50,
  inheritanceByWeight: 48,
  successors: 47,
  leaveAfterJoin: 49,
  fencingFloor: 53,
  liveSuccessors: 54,
  downLeavers: 55,
  liveLockMajority: 56,
}
/** `bytes.test.ts` covers these. */
const MESSAGE_FEATURES: readonly string[] = [
  'splitBatches',
  'confirmedStops',
  'hintNotices',
] satisfies RingFeature[]

/** A level is recorded once, by the first release that has it. */
const histories = RELEASES.filter(
  ({ level }, index) => level >= FIRST_FROZEN_LEVEL && level !== RELEASES[index - 1]?.level,
).flatMap(({ build }) => readJsonLines<PlannerHistory>(`planner-${build}.jsonl.gz`))

function getHistory(level: number, seed: number | undefined): PlannerHistory {
  const history = histories.find((each) => each.level === level && each.seed === seed)
  return assertDefined(history, `history ${seed} of level ${level}`)
}

test.each(histories)(
  'the planner produces the released records at feature level $level (history $seed)',
  (history) => {
    expect(findDifference(history)).toBeUndefined()
  },
)

test.each(
  Object.entries(FEATURE_LEVELS)
    .filter(([, level]) => level > FIRST_FROZEN_LEVEL && level <= PREVIOUS_RELEASE_LEVEL)
    .filter(([feature]) => !MESSAGE_FEATURES.includes(feature))
    .map(([feature, level]) => ({ feature: feature as RingFeature, level })),
)('a history of level $level differs if the rule $feature is turned off', ({ feature, level }) => {
  const replaced = jest.replaceProperty(FEATURE_LEVELS, feature, level + 1)
  try {
    expect(findDifference(getHistory(level, DEPENDENT_SEEDS[feature]))).toBeDefined()
  } finally {
    replaced.restore()
  }
})

test.each(Object.keys(FAIR_SHARE_RULES) as (keyof typeof FAIR_SHARE_RULES)[])(
  'a history of level 7 differs if the balance rule %s is that of level 6',
  (rule) => {
    const original = { ...FAIR_SHARE_RULES }
    Object.assign(FAIR_SHARE_RULES, { [rule]: RACK_MEAN_RULES[rule] })
    try {
      expect(findDifference(getHistory(7, DEPENDENT_SEEDS['fairShares']))).toBeDefined()
    } finally {
      Object.assign(FAIR_SHARE_RULES, original)
    }
  },
)
