/** Draws and runs the scenario of a seed, and shrinks one that fails. */
import { Bug } from '../../../src/base/assert.js'
import type { Violation } from '../../checkers/check.js'
import { CompleteJoinCheck } from '../../checkers/complete-join.js'
import { HealedLinksCheck } from '../../checkers/healed-links.js'
import { ReplayedEventsCheck } from '../../checkers/replayed-events.js'
import { TimelinessCheck } from '../../checkers/timeliness.js'
import { runScenario } from '../../scenarios/run.js'
import type { Scenario } from '../../engine/scenario.js'
import type { Transcript } from '../transcript.js'
import { drawScenario } from './generators/draw.js'
import { shrink, type Fails } from '../shrink.js'

export interface SeedTrial {
  readonly seed: number
  readonly nodes: number
  /** The first violation; null if there is none. */
  readonly violation: Violation | null
  readonly counts: Readonly<Record<string, number>>
  /** Only in the ring swarm, see `RingOutcome`. */
  readonly combinations?: readonly string[]
  /** How often the checks applied each exemption, by reason. */
  readonly excused: Readonly<Record<string, number>>
  readonly nodeHours: number
  readonly agreedAfter: number | null
}

export interface ShrinkResult<S = Scenario> {
  readonly scenario: S
  readonly violation: Violation | null
}

const MAX_SHRINK_RUNS = 600

/** Runs a scenario. A thrown error counts as a violation. */
export function tryScenario(scenario: Scenario, seed: number, transcript?: Transcript): SeedTrial {
  const nodes = scenario.nodes.length
  try {
    const { violations, counts, excused, measures } = runScenario(scenario, seed, {
      stopEarly: true,
      // These hold for generated scenarios. A user's may leave a link cut, or have any delay.
      extraChecks: [
        (context) => new HealedLinksCheck(context),
        (context) => new TimelinessCheck(context),
        (context) => new CompleteJoinCheck(context),
        (context) => new ReplayedEventsCheck(context),
      ],
      transcript,
    })
    const { nodeHours, agreedAfter } = measures
    const violation = violations[0] ?? null
    return { seed, nodes, violation, counts, excused, nodeHours, agreedAfter }
  } catch (thrown) {
    return createErrorTrial(seed, nodes, thrown)
  }
}

/** The result of a run that threw an error. */
export function createErrorTrial(seed: number, nodes: number, thrown: unknown): SeedTrial {
  if (!(thrown instanceof Error)) throw thrown
  const what = `${thrown.name}: ${thrown.message}`
  const check = thrown instanceof Bug ? 'assertion' : 'exception'
  const violation = { at: 0, check, host: '', what }
  return { seed, nodes, violation, counts: {}, excused: {}, nodeHours: 0, agreedAfter: null }
}

/** Runs the scenario of a seed. */
export function trySeed(seed: number, transcript?: Transcript): SeedTrial {
  return tryScenario(drawScenario(seed), seed, transcript)
}

/** Finds a simpler scenario that fails the same check with the same seed. */
export function shrinkSeed(seed: number): Promise<ShrinkResult> {
  const runTrial = (scenario: Scenario): SeedTrial => tryScenario(scenario, seed)
  return shrinkFailure(drawScenario(seed), runTrial, (drawn, fails) =>
    shrink(drawn, fails, MAX_SHRINK_RUNS),
  )
}

/**
 * Shrinks a scenario that fails.
 *
 * @param simplify simplifies it, as long as it fails the same check
 */
export async function shrinkFailure<S>(
  drawn: S,
  runTrial: (scenario: S) => SeedTrial | Promise<SeedTrial>,
  simplify: (drawn: S, fails: Fails<S>) => Promise<S>,
): Promise<ShrinkResult<S>> {
  const { violation: first } = await runTrial(drawn)
  const fails: Fails<S> = async (scenario) => {
    if (first === null) return false
    const { violation } = await runTrial(scenario)
    return violation?.check === first.check
  }
  const scenario = await simplify(drawn, fails)
  const { violation } = await runTrial(scenario)
  return { scenario, violation }
}
