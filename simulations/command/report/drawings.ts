/** Creates all non-empty plots of a simulation. */
import type { PlotKind } from '../../scenarios/built-in/named.ts'
import type { SimulationPlan } from '../plan.ts'
import { selectApplicable, type VariantResult } from '../run-plan.ts'
import { plotFalseAlarms } from './alarms.ts'
import { plotDetectionTimes } from './detection.ts'
import type { Drawing } from './drawing.ts'
import { plotPropagation } from './infection.ts'
import { plotOwnMeasures } from './own-measures.ts'
import { plotPhi } from './phi.ts'
import { plotEpochs, plotOwnership } from './ring-plots.ts'
import { plotDistinctTables } from './tables.ts'
import { plotTraffic } from './traffic.ts'

/** @returns undefined if there is nothing to show */
type PlotFunction = (plan: SimulationPlan, results: readonly VariantResult[]) => Drawing | undefined

/** In the order of the report. */
const plotByFigure: Readonly<Record<PlotKind, PlotFunction>> = {
  epochs: (_, results) => plotEpochs(results),
  ownership: (_, results) => plotOwnership(results),
  infection: plotPropagation,
  detection: (_, results) => plotDetectionTimes(selectApplicable(results, 'detectionLastMs')),
  alarms: (plan, results) => plotFalseAlarms(plan, selectApplicable(results, 'falseAlarms')),
  tables: (plan, results) => plotDistinctTables(plan, selectApplicable(results, 'mostTables')),
  phi: plotPhi,
  traffic: plotTraffic,
}

/** The other plots are about membership, and say little about a ring change. */
const RING_PLOTS: readonly string[] = ['epochs', 'ownership', 'traffic'] satisfies PlotKind[]

/** The scenario's main plot comes first. */
export function createPlots(plan: SimulationPlan, results: readonly VariantResult[]): Drawing[] {
  const others = Object.entries(plotByFigure).filter(
    ([figure]) =>
      figure !== plan.figure && (plan.scenario.ring === undefined || RING_PLOTS.includes(figure)),
  )
  const plotFunctions = [plotByFigure[plan.figure], ...others.map(([, draw]) => draw)]
  return [
    ...plotFunctions.flatMap((draw) => draw(plan, results) ?? []),
    ...plotOwnMeasures(results),
  ]
}
