/** Decides from the options which measures a command reports, and so how long its runs last. */
import { usageError } from '../../src/cli/failure.ts'
import { findScope, listScopeMeasures, type RunScope } from '../scenarios/measures/scope.ts'
import { INFORMED_CURVE, resolveMeasure } from './measure-option.ts'
import type { SimulateOptions } from './options.ts'
import { listMainMeasures, type SimulationPlan } from './plan.ts'
import { toTranscriptFilter } from './show.ts'

export interface RequestedMeasures {
  /** The keys that `--measure` selects. The first is plotted. */
  readonly measures: readonly string[]
  /** The key that `--against` selects for the x axis, if given. */
  readonly against?: string | undefined
  readonly scope: RunScope
}

/** @throws {CommandFailure} if `--measure` or `--against` is invalid */
export function resolveRequestedMeasures(
  options: SimulateOptions,
  plan: SimulationPlan,
): RequestedMeasures {
  const resolve = (flag: string, name: string): string => {
    const key = resolveMeasure(name, plan, flag)
    if (key === INFORMED_CURVE && options.against !== undefined)
      throw usageError(`${flag} ${name} is a curve over time, but --against needs two numbers.`)
    if (key === INFORMED_CURVE && (options.figure ?? options.report) === undefined)
      throw usageError(`${flag} ${name} is a curve: add --figure FILE to plot it.`)
    return key
  }
  const measures = options.measure?.split(',').map((name) => resolve('--measure', name)) ?? []
  const against = options.against === undefined ? undefined : resolve('--against', options.against)
  if (against !== undefined && (measures[0] ?? against) === against)
    throw usageError('--against needs --measure with another measure, for the y axis.')
  const named = [...measures, ...(against === undefined ? [] : [against])]
  const needed = named.map((key) => (key === INFORMED_CURVE ? 'factLastMs' : key))
  const scope =
    reportsWholeRuns(options) && options.endEarly !== true
      ? 'all'
      : findScope(needed.length > 0 ? needed : listMainMeasures(plan))
  return { measures, against, scope }
}

/** Whether the runs have a given length, or some output has room for more than the printed measures. */
export function reportsWholeRuns(options: SimulateOptions): boolean {
  const { allMeasures, json, csv, data, report, duration } = options
  return (
    (allMeasures ?? json ?? csv ?? data ?? report ?? duration ?? toTranscriptFilter(options)) !==
    undefined
  )
}

/** Returns the command that repeats a run as far as it went, and so gives the same trace hash. */
export function formatRepeatCommand(plan: SimulationPlan, scope: RunScope): string {
  const isCutShort = scope !== 'all' && plan.options.some(([name]) => name === 'duration')
  const command = isCutShort ? `${plan.command} --end-early` : plan.command
  if (String(scope) === String(findScope(listMainMeasures(plan)))) return command
  const flag = scope === 'all' ? '--all-measures' : `--measure ${listScopeMeasures(scope).join()}`
  return `${command} ${flag}`
}
