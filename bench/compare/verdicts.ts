/** Decides which measures differ between two builds by more than chance. */
import { MEASURES, type MeasureName, type Measures, type RunResult } from './situation.ts'

const MIN_RELATIVE_DIFFERENCE = 0.15
/** More than the usual three, because as few as four runs estimate the variance. */
const MIN_STANDARD_ERRORS = 3.5

export interface MeasureComparison {
  readonly measure: MeasureName
  /** Whether `before` and `after` are means, or numbers of runs that never reached the time. */
  readonly of: 'mean' | 'unfinished runs'
  readonly before: number
  readonly after: number
  readonly verdict: 'worse' | 'better' | 'same'
}

export type SituationComparison =
  | { readonly kind: 'compared'; readonly measures: readonly MeasureComparison[] }
  | { readonly kind: 'not run'; readonly by: 'old' | 'new'; readonly error: string }

/** Compares the runs of one situation, with the same seeds on both sides. */
export function compareRuns(
  before: readonly RunResult[],
  after: readonly RunResult[],
): SituationComparison {
  const [oldError, newError] = [before, after].map((runs) => runs.find((run) => 'error' in run))
  if (newError !== undefined) return { kind: 'not run', by: 'new', error: newError.error }
  if (oldError !== undefined) return { kind: 'not run', by: 'old', error: oldError.error }
  const measures = (Object.keys(MEASURES) as MeasureName[]).flatMap((measure) => {
    const old = listValues(before, measure)
    const current = listValues(after, measure)
    return [...compareUnfinished(measure, old, current), ...compareMeans(measure, old, current)]
  })
  return { kind: 'compared', measures }
}

/** @returns 1 if a measure became worse or the new build failed, 2 if nothing was compared */
export function chooseExitCode(comparisons: readonly SituationComparison[]): 0 | 1 | 2 {
  const isWorse = (each: SituationComparison): boolean =>
    each.kind === 'compared'
      ? each.measures.some(({ verdict }) => verdict === 'worse')
      : each.by === 'new'
  if (comparisons.some(isWorse)) return 1
  return comparisons.some(({ kind }) => kind === 'compared') ? 0 : 2
}

type Values = readonly Measures[MeasureName][]

function listValues(runs: readonly RunResult[], measure: MeasureName): Values {
  return runs.map((run) => ('measures' in run ? run.measures[measure] : undefined))
}

/**
 * An unfinished run always counts if the other build has none. Otherwise their numbers must differ
 * by a third of the runs, and at least by two.
 */
function compareUnfinished(
  measure: MeasureName,
  old: Values,
  current: Values,
): MeasureComparison[] {
  const count = (values: Values): number => values.filter((value) => value === null).length
  const before = count(old)
  const after = count(current)
  if (before + after === 0) return []
  const differs =
    Math.min(before, after) === 0 || Math.abs(after - before) >= Math.max(2, current.length / 3)
  return [{ measure, of: 'unfinished runs', before, after, verdict: judge(differs, before, after) }]
}

function compareMeans(measure: MeasureName, old: Values, current: Values): MeasureComparison[] {
  const a = estimateMean(old)
  const b = estimateMean(current)
  if (a === undefined || b === undefined) return []
  // Only the old build shows what chance does. A regression would otherwise hide in its own variance.
  const noise = MIN_STANDARD_ERRORS * Math.sqrt(2 * a.squaredError)
  // A violated guarantee is never noise, however rare it is.
  const threshold =
    measure === 'violations'
      ? 0
      : Math.max(MEASURES[measure], MIN_RELATIVE_DIFFERENCE * Math.min(a.mean, b.mean), noise)
  const verdict = judge(Math.abs(b.mean - a.mean) > threshold, a.mean, b.mean)
  return [{ measure, of: 'mean', before: a.mean, after: b.mean, verdict }]
}

/** @returns undefined for fewer than two values, whose variance is unknown */
function estimateMean(all: Values): { mean: number; squaredError: number } | undefined {
  const values = all.filter((value) => typeof value === 'number')
  const { length } = values
  if (length < 2) return undefined
  const mean = values.reduce((sum, value) => sum + value, 0) / length
  const variance = values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (length - 1)
  return { mean, squaredError: variance / length }
}

function judge(differs: boolean, before: number, after: number): MeasureComparison['verdict'] {
  if (!differs) return 'same'
  return after > before ? 'worse' : 'better'
}
