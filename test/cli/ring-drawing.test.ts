/** Checks `ring --draw` by measuring its picture, for rings that the planner has made. */
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import { countOwnership, findIdealShares } from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { assignColours, NODE_COLOURS } from '../../src/cli/layout/node-colours.ts'
import { drawRing, type RingDrawing } from '../../src/cli/layout/ring-drawing.ts'
import type { ColourDepth } from '../../src/cli/terminal/circle.ts'
import { visibleLength } from '../../src/cli/terminal/clip.ts'
import { responseSchemas } from '../../src/client/api/response-schemas.ts'
import { findKeyspace } from '../../src/cluster/keyspace.ts'
import { getAllocationReplication, getTokenRing } from '../../src/cluster/plan/layout.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { createRangesReport } from '../../src/reports/ranges.ts'
import { createRingStatus } from '../../src/reports/ring-status.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { simpleStrategy } from '../../src/ring/replication.ts'
import {
  applyChanges,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  withKeyspace,
} from '../cluster/fixture.ts'
import { createGossipView, createMember } from '../cluster/views.ts'

const CIRCLE_COLUMNS = 34
const CIRCLE_ROWS = 17

function createRing(size: number, tokens: number, racks = 1): EncodedRecord {
  const nodes = Array.from({ length: size }, (_, i) =>
    createJoiningNode(`n${i + 1}@dc1/r${i % racks}`, tokens, MAX_FEATURE_LEVEL),
  )
  return withKeyspace(createFirstRecord(nodes, 0), 1)
}

function join(ring: EncodedRecord, name: string): EncodedRecord {
  const who = createJoiningNode(`${name}@dc1/r0`, 4, MAX_FEATURE_LEVEL)
  return applyChanges(ring, [{ kind: 'join', who }])
}

function createDrawing(encoded: EncodedRecord, down: readonly string[] = []): RingDrawing {
  const { members, keyspaces } = encoded.record
  const view = createGossipView(
    ...members.map(({ name }) =>
      createMember(name, down.includes(name) ? { liveness: 'down' } : {}),
    ),
  )
  const ring = v.parse(responseSchemas.ring, createRingStatus(view, undefined, encoded))
  const ranges = keyspaces.map(({ name }) => {
    const keyspace = assertDefined(findKeyspace(encoded.record, name), 'a keyspace')
    return v.parse(responseSchemas.ranges, createRangesReport(view, keyspace, encoded, [encoded]))
  })
  return { ring, keyspaces: ranges, moves: [], colours: assignColours(new Map(), ring.nodes) }
}

/** The characters of the circle, without the text in its middle. */
function readCircle(lines: readonly string[]): string[] {
  return lines
    .slice(0, CIRCLE_ROWS)
    .flatMap((line) =>
      line
        .slice(0, CIRCLE_COLUMNS)
        .replace(/\d+ [a-z]+|epoch \d+/, '')
        .split(''),
    )
    .filter((character) => character !== ' ')
}

/** The cells of each row of the legend. */
function readLegend(lines: readonly string[]): string[][] {
  return lines.flatMap((line) => /\[\w\] .*/.exec(line) ?? []).map((row) => row.split(/ {2,}/))
}

test('a range is drawn clockwise from the top, up to the token of its owner', () => {
  const drawing = createDrawing(createRing(2, 1))
  const quarter = String(-(2n ** 62n))
  const nodes = drawing.ring.nodes.map((node) => ({
    ...node,
    tokens: [node.name === 'n1' ? quarter : String(2n ** 63n - 1n)],
  }))
  const lines = drawRing({ ...drawing, ring: { ...drawing.ring, nodes } }, 80, 'none')
  const getRowEnds = (row: number) => /(\d).*(\d)/.exec(lines[row]?.slice(0, CIRCLE_COLUMNS) ?? '')
  expect(getRowEnds(3)?.slice(1)).toEqual(['2', '1'])
  expect(getRowEnds(13)?.slice(1)).toEqual(['2', '2'])
})

test.each([1, 4, 16])(
  'with %i tokens per node, the circle shows the primary shares of the legend',
  (tokens) => {
    const lines = drawRing(createDrawing(createRing(5, tokens)), 80, 'none')
    const circle = readCircle(lines)
    const legend = readLegend(lines)
    expect(legend).toHaveLength(5)
    for (const [label = '', primary = ''] of legend) {
      const drawn = circle.filter((symbol) => symbol === label[1]).length / circle.length
      expect(drawn).toBeCloseTo(parseFloat(primary) / 100, 1)
    }
  },
)

test('moving ranges are marked during a join, with the share that the node gets, and not afterwards', () => {
  const moving = join(createRing(4, 4), 'n5')
  const during = drawRing(createDrawing(moving), 80, 'none')
  const after = drawRing(createDrawing(finishMoves(moving)), 80, 'none')
  const [, , owns] = readLegend(after).at(-1) ?? []
  expect(readCircle(during)).toContain('*')
  expect(readLegend(during).at(-1)).toEqual(['[5] n5', '0.0%', '0.0%', 'joining'])
  expect(during.find((line) => line.includes('(*)'))).toContain(owns)
  expect(readCircle(after)).not.toContain('*')
})

