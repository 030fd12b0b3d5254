/**
 * Draws one frame of the replay of a ring change, as two panels. Each panel is a list of SVG
 * elements, so that the replay can store an element once for all the frames that have it.
 */
import { at } from '../../../src/base/assert.ts'
import { formatList } from '../../../src/base/text/format-list.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { formatCount, formatSeconds } from '../../../src/base/text/quantity.ts'
import {
  svgElement,
  svgRect,
  svgText,
  svgTooltip,
} from '../../../src/features/common/core/markup/svg.ts'
import type { UnitArc } from '../../scenarios/measures/ring-data.ts'
import {
  isFinalMember,
  type RecordedEpoch,
  type RingRecording,
} from '../../scenarios/measures/ring-recorder.ts'
import { capitalize } from '../conclusion.ts'
import { wrapWithUnits } from '../text-layout.ts'
import { pickColour } from './curve-styles.ts'
import { palette } from './drawing.ts'
import type { NodeView, RingFrame } from './ring-frames.ts'

export const PANEL_WIDTH_PX = 420
export const CIRCLE_PANEL_HEIGHT_PX = 492

const CENTRE = { x: PANEL_WIDTH_PX / 2, y: 232 }
const NODE_RADIUS_PX = 160
/** A larger cluster gets several circles of nodes, which share this width. */
const LANES_WIDTH_PX = 44
const MAX_NODES_PER_LANE = 110
const MAX_NAMED_NODES = 60
const BANDS = { outerPx: 126, widthPx: 64, maxStepPx: 20 }
/** A narrower range would be invisible. */
const MIN_ARC_WIDTH = 0.001

/** A row has this much room besides its lines of text. */
const ROW_HEAD_PX = 36
const LINE_HEIGHT_PX = 15
const LETTERS_PER_LINE = 58
const BAR = { x: 160, width: 160 }

/** From here on, the clock shows minutes or hours. */
const MAX_PRECISE_TIME_MS = 600_000

/** The colour of a plot after these is grey, and so nearly is the one before them in a dark theme. */
const EPOCH_COLOURS = 6

/** The first ring is grey, so that the change stands out. */
function getEpochColour(epoch: number): string {
  return epoch === 1 ? palette.muted : pickColour(1 + ((epoch - 2) % EPOCH_COLOURS))
}

export function formatFrameTime({ at: ms }: RingFrame): string {
  return ms < MAX_PRECISE_TIME_MS ? `${(ms / 1000).toFixed(3)} s` : formatSeconds(ms / 1000)
}

/** The epochs that running nodes hold, oldest first. */
function listHeldEpochs({ nodes }: RingFrame): number[] {
  return [...new Set(nodes.flatMap(({ epoch }) => epoch ?? []))].sort((a, b) => a - b)
}

/** Says in a few words whether the nodes agree. */
export function describeFrame(frame: RingFrame, { finalEpoch, steps }: RingRecording): string {
  const members = frame.nodes.filter(isFinalMember)
  const held = listHeldEpochs(frame)
  if (members.every(({ epoch }) => epoch === finalEpoch))
    return held.length > 1
      ? 'All nodes that stay have the final ring'
      : 'All nodes have the final ring'
  if (held.length > 1) return `The nodes hold ${held.length} different rings`
  if (frame.nodes.some(({ isProposing }) => isProposing)) return 'A majority ratifies the plan'
  const current = steps.findLast(({ from, to }) => from <= frame.at && frame.at < to)
  if (current?.step === 'streaming' && !frame.nodes.some(({ isCutOff }) => isCutOff))
    return 'Data moves'
  if (current?.step === 'views') return 'The views agree'
  if (at(held, 0) > 1) return `The nodes agree on epoch ${at(held, 0)}`
  return members.every(({ role, isInformed }) => isInformed || role === 'joining')
    ? 'All members know the requests'
    : 'A request spreads'
}

