/** Searches for a run that detects a planted bug, and shrinks it. */
import type { Violation } from '../../simulations/checks/check.js'
import { drawRing } from '../../simulations/data/draw-ring.js'
import type { Swarm } from '../../simulations/laboratory/swarm/task.js'
import { generateLockScenario } from '../../simulations/locks/generate-lock-scenario.js'
import { drawScenario } from '../../simulations/swarm/draw.js'
import { shrinkSteps } from '../../simulations/swarm/shrink.js'
import type { Run } from './planted-task.js'
import type { Planted } from './planted.js'

/** Executes a run and returns its first violation, or null if it passes. */
export type Attempt = (run: Run) => Promise<Violation | null>

/** How many other seeds are tried with a scenario that used to detect a bug. */
const AGAIN = 300
/** Bounds the search for one bug, in case no generated scenario matches its filter any more. */
const DRAWN = 200_000
const SHRINKING_RUNS = 100

export function drawn(swarm: Swarm, seed: number): Run {
  if (swarm === 'ring') return { swarm, seed, scenario: drawRing(seed) }
  if (swarm === 'locks') return { swarm, seed, scenario: generateLockScenario(seed) }
  return { swarm, seed, scenario: drawScenario(seed) }
}

/**
 * Yields candidates for a bug that `last` no longer detects, alternating between its scenario with
 * another seed and a new scenario. A protocol change alters how a seed plays out, but the same
 * faults at the same times often trigger the bug again.
 *
 * @param count the number of new scenarios, counting only those that match the bug's filter
 */
export function* runsFor({ story }: Planted, last: Run, count: number): Generator<Run> {
  for (let seed = 1, tried = 0; tried < count && seed <= DRAWN; seed++) {
    const run = drawn(last.swarm, seed)
    if (run.swarm === 'ring' && story?.(run.scenario) === false) continue
    if (++tried <= AGAIN) yield { ...last, seed: tried }
    yield run
  }
}

export async function firstFailure(
  runs: Generator<Run>,
  attempt: Attempt,
  threads: number,
): Promise<Run | undefined> {
  let found: Run | undefined
  const work = async (): Promise<void> => {
    for (const run of runs) {
      if ((await attempt(run)) !== null) found ??= run
      if (found !== undefined) return
    }
  }
  await Promise.all(Array.from({ length: threads }, work))
  return found
}

/** Removes steps as long as the run still fails with the bug and passes without it. */
export async function smaller(run: Run, wrong: Attempt, right: Attempt): Promise<Run> {
  const having = (scenario: Run['scenario']): Run => ({ ...run, scenario }) as Run
  const shows = async (scenario: Run['scenario']): Promise<boolean> =>
    (await wrong(having(scenario))) !== null && (await right(having(scenario))) === null
  const same = (scenario: Run['scenario']) => Promise.resolve(scenario)
  return having(await shrinkSteps(run.scenario, shows, SHRINKING_RUNS, same))
}
