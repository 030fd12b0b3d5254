/** Draws and runs the ring-change scenario of a seed, and shrinks it if it fails. */
import process from 'node:process'
import { setImmediate } from 'node:timers/promises'
import { shrinkSteps, type Fails } from '../shrink.ts'
import {
  shrinkFailure,
  createErrorTrial,
  type ShrinkResult,
  type SeedTrial,
} from '../seed-trial.ts'
import type { Transcript } from '../transcript.ts'
import { drawRingScenario } from './generators/draw-ring.ts'
import { runRing } from './ring-run.ts'
import type { RingScenario } from './ring-scenario.ts'

const MAX_SHRINK_RUNS = 200

/** Runs the scenario of a seed. */
export function tryRingSeed(seed: number, transcript?: Transcript): Promise<SeedTrial> {
  return tryRingScenario(drawRingScenario(seed), seed, transcript)
}

/** Finds a simpler scenario that fails the same check with the same seed. */
export function shrinkRingSeed(seed: number): Promise<ShrinkResult<RingScenario>> {
  const attempt = (scenario: RingScenario): Promise<SeedTrial> => tryRingScenario(scenario, seed)
  return shrinkFailure(drawRingScenario(seed), attempt, (scenario, fails) =>
    shrinkSteps(scenario, fails, MAX_SHRINK_RUNS, shortenFaultPhase),
  )
}

/** Runs a scenario. An error that is thrown counts as a violation. */
export async function tryRingScenario(
  scenario: RingScenario,
  seed: number,
  transcript?: Transcript,
): Promise<SeedTrial> {
  const nodes = scenario.nodes.length
  const thrown: unknown[] = []
  const onRejection = (error: unknown): unknown => thrown.push(error)
  // An unhandled rejection would terminate a real agent, so it fails the run.
  process.on('unhandledRejection', onRejection)
  try {
    const outcome = await runRing(scenario, seed, true, transcript)
    // Node.js reports unhandled rejections only after the microtask queue has drained.
    await setImmediate()
    if (thrown.length > 0) return createErrorTrial(seed, nodes, thrown[0])
    const { violations, counts, combinations, excused, nodeHours, agreedAfter } = outcome
    const violation = violations[0] ?? null
    return { seed, nodes, violation, counts, combinations, excused, nodeHours, agreedAfter }
  } catch (error) {
    return createErrorTrial(seed, nodes, error)
  } finally {
    process.off('unhandledRejection', onRejection)
  }
}

/** Ends the fault phase soon after the last step, if the scenario still fails then. */
async function shortenFaultPhase(
  scenario: RingScenario,
  fails: Fails<RingScenario>,
): Promise<RingScenario> {
  const last = scenario.steps.at(-1)?.at ?? 0
  const brief = { ...scenario, faultPhase: Math.min(scenario.faultPhase, last + 1000) }
  return (await fails(brief)) ? brief : scenario
}