/** The nodes in a circle, around one band for each ring that any of them holds. */
export function drawCirclePanel(frame: RingFrame, recorded: RingRecording): string[] {
  const held = listHeldEpochs(frame)
  const step = Math.min(BANDS.maxStepPx, BANDS.widthPx / held.length)
  const bands = recorded.epochs
    .filter(({ epoch }) => held.includes(epoch))
    .reverse()
    .map((epoch, i) => drawBand(epoch, BANDS.outerPx - (i + 0.5) * step, 0.8 * step))
  const layout = new NodeLayout(frame.nodes.length)
  const centred = { 'text-anchor': 'middle' }
  return [
    svgText(CENTRE.x, 18, describeFrame(frame, recorded), {
      ...centred,
      'font-size': 16,
      'font-weight': 600,
    }),
    svgText(CENTRE.x, CENTRE.y + 7, formatFrameTime(frame), { ...centred, 'font-size': 20 }),
    ...bands,
    ...drawPartition(frame, layout),
    ...frame.nodes.flatMap((node, index) => drawNode(node, index, layout)),
    ...drawLegend(),
  ]
}

/** Places the nodes clockwise in the order of their names. */
class NodeLayout {
  readonly dotRadius: number
  readonly isNamed: boolean
  readonly nameSize: number
  private readonly lanes: number
  private readonly spokes: number

  constructor(count: number) {
    this.lanes = count <= MAX_NODES_PER_LANE ? 1 : Math.ceil(Math.sqrt(count / 24))
    this.spokes = Math.ceil(count / this.lanes)
    const gap = Math.min((2 * Math.PI * NODE_RADIUS_PX) / this.spokes, LANES_WIDTH_PX / this.lanes)
    this.dotRadius = Number(Math.min(8, 0.36 * gap).toFixed(1))
    this.isNamed = count <= MAX_NAMED_NODES
    this.nameSize = count <= (2 * MAX_NAMED_NODES) / 3 ? 13 : 10
  }

  /** The position of a node as a fraction of the circle. It may lie between two nodes. */
  getTurn(index: number, offset = 0): number {
    return (Math.floor(index / this.lanes) + offset) / this.spokes
  }

  locate(index: number): { x: number; y: number } {
    const lane = ((index % this.lanes) + 0.5) / this.lanes - 0.5
    return toPoint(this.getTurn(index), NODE_RADIUS_PX + lane * LANES_WIDTH_PX)
  }
}

function toPoint(turn: number, radius: number): { x: number; y: number } {
  const angle = 2 * Math.PI * turn
  // oxlint-disable-next-line murmur/same-everywhere -- rounding removes the digits that may differ
  const offset = { x: radius * Math.sin(angle), y: -radius * Math.cos(angle) }
  return {
    x: Number((CENTRE.x + offset.x).toFixed(1)),
    y: Number((CENTRE.y + offset.y).toFixed(1)),
  }
}

/** Draws two halves for each arc, because a single one cannot be a whole circle. */
function formatArcs(arcs: readonly UnitArc[], radius: number): string {
  const r = radius.toFixed(1)
  const paths = arcs.map(({ start, width }) => {
    const [from, middle, to] = [0, 0.5, 1].map((part) => {
      const { x, y } = toPoint(start + part * Math.max(width, MIN_ARC_WIDTH), radius)
      return `${x} ${y}`
    })
    return `M${from}A${r} ${r} 0 0 1 ${middle}A${r} ${r} 0 0 1 ${to}`
  })
  return paths.join('')
}

function drawBand({ epoch, moving, moved }: RecordedEpoch, radius: number, width: number): string {
  const drawArcs = (arcs: readonly UnitArc[], strokeWidth: number, opacity: number): string =>
    svgElement('path', { d: formatArcs(arcs, radius), 'stroke-width': strokeWidth, opacity })
  return svgElement('g', { fill: 'none', stroke: getEpochColour(epoch) }, [
    svgTooltip(`The ring of epoch ${epoch}`),
    drawArcs([{ start: 0, width: 1 }], width, 0.22),
    drawArcs(moving, width / 2.5, 1),
    drawArcs(moved, width, 1),
  ])
}

