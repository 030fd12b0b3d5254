/** Creates all non-empty plots of a simulation. */
import type { PlotKind } from '../../scenarios/built-in/named.js'
import type { SimulationPlan } from '../plan.js'
import { selectApplicable, type VariantResult } from '../run-plan.js'
import { plotFalseAlarms } from './alarms.js'
import { plotDetectionTimes } from './detection.js'
import type { Drawing } from './drawing.js'
import { plotPropagation } from './infection.js'
import { plotOwnMeasures } from './own-measures.js'
import { plotPhi } from './phi.js'
import { plotEpochs, plotOwnership } from './ring-plots.js'
import { plotDistinctTables } from './tables.js'
import { plotTraffic } from './traffic.js'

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
