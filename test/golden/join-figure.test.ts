/**
 * Generates the picture of a join in six steps, for the README, the architecture page and chapter 24.
 * Its rings are those that the planner decides.
 */
import { test } from '@jest/globals'
import { arrow, centredAt, label, onCircle, type Point } from '../../book/course/figures/shapes.ts'
import { renderSvgFrame } from '../../simulations/lessons/plot.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { NODE_COLOURS } from '../../src/cli/layout/node-colours.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { svgElement, svgRect } from '../../src/features/common/core/markup/svg.ts'
import { createArcPath } from '../../src/features/dashboard/page/ring/circle.ts'
import { Placement } from '../../src/ring/placement.ts'
import { rangeFraction, type Range } from '../../src/ring/range.ts'
import { fractionBetween, MIN_TOKEN } from '../../src/ring/token.ts'
import { computeTransfers, totalTransferFraction } from '../../src/ring/transfer.ts'
import { applyChanges, createJoiningNode, finishMoves } from '../cluster/fixture.ts'
import { hostIdFor, withKeyspace } from '../cluster/fixture.ts'
import { expectGeneratedFile } from './generated.ts'

/** Few tokens and one replica, so that each range is visible and has one owner. */
const TOKENS = 4
const REPLICAS = 1
const MEMBERS = ['n1', 'n2', 'n3', 'n4']
const JOINER = 'n5'

/** As an image, the picture has its own background, because a page's theme may differ from the system's. */
const IMAGE_STYLE = `.paper{fill:#fff}
@media (prefers-color-scheme:dark){.figure{--fg:#e6e9ee;--series-0:#5cb3f0;--series-2:#3fc79a}.paper{fill:#14171d}}`
const IMAGE_WIDTH = 560

const TITLE = 'A ring of four nodes rebalances when a fifth joins'
/** Three panels in a row are still legible on a phone. */
const PANEL_WIDTH = 150
const MARGIN = 15
const PANEL_HEIGHT = 190
const WIDTH = 3 * PANEL_WIDTH + 2 * MARGIN
const HEIGHT = 2 * PANEL_HEIGHT
const RADIUS = 48
const BAND = 12
/** The gap between ranges, as a fraction of the ring. */
const GAP = 0.004

test('docs/figures/join.svg shows what the planner does (update it with npm run regenerate -- golden)', () => {
  const createNode = (name: string) => createJoiningNode(name, TOKENS, MAX_FEATURE_LEVEL)
  const first = withKeyspace(createFirstRecord(MEMBERS.map(createNode), 0), REPLICAS)
  const last = finishMoves(applyChanges(first, [{ kind: 'join', who: createNode(JOINER) }]))
  const panels = drawJoin(first.record, last.record)
  const background = [
    svgElement('style', {}, [IMAGE_STYLE]),
    svgRect(0, 0, WIDTH, HEIGHT, { class: 'paper', rx: 10 }),
  ]
  const image = renderSvgFrame(TITLE, WIDTH, HEIGHT, [...background, ...panels])
  expectGeneratedFile(
    'docs/figures/join.svg',
    image.replace('<svg ', `<svg width="${IMAGE_WIDTH}" `),
  )
  expectGeneratedFile('book/src/join.svg', renderSvgFrame(TITLE, WIDTH, HEIGHT, panels))
})

function drawJoin(first: RingRecord, last: RingRecord): string[] {
  const before = getKeyspacePlacement(first)
  const after = getKeyspacePlacement(last)
  const transfers = computeTransfers(before, after)
  const seat = (index: number): Point => onCircle((index - 0.5) / MEMBERS.length, 56)
  const members = MEMBERS.map((name, i) => drawNode(seat(i), name))
  const link = (from: number, to: number, series: number) =>
    arrow(seat(from), seat(to), { series, gap: 16 })
  const annotate = (index: number, text: string): string => {
    const [x, y] = seat(index)
    return label([x, y - Math.sign(y) * 25], text, { 'font-size': 13 })
  }
  return [
    drawPanel(
      0,
      ['A request', 'spreads'],
      [
        ...members,
        drawNode([0, 0], JOINER),
        arrow([0, 0], seat(0), { gap: 16 }),
        link(0, 1, 0),
        link(0, 3, 0),
        link(1, 2, 0),
      ],
    ),
    drawPanel(
      1,
      ['The views', 'agree'],
      [...members, ...MEMBERS.map((_, i) => annotate(i, `${JOINER} joins`))],
    ),
    drawPanel(
      2,
      ['Each voter computes', 'the same plan'],
      [...members, ...MEMBERS.map((_, i) => centredAt(seat(i), drawRing(after, 23, 9)))],
    ),
    drawPanel(
      3,
      ['A majority', 'ratifies it'],
      [...members, ...drawRing(after, 14, 7), ...[1, 2, 3].map((i) => annotate(i, 'yes'))],
    ),
    drawPanel(
      4,
      ['Data', 'moves'],
      [
        ...drawRing(before),
        ...transfers.map(({ range, target }) =>
          drawRange(range, target.id, RADIUS + BAND + 2, BAND),
        ),
        label([0, -9], formatPercent(totalTransferFraction(transfers))),
        label([0, 9], `to ${JOINER}`),
      ],
    ),
    drawPanel(
      5,
      ['The load', 'falls'],
      [
        ...drawRing(after),
        label([0, -9], `n1: ${formatShare(after, 'n1')}`),
        label([0, 9], `was ${formatShare(before, 'n1')}`),
      ],
    ),
  ]
}

function getKeyspacePlacement(record: RingRecord): Placement {
  return new Placement(
    getTokenRing(record),
    assertDefined(record.keyspaces[0], 'a keyspace').replication,
  )
}

function drawPanel(
  index: number,
  [first, second]: readonly [string, string],
  parts: readonly string[],
): string {
  const x = MARGIN + ((index % 3) + 0.5) * PANEL_WIDTH
  const y = Math.floor(index / 3) * PANEL_HEIGHT + 116
  return centredAt(
    [x, y],
    [label([0, -99], `${index + 1}. ${first}`), label([0, -82], second), ...parts],
  )
}

function formatShare({ ring }: Placement, name: string): string {
  let share = 0
  for (let i = 0; i < ring.size; i++)
    if (ring.ownerAt(i).id === hostIdFor(name)) share += rangeFraction(ring.rangeAt(i))
  return formatPercent(share)
}

function drawNode([x, y]: Point, name: string): string {
  const disc = svgElement('circle', { cx: x, cy: y, r: 14, fill: getColour(hostIdFor(name)) })
  return disc + label([x, y], name, { style: 'fill:#111' })
}

function drawRing({ ring }: Placement, radius = RADIUS, band = BAND): string[] {
  return Array.from({ length: ring.size }, (_, i) =>
    drawRange(ring.rangeAt(i), ring.ownerAt(i).id, radius, band),
  )
}

function drawRange(range: Range, owner: string, radius: number, band: number): string {
  const from = fractionBetween(MIN_TOKEN, range.left)
  return svgElement('path', {
    d: createArcPath(from + GAP / 2, from + rangeFraction(range) - GAP / 2, radius),
    fill: 'none',
    stroke: getColour(owner),
    'stroke-width': band,
  })
}

function getColour(hostId: string): string {
  return at(NODE_COLOURS, [...MEMBERS, JOINER].map(hostIdFor).indexOf(hostId))
}

function formatPercent(share: number): string {
  return `${Math.round(share * 100)}%`
}