/** The nodes that are cut off are next to each other. */
function drawPartition({ nodes }: RingFrame, layout: NodeLayout): string[] {
  const first = nodes.findIndex(({ isCutOff }) => isCutOff)
  if (first < 0) return []
  const start = layout.getTurn(first, -0.5)
  const end = layout.getTurn(
    nodes.findLastIndex(({ isCutOff }) => isCutOff),
    0.5,
  )
  const d = formatArcs([{ start, width: end - start }], NODE_RADIUS_PX)
  const paint = {
    fill: 'none',
    stroke: palette.fault,
    'stroke-width': LANES_WIDTH_PX + 6,
    opacity: 0.16,
  }
  return [
    svgElement('path', { d, ...paint }),
    svgText(4, 48, 'Shaded: cut off', { fill: palette.fault }),
  ]
}

function drawNode(node: NodeView, index: number, layout: NodeLayout): string[] {
  const { x, y } = layout.locate(index)
  const isMarked = node.role !== 'staying'
  const label = toPoint(layout.getTurn(index), NODE_RADIUS_PX + 29)
  const font = {
    'text-anchor': 'middle',
    'font-size': layout.nameSize,
    fill: isMarked ? palette.text : palette.muted,
  }
  const name = `${ROLE_SIGNS[node.role]}${node.name}`
  return [
    drawDot(node, x, y, layout.dotRadius),
    ...(node.isProposing ? [drawHalo(x, y, layout.dotRadius)] : []),
    ...(layout.isNamed
      ? [svgText(label.x, label.y + 3, name, { ...font, 'font-weight': isMarked ? 700 : 400 })]
      : []),
  ]
}

const ROLE_SIGNS = { staying: '', joining: '+', leaving: '−', dead: '−' } as const

type DotState = Pick<NodeView, 'isStopped' | 'isInformed' | 'epoch'>

function drawDot(
  { isStopped, isInformed, epoch }: DotState,
  cx: number,
  cy: number,
  r: number,
): string {
  if (isStopped) {
    const d = `M${(cx - r).toFixed(1)} ${(cy - r).toFixed(1)}l${2 * r} ${2 * r}m0 ${-2 * r}l${-2 * r} ${2 * r}`
    return svgElement('path', { d, stroke: palette.fault, 'stroke-width': 1.5 })
  }
  const stroke = epoch === undefined ? palette.muted : getEpochColour(epoch)
  const dashes = epoch === undefined && { 'stroke-dasharray': '2 2' }
  const fill = isInformed && epoch !== undefined ? stroke : 'none'
  return svgElement('circle', { cx, cy, r, fill, stroke, ...dashes })
}

function drawHalo(cx: number, cy: number, r: number): string {
  return svgElement('circle', {
    cx,
    cy,
    r: r + 4,
    fill: 'none',
    stroke: palette.text,
    'stroke-width': 2,
  })
}

function drawLegend(): string[] {
  const dot = (state: Partial<DotState>) => (x: number, y: number) =>
    drawDot({ isStopped: false, isInformed: false, epoch: 1, ...state }, x, y, 4)
  const entries = [
    ['knows all requests', dot({ isInformed: true })],
    ['does not yet', dot({})],
    ['has no ring yet', dot({ epoch: undefined })],
    ['proposes', (x: number, y: number) => drawHalo(x, y, 2)],
    ['has stopped', dot({ isStopped: true })],
  ] as const
  return entries.flatMap(([label, draw], i) => {
    const x = 12 + 146 * (i % 3)
    const y = CIRCLE_PANEL_HEIGHT_PX - 34 + 20 * Math.floor(i / 3)
    return [draw(x, y), svgText(x + 12, y + 4, label, { fill: palette.muted })]
  })
}

/** The list has a row for the requests, and one for each epoch that was applied or proposed. */
function listRowEpochs({ epochs, proposals }: RingRecording): number[] {
  return [...new Set([...epochs, ...proposals].map(({ epoch }) => epoch))]
}

