/** Draws and runs the gossip scenario of a seed, and shrinks one that fails. */
import { runScenario } from '../../scenarios/run.ts'
import type { Scenario } from '../../engine/scenario.ts'
import type { Transcript } from '../transcript.ts'
import { swarmChecks } from './checks.ts'
import { drawScenario } from './generators/draw.ts'
import {
  createErrorTrial,
  shrinkFailure,
  type SeedTrial,
  type ShrinkResult,
} from '../seed-trial.ts'
import { shrink } from '../shrink.ts'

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
