/**
 * Draws a topology plan as SVG: the ring with its transfers, key figures in the centre, and a
 * legend with each node's ownership. Supports light and dark themes.
 */
import type { Member } from './member.js'
import type { Placement } from './placement.js'
import type { NodePlan, Plan } from './plan.js'
import { formatRange, shareOf, type Range } from './range.js'
import { describeReplication } from './replication.js'
import { box, element, percent, text, title, type Attributes } from './svg.js'
import { compareTokens, MIN_TOKEN, shareBetween } from './token.js'
import type { Transfer } from './transfer.js'

/** All dimensions in this file are in pixels. */
const WIDTH = 1080
const MIDDLE = 564
/** A long legend makes the diagram taller than this. */
const HEIGHT = 560

/** A colour-blind-safe palette (Paul Tol). `colourAt` generates colours for further nodes. */
const COLOURS: readonly string[] = (
  '#4477aa #ee6677 #228833 #ccbb44 #66ccee #aa3377 ' +
  '#ee8866 #44bb99 #999933 #8877cc #cc6699 #77aadd'
).split(' ')

const STYLE = `
.paper { fill: #fff } text { fill: #1f2430 } .soft { fill: #6b7280 }
.track { fill: #eceff3 } .old { fill: #b4bac5 } .rest { stroke: #eceff3 }
.tick { stroke: #fff; stroke-opacity: .75 }
@media (prefers-color-scheme: dark) {
  .paper { fill: #14171d } text { fill: #e6e9ee } .soft { fill: #98a1b0 }
  .track { fill: #272c36 } .old { fill: #5a6372 } .rest { stroke: #272c36 }
  .tick { stroke: #14171d }
}
`

/** Colours by node ID. */
type Colours = ReadonlyMap<string, string>

/** Draws the ring and its legend as one SVG. */
export function drawPlan(plan: Plan): string {
  const height = Math.max(HEIGHT, legendHeight(plan))
  const colours = coloursOf(plan.nodes)
  const inside = [...ringPart(plan, colours, height), ...legend(plan, colours)]
  return frame({ x: 0, width: WIDTH, height }, inside)
}

/**
 * Draws the ring and its legend as separate SVGs, so that a page can arrange them side by side or
 * stacked.
 */
export function drawApart(plan: Plan): readonly [string, string] {
  const colours = coloursOf(plan.nodes)
  const ring = { x: 0, width: MIDDLE, height: HEIGHT }
  const beside = { x: MIDDLE, width: WIDTH - MIDDLE, height: legendHeight(plan) }
  return [frame(ring, ringPart(plan, colours, HEIGHT)), frame(beside, legend(plan, colours))]
}

interface Frame {
  readonly x: number
  readonly width: number
  readonly height: number
}

function frame({ x, width, height }: Frame, inside: readonly string[]): string {
  const attributes = {
    xmlns: 'http://www.w3.org/2000/svg',
    viewBox: `${x} 0 ${width} ${height}`,
    width,
    height,
    'font-family': 'system-ui, sans-serif',
    'font-size': 14,
  }
  const paper = box(x, 0, width, height, { class: 'paper' })
  const all = [element('style', {}, [STYLE]), paper, ...inside]
  const lines = all.map((one) => `\n${one}`)
  return `${element('svg', attributes, lines)}\n`
}

function ringPart(plan: Plan, colours: Colours, height: number): string[] {
  return [
    bands(plan, colours),
    ...topMark(),
    ...middle(plan),
    ...keyOf(plan).map((line, i) =>
      text(40, height - 24 + i * 16, line, { class: 'soft', 'font-size': 12 }),
    ),
  ]
}

function coloursOf(nodes: readonly NodePlan[]): Colours {
  return new Map(nodes.map(({ member }, i) => [member.id, colourAt(i)]))
}

function colourAt(i: number): string {
  return COLOURS[i] ?? `hsl(${Math.round((i * 137.508) % 360)} 45% ${45 + (i % 3) * 12}%)`
}

function topMark(): string[] {
  const y = CENTER - RADIUS - 24
  return [
    text(CENTER + 8, 10, '-2^63, clockwise', { class: 'soft', 'font-size': 11 }),
    element('path', { class: 'soft', d: `M ${CENTER - 0.5} 2 h 1 V ${y} h -1 z` }),
  ]
}

function middle({ before, after, moved, imbalance }: Plan): string[] {
  const part = moved / Math.max(after.width, 1)
  const even = imbalance.after.toFixed(2)
  const times = before === after ? even : `${imbalance.before.toFixed(2)} → ${even}`
  const lines: readonly (readonly [string, number])[] = [
    [`${after.ring.members.length} nodes`, 24],
    [`${after.ring.size} tokens`, 15],
    [describeReplication(after.replication), 12],
    [moved > 0 ? `${percent(part)} of all data moves` : 'nothing moves', 17],
    [`fullest node ${times} times`, 13],
    ["its rack's mean", 13],
  ]
  return lines.map(([content, size], i) => {
    const strong = size > 15 ? { 'font-weight': 600 } : { class: 'soft' }
    const style = { 'text-anchor': 'middle', 'font-size': size, ...strong }
    return text(CENTER, CENTER - 56 + i * 27, content, style)
  })
}

