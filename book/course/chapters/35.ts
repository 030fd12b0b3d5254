/** Checks for chapter 35: the reader's test finds each planted bug, and accuses no correct node. */
import { chapterOf, type AnyCheck, type Check, type Draft, type Verdict } from '../chapter.ts'
import { withFaultKinds } from '../drafts/faults.ts'
import type { History } from '../given/scenario.ts'
import { shipped } from '../given/shipped.ts'
import { BUGS, buildTarget, type BugName, type Target } from '../hunt/bugs.ts'
import { EXAMPLES } from '../hunt/examples.ts'
import { drawSteps, getTest, runSeed, shrinkRun, type Run, type Test } from '../hunt/search.ts'
import { MAX_STORY_STEPS } from '../hunt/story.ts'
import type * as solution from '../solution/faults.ts'

/** The budget for one bug. A test that finds it with every third seed misses it less than once in 10^6 times. */
const SEEDS = 50
/** One failing seed could be luck. */
const FINDS_NEEDED = 3
/** Fewer, because the reader's modules may be external programs. */
const OWN_SEEDS = 10
const REFERENCE_SEEDS = 10
/** The fewest successful writes, and reads, in an average run. A silent node is never wrong. */
const MIN_COMPLETED = 5

function listSeeds(seed: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => seed * 100 + i)
}

const judgesExamples: Check = {
  promise: 'your property judges short histories correctly',
  question: 'Which write did the read return, and which had certainly replaced that one by then?',
  shipped: false,
  run: (subject) => {
    const { findViolation } = getTest(subject)
    const wrong = EXAMPLES.find(
      ({ history, isViolation }) => (findViolation(history) !== undefined) !== isViolation,
    )
    if (wrong === undefined) return { ok: true, saw: `all ${EXAMPLES.length}` }
    return { ok: false, saw: `it ${wrong.isViolation ? 'accepts' : 'rejects'} ${wrong.name}` }
  },
}

/** @param name the target's name for `npm run mine -- hunt` */
function expectNoViolation(
  test: Test,
  target: Target,
  name: 'book' | 'mine',
  seeds: number[],
): Verdict {
  const completed = { write: 0, read: 0 }
  for (const seed of seeds) {
    const { violation, history } = runSeed(test, target, seed)
    const replay = `npm run mine -- hunt ${name} 1 ${seed}`
    if (violation !== undefined) return { ok: false, saw: `${violation} (${replay})` }
    for (const { kind, isOk } of history.operations) if (isOk) completed[kind]++
  }
  const { write, read } = completed
  const saw = `${seeds.length} seeds, in which ${write} writes and ${read} reads succeeded`
  const needed = MIN_COMPLETED * seeds.length
  if (Math.min(write, read) >= needed) return { ok: true, saw }
  return { ok: false, saw: `${saw}, of at least ${needed} each` }
}

const acceptsCorrectNode: AnyCheck = {
  promise: "it raises no false alarm about the book's node",
  question: 'Is the property too strict? If few requests succeed: are there enough of them?',
  shipped: false,
  run: async (subject, seed) =>
    expectNoViolation(getTest(subject), await buildTarget(), 'book', listSeeds(seed, SEEDS)),
}

function findFailures(test: Test, target: Target, seed: number, wanted: number): [Run[], number] {
  const failures: Run[] = []
  let tried = 0
  for (const each of listSeeds(seed, SEEDS)) {
    if (failures.length === wanted) break
    tried++
    const run = runSeed(test, target, each)
    if (run.violation !== undefined) failures.push(run)
  }
  return [failures, tried]
}

function finds(bug: BugName, question: string): AnyCheck {
  return {
    promise: `it finds ${bug} (${BUGS[bug].symptom})`,
    question,
    shipped: false,
    run: async (subject, seed) => {
      const target = await buildTarget(bug)
      const [{ length }, tried] = findFailures(getTest(subject), target, seed, FINDS_NEEDED)
      return { ok: length === FINDS_NEEDED, saw: `${length} of ${tried} seeds` }
    },
  }
}

/** The reference has no course modules, so it gets only the faults. */
const acceptsReference: Check = {
  promise: "it raises no false alarm about the reference's failure detector",
  question: 'Is any fault long enough to be noticed? Is the property too strict?',
  shipped: false,
  run: (subject, firstSeed) => {
    const test = getTest(subject)
    let noticed = 0
    for (const seed of listSeeds(firstSeed, REFERENCE_SEEDS)) {
      const faults = drawSteps(test, seed).filter((step) => 'span' in step)
      const { violation, history } = runSeed(test, { cluster: shipped }, seed, faults)
      if (violation !== undefined) return { ok: false, saw: `${violation} (seed ${seed})` }
      if (history.verdicts.some(({ isDown }) => isDown)) noticed++
    }
    return { ok: noticed > 0, saw: `${REFERENCE_SEEDS} seeds, ${noticed} with a node marked down` }
  },
}

const PUZZLE_LENGTH = 1000
const PUZZLE_CULPRITS = [17, 500, 803]
const MAX_PUZZLE_CALLS = 300

/** A failure that needs three numbers of a list. 40 can go only after 900 has gone. */
function solvePuzzle({ shrink }: Test): string | undefined {
  let calls = 0
  const fails = (list: readonly number[]): boolean =>
    PUZZLE_CULPRITS.every((each) => list.includes(each)) &&
    (list.includes(40) || !list.includes(900))
  const list = Array.from({ length: PUZZLE_LENGTH }, (_, i) => i)
  const left = shrink(list, (rest) => (calls++, fails(rest)))
  const puzzle = `in a puzzle that needs ${PUZZLE_CULPRITS.length} of ${PUZZLE_LENGTH} steps`
  if (!fails(left)) return `${puzzle}, its result does not fail`
  if (left.length > PUZZLE_CULPRITS.length) return `${puzzle}, it leaves ${left.length}`
  return calls > MAX_PUZZLE_CALLS ? `${puzzle}, it takes ${calls} attempts` : undefined
}

