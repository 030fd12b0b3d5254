/** Generates the README's picture: a ring before, during and after a join that the planner decides. */
import { test } from '@jest/globals'
import { renderSvgFrame } from '../../simulations/lessons/plot.js'
import { assertDefined, at } from '../../src/base/assert.js'
import { NODE_COLOURS } from '../../src/cli/layout/node-colours.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { svgElement, svgRect, svgText } from '../../src/features/common/core/markup/svg.js'
import { createArcPath, pointAt } from '../../src/features/dashboard/page/ring/circle.js'
import { getOwnership } from '../../src/ring/ownership.js'
import { Placement } from '../../src/ring/placement.js'
import { rangeFraction, type Range } from '../../src/ring/range.js'
import { fractionBetween, MIN_TOKEN } from '../../src/ring/token.js'
import { computeTransfers, totalTransferFraction } from '../../src/ring/transfer.js'
import { applyChanges, createJoiningNode, finishMoves } from '../cluster/fixture.js'
import { hostIdFor, withKeyspace } from '../cluster/fixture.js'
import { expectGeneratedFile } from './generated.js'

/** Few tokens and one replica, so that a range is wide enough for the name of its only owner. */
const TOKENS = 4
const REPLICAS = 1
const MEMBERS = ['n1', 'n2', 'n3', 'n4']
const JOINER = 'n5'

/** The picture has its own background, because a page's theme may differ from the system's. */
const STYLE = `.paper{fill:#fff}.figure text.on-light{fill:#111}
@media (prefers-color-scheme:dark){.figure{--fg:#e6e9ee}.paper{fill:#14171d}}`

const PANEL_WIDTH = 290
const HEIGHT = 330
const RADIUS = 88
const BAND = 30
/** As fractions of the ring: the gap between ranges, and the shortest range that gets a name. */
const GAP = 0.003
const MIN_NAMED_RANGE = 0.035
const CENTRED = { 'text-anchor': 'middle' }

test('docs/figures/join.svg shows what the planner does (update it with npm run regenerate -- golden)', () => {
  const createNode = (name: string) => createJoiningNode(name, TOKENS, MAX_FEATURE_LEVEL)
  const first = withKeyspace(createFirstRecord(MEMBERS.map(createNode), 0), REPLICAS)
  const last = finishMoves(applyChanges(first, [{ kind: 'join', who: createNode(JOINER) }]))
  expectGeneratedFile('docs/figures/join.svg', drawJoin(first.record, last.record))
})

function drawJoin(first: RingRecord, last: RingRecord): string {
  const before = getKeyspacePlacement(first)
  const after = getKeyspacePlacement(last)
  const transfers = computeTransfers(before, after)
  const moving = transfers.map(({ range, target }) =>
    drawRange(range, target.id, RADIUS + BAND + 3),
  )
  const moved = [formatPercent(totalTransferFraction(transfers)), 'of the keys', `go to ${JOINER}`]
  const panels = [
    drawPanel(
      0,
      [`1. ${JOINER} asks to join,`, 'and gossip tells every node'],
      describeOwnership(before),
      drawRing(before),
    ),
    drawPanel(1, ['2. Each node computes the same plan,', 'and a majority ratifies it'], moved, [
      ...drawRing(before),
      ...moving,
    ]),
    drawPanel(
      2,
      ['3. Only those ranges move,', 'and the ring is balanced again'],
      describeOwnership(after),
      drawRing(after),
    ),
  ]
  const width = panels.length * PANEL_WIDTH
  const background = svgRect(0, 0, width, HEIGHT, { class: 'paper', rx: 10 })
  const title = 'A ring of four nodes rebalances when a fifth joins'
  return renderSvgFrame(title, width, HEIGHT, [
    svgElement('style', {}, [STYLE]),
    background,
    ...panels,
  ])
}

function getKeyspacePlacement(record: RingRecord): Placement {
  return new Placement(
    getTokenRing(record),
    assertDefined(record.keyspaces[0], 'a keyspace').replication,
  )
}

function drawPanel(
  index: number,
  caption: readonly string[],
  centre: readonly string[],
  arcs: readonly string[],
): string {
  return svgElement('g', { transform: `translate(${(index + 0.5) * PANEL_WIDTH} 188)` }, [
    ...caption.map((line, i) => svgText(0, -164 + i * 18, line, CENTRED)),
    ...arcs,
    ...centre.map((line, i) => svgText(0, -14 + i * 19, line, { ...CENTRED, 'font-size': 15 })),
  ])
}

function describeOwnership(placement: Placement): string[] {
  const shares = [...getOwnership(placement).effective]
  const extremes = new Set([Math.min(...shares), Math.max(...shares)].map(formatPercent))
  return ['each is primary for', [...extremes].join(' to '), 'of the keys']
}

function drawRing({ ring }: Placement): string[] {
  return Array.from({ length: ring.size }, (_, i) =>
    drawRange(ring.rangeAt(i), ring.ownerAt(i).id, RADIUS),
  )
}

function drawRange(range: Range, owner: string, radius: number): string {
  const from = fractionBetween(MIN_TOKEN, range.left)
  const length = rangeFraction(range)
  const names = [...MEMBERS, JOINER]
  const index = names.map(hostIdFor).indexOf(owner)
  const arc = svgElement('path', {
    d: createArcPath(from + GAP / 2, from + length - GAP / 2, radius),
    fill: 'none',
    stroke: at(NODE_COLOURS, index),
    'stroke-width': BAND,
  })
  if (length < MIN_NAMED_RANGE) return arc
  const [x, y] = pointAt(from + length / 2, radius)
  const look = { ...CENTRED, class: 'on-light', 'font-size': 13 }
  return arc + svgText(Math.round(x), Math.round(y) + 4, at(names, index), look)
}

function formatPercent(share: number): string {
  return `${Math.round(share * 100)}%`
}
