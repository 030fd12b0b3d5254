/** Creates all non-empty plots of a simulation. */
import type { Figure } from '../../scenarios/named.js'
import type { RehearsalPlan } from '../plan.js'
import type { Arm } from '../rehearsal.js'
import { alarmsDrawing } from './alarms.js'
import { detectionDrawing } from './detection.js'
import type { Drawing } from './drawing.js'
import { infectionDrawing } from './infection.js'
import { phiDrawing } from './phi.js'
import { tablesDrawing } from './tables.js'
import { trafficDrawing } from './traffic.js'

/** @returns undefined if there is nothing to show */
type Draw = (plan: RehearsalPlan, arms: readonly Arm[]) => Drawing | undefined

/** In the order of the report. */
const byFigure: Readonly<Record<Figure, Draw>> = {
  infection: infectionDrawing,
  detection: (_, arms) => detectionDrawing(arms),
  alarms: (_, arms) => alarmsDrawing(arms),
  tables: tablesDrawing,
  phi: phiDrawing,
  traffic: trafficDrawing,
}

/** The scenario's main plot comes first. */
export function drawingsOf(plan: RehearsalPlan, arms: readonly Arm[]): Drawing[] {
  const others = Object.entries(byFigure).filter(([figure]) => figure !== plan.figure)
  const draws = [byFigure[plan.figure], ...others.map(([, draw]) => draw)]
  return draws.flatMap((draw) => draw(plan, arms) ?? [])
}
