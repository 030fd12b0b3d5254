/** Plots the course of a ring change, and how even the ring is before and after it. */
import * as Plot from '@observablehq/plot'
import { compareNatural } from '../../../src/base/text/natural-order.ts'
import { REBALANCE_STEPS } from '../../../src/features/common/core/rebalance-steps.ts'
import { chooseTimeUnit } from '../../scenarios/measures/labels.ts'
import { isFinalMember, type RingRecording } from '../../scenarios/measures/ring-recorder.ts'
import { findAppliedAt } from '../../scenarios/measures/ring-summary.ts'
import type { VariantResult } from '../run-plan.ts'
import { drawMarkers } from './curve-styles.ts'
import { palette, type Chart, type Drawing, type LegendEntry } from './drawing.ts'

/** One node's part in a step of the change. */
interface Moment {
  readonly protocol: string
  readonly step: string
  readonly node: string
  readonly event: 'learns' | 'proposes'
  readonly seconds: number
}

const PROPOSAL: LegendEntry = {
  label: 'a node proposes the epoch',
  colour: palette.ablated,
  shape: 'diamond',
  isHollow: true,
}
const RECEIPT: LegendEntry = { label: 'a node learns of it', colour: palette.ours, shape: 'circle' }

const STEP: LegendEntry = {
  label: 'a step, from start to end',
  colour: palette.text,
  shape: 'square',
}

/** One row for each step that happened. Those of the requests and epochs have a dot per node. */
export function plotEpochs(results: readonly VariantResult[]): Drawing | undefined {
  const runs = results.flatMap(({ variant, measured: { recorded } }) =>
    recorded.ring === undefined ? [] : { protocol: variant.name, ring: recorded.ring },
  )
  const moments = runs.flatMap(({ protocol, ring }) => listMoments(protocol, ring))
  if (moments.length === 0) return undefined
  const spans = runs.flatMap(({ protocol, ring }) =>
    ring.steps.map((span) => ({ ...span, protocol, step: REBALANCE_STEPS[span.step] })),
  )
  const getRow = ({ protocol, step }: Pick<Moment, 'protocol' | 'step'>): string =>
    results.length > 1 ? `${protocol}: ${step}` : step
  const rows = runs.flatMap(({ protocol }) => {
    const ofRun = [...spans, ...moments].filter((each) => each.protocol === protocol)
    return [...new Set(ofRun.map(getRow))].sort(compareNatural)
  })
  const receipts = moments.filter(({ event }) => event === 'learns')
  const unit = chooseTimeUnit(1000 * findEnd(moments))
  const channels = { x: ({ seconds }: Moment) => (1000 * seconds) / unit.ms, y: getRow }
  const chart: Chart = {
    label: 'The steps of the change, and when each node learns of the requests and of each epoch',
    area: rows,
    x: { label: `${unit.name} since the change began`, zero: true, nice: true, grid: true },
    y: { grid: true },
    marks: [
      Plot.ruleY(spans, {
        x1: spans.map(({ from }) => from / unit.ms),
        x2: spans.map(({ to }) => to / unit.ms),
        y: getRow,
        stroke: STEP.colour,
        strokeWidth: 7,
        // Keeps an instant visible.
        inset: -2,
      }),
      Plot.dot(thinOut(receipts, getRow), {
        ...channels,
        r: 3,
        fill: RECEIPT.colour,
        fillOpacity: 0.5,
      }),
      drawMarkers(
        moments.filter(({ event }) => event === 'proposes'),
        { ...channels, dy: -9 },
        PROPOSAL,
      ),
    ],
    legend: [STEP, RECEIPT, PROPOSAL],
  }
  return {
    title: 'From the requests to the final ring',
    caption:
      'The requests spread by gossip. The voters wait until they have all known the same requests ' +
      'for a while, and then take turns to propose. Each range movement takes three epochs, and repeats ' +
      'the steps. Step 2 is missing if the voters proceeded at their deadline, and step 6 unless the ring grew. ' +
      'Step 5 includes any wait for replicas that are cut off.',
    chart,
    data: moments.map((moment) => ({ ...moment })),
  }
}

function listMoments(protocol: string, { nodes, epochs, proposals }: RingRecording): Moment[] {
  const create = (
    step: string,
    node: string,
    event: Moment['event'],
    at: number | null,
  ): Moment[] =>
    at === null ? [] : [{ protocol, step, node, event, seconds: Math.round(at * 10) / 10_000 }]
  const members = nodes.filter(({ role }) => role === 'staying')
  const numbers = new Set([...epochs.slice(1), ...proposals].map(({ epoch }) => epoch))
  return [
    ...members.flatMap(({ name, informedAt }) =>
      create('all requests', name, 'learns', informedAt),
    ),
    ...[...numbers].flatMap((epoch) => {
      const step = `epoch ${epoch}`
      const ofEpoch = proposals.filter((proposal) => proposal.epoch === epoch)
      return [
        ...ofEpoch.flatMap(({ by, at }) => create(step, by, 'proposes', at)),
        ...nodes
          .filter(isFinalMember)
          .flatMap((node) => create(step, node.name, 'learns', findAppliedAt(node, epoch))),
      ]
    }),
  ]
}

function findEnd(moments: readonly Moment[]): number {
  return moments.reduce((latest, { seconds }) => Math.max(latest, seconds), 0)
}

/** Finer than the pixels of a plot. */
const POSITIONS_PER_ROW = 2000

/** Keeps one of the dots that would be drawn on top of each other. */
function thinOut(moments: readonly Moment[], getRow: (moment: Moment) => string): Moment[] {
  const end = findEnd(moments)
  const getKey = (moment: Moment): string =>
    `${getRow(moment)} ${Math.round((POSITIONS_PER_ROW * moment.seconds) / end)}`
  return [...new Map(moments.map((moment) => [getKey(moment), moment])).values()]
}

/** The axis shows at least this much around 100 %, so that an even ring looks even. */
const MIN_LOAD_DOMAIN = [90, 110]

export function plotOwnership([primary]: readonly VariantResult[]): Drawing | undefined {
  const comparison = primary?.measured.recorded.ring?.comparison ?? null
  if (comparison === null) return undefined
  const rows = { before: comparison.loadsBefore, after: comparison.loadsAfter }
  const data = Object.entries(rows).flatMap(([ring, loads]) =>
    loads.map((load) => ({ ring, percent: Math.round(10_000 * load) / 100 })),
  )
  const ends = [...MIN_LOAD_DOMAIN, ...data.map(({ percent }) => percent)]
  const chart: Chart = {
    label: 'The data of each node before and after the change',
    area: Object.keys(rows),
    x: {
      label: 'data of a node, in % of its fair share',
      domain: [Math.min(...ends), Math.max(...ends)],
      nice: true,
      grid: true,
    },
    marks: [
      Plot.ruleX([100], { stroke: palette.muted, strokeDasharray: '3 3' }),
      Plot.dot(data, { x: 'percent', y: 'ring', r: 4, fill: palette.ours, fillOpacity: 0.4 }),
    ],
  }
  return {
    title: 'How even the ring is',
    caption:
      'Each dot is a node. The run ends with the requested changes. If they leave the ring uneven, ' +
      'autoRebalance evens it later.',
    chart,
    data,
  }
}
