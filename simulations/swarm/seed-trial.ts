/** What the three swarms share: the result of one seed, and the shrinking of its failure. */
import { Bug } from '../../src/base/assert.ts'
import type { Violation } from '../checkers/check.ts'
import type { Scenario } from '../engine/scenario.ts'
import type { Fails } from './shrink.ts'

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

/** The result of a run that threw an error. */
export function createErrorTrial(seed: number, nodes: number, thrown: unknown): SeedTrial {
  if (!(thrown instanceof Error)) throw thrown
  const what = `${thrown.name}: ${thrown.message}`
  const check = thrown instanceof Bug ? 'assertion' : 'exception'
  const violation = { at: 0, check, host: '', what }
  return { seed, nodes, violation, counts: {}, excused: {}, nodeHours: 0, agreedAfter: null }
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