function keyOf({ flows }: Plan): string[] {
  const inner = 'Inner band: the owner of each range.'
  if (flows.length === 0) return [`${inner} No data is streamed.`]
  return [inner, 'Outer bands: streamed ranges, in the colour of the receiving node.']
}

// ---- The ring ----

// The inner band shows each range's owner, and the outer bands the nodes that the range is streamed
// to. The minimum token is at the top and tokens increase clockwise. Arcs are drawn as dashes of
// full circles, because `Math.sin` may differ between platforms.

/** The x and y coordinate of the ring's centre. */
const CENTER = 270
/** Measured to the middle of the band. */
const RADIUS = 200
const BAND = 46
/**
 * Outer bands for ranges that are streamed to several nodes. Further arcs overlap on the last band.
 */
const LANES = 3
const LANE = 8
/** Rings with more tokens are drawn without ticks. */
const MOST_TICKS = 400
/**
 * Beyond this count, refilled ranges are narrower than a pixel, so each gets one arc instead of one
 * per target.
 */
const MOST_REFILLS = 2000

function bands(plan: Plan, colours: Colours): string {
  return element('g', { fill: 'none' }, [
    circle(laneAt(0), LANE, { class: 'rest' }),
    ...owners(plan.after, colours),
    ...ticks(plan.after),
    ...received(copiesOf(plan), colours),
  ])
}

type Drawn = Pick<Transfer, 'range' | 'share' | 'source' | 'target'>

/**
 * Returns transfers and refills in range order, the order in which they are assigned to outer
 * bands.
 */
function copiesOf({ transfers, refills }: Plan): readonly Drawn[] {
  if (refills.length === 0) return transfers
  const most = refills.length > MOST_REFILLS ? 1 : Infinity
  const refilled = refills.flatMap(({ range, share, targets }) =>
    targets.slice(0, most).map((target) => ({ range, share, source: undefined, target })),
  )
  return [...transfers, ...refilled].sort((a, b) => compareTokens(a.range.right, b.range.right))
}

function owners({ ring }: Placement, colours: Colours): string[] {
  return Array.from({ length: ring.size }, (_, i) => {
    const { id } = ring.ownerAt(i)
    const range = ring.rangeAt(i)
    const says = `${formatRange(range)} ${percent(ring.shareAt(i))}, owner ${id}`
    return arc(range, RADIUS, BAND, colours.get(id), says)
  })
}

function received(transfers: readonly Drawn[], colours: Colours): string[] {
  const ends = Array.from({ length: LANES }, () => -1)
  return transfers.map(({ range, share, source, target }) => {
    const left = shareBetween(MIN_TOKEN, range.left)
    const start = left + share > 1 + 1e-9 ? left - 1 : left
    const free = ends.findIndex((end) => end <= start + 1e-9)
    const lane = free < 0 ? LANES - 1 : free
    ends[lane] = start + share
    const from = source === undefined ? '' : ` from ${source.id}`
    const says = `${formatRange(range)} ${percent(share)}, streamed to ${target.id}${from}`
    return arc(range, laneAt(lane), LANE, colours.get(target.id), says)
  })
}

function laneAt(lane: number): number {
  return RADIUS + 34 + lane * 10
}

function arc(range: Range, radius: number, width: number, colour = '#888', says: string): string {
  const start = shareBetween(MIN_TOKEN, range.left)
  const length = shareOf(range)
  const dash = {
    pathLength: 1,
    'stroke-dasharray': `${length.toFixed(6)} ${(1 - length).toFixed(6)}`,
    'stroke-dashoffset': -start,
    transform: `rotate(-90 ${CENTER} ${CENTER})`,
  }
  return circle(radius, width, { stroke: colour, ...dash }, [title(says)])
}

function circle(
  radius: number,
  width: number,
  more: Attributes,
  inside: readonly string[] = [],
): string {
  const place = { cx: CENTER, cy: CENTER, r: radius, 'stroke-width': width }
  return element('circle', { ...place, ...more }, inside)
}

/** Marks the tokens by thin gaps in the band of owners. */
function ticks({ ring }: Placement): string[] {
  if (ring.size > MOST_TICKS) return []
  const top = CENTER - RADIUS - BAND / 2
  return Array.from({ length: ring.size }, (_, i) => {
    const turn = (shareBetween(MIN_TOKEN, ring.tokenAt(i)) * 360).toFixed(4)
    const line = { x1: CENTER, x2: CENTER, y1: top, y2: top + BAND, class: 'tick' }
    return element('line', { ...line, transform: `rotate(${turn} ${CENTER} ${CENTER})` })
  })
}

