/** Tests which silences of a history `murmur simulate cluster --since` replays. */
import { expect, test } from '@jest/globals'
import { selectSilences } from '../../../simulations/command/cluster/real-silences.ts'
import { differsMuch } from '../../../simulations/command/cluster/silence-study.ts'
import { findSilences } from '../../../simulations/command/cluster/silences.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'

type Item = HistoryResponse['items'][number]
const HOUR_MS = 3_600_000

function createItem(node: string, at: number, event: string, more: Partial<Item> = {}): Item {
  const time = new Date(at).toISOString()
  const seen = { time, last: time, agents: 1, uncertain: false }
  return { ...seen, node, hostId: node, event, own: [], ...more }
}

const stall = (node: string, at: number, millis: number) =>
  createItem(node, at, 'node.stalled', { millis })

const suspicion = (node: string, at: number, millis: number, agents = 1) =>
  createItem(node, at, 'member.refuted', { millis, agents })

const outage = (node: string, from: number, to: number, more: Partial<Item> = {}) => [
  createItem(node, from, 'member.down', { detail: 'silence', millis: 1500, ...more }),
  createItem(node, to, 'member.up'),
]

function find(items: Item[]) {
  const sorted = items.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))
  const range = { since: '', until: new Date(9 * HOUR_MS).toISOString() }
  const gaps = { omitted: 0, missing: [], late: [], cut: [] }
  return findSilences({ ...range, agents: 4, items: sorted, ...gaps }, 2000)
}

test('the 100 longest silences are replayed with their neighbours, and the others are counted', () => {
  const silences = find([
    stall('n1', HOUR_MS / 2, 600),
    stall('n2', HOUR_MS + 1000, 700),
    stall('departed', HOUR_MS, 9000),
    ...Array.from({ length: 100 }, (_, i) => stall('n1', (i + 1) * HOUR_MS, 5000)),
  ])
  const { replayed, omitted } = selectSilences(silences, ['n1', 'n2'])
  expect(replayed).toHaveLength(101)
  expect(replayed[1]).toMatchObject({ member: 1, length: 700 })
  expect(omitted.map(({ length }) => length)).toEqual([9000, 600])
})

test.each<[string, Item[], object[]]>([
  [
    'a pause with its down and its suspicion',
    [...outage('n1', 4000, 9100, { own: [stall('n1', 9000, 8000)] }), suspicion('n1', 9100, 7000)],
    [{ kind: 'pause', length: 8000, downAt: 4000 }],
  ],
  [
    'a suspicion by a node that paused meanwhile',
    [stall('n1', 9000, 8000), { ...suspicion('n3', 9100, 8200), observers: ['n1'] }],
    [{ kind: 'pause', node: 'n1' }],
  ],
  [
    'a suspicion alone',
    [suspicion('n3', 9000, 7000)],
    [{ kind: 'unexplained', node: 'n3', length: 7000, downAt: undefined }],
  ],
  [
    'a down beside a short pause',
    outage('n1', 4000, 20_000, { own: [stall('n1', 5000, 300)] }),
    [
      { kind: 'pause', downAt: undefined },
      { kind: 'unexplained', length: 17_500, downAt: 4000 },
    ],
  ],
  [
    'a host that is cut off, and loses the others meanwhile',
    [
      ...outage('n4', 4000, 30_000, { agents: 3 }),
      ...[...outage('n1', 7000, 30_500), ...outage('n2', 19_000, 31_000)],
      suspicion('n3', 31_000, 200, 3),
    ],
    [{ node: 'n4', length: 27_500, downAt: 4000 }],
  ],
  [
    'a suspicion while another host is dead',
    [...outage('n4', 4000, HOUR_MS).slice(0, 1), suspicion('n1', 2 * HOUR_MS, 3000)],
    [{ node: 'n4', end: 9 * HOUR_MS }, { node: 'n1' }],
  ],
  [
    'a link that fails twice',
    [suspicion('n3', 9000, 7000), suspicion('n3', 19_000, 7000)],
    [{ end: 9000 }, { end: 19_000 }],
  ],
  [
    'a crash and a stop',
    [...outage('n1', 4000, 9000, { detail: 'crash' }), ...outage('n2', 0, 9, { detail: 'stop' })],
    [],
  ],
])('%s', (_, items, expected) => {
  expect(find(items)).toMatchObject(expected)
})

test.each([
  [10.5, 2, true],
  [0, 1, true],
  [2.5, 1, false],
  [44, 40, false],
])('%d replayed downs beside %d real ones differ much: %s', (replayed, real, expected) => {
  expect(differsMuch(replayed, real)).toBe(expected)
})
