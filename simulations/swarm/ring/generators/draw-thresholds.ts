/**
 * Lowers the size thresholds of some scenarios, so that their few members use a committee, relays,
 * progress summaries and chunked messages.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 3
const MEMBERS_WITHOUT_COMMITTEE = 3

export function withLowThresholds(scenario: RingScenario, random: Random): RingScenario {
  // A record that is full of settings has no room for the thresholds.
  if (random.int(ONE_IN_SCENARIOS) > 0 || scenario.prelude?.settings !== undefined) return scenario
  // Crashes that are planned for other voters could cost a small committee its quorum for good.
  if (scenario.staysDead === true && scenario.nodes.some(({ tieBreaker }) => tieBreaker))
    return scenario
  const thresholds = {
    membersWithoutCommittee: MEMBERS_WITHOUT_COMMITTEE,
    committeeSize: random.pick([3, 3, 5]),
    groupSize: random.pick([2, 3]),
    summarizedMoves: random.pick([0, 1, 1]),
    chunkBytes: random.pick([128, 512]),
  }
  return { thresholds, ...scenario }
}
