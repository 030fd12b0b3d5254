/** `npm run mine -- hunt`: counts the seeds that fail, and tells the story of the first. */
import type { Subject } from '../chapter.ts'
import { BUG_NAMES, buildTarget, type Target } from './bugs.ts'
import { getTest, runSeed, shrinkRun, type Run } from './search.ts'
import { MAX_STORY_STEPS, tellStory } from './story.ts'

/** `mine` is the reader's node, and `book` the book's without a bug. */
export const TARGET_NAMES: readonly string[] = ['mine', 'book', ...BUG_NAMES]

export interface HuntOptions {
  /** One of `TARGET_NAMES`. */
  readonly name: string
  readonly seeds?: number | undefined
  readonly first?: number | undefined
  readonly say?: (line: string) => void
}

export interface Findings {
  readonly failures: number
  /** The picture of the story, if there is one. */
  readonly svg?: string
}

const DEFAULT_SEEDS = 50

export async function hunt(
  subject: Subject,
  { name, seeds = DEFAULT_SEEDS, first = 1, say = () => undefined }: HuntOptions,
): Promise<Findings> {
  const test = getTest(subject)
  const target: Target =
    name === 'mine' ? subject : await buildTarget(BUG_NAMES.find((bug) => bug === name))
  // With modules that are external programs, a seed takes seconds.
  const seedsPerLine = name === 'mine' ? 10 : 50
  let failure: Run | undefined
  let failures = 0
  for (let done = 1; done <= seeds; done++) {
    const run = runSeed(test, target, first + done - 1)
    if (run.violation !== undefined) {
      failure ??= run
      failures++
    }
    if (done % seedsPerLine === 0 || done === seeds) say(`${failures} of ${done} seeds fail.`)
  }
  if (failure === undefined) return { failures }
  say(`The first is seed ${failure.seed}: ${String(failure.violation)}.`)
  const { run, attempts } = shrinkRun(test, target, failure)
  say(
    `Shrinking leaves ${run.steps.length} of its ${failure.steps.length} steps, after ${attempts} attempts.`,
  )
  if (run.steps.length > MAX_STORY_STEPS) {
    say(`A story has at most ${MAX_STORY_STEPS} steps.`)
    return { failures }
  }
  const { lines, svg } = tellStory(target, run)
  for (const line of ['', ...lines]) say(line)
  return { failures, svg }
}
