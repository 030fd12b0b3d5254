/**
 * How much of a run the requested measures need. The measures of an update are final once it has
 * reached all nodes. All others, such as false alarms, need the whole run.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Scenario } from '../../engine/scenario.ts'
import { getExpectedUpdates } from './announce.ts'
import { getMeasure, measureDeclarations, type MeasuredEvent } from './declarations.ts'
import type { UpdateKind } from './propagation.ts'
import type { RunRecorder } from './recorder.ts'
import { MEASURE_BY_UPDATE, type Summary } from './summary.ts'

/** The whole run, or the kinds of update after which it ends, in the order of the measures. */
export type RunScope = 'all' | readonly UpdateKind[]

/** The names of the measures that a run of the scenario has. */
export function listMeasures(scenario: Scenario, scope: RunScope = 'all'): string[] {
  return Object.entries(measureDeclarations).flatMap(([name, { needs, needsWorkload }]) => {
    const isMeasured = needsWorkload ? scenario.workload !== undefined : hasEvent(scenario, needs)
    return isMeasured && isInScope(name, scope) ? name : []
  })
}

/** A run with a ring ends once all nodes have the final one, however far other news has spread. */
const EVENTS_WITH_RING: readonly MeasuredEvent[] = ['ring change', 'verdict', 'message']

function hasEvent({ steps, settled, ring, deadHost }: Scenario, event: MeasuredEvent): boolean {
  if (ring !== undefined) return EVENTS_WITH_RING.includes(event)
  if (event === 'ring change') return false
  if (event === 'deadHost') return deadHost === true
  if (event === 'formation') return settled !== true
  if (!MEASURE_BY_UPDATE.some(([kind]) => kind === event)) return true
  return steps.some(({ fault }) => getExpectedUpdates(fault)?.kind === event)
}

/** Whether the scenario's second run is needed. */
export function measuresDeadHost(scenario: Scenario, scope: RunScope = 'all'): boolean {
  return scenario.deadHost === true && isInScope('deadHostLastMs', scope)
}

export function findScope(measures: readonly string[]): RunScope {
  const kinds = measures.map(findUpdateKind)
  if (kinds.length === 0 || kinds.includes(undefined)) return 'all'
  return MEASURE_BY_UPDATE.flatMap(([kind]) => (kinds.includes(kind) ? kind : []))
}

/** Returns one measure for each kind of update, so that `findScope` gives the scope again. */
export function listScopeMeasures(kinds: readonly UpdateKind[]): string[] {
  return MEASURE_BY_UPDATE.flatMap(([kind, name]) => (kinds.includes(kind) ? `${name}LastMs` : []))
}

/** The time of the last step that causes an update of the scope; Infinity for a whole run. */
export function findLastUpdateTime({ steps }: Scenario, scope: RunScope): Millis {
  if (scope === 'all') return Infinity
  return steps.reduce((last, { at, fault }) => {
    const kind = getExpectedUpdates(fault)?.kind
    return kind !== undefined && scope.includes(kind) ? Math.max(last, at) : last
  }, 0)
}

/** Returns a function that tells whether the rest of a run can no longer change its measures. */
export function createEarlyEnd(
  scenario: Scenario,
  scope: RunScope,
  recorder: RunRecorder,
): (now: Millis) => boolean {
  if (scope === 'all') return () => false
  const lastUpdateAt = findLastUpdateTime(scenario, scope)
  return (now) => now > lastUpdateAt && !scope.some((kind) => recorder.isSpreading(kind))
}

/** Drops the measures outside the scope, whose values would depend on when the run ended. */
export function limitToScope(summary: Summary, scope: RunScope): Summary {
  return Object.fromEntries(Object.entries(summary).filter(([name]) => isInScope(name, scope)))
}

function isInScope(measure: string, scope: RunScope): boolean {
  return scope === 'all' || scope.some((kind) => kind === findUpdateKind(measure))
}

/** Drops the measures that the scenario does not have. */
export function limitToScenario(summary: Summary, scenario: Scenario): Summary {
  const names = listMeasures(scenario)
  return Object.fromEntries(Object.entries(summary).filter(([name]) => names.includes(name)))
}

function findUpdateKind(measure: string): UpdateKind | undefined {
  return MEASURE_BY_UPDATE.find(([kind]) => kind === getMeasure(measure).needs)?.[0]
}
