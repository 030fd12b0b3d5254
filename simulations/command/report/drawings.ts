/** Creates all non-empty plots of a simulation. */
import type { PlotKind } from '../../scenarios/built-in/named.js'
import type { SimulationPlan } from '../plan.js'
import { selectApplicable, type VariantResult } from '../run-plan.js'
import { plotFalseAlarms } from './alarms.js'
import { plotDetectionTimes } from './detection.js'
import type { Drawing } from './drawing.js'
import { plotPropagation } from './infection.js'
import { plotPhi } from './phi.js'
import { plotDistinctTables } from './tables.js'
import { plotTraffic } from './traffic.js'

/** @returns undefined if there is nothing to show */
type PlotFunction = (plan: SimulationPlan, results: readonly VariantResult[]) => Drawing | undefined

/** In the order of the report. */
const plotByFigure: Readonly<Record<PlotKind, PlotFunction>> = {
  infection: plotPropagation,
  detection: (_, results) => plotDetectionTimes(selectApplicable(results, 'detectionLastMs')),
  alarms: (plan, results) => plotFalseAlarms(plan, selectApplicable(results, 'falseAlarms')),
  tables: (plan, results) => plotDistinctTables(plan, selectApplicable(results, 'mostTables')),
  phi: plotPhi,
  traffic: plotTraffic,
}

/** The scenario's main plot comes first. */
export function createPlots(plan: SimulationPlan, results: readonly VariantResult[]): Drawing[] {
  const others = Object.entries(plotByFigure).filter(([figure]) => figure !== plan.figure)
  const plotFunctions = [plotByFigure[plan.figure], ...others.map(([, draw]) => draw)]
  return plotFunctions.flatMap((draw) => draw(plan, results) ?? [])
}
