/** Generates and runs the lock scenario of a seed, and shrinks failing scenarios. */
import { shrinkSteps, type Fails } from '../shrink.ts'
import {
  shrinkFailure,
  createErrorTrial,
  type ShrinkResult,
  type SeedTrial,
} from '../seed-trial.ts'
import type { Transcript } from '../transcript.ts'
import { generateLockScenario } from './generators/generate-lock-scenario.ts'
import { runLockScenario } from './lock-run.ts'
import type { LockScenario } from './lock-scenario.ts'

/** Maximum number of runs spent on shrinking one scenario. */
const MAX_SHRINK_RUNS = 400

/** Runs the scenario of a seed. */
export function runLockSeed(seed: number, transcript?: Transcript): SeedTrial {
  return runLockTrial(generateLockScenario(seed), seed, transcript)
}

/** Finds a simpler scenario that fails the same check with the same seed. */
export function shrinkLockSeed(seed: number): Promise<ShrinkResult<LockScenario>> {
  const attempt = (scenario: LockScenario): SeedTrial => runLockTrial(scenario, seed)
  return shrinkFailure(generateLockScenario(seed), attempt, (scenario, fails) =>
    shrinkSteps(scenario, fails, MAX_SHRINK_RUNS, simplifyEnvironment),
  )
}

/** Runs a scenario. A thrown error counts as a violation. */
export function runLockTrial(
  scenario: LockScenario,
  seed: number,
  transcript?: Transcript,
): SeedTrial {
  const nodes = scenario.agents.length
  try {
    const outcome = runLockScenario(scenario, seed, transcript)
    const { violations, counts, excused, nodeHours, servedAfter } = outcome
    const violation = violations[0] ?? null
    return { seed, nodes, violation, counts, excused, nodeHours, agreedAfter: servedAfter }
  } catch (thrown) {
    return createErrorTrial(seed, nodes, thrown)
  }
}

/** Simplifies the load, the network and the clocks as long as the scenario still fails. */
async function simplifyEnvironment(
  scenario: LockScenario,
  fails: Fails<LockScenario>,
): Promise<LockScenario> {
  const { load, link } = scenario
  const simpler: readonly Partial<LockScenario>[] = [
    { clockRates: [] },
    { maxWriteLatency: 0 },
    { usesDatagrams: false },
    { releaseOnExitShare: 0 },
    { link: {} },
    { link: { ...link, loss: 0 } },
    { link: { ...link, late: 0 } },
    { link: { ...link, repeated: 0 } },
    { load: { ...load, names: 1, uniqueNameShare: 0 } },
    { load: { ...load, clientsPerAgent: 1 } },
    { load: { ...load, cancelledShare: 0 } },
    { register: { writers: 0, pause: 0 } },
  ]
  let best = scenario
  for (const change of simpler) {
    const candidate = { ...best, ...change }
    if (await fails(candidate)) best = candidate
  }
  return best
}
