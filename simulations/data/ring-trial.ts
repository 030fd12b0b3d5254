/** Draws and runs the ring-change scenario of a seed, and shrinks it if it fails. */
import process from 'node:process'
import { setImmediate } from 'node:timers/promises'
import { shrinkSteps, type Fails } from '../swarm/shrink.js'
import { shrunk, thrownTrial, type Shrunk, type SeedTrial } from '../swarm/trial.js'
import type { Transcript } from '../transcript.js'
import { drawRing } from './draw-ring.js'
import { runRing } from './ring-run.js'
import type { RingScenario } from './ring-scenario.js'

const SHRINKING_RUNS = 200

/** Runs the scenario of a seed. */
export function tryRingSeed(seed: number, transcript?: Transcript): Promise<SeedTrial> {
  return tryRing(drawRing(seed), seed, transcript)
}

/** Finds a simpler scenario that fails the same check with the same seed. */
export function shrinkRingSeed(seed: number): Promise<Shrunk<RingScenario>> {
  const attempt = (scenario: RingScenario): Promise<SeedTrial> => tryRing(scenario, seed)
  return shrunk(drawRing(seed), attempt, (drawn, fails) =>
    shrinkSteps(drawn, fails, SHRINKING_RUNS, briefer),
  )
}

/** Runs a scenario. An error that is thrown counts as a violation. */
export async function tryRing(
  scenario: RingScenario,
  seed: number,
  transcript?: Transcript,
): Promise<SeedTrial> {
  const nodes = scenario.nodes.length
  const thrown: unknown[] = []
  const hear = (error: unknown): unknown => thrown.push(error)
  // An unhandled rejection would terminate a real agent, so it fails the run.
  process.on('unhandledRejection', hear)
  try {
    const outcome = await runRing(scenario, seed, true, transcript)
    // Node.js reports unhandled rejections only after the microtask queue has drained.
    await setImmediate()
    if (thrown.length > 0) return thrownTrial(seed, nodes, thrown[0])
    const { violations, counts, excused, nodeHours, agreedAfter } = outcome
    const violation = violations[0] ?? null
    return { seed, nodes, violation, counts, excused, nodeHours, agreedAfter }
  } catch (error) {
    return thrownTrial(seed, nodes, error)
  } finally {
    process.off('unhandledRejection', hear)
  }
}

/** Ends the fault phase soon after the last step, if the scenario still fails then. */
async function briefer(scenario: RingScenario, fails: Fails<RingScenario>): Promise<RingScenario> {
  const last = scenario.steps.at(-1)?.at ?? 0
  const brief = { ...scenario, trouble: Math.min(scenario.trouble, last + 1000) }
  return (await fails(brief)) ? brief : scenario
}