/** Returns the top of each row, and the bottom of the last. A row has room for its final text. */
function layOutRows(recorded: RingRecording): number[] {
  const texts = listRowEpochs(recorded).map((epoch) => describeEpoch(epoch, recorded, Infinity))
  const tops = [0]
  for (const text of [describeRequests(recorded), ...texts]) {
    // The text of an epoch that is not ratified yet may take one more line.
    const lines = wrapWithUnits(text, LETTERS_PER_LINE).length + 1
    tops.push(at(tops, tops.length - 1) + ROW_HEAD_PX + LINE_HEIGHT_PX * lines)
  }
  return tops
}

export function measureListPanel(recorded: RingRecording): number {
  return layOutRows(recorded).at(-1) ?? 0
}

/** Returns '' if the epoch has been neither proposed nor ratified by then. */
function describeEpoch(epoch: number, { epochs, proposals }: RingRecording, now: Millis): string {
  const isDue = (each: { epoch: number; at: Millis }) => each.epoch === epoch && each.at <= now
  const ratified = epochs.find(isDue)
  const proposers = [...new Set(proposals.filter(isDue).map(({ by }) => by))]
  if (ratified === undefined && proposers.length === 0) return ''
  const proposed = proposers.length === 0 ? '' : `Proposed by ${formatList(proposers)}. `
  const reasons =
    epoch === 1 ? ['the ring before the change'] : (ratified?.reasons ?? ['not ratified yet'])
  return `${proposed}${capitalize(reasons.join('; '))}.`
}

/** How many nodes know the requests, and how many hold each epoch. */
export function drawListPanel(frame: RingFrame, recorded: RingRecording): string[] {
  const running = frame.nodes.filter(({ isStopped }) => !isStopped)
  const rows = listRowEpochs(recorded).map((epoch): Row => {
    const isRatified = recorded.epochs.some((each) => each.epoch === epoch && each.at <= frame.at)
    return {
      title: `Epoch ${epoch}${epoch === recorded.finalEpoch && isRatified ? ', final' : ''}`,
      colour: getEpochColour(epoch),
      count: running.filter((node) => node.epoch === epoch).length,
      text: describeEpoch(epoch, recorded, frame.at),
    }
  })
  const requests: Row = {
    title: 'Know all requests',
    colour: palette.text,
    count: running.filter(({ isInformed }) => isInformed).length,
    text: describeRequests(recorded),
  }
  const tops = layOutRows(recorded)
  return [requests, ...rows].flatMap((row, i) =>
    row.text === '' ? [] : drawRow(row, at(tops, i), running.length),
  )
}

interface Row {
  readonly title: string
  readonly colour: string
  readonly count: number
  readonly text: string
}

function describeRequests({ nodes }: RingRecording): string {
  const verbs = { joining: 'Join', leaving: 'Decommission', dead: 'Remove' }
  const sentences = Object.entries(verbs).flatMap(([role, verb]) => {
    const names = nodes.flatMap((node) => (node.role === role ? node.name : []))
    return names.length === 0 ? [] : `${verb} ${formatList(names)}.`
  })
  return sentences.join(' ')
}

function drawRow({ title, colour, count, text }: Row, top: number, total: number): string[] {
  const lines = wrapWithUnits(text, LETTERS_PER_LINE)
  return [
    svgText(4, top + 18, title, { 'font-size': 14, 'font-weight': 600, fill: colour }),
    svgRect(BAR.x, top + 8, BAR.width, 11, { fill: colour, opacity: 0.12 }),
    svgRect(BAR.x, top + 8, Math.round((BAR.width * count) / total), 11, { fill: colour }),
    svgText(BAR.x + BAR.width + 10, top + 18, formatCount(count, 'node'), {
      fill: count === 0 ? palette.muted : palette.text,
    }),
    svgElement('g', { fill: palette.muted, 'font-size': 12 }, [
      ...lines.map((line, i) => svgText(4, top + ROW_HEAD_PX + LINE_HEIGHT_PX * i, line)),
    ]),
  ]
}