test("in colour, the nodes have the dashboard's colours, in the order of their names", () => {
  const lines = drawRing(createDrawing(createRing(3, 4)), 80, 'rgb')
  const swatches = [1, 2, 3].map((n) => {
    const swatch = new RegExp(`;(\\d+);(\\d+);(\\d+)m▀.\\[0m n${n} `).exec(lines[n] ?? '') ?? []
    return `#${swatch
      .slice(1)
      .map((channel) => Number(channel).toString(16).padStart(2, '0'))
      .join('')}`
  })
  expect(swatches).toEqual(NODE_COLOURS.slice(0, 3))
})

test('a large ring groups its nodes by rack, and names those that are joining or down', () => {
  const legend = readLegend(
    drawRing(createDrawing(join(createRing(60, 4, 3), 'n61'), ['n7']), 80, 'none'),
  )
  const labels = legend.map(([label = '']) => label.slice('[A] '.length))
  expect(labels.slice(0, 3).map((label) => label.split(' ').at(-1))).toEqual(['r0', 'r1', 'r2'])
  expect(labels).toEqual(expect.arrayContaining(['n7', 'n61']))
  expect(labels.reduce((sum, label) => sum + (parseInt(label, 10) || 1), 0)).toBe(61)
})

test('a group of nodes is shown with its least and its greatest share', () => {
  const drawing = createDrawing(createRing(12, 4))
  const nodes = drawing.ring.nodes.map((node) => ({
    ...node,
    ownership: Number(node.name.slice(1)) / 100,
  }))
  const legend = readLegend(drawRing({ ...drawing, ring: { ...drawing.ring, nodes } }, 80, 'none'))
  expect(legend.map(([, , owns]) => owns)).toEqual([
    '4.0-8.0%',
    '1.0%',
    '2.0%',
    '3.0%',
    '9.0%',
    '10.0%',
    '11.0%',
    '12.0%',
  ])
})

test.each([0, 1, 8, 9, 40])(
  'the drawing of %i nodes fits the terminal, with any colours',
  (size) => {
    const full = createDrawing(join(createRing(Math.max(1, size - 1), 4, 4), 'n99'), ['n1'])
    const nodes = full.ring.nodes
      .slice(0, size)
      .map((node) => ({ ...node, name: `${node.name}-${'long'.repeat(20)}-${node.name}` }))
    const drawing = { ...full, ring: { ...full.ring, nodes }, wantsBars: true }
    for (const depth of ['none', '256', 'rgb'] satisfies ColourDepth[]) {
      // A watch adds two lines.
      expect(drawRing(drawing, 80, depth).length).toBeLessThanOrEqual(22)
      for (const columns of [40, 72, 80])
        expect(
          drawRing(drawing, columns, depth).filter((it) => visibleLength(it) > columns),
        ).toEqual([])
    }
  },
)

test.each([5, 40])('the legend of %i nodes with the long names of a cloud is not cut', (size) => {
  const drawing = createDrawing(join(createRing(size - 1, 4, 4), 'n99'), ['n99'])
  const nodes = drawing.ring.nodes.map((node, i) => {
    const dc = i % 2 === 0 ? 'us-east-1' : 'eu-west-1'
    return { ...node, name: `ip-10-0-${100 + i}-17`, dc, rack: dc + (i % 4 < 2 ? 'a' : 'b') }
  })
  const draw = (columns: number) =>
    drawRing({ ...drawing, ring: { ...drawing.ring, nodes } }, columns, 'none')
  for (const columns of [64, 80]) expect(readLegend(draw(columns))).toEqual(readLegend(draw(200)))
  expect(draw(80).length).toBeLessThanOrEqual(22)
})

test('changes that do not fit beside the circle are counted', () => {
  const moves = [1, 2, 3, 4, 5].map((n) => {
    const change = { id: String(n), what: `join n${n}`, stage: 'write-both', since: 1 }
    return { ...change, hostIds: [], share: 0, waitsFor: null, copies: [] }
  })
  const lines = drawRing({ ...createDrawing(createRing(3, 4)), moves }, 80, 'none')
  expect(lines.join('\n')).toMatch(/join n2.*\n.* 3 more/)
})

test('the progress of streaming is shown only in the stage that streams', () => {
  const drawing = createDrawing(join(createRing(3, 1), 'n4'))
  const progress = { ranges: 9, rangesDone: 7, fraction: 0.79, bytes: 1, waitsFor: [] }
  const copies = [{ node: 'n4', ...progress, bytesLeft: null, secondsLeft: null }]
  const move = { id: 'm1', what: 'join n4', since: 3, share: 0.2, waitsFor: null, copies }
  const showsProgress = (stage: string): boolean =>
    drawRing({ ...drawing, moves: [{ ...move, stage, hostIds: [] }] }, 80, 'none')
      .join()
      .includes('79%')
  expect(['prepare', 'read-new', 'back'].map(showsProgress)).toEqual([true, false, false])
})

