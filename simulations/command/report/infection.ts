/** Plots how an update spreads with each protocol, next to the epidemic model of the first. */
import * as Plot from '@observablehq/plot'
import { at } from '../../../src/base/assert.ts'
import type { CoverageSample } from '../../scenarios/measures/epidemic.ts'
import type { Propagation } from '../../scenarios/measures/propagation.ts'
import { findTheory } from '../../scenarios/measures/theory.ts'
import type { SimulationPlan } from '../plan.ts'
import { selectApplicable, type VariantResult } from '../run-plan.ts'
import { drawMarkers, pickMarkedPoints, styleResults } from './curve-styles.ts'
import type { Chart, Drawing } from './drawing.ts'

/** The first of these kinds of update that the run has is plotted. */
const PLOTTED_UPDATES = [
  {
    kind: 'fact',
    measure: 'factLastMs',
    title: 'Nodes that have the update',
    noun: 'publications',
  },
  { kind: 'arrival', measure: 'arrivalLastMs', title: 'Nodes that know of a join', noun: 'joins' },
] as const
/** A logarithmic axis cannot start at 0. */
const AXIS_MIN_MS = 0.2

export function plotPropagation(
  { scenario }: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const plotted = PLOTTED_UPDATES.find(({ kind }) =>
    results[0]?.measured.recorded.propagations.some(
      (each) => each.kind === kind && each.delays.length > 1,
    ),
  )
  if (plotted === undefined) return undefined
  const { kind, measure, title, noun } = plotted
  const count = at(results, 0).measured.recorded.propagations.filter(
    (each) => each.kind === kind,
  ).length
  const curves = styleResults(selectApplicable(results, measure)).map(({ measured, ...entry }) => ({
    ...entry,
    samples: computeCoverageCurve(
      measured.recorded.propagations.filter((each) => each.kind === kind),
    ),
  }))
  const theory = findTheory(scenario, undefined)
  const channels = { x: 'after', y: 'share' } as const
  const chart: Chart = {
    label: 'Fraction of nodes reached, by time since the update',
    area: 260,
    x: { type: 'log', label: 'ms since the update', ticks: 4, tickFormat: '~f' },
    y: { label: '% of nodes reached', percent: true, grid: true, domain: [0, 100] },
    marks: [
      Plot.lineY(clampToAxis(theory?.coverage ?? []), {
        ...channels,
        stroke: at(curves, 0).colour,
        strokeWidth: 1,
        strokeDasharray: '5 4',
      }),
      ...curves.flatMap((curve, index) => [
        Plot.lineY(curve.samples, {
          ...channels,
          curve: 'step-after',
          stroke: curve.colour,
          strokeWidth: 2,
        }),
        drawMarkers(
          [...pickMarkedPoints(curve.samples, index, curves.length), ...curve.samples.slice(-1)],
          channels,
          curve,
        ),
      ]),
    ],
    legend: curves,
    note: `Solid: measured${count > 1 ? `, over all ${count} ${noun}` : ''}.${theory ? ` Dashed: ${theory.name}.` : ''}`,
  }
  return {
    title,
    caption: 'The further left a curve is, the sooner the nodes know.',
    chart,
    data: curves.flatMap(({ label: protocol, samples }) =>
      samples.map(({ after, share }) => ({ news: kind, ms: after, share, protocol })),
    ),
  }
}

/** The fraction of nodes reached over time, pooled over all updates of one kind. */
function computeCoverageCurve(propagations: readonly Propagation[]): CoverageSample[] {
  const delays = propagations.flatMap((each) => each.delays).sort((a, b) => a - b)
  const audience = propagations.reduce((sum, each) => sum + each.audience + each.superseded, 0)
  return clampToAxis(delays.map((after, i) => ({ after, share: (i + 1) / audience })))
}

function clampToAxis(curve: readonly CoverageSample[]): CoverageSample[] {
  return curve.map(({ after, share }) => ({ after: Math.max(AXIS_MIN_MS, after), share }))
}
