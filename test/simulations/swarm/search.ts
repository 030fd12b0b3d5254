/** Searches for a run that detects a planted bug, and shrinks it. */
import type { Violation } from '../../../simulations/checkers/check.ts'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import type { SwarmKind } from '../../../simulations/command/swarm/task.ts'
import { generateLockScenario } from '../../../simulations/swarm/locks/generators/generate-lock-scenario.ts'
import { drawScenario } from '../../../simulations/swarm/gossip/generators/draw.ts'
import { shrinkSteps } from '../../../simulations/swarm/shrink.ts'
import type { SwarmRun } from './planted-task.ts'
import type { PlantedBug } from './planted.ts'

/** Executes a run and returns its first violation, or null if it passes. */
export type RunExecutor = (run: SwarmRun) => Promise<Violation | null>

/** How many other seeds are tried with a scenario that used to detect a bug. */
const MAX_RESEEDS = 300
/** Bounds the search for one bug, in case no generated scenario matches its filter any more. */
const MAX_DRAWN_SCENARIOS = 200_000
const MAX_SHRINK_RUNS = 100

export function drawRun(swarm: SwarmKind, seed: number): SwarmRun {
  if (swarm === 'ring') return { swarm, seed, scenario: drawRingScenario(seed) }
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
export function* generateCandidateRuns(
  { scenarioFilter }: PlantedBug,
  last: SwarmRun,
  count: number,
): Generator<SwarmRun> {
  for (let seed = 1, tried = 0; tried < count && seed <= MAX_DRAWN_SCENARIOS; seed++) {
    const run = drawRun(last.swarm, seed)
    if (run.swarm === 'ring' && scenarioFilter?.(run.scenario) === false) continue
    if (++tried <= MAX_RESEEDS) yield { ...last, seed: tried }
    yield run
  }
}

export async function findFirstFailure(
  runs: Generator<SwarmRun>,
  attempt: RunExecutor,
  threads: number,
): Promise<SwarmRun | undefined> {
  let found: SwarmRun | undefined
  const runWorker = async (): Promise<void> => {
    for (const run of runs) {
      if ((await attempt(run)) !== null) found ??= run
      if (found !== undefined) return
    }
  }
  await Promise.all(Array.from({ length: threads }, runWorker))
  return found
}

/** Removes steps as long as the run still fails with the bug and passes without it. */
export async function shrinkRun(
  run: SwarmRun,
  runWithBug: RunExecutor,
  runWithoutBug: RunExecutor,
): Promise<SwarmRun> {
  const withScenario = (scenario: SwarmRun['scenario']): SwarmRun =>
    ({ ...run, scenario }) as SwarmRun
  const detectsBug = async (scenario: SwarmRun['scenario']): Promise<boolean> =>
    (await runWithBug(withScenario(scenario))) !== null &&
    (await runWithoutBug(withScenario(scenario))) === null
  const identity = (scenario: SwarmRun['scenario']) => Promise.resolve(scenario)
  return withScenario(await shrinkSteps(run.scenario, detectsBug, MAX_SHRINK_RUNS, identity))
}
