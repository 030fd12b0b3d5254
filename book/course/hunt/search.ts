/** Runs the test of chapter 35 seed by seed, and shrinks a failure with the test's own shrinker. */
import { Random } from '../../../src/base/random.ts'
import type { Subject } from '../chapter.ts'
import { Mistake } from '../given/cluster.ts'
import { NAMES, runScenario, validateScenario, type History, type Step } from '../given/scenario.ts'
import type * as solution from '../solution/faults.ts'
import type { Target } from './bugs.ts'

/** The three functions that the reader writes. */
export type Test = Pick<typeof solution, 'drawScenario' | 'findViolation' | 'shrink'>

export interface Run {
  readonly seed: number
  readonly steps: readonly Step[]
  readonly history: History
  readonly violation: string | undefined
}

/** Bounds the calls of `fails`, for a shrinker that is slow. The book's makes about 60. */
const MAX_ATTEMPTS = 400
/** Any step changes the delays of later messages. With one timing, idle steps would seem needed. */
const TIMINGS = 5

export function getTest({ file }: Subject): Test {
  const { drawScenario, findViolation, shrink } = file('faults') as Partial<Test>
  if (drawScenario && findViolation && shrink) return { drawScenario, findViolation, shrink }
  throw new Mistake(
    'mine/faults.ts must export drawScenario, findViolation and shrink, as its skeleton does.',
  )
}

export function drawSteps(test: Test, seed: number): readonly Step[] {
  const steps = test.drawScenario(NAMES, Random.from(seed))
  validateScenario(steps)
  return steps
}

/** The seed decides the scenario, and also every delay and random choice in the cluster. */
export function runSeed(
  test: Test,
  { cluster }: Target,
  seed: number,
  steps = drawSteps(test, seed),
): Run {
  const history = runScenario(cluster(NAMES.length, seed), steps)
  return { seed, steps, history, violation: test.findViolation(history) }
}

/** Returns the shortest failing run that the shrinker has tried, and how many it has tried. */
export function shrinkRun(
  test: Test,
  target: Target,
  failure: Run,
): { run: Run; attempts: number } {
  let shortest = failure
  let attempts = 0
  test.shrink(failure.steps, (steps) => {
    if (attempts === MAX_ATTEMPTS) return false
    attempts++
    for (let i = 0; i < TIMINGS; i++) {
      const run = runSeed(test, target, failure.seed + i, [...steps])
      if (run.violation === undefined) continue
      if (steps.length < shortest.steps.length) shortest = run
      return true
    }
    return false
  })
  return { run: shortest, attempts }
}
