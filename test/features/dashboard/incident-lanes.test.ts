/** Tests the layout of the timeline of incidents. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  sortBySeverity,
  type IncidentList,
  type ListedIncident,
} from '../../../src/features/common/cli/incident-list.ts'
import {
  createLanes,
  fitWindow,
  numberIncidents,
  zoomWindow,
} from '../../../src/features/dashboard/page/incidents/lanes.ts'

const MONTH_MS = 30 * 86_400_000
const MAX_LANES = 12
const NAMES = Array.from({ length: 300 }, (_, i) => `n${i + 1}`)
const toIso = (time: number): string => new Date(time).toISOString()

function createIncident(kind: string, nodes: string[], peers: string[] = []): ListedIncident {
  const times = { start: toIso(1000), end: toIso(9000) }
  return { kind, nodes, peers, ...times, text: '', uncertain: false, quorums: [] }
}

function createList(incidents: readonly ListedIncident[]): IncidentList {
  const range = { since: toIso(0), until: toIso(MONTH_MS) }
  return { ...range, agents: 300, incidents, besides: [], gaps: [], emptyText: '' }
}

const anyIncident = fc
  .record({
    kind: fc.constantFrom('down', 'cut-off', 'link', 'ring', 'wait', 'event', 'unknown'),
    names: fc.uniqueArray(fc.constantFrom(...NAMES), { maxLength: 8 }),
    split: fc.nat(8),
    start: fc.nat(MONTH_MS),
    length: fc.option(fc.nat(3_600_000)),
  })
  .map(({ kind, names, split, start, length }) => ({
    ...createIncident(kind, names.slice(0, split), names.slice(split)),
    start: toIso(start),
    end: length === null ? null : toIso(Math.min(MONTH_MS, start + length)),
  }))

test('few lanes show every incident of every node, within the range that was read', async () => {
  const property = fc.property(
    fc.array(anyIncident, { minLength: 1, maxLength: 30, size: 'max' }),
    (drawn) => {
      const list = createList(drawn)
      const incidents = sortBySeverity(numberIncidents(list))
      const [ring, ...lanes] = createLanes(incidents, MAX_LANES)
      expect(lanes.length).toBeLessThanOrEqual(MAX_LANES)
      const names = lanes.flatMap(({ nodes }) => nodes)
      expect(new Set(names).size).toBe(names.length)
      const whole = fitWindow(incidents, list)
      for (const incident of incidents) {
        const isOfRing = ['ring', 'wait'].includes(incident.kind) || incident.nodes.length === 0
        const own = isOfRing
          ? [ring]
          : incident.nodes.map((name) => lanes.find(({ nodes }) => nodes.includes(name)))
        for (const lane of own)
          expect(lane?.marks.some((mark) => mark.incident === incident && !mark.isPeer)).toBe(true)
        for (const { from, to } of [whole, zoomWindow(incident, whole)]) {
          expect(from).toBeLessThan(incident.from)
          expect(to).toBeGreaterThanOrEqual(incident.to)
          expect(to).toBeLessThanOrEqual(MONTH_MS)
        }
      }
    },
  )
  await fc.assert(property, { seed: 1, numRuns: 15 })
})

test('a partition of 300 nodes has one lane for each side', () => {
  const sides = [NAMES.slice(0, 100), NAMES.slice(100)] as const
  const incidents = numberIncidents(createList([createIncident('cut-off', ...sides)]))
  const [, ...lanes] = createLanes(incidents, MAX_LANES)
  expect(lanes.map(({ nodes, marks }) => [nodes, marks.map(({ isPeer }) => isPeer)])).toEqual([
    [sides[0], [false]],
    [sides[1], [true]],
  ])
})