/** Nodes of unequal weight, of which one has left. */
function createUnevenRing(size: number): EncodedRecord {
  const nodes = Array.from({ length: size }, (_, i) =>
    createJoiningNode(`n${i + 1}`, i === 0 ? 6 : 3, MAX_FEATURE_LEVEL),
  )
  const leave = { kind: 'leave', hostId: hostIdFor('n2'), force: true } as const
  return finishMoves(applyChanges(withKeyspace(createFirstRecord(nodes, 0), 3), [leave]))
}

function drawWithBars(drawing: RingDrawing, columns = 80): string[] {
  return drawRing({ ...drawing, wantsBars: true }, columns, 'none')
}

/** Returns the marks of each bar, to the left of the fair share and on both sides of the threshold. */
function readBars(lines: readonly string[]) {
  return lines.flatMap((line) => {
    const [, name, below = '', above = '', beyond] =
      /\] (\S+) .*?([<=]*)\|([=> ]*)(:[=>]*)?/.exec(line) ?? []
    if (name === undefined) return []
    return {
      name,
      below: below.length,
      above: above.trim().length,
      beyond: beyond?.slice(1).length,
    }
  })
}

test.each([5, 6, 7, 9])(
  "after one of %i nodes has left, a bar has a mark for each 5 %% from its node's fair share",
  (size) => {
    const ring = createUnevenRing(size)
    const placement = getPlacement(
      getTokenRing(ring.record),
      getAllocationReplication(ring.record, []),
    )
    const bars = readBars(drawWithBars(createDrawing(ring)))
    expect(bars).toHaveLength(size - 1)
    for (const { name, below, above, beyond = NaN } of bars) {
      const hostId = hostIdFor(name)
      const ratio =
        (countOwnership(placement).get(hostId) ?? NaN) /
        (findIdealShares(placement).get(hostId) ?? NaN)
      const marks = Math.max(-4, Math.min(4, (ratio - 1) / 0.05))
      expect(Math.abs(above + beyond - below - marks)).toBeLessThan(1)
      expect(beyond > 0).toBe(ratio > 1.1)
    }
  },
)

test('bars have a threshold only for the replication that autoRebalance evens out', () => {
  const ring = createUnevenRing(6)
  const off = applyChanges(ring, [{ kind: 'configure', name: 'autoRebalance', value: 'false' }])
  const drawing = createDrawing(ring)
  const keyspace = {
    ...assertDefined(findKeyspace(ring.record, 'shop'), 'a keyspace'),
    replication: simpleStrategy(1),
  }
  const view = createGossipView(...ring.record.members.map(({ name }) => createMember(name)))
  const single = v.parse(responseSchemas.ring, createRingStatus(view, keyspace, ring))
  expect(single.nodes.reduce((sum, { fairShare }) => sum + (fairShare ?? 0), 0)).toBeCloseTo(1)
  const hasThreshold = (each: RingDrawing) =>
    readBars(drawWithBars(each)).map(({ beyond }) => beyond !== undefined)
  expect([drawing, createDrawing(off), { ...drawing, ring: single }].map(hasThreshold)).toEqual(
    [true, false, false].map((expected) => Array<boolean>(5).fill(expected)),
  )
})

test.each(['1.5', '10'])('with rebalanceAbove %s, the bars are as fine as by default', (value) => {
  const ring = createUnevenRing(6)
  const tolerant = applyChanges(ring, [{ kind: 'configure', name: 'rebalanceAbove', value }])
  const countMissing = (each: EncodedRecord) =>
    readBars(drawWithBars(createDrawing(each))).map(({ below }) => below)
  expect(Math.max(...countMissing(ring))).toBeGreaterThan(0)
  expect(countMissing(tolerant)).toEqual(countMissing(ring))
})

test.each([6, 60])('bars never change the circle of %i nodes, and stay during a join', (size) => {
  const drawing = createDrawing(join(createUnevenRing(size), 'n99'))
  const dropLegend = (lines: readonly string[]) =>
    lines.slice(0, 9).map((line) => line.replace(/ +(\[\w\] |Node |Inner ).*/, ''))
  for (let columns = 40; columns <= 120; columns += 4)
    expect(dropLegend(drawWithBars(drawing, columns))).toEqual(
      dropLegend(drawRing(drawing, columns, 'none')),
    )
  // The joining node has no fair share yet.
  const lines = drawWithBars(drawing, size === 6 ? 80 : 100)
  expect(readBars(lines)).toHaveLength(readLegend(lines).length - 1)
})

test('the ring of an agent that reports no fair shares is drawn without bars', () => {
  const drawing = createDrawing(createUnevenRing(6))
  const nodes = drawing.ring.nodes.map(({ fairShare: _, ...node }) => node)
  const older = { ...drawing, ring: { ...drawing.ring, nodes, rebalanceThreshold: undefined } }
  expect(drawWithBars(older)).toEqual(drawRing(drawing, 80, 'none'))
})
