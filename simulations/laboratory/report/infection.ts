/** Plots how updates propagate through a cluster, next to the theoretical epidemic model. */
import * as Plot from '@observablehq/plot'
import { log10 } from '../../../src/base/math.js'
import { createGossipSettings } from '../../../src/gossip/settings.js'
import type { Delay } from '../../delay.js'
import { FAULT_FREE_LINK } from '../../links.js'
import {
  computeEpidemicCurve,
  computeLogisticCurve,
  type EpidemicModel,
  type CoverageSample,
} from '../../measures/epidemic.js'
import { sortAscending, quantile } from '../../measures/statistics.js'
import type { Propagation } from '../../measures/propagation.js'
import type { Scenario } from '../../scenario.js'
import type { SimulationPlan } from '../plan.js'
import type { VariantResult } from '../run-plan.js'
import { renderPlot, palette, type Drawing } from './drawing.js'

/** The plotted kinds of update: a node's join, and a metadata change. */
const PLOTTED_UPDATES = ['arrival', 'fact'] as const
/** A logarithmic axis cannot start at 0. */
const AXIS_MIN_MS = 0.2

interface CoveragePoint extends CoverageSample {
  readonly news: string
}

export function plotPropagation(
  { scenario }: SimulationPlan,
  results: readonly VariantResult[],
): Drawing | undefined {
  const spreads = results[0]?.measured.recorded.spreads ?? []
  const measured = PLOTTED_UPDATES.flatMap((news) => {
    const all = spreads.filter((each) => each.news === news && each.took.length > 1)
    return all.length === 0
      ? []
      : computeCoverageCurve(all).map((point): CoveragePoint => ({ ...point, news }))
  })
  if (measured.length === 0) return undefined
  const svg = renderPlot(
    { label: 'Fraction of nodes reached, by time since the update', height: 320 },
    {
      marginRight: 90,
      x: {
        type: 'log',
        label: 'ms since the update (log scale)',
        labelArrow: 'none',
        ticks: [0.2, 1, 10, 100, 1000, 10_000],
        tickFormat: (value: number) => String(value),
      },
      y: {
        label: '% of nodes reached',
        labelArrow: 'none',
        percent: true,
        grid: true,
        domain: [0, 100],
      },
      marks: createMarks(measured, createEpidemicModel(scenario)),
    },
  )
  return {
    title: 'Propagation of updates',
    caption:
      'Solid: measured, over all updates of that kind. Dashed: the epidemic model, in which ' +
      'a node forwards an update at once and again in every round. Dotted: the logistic ' +
      'curve for rounds alone.',
    svg,
    data: measured.map(({ news, after, share }) => ({ news, ms: after, share })),
  }
}

function createMarks(measured: readonly CoveragePoint[], setting: EpidemicModel): Plot.Markish[] {
  const place = { x: 'after', y: 'share' } as const
  const colour = ({ news }: CoveragePoint): string =>
    news === 'fact' ? palette.ours : palette.ablated
  return [
    Plot.lineY(clampToAxis(computeLogisticCurve(setting)), {
      ...place,
      stroke: palette.other,
      strokeDasharray: '2 4',
    }),
    Plot.lineY(clampToAxis(computeEpidemicCurve(setting)), {
      ...place,
      stroke: palette.theory,
      strokeDasharray: '6 4',
    }),
    Plot.lineY(measured, {
      ...place,
      z: 'news',
      curve: 'step-after',
      stroke: colour,
      strokeWidth: 2.5,
    }),
    Plot.text(
      measured,
      Plot.selectLast({
        ...place,
        z: 'news',
        text: 'news',
        textAnchor: 'start',
        dx: 6,
        dy: 12,
        fill: colour,
      }),
    ),
  ]
}

/** The fraction of nodes reached over time, pooled over all updates of one kind. */
function computeCoverageCurve(spreads: readonly Propagation[]): CoverageSample[] {
  const took = spreads.flatMap((each) => each.took).sort((a, b) => a - b)
  const audience = spreads.reduce((sum, each) => sum + each.audience, 0)
  return clampToAxis(took.map((after, i) => ({ after, share: (i + 1) / audience })))
}

function clampToAxis(curve: readonly CoverageSample[]): CoverageSample[] {
  return curve.map(({ after, share }) => ({ after: Math.max(AXIS_MIN_MS, after), share }))
}

function createEpidemicModel({ nodes, links, settings }: Scenario): EpidemicModel {
  const { profile, ...changed } = settings
  const { gossipFanout, gossipPeriod, retransmits } = createGossipSettings(profile, changed)
  const delays = links.map(({ link }) => typicalDelay(link.delay ?? FAULT_FREE_LINK.delay))
  const meanDelay = delays.reduce((sum, each) => sum + each, 0) / Math.max(1, delays.length)
  return {
    nodes: Math.max(2, nodes.length),
    fanout: gossipFanout,
    period: gossipPeriod,
    sends: retransmits * Math.ceil(log10(nodes.length + 1)),
    delay: Math.max(typicalDelay(FAULT_FREE_LINK.delay), meanDelay),
  }
}

/** The mean of a delay, or its median if that is what the distribution provides. */
function typicalDelay(delay: Delay): number {
  switch (delay.kind) {
    case 'constant':
      return delay.of
    case 'uniform':
      return (delay.from + delay.to) / 2
    case 'exponential':
      return delay.from + delay.mean
    case 'lognormal':
      return delay.median
    case 'samples':
      return quantile(sortAscending(delay.of), 0.5) ?? 0
  }
}
