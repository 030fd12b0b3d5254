/**
 * The output of `ring --draw`: the ring as a circle, with each range in the colour of its primary
 * replica, the moving ranges on an inner track, and a legend. It fits a terminal of 80 by 24.
 */
import { toCommandLabel } from '../../base/text/change-labels.ts'
import { formatCount } from '../../base/text/quantity.ts'
import { getReplicaLiveness } from '../../base/store-status.ts'
import type { MovesResponse } from '../../client/api/change-schemas.ts'
import type { RangesResponse, RingResponse } from '../../client/api/response-schemas.ts'
import { drawCircle, drawSwatch, type Band, type ColourDepth } from '../terminal/circle.ts'
import { clip, padToWidth, visibleLength, wrapParagraph } from '../terminal/clip.ts'
import { drawBalanceBar, explainBalanceBars } from './balance-bars.ts'
import { formatNameList } from './names.ts'
import type { NodeColours } from './node-colours.ts'
import {
  formatOwnershipNote,
  formatShare,
  getRatioToFairShare,
  getShownShare,
} from './ownership.ts'
import { computeMovingArcs, findArcAt, tokenToTurn, type MovingArc } from './range-arcs.ts'
import { listRingOwners, type RingOwner } from './ring-owners.ts'
import { formatTable } from './table.ts'

export interface RingDrawing {
  readonly ring: RingResponse
  /** The ranges of the keyspaces whose movements are shown. Empty while nothing moves. */
  readonly keyspaces: readonly RangesResponse[]
  readonly moves: MovesResponse['moves']
  readonly colours: NodeColours
  /** Whether to add a bar to each node's ownership, if the circle can keep its size. */
  readonly wantsBars?: boolean
}

/** The moving ranges of one keyspace. */
interface Movement {
  readonly keyspace: string
  readonly arcs: readonly MovingArc[]
}

const CIRCLE_ROWS = 17
/** The circle shrinks to this to make room for the legend. Its centre then just holds the text. */
const MIN_CIRCLE_ROWS = 11
const RANGE_RADII = [0.76, 1] as const
const MOVING_RADII = [0.56, 0.68] as const
const MOVING_SYMBOL = '*'
const GAP = '   '
/** The legend goes below the circle unless it has this much room beside it, and its table fits. */
const MIN_LEGEND_COLUMNS = 36
const MAX_MOVES_SHOWN = 2

export function drawRing(drawing: RingDrawing, columns: number, depth: ColourDepth): string[] {
  const { ring } = drawing
  const owners = listRingOwners(ring.nodes, drawing.colours)
  const ownerByHost = new Map(
    owners.flatMap((owner) => owner.nodes.map(({ hostId }) => [hostId, owner] as const)),
  )
  const tokens = ring.nodes
    .flatMap(({ hostId, tokens: own }) =>
      own.map((token) => ({ hostId, turn: tokenToTurn(token) })),
    )
    .sort((a, b) => a.turn - b.turn)
  const movement = findLargestMovement(drawing.keyspaces)
  const ranges: Band = {
    radii: RANGE_RADII,
    // A range belongs to the token at its end, and the first token's range wraps around.
    paintAt: (turn) =>
      ownerByHost.get((tokens.find((t) => t.turn >= turn) ?? tokens[0])?.hostId ?? ''),
  }
  const moving: Band = {
    radii: MOVING_RADII,
    paintAt: (turn) => {
      const target = ownerByHost.get(findArcAt(movement?.arcs ?? [], turn)?.target ?? '')
      return target && { colour: target.colour, symbol: MOVING_SYMBOL }
    },
  }
  const centre = [
    formatCount(ring.nodes.length, 'node'),
    formatCount(tokens.length, 'range'),
    ring.epoch === null ? 'provisional' : `epoch ${ring.epoch}`,
  ]
  const table = formatLegendTable(owners, depth)
  const legendColumns = Math.max(MIN_LEGEND_COLUMNS, ...table.map(visibleLength))
  const rowsBeside = Math.floor((columns - legendColumns - GAP.length) / 2)
  const isBeside = rowsBeside >= MIN_CIRCLE_ROWS
  const rows = Math.min(CIRCLE_ROWS, isBeside ? rowsBeside : Math.floor(columns / 2))
  const circle = drawCircle(rows, [ranges, moving], centre, depth)
  const width = isBeside ? columns - 2 * rows - GAP.length : columns
  const hiddenMoves = drawing.moves.length - MAX_MOVES_SHOWN
  const withBars = formatLegendTable(owners, depth, ({ nodes }) =>
    drawBalanceBar(nodes, ring.rebalanceThreshold),
  )
  const hasBars =
    drawing.wantsBars === true &&
    ring.nodes.some((node) => getRatioToFairShare(node) !== undefined) &&
    withBars.every((line) => visibleLength(line) <= width)
  const legend = [
    ...(hasBars ? withBars : table),
    '',
    ...describeMovement(movement, ring.nodes, depth).flatMap((text) => wrapParagraph(text, width)),
    ...drawing.moves.slice(0, MAX_MOVES_SHOWN).map(formatMove),
    ...(hiddenMoves > 0 ? [`and ${formatCount(hiddenMoves, 'more change')}`] : []),
  ].map((line) => clip(line, width))
  const notes = [
    `Primary: share of the circle. Each range has its first replica's ${depth === 'none' ? 'mark' : 'colour'}.`,
    ...formatOwnershipNote(ring),
    ...(hasBars ? [explainBalanceBars(ring.rebalanceThreshold)] : []),
  ]
  return [
    ...(isBeside ? placeBeside(circle, legend) : [...circle, '', ...legend]),
    '',
    ...notes.flatMap((note) => wrapParagraph(note, columns)),
  ].map((line) => line.trimEnd())
}

