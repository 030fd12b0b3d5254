/** Finds a run that shows a planted bug, and makes it small. */
import type { Violation } from '../../simulations/checks/check.js'
import { drawRing } from '../../simulations/data/draw-ring.js'
import type { Swarm } from '../../simulations/laboratory/swarm/task.js'
import { generateLockScenario } from '../../simulations/locks/generate-lock-scenario.js'
import { drawScenario } from '../../simulations/swarm/draw.js'
import { shrinkSteps } from '../../simulations/swarm/shrink.js'
import type { Run } from './planted-task.js'
import type { Planted } from './planted.js'

/** The first violation in a run; null: it passes. */
export type Attempt = (run: Run) => Promise<Violation | null>

/** Other seeds with which a scenario is run that has found a bug before. */
const AGAIN = 300
/** The most scenarios that are drawn for one bug: its story may no longer be drawn at all. */
const DRAWN = 200_000
/** The most runs to shrink one scenario. */
const SHRINKING_RUNS = 100

export function drawn(swarm: Swarm, seed: number): Run {
  if (swarm === 'ring') return { swarm, seed, scenario: drawRing(seed) }
  if (swarm === 'locks') return { swarm, seed, scenario: generateLockScenario(seed) }
  return { swarm, seed, scenario: drawScenario(seed) }
}

/**
 * The runs that may find a bug that the last one no longer finds: in turns its scenario with another seed, and a new one.
 * A change of the protocol changes what a seed makes of a scenario, but the same faults at the same times often find the bug
 * again.
 *
 * @param count how many are drawn anew, of those that tell the story of the bug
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

/** Leaves out steps, as long as the run fails with the bug and passes without it. */
export async function smaller(run: Run, wrong: Attempt, right: Attempt): Promise<Run> {
  const having = (scenario: Run['scenario']): Run => ({ ...run, scenario }) as Run
  const shows = async (scenario: Run['scenario']): Promise<boolean> =>
    (await wrong(having(scenario))) !== null && (await right(having(scenario))) === null
  const same = (scenario: Run['scenario']) => Promise.resolve(scenario)
  return having(await shrinkSteps(run.scenario, shows, SHRINKING_RUNS, same))
}