// ---- The legend: bars for each node's ownership before and after, and the largest flows ----

/** The horizontal layout of the legend. */
const LEFT = 580
const BARS = LEFT + 140
const BAR = 170
const RIGHT = 1068
const ROW = 30
const FLOW = 24
/** Further nodes and flows are left out of the legend and only counted. */
const MOST_ROWS = 40
const MOST_FLOWS = 8

const SMALL = { class: 'soft', 'font-size': 12 } as const

function legendHeight(plan: Plan): number {
  const rows = Math.min(plan.nodes.length, MOST_ROWS)
  return 170 + rows * ROW + Math.min(plan.flows.length, MOST_FLOWS) * FLOW
}

function legend(plan: Plan, colours: Colours): string[] {
  const rows = plan.nodes.slice(0, MOST_ROWS)
  const hidden = plan.nodes.length - rows.length
  const share = ({ before, after }: NodePlan): number =>
    Math.max(before?.effective ?? 0, after?.effective ?? 0)
  const most = plan.nodes.reduce((max, node) => Math.max(max, share(node)), 0) || 1
  const bottom = 110 + rows.length * ROW
  return [
    text(LEFT + 26, 64, 'node', SMALL),
    text(BARS, 64, 'ownership, before and after', SMALL),
    text(RIGHT, 64, 'receives', { ...SMALL, 'text-anchor': 'end' }),
    ...rows.flatMap((node, i) => row(node, 92 + i * ROW, most, colours)),
    ...(hidden > 0 ? [text(LEFT + 26, bottom - 14, `and ${hidden} more`, SMALL)] : []),
    ...flowRows(plan, bottom + 10, colours),
  ]
}

function row(node: NodePlan, y: number, most: number, colours: Colours): string[] {
  const { member, before, after, receives } = node
  const state = before === undefined ? ' joins' : after === undefined ? ' leaves' : ''
  const weight = state === '' ? {} : { 'font-weight': 700 }
  const width = (share = 0): number => (share / most) * BAR
  const fill = colours.get(member.id) ?? '#888'
  const bold = { 'font-size': 12, 'text-anchor': 'end', 'font-weight': 600 }
  return [
    box(LEFT, y - 12, 16, 16, { fill }),
    text(LEFT + 26, y, short(member.id) + state, weight),
    text(LEFT + 26, y + 12, short(whereOf(member), 24), { class: 'soft', 'font-size': 10 }),
    box(BARS, y - 11, BAR, 14, { class: 'track' }),
    box(BARS, y - 11, width(before?.effective), 4, { class: 'old' }),
    box(BARS, y - 6, width(after?.effective), 9, { fill }),
    text(BARS + BAR + 10, y, between(before?.effective, after?.effective), { 'font-size': 12 }),
    ...(receives > 0 ? [text(RIGHT, y, percent(receives), bold)] : []),
  ]
}

function between(before: number | undefined, after: number | undefined): string {
  if (before === undefined) return percent(after ?? 0)
  if (after === undefined) return `${percent(before)} → 0`
  const same = percent(before) === percent(after)
  return same ? percent(after) : `${percent(before)} → ${percent(after)}`
}

function flowRows({ flows: all, after }: Plan, top: number, colours: Colours): string[] {
  const flows = all.slice(0, MOST_FLOWS)
  if (flows.length === 0) return []
  const more = all.length > flows.length ? `, the largest of ${all.length}` : ''
  const rows = flows.flatMap(({ from, to, share }, i) => {
    const y = top + 28 + i * FLOW
    const fill = (id = ''): { fill: string } => ({ fill: colours.get(id) ?? '#888' })
    return [
      box(LEFT + 26, y - 12, 14, 14, fill(from?.id)),
      text(LEFT + 48, y, `${short(from?.id ?? 'none')} →`),
      box(BARS, y - 12, 14, 14, fill(to.id)),
      text(BARS + 22, y, short(to.id)),
      text(BARS + BAR + 10, y, percent(share / Math.max(after.width, 1)), { 'font-size': 12 }),
    ]
  })
  return [text(LEFT + 26, top, `transfers, as a share of all data${more}`, SMALL), ...rows]
}

export function whereOf({ dc, rack }: Member): string {
  return rack === '' ? dc : `${dc} / ${rack}`
}

function short(content: string, most = 12): string {
  // Split by code point, so that no surrogate pair is cut in half.
  const letters = Array.from(content)
  return letters.length <= most ? content : `${letters.slice(0, most - 1).join('')}…`
}
