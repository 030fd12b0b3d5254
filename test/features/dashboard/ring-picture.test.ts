/** Tests what the ring diagram computes: moving ranges, colours, and the places of nodes. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import * as v from 'valibot'
import { assertDefined } from '../../../src/base/assert.ts'
import { responseSchemas } from '../../../src/client/api/response-schemas.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { findKeyspace } from '../../../src/cluster/keyspace.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { createRangesReport } from '../../../src/reports/ranges.ts'
import {
  groupByRack,
  LABEL_HEIGHT_PX,
  placeLabels,
  placeNodes,
  type DrawnNode,
} from '../../../src/features/dashboard/page/ring/node-layout.ts'
import { assignColours } from '../../../src/cli/layout/node-colours.ts'
import {
  computeMovingArcs,
  computeRangeArcs,
  findArcAt,
} from '../../../src/cli/layout/range-arcs.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  withKeyspace,
} from '../../cluster/fixture.ts'
import { createGossipView } from '../../cluster/views.ts'

function createNodes(count: number, racks = 1): DrawnNode[] {
  return Array.from({ length: count }, (_, i) => {
    const location = { dc: `dc${(i % racks) % 2}`, rack: `rack${i % racks}` }
    return { hostId: `h${i}`, name: `n${i}`, ...location, liveness: 'up', state: 'normal' }
  })
}

function fetchRanges(encoded: EncodedRecord) {
  const keyspace = assertDefined(findKeyspace(encoded.record, 'shop'), 'the keyspace')
  return v.parse(responseSchemas.ranges, createRangesReport(createGossipView(), keyspace, encoded))
}

test.each<RingChange>([
  { kind: 'join', who: createJoiningNode('n6') },
  { kind: 'leave', hostId: hostIdFor('n2'), force: false },
])(
  'during a $kind, the ring marks as moving exactly the ranges that end up with a new replica',
  (change) => {
    const before = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))
    const during = applyChanges(before, [change])
    const after = finishMoves(during)
    const moving = computeMovingArcs(fetchRanges(during))
    const oldArcs = computeRangeArcs(fetchRanges(before), [])
    const newArcs = computeRangeArcs(fetchRanges(after), [])
    const turns = Array.from({ length: 500 }, (_, i) => (i + 0.5) / 500)
    const gained = turns.map((turn) =>
      findArcAt(newArcs, turn)?.replicas.filter(
        (id) => !findArcAt(oldArcs, turn)?.replicas.includes(id),
      ),
    )
    const marked = turns.map((turn) =>
      moving.filter((arc) => findArcAt([arc], turn)).map(({ target }) => target),
    )
    expect(marked).toEqual(gained)
    expect(gained.flat().length).toBeGreaterThan(0)
    expect(computeMovingArcs(fetchRanges(after))).toEqual([])
  },
)

test('nodes keep their colours as others come and go, and up to eight have different ones', () => {
  const all = createNodes(9)
  const first = assignColours(new Map(), all.slice(1))
  const present = all.filter(({ name }) => name !== 'n4')
  const second = assignColours(first, present)
  expect([...second].slice(0, 8)).toEqual([...first])
  expect(new Set(present.map(({ hostId }) => second.get(hostId))).size).toBe(8)
})

test('a newly opened view keeps the colours after a departure, except to tell two nodes apart', () => {
  for (let count = 2; count <= 20; count++) {
    const all = createNodes(count)
    const before = assignColours(new Map(), all)
    for (const gone of all) {
      const rest = all.filter((node) => node !== gone)
      const after = assignColours(new Map(), rest, [gone])
      const changed = rest.filter(({ hostId }) => after.get(hostId) !== before.get(hostId))
      expect(changed.length).toBeLessThanOrEqual(count <= 8 ? 0 : 1)
      expect(new Set(after.values()).size).toBe(Math.min(8, rest.length))
    }
  }
})

test('nodes have distinct places within one turn, and their labels never overlap', async () => {
  const anyCount = fc.integer({ min: 1, max: 300 })
  const anyWidth = fc.integer({ min: 19, max: 61 })
  await fc.assert(
    fc.property(anyCount, anyCount, anyWidth, fc.nat(40), (count, racks, width, notableCount) => {
      const placed = placeNodes(groupByRack(createNodes(count, racks)))
      const turns = [0, ...placed.map(({ turn }) => turn), 1]
      expect([...new Set(turns)].sort((a, b) => a - b)).toEqual(turns)
      const notable = placed.slice(-1 - notableCount)
      const labels = placeLabels(placed, notable, 90, width)
      expect(labels.has(notable[0]?.node.hostId ?? '')).toBe(true)
      const centres = [...labels.values()]
      const overlapping = centres.filter((a) =>
        centres.some(
          (b) => a !== b && Math.abs(a.x - b.x) < width && Math.abs(a.y - b.y) < LABEL_HEIGHT_PX,
        ),
      )
      expect(overlapping).toEqual([])
    }),
    { seed: 1 },
  )
})
