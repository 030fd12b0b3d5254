/**
 * Starts a run about an hour after an initial member died, when a ring policy is due to remove it.
 * The node returns at about that time with its old rows.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'

/** Rare, because simulating an hour takes several seconds. */
const ONE_IN_SCENARIOS = 64
/** The value of the `autoReplaceAfter` setting. */
const AUTO_REPLACE_AFTER_MS: Millis = 3_600_000

export function withLongDeadNode(scenario: RingScenario, random: Random): RingScenario {
  const { initialSize, faultPhase, storeFailureInterval } = scenario
  // External stores are excluded: they would keep reconnecting for the whole hour, which is a
  // different scenario.
  if (random.int(ONE_IN_SCENARIOS) > 0 || initialSize < 3 || storeFailureInterval !== undefined)
    return scenario
  const node = `n${initialSize}`
  const ago = AUTO_REPLACE_AFTER_MS - Math.round(random.between(0, 2 * faultPhase))
  const back = Math.round(random.between(0, faultPhase))
  const returns: RingStep = { at: back, action: { kind: 'start', nodes: [node] } }
  const steps = [...scenario.steps, returns].sort((a, b) => a.at - b.at)
  return { ...scenario, prelude: { death: { node, ago } }, steps }
}