const shrinksFailure: AnyCheck = {
  promise: 'it shrinks a failure to a short story',
  question: `Can it remove many steps in one of its ${MAX_PUZZLE_CALLS} attempts? Can a step go that had to stay earlier?`,
  shipped: false,
  run: async (subject, seed) => {
    const test = getTest(subject)
    const mistake = solvePuzzle(test)
    if (mistake !== undefined) return { ok: false, saw: mistake }
    const target = await buildTarget('counter')
    const [[failure]] = findFailures(test, target, seed, 1)
    if (failure === undefined) return { ok: false, saw: 'no seed fails with the bug counter' }
    const { run, attempts } = shrinkRun(test, target, failure)
    const saw = `from ${failure.steps.length} steps to ${run.steps.length}, in ${attempts} attempts`
    return { ok: run.steps.length <= MAX_STORY_STEPS, saw }
  },
}

const acceptsOwnNode: Check = {
  promise: 'it finds no bug in your own node',
  question:
    'If the second check passes, the bug is real. Have you done step 9 of chapter 19? What does the story show?',
  shipped: false,
  run: (subject, seed) =>
    expectNoViolation(getTest(subject), subject, 'mine', listSeeds(seed, OWN_SEEDS)),
}

/** The book's test as it is before the step that finds a bug. */
function missing(bug: BugName, section: string, faultKinds: number): Draft<typeof solution> {
  return {
    bug: `the scenario lacks what finds ${bug}`,
    violates: 'Sensitivity',
    section,
    breaks: `it finds ${bug}`,
    sees: /0 of 50 seeds/,
    plant: (file) => ({ ...file, drawScenario: withFaultKinds(faultKinds) }),
  }
}

export const chapter = chapterOf<typeof solution>({
  number: 35,
  title: 'Fault injection',
  file: 'faults',
  needs: 'moving',
  checks: [
    judgesExamples,
    acceptsCorrectNode,
    finds('amnesia', 'How many replicas must forget a row before a read notices?'),
    finds('cache', 'How can a node miss an announcement, and still remember the one before it?'),
    finds('counter', 'How often do two coordinators write the same key?'),
    finds('empty', 'How many new replicas does a key need? Is it read before it is written again?'),
    finds('grudge', 'Is a node ever marked down? What must be true of it at the end?'),
    finds(
      'haste',
      'For how long is an acknowledged row on no disk, and what happens in that time?',
    ),
    finds('jitters', 'The final state is correct. Was every `down` on the way there true?'),
    acceptsReference,
    shrinksFailure,
    finds('silence', 'What if all nodes pause at once, while some are marked down?'),
    acceptsOwnNode,
  ],
  omission: {
    idea: 'a test must be able to fail',
    section: 'What is a stale read?',
    bug: 'the property cannot fail',
    violates: 'Sensitivity',
    breaks: judgesExamples.promise,
    plant: (file) => ({ ...file, findViolation: () => undefined }),
  },
  drafts: [
    missing('amnesia', 'Crashes', 0),
    missing('cache', 'Partitions', 1),
    missing('empty', 'Ring changes', 2),
    missing('haste', 'Many seeds, or good aim', 3),
    {
      bug: 'the property ignores the failure detector',
      section: 'Something good must happen',
      breaks: 'it finds grudge',
      sees: /0 of 50 seeds/,
      plant: (file) => ({ ...file, findViolation: file.findStaleRead }),
    },
    {
      bug: 'nothing is shrunk',
      violates: 'Short stories',
      section: 'Shrinking',
      breaks: shrinksFailure.promise,
      sees: /it leaves 1000/,
      plant: (file) => ({ ...file, shrink: (steps: readonly unknown[]) => [...steps] }),
    },
    missing('silence', 'The eighth bug', 4),
  ],
  planted: [
    {
      bug: 'a failed write counts as acknowledged',
      violates: 'Soundness',
      breaks: acceptsCorrectNode.promise,
      plant: (file) => ({
        ...file,
        findViolation: (history: History) => {
          const operations = history.operations.map((each) =>
            each.kind === 'write' ? { ...each, isOk: true } : each,
          )
          return file.findViolation({ ...history, operations })
        },
      }),
    },
    {
      bug: 'the property forbids every `down`, even during a fault',
      violates: 'Soundness',
      breaks: acceptsReference.promise,
      plant: (file) => ({
        ...file,
        findViolation: ({ verdicts }: History) => verdicts.find(({ isDown }) => isDown)?.by,
      }),
    },
    {
      bug: "the property examines only the detector's final state",
      breaks: 'it finds jitters',
      plant: (file) => ({ ...file, findViolation: file.findLastingAlarm }),
    },
    {
      bug: 'the scenario has no clients',
      breaks: acceptsOwnNode.promise,
      plant: (file) => ({ ...file, drawScenario: file.drawPartitions }),
    },
    {
      bug: 'the shrinker removes one step at a time',
      breaks: shrinksFailure.promise,
      plant: (file) => ({
        ...file,
        shrink: (steps: readonly unknown[], fails: (steps: readonly unknown[]) => boolean) =>
          steps.reduceRight<readonly unknown[]>(
            (best, _, i) => (fails(best.toSpliced(i, 1)) ? best.toSpliced(i, 1) : best),
            steps,
          ),
      }),
    },
  ],
})