function findLargestMovement(keyspaces: readonly RangesResponse[]): Movement | undefined {
  return keyspaces
    .map((ranges) => ({ keyspace: ranges.keyspace, arcs: computeMovingArcs(ranges) }))
    .filter(({ arcs }) => arcs.length > 0)
    .sort((a, b) => sumArcs(b.arcs) - sumArcs(a.arcs))[0]
}

/** The share of the ring that the arcs cover. A range with several targets has an arc for each. */
function sumArcs(arcs: readonly MovingArc[]): number {
  const lengths = new Map(arcs.map(({ from, to }) => [from, to - from]))
  return [...lengths.values()].reduce((sum, length) => sum + length, 0)
}

function formatLegendTable(
  owners: readonly RingOwner[],
  depth: ColourDepth,
  drawBar?: (owner: RingOwner) => string,
): string[] {
  const rows = owners.map((owner) => [
    `${drawSwatch(owner, depth)} ${owner.label}`,
    formatShare(owner.nodes.reduce((sum, { owns }) => sum + (owns ?? 0), 0)),
    formatShareSpread(owner.nodes),
    ...(drawBar ? [] : [formatStates(owner.nodes)]),
  ])
  const hasGroups = owners.some(({ nodes }) => nodes.length > 1)
  const table = formatTable([['    Node', 'Primary', hasGroups ? 'Each owns' : 'Owns'], ...rows])
  if (drawBar === undefined) return table
  // With single spaces, a bar and a state still fit beside the full circle in 80 columns.
  const width = Math.max(...table.map(visibleLength))
  const bars = ['', ...owners.map((owner) => `${drawBar(owner)} ${formatStates(owner.nodes)}`)]
  return table.map((line, i) => `${padToWidth(line, width)} ${bars[i] ?? ''}`.trimEnd())
}

/** `75.0%`, or `2.9-3.1%` for nodes that own different shares. */
function formatShareSpread(nodes: RingOwner['nodes']): string {
  const shares = nodes.flatMap((node) => getShownShare(node) ?? []).sort((a, b) => a - b)
  const least = formatShare(shares[0] ?? null)
  const most = formatShare(shares.at(-1) ?? null)
  return least === most ? most : `${least.slice(0, -1)}-${most}`
}

/** `joining, down` for a node, `2 down` for a group, and nothing for what is up and normal. */
function formatStates(nodes: RingOwner['nodes']): string {
  const states = nodes
    .flatMap((node) => [node.state, getReplicaLiveness(node)])
    .filter((state) => state !== 'normal' && state !== 'up')
  return [...Map.groupBy(states, (state) => state)]
    .map(([state, { length }]) => (nodes.length === 1 ? state : `${length} ${state}`))
    .join(', ')
}

function describeMovement(
  movement: Movement | undefined,
  nodes: RingOwner['nodes'],
  depth: ColourDepth,
): string[] {
  if (movement === undefined) return ['No range is moving.']
  const targets = new Set(movement.arcs.map(({ target }) => target))
  const names = nodes.filter(({ hostId }) => targets.has(hostId)).map(({ name }) => name)
  const mark = depth === 'none' ? ` (${MOVING_SYMBOL})` : ''
  const share = formatShare(sumArcs(movement.arcs))
  return [
    `Inner arcs${mark}: replicas of ${share} of ${movement.keyspace} are moving to ${formatNameList(names)}.`,
  ]
}

/** `join n4: 40% streamed` */
function formatMove({ what, stage, copies }: MovesResponse['moves'][number]): string {
  // In the later stages, the last gossiped progress is out of date.
  if (stage === 'read-new') return `${toCommandLabel(what)}: streamed, finishing`
  if (stage === 'back') return `${toCommandLabel(what)}: rolling back`
  const fraction = copies.reduce((sum, stream) => sum + stream.fraction, 0) / copies.length
  const progress = copies.length === 0 ? 'in progress' : `${formatShare(fraction, 0)} streamed`
  return `${toCommandLabel(what)}: ${progress}`
}

function placeBeside(circle: readonly string[], legend: readonly string[]): string[] {
  const width = visibleLength(circle[0] ?? '')
  return Array.from(
    { length: Math.max(circle.length, legend.length) },
    (_, row) => `${padToWidth(circle[row] ?? '', width)}${GAP}${legend[row] ?? ''}`,
  )
}
