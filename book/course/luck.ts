/**
 * Repeats a check that a correct solution can fail by chance. A reader cannot change the seed, and
 * would otherwise meet the same bad luck in every later run.
 */
import type { Check, Subject, Verdict } from './chapter.ts'

export interface Attempt extends Verdict {
  /** Whether a correct solution sometimes fails in this way. Any other failure is final. */
  readonly mayBeLuck?: boolean
}

/** One pass would also excuse a wrong solution that is sometimes lucky. */
const PASSES_NEEDED = 2
const MAX_FAILURES = 4
/** Large, so that tests with consecutive seeds share no run. */
const SEED_STEP = 100_000

/** A failure that may be bad luck is overruled if two of the next four runs pass. */
export function repeatIfUnlucky(run: (subject: Subject, seed: number) => Attempt): Check['run'] {
  return (subject, firstSeed) => {
    let failures = 0
    for (let runs = 1; ; runs++) {
      const seed = firstSeed + (runs - 1) * SEED_STEP
      const { mayBeLuck = false, ...verdict } = run(subject, seed)
      if (runs === 1 && (verdict.ok || !mayBeLuck)) return verdict
      if (!verdict.ok) failures++
      const isDecided = verdict.ok
        ? runs - failures === PASSES_NEEDED
        : !mayBeLuck || failures === MAX_FAILURES
      const note = `seed ${seed}; ${failures} of ${runs} runs failed`
      if (isDecided) return { ...verdict, saw: `${verdict.saw} (${note})` }
    }
  }
}
