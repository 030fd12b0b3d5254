/** Draws and runs the gossip scenario of a seed, and shrinks one that fails. */
import { runScenario } from '../../scenarios/run.js'
import type { Scenario } from '../../engine/scenario.js'
import type { Transcript } from '../transcript.js'
import { swarmChecks } from './checks.js'
import { drawScenario } from './generators/draw.js'
import {
  createErrorTrial,
  shrinkFailure,
  type SeedTrial,
  type ShrinkResult,
} from '../seed-trial.js'
import { shrink } from '../shrink.js'

const MAX_SHRINK_RUNS = 600

/** Runs a scenario. A thrown error counts as a violation. */
export function tryScenario(scenario: Scenario, seed: number, transcript?: Transcript): SeedTrial {
  const nodes = scenario.nodes.length
  try {
    const { violations, counts, excused, measures } = runScenario(scenario, seed, {
      stopEarly: true,
      extraChecks: swarmChecks,
      transcript,
    })
    const { nodeHours, agreedAfter } = measures
    const violation = violations[0] ?? null
    return { seed, nodes, violation, counts, excused, nodeHours, agreedAfter }
  } catch (thrown) {
    return createErrorTrial(seed, nodes, thrown)
  }
}

/** Runs the scenario of a seed. */
export function trySeed(seed: number, transcript?: Transcript): SeedTrial {
  return tryScenario(drawScenario(seed), seed, transcript)
}

/** Finds a simpler scenario that fails the same check with the same seed, also when it is run from a file. */
export function shrinkSeed(seed: number): Promise<ShrinkResult> {
  const runTrial = (scenario: Scenario): SeedTrial => tryScenario(scenario, seed)
  return shrinkFailure<Scenario>(
    { ...drawScenario(seed), swarmChecks: true },
    runTrial,
    (drawn, fails) => shrink(drawn, fails, MAX_SHRINK_RUNS),
  )
}
