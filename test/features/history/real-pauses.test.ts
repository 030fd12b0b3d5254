/** Tests which pauses of a history `murmur simulate cluster --since` replays. */
import { expect, test } from '@jest/globals'
import { selectPauses } from '../../../simulations/command/cluster/real-pauses.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'

type Item = HistoryResponse['items'][number]
const HOUR_MS = 3_600_000

function createItem(node: string, at: number, event: string, more: Partial<Item> = {}): Item {
  const time = new Date(at).toISOString()
  const seen = { time, last: time, agents: 1, uncertain: false }
  return { ...seen, node, hostId: node, event, own: [], ...more }
}

const createStall = (node: string, at: number, millis: number) =>
  createItem(node, at, 'node.stalled', { millis })

function select(items: Item[]) {
  const gaps = { omitted: 0, missing: [], late: [], cut: [] }
  return selectPauses({ since: '', until: '', agents: 2, items, ...gaps }, ['n1', 'n2'])
}

test('the 100 longest pauses are replayed with their neighbours, and the others are counted', () => {
  const { replayed, omitted } = select([
    createStall('n1', HOUR_MS / 2, 600),
    createStall('n2', HOUR_MS + 1000, 700),
    createStall('departed', HOUR_MS, 9000),
    ...Array.from({ length: 100 }, (_, i) => createStall('n1', (i + 1) * HOUR_MS, 5000)),
  ])
  expect(replayed).toHaveLength(101)
  expect(replayed[1]).toMatchObject({ member: 1, lateness: 700 })
  expect(omitted.map(({ lateness }) => lateness)).toEqual([9000, 600])
})

test('a down is unexplained if the node fell silent and recorded no pause', () => {
  const own = [createStall('n1', 9000, 8000)]
  const { replayed, unexplainedDowns } = select([
    createItem('n1', 4000, 'member.down', { detail: 'silence', own }),
    createItem('n1', HOUR_MS, 'member.down', { detail: 'crash' }),
    createItem('n2', HOUR_MS, 'member.down', { detail: 'silence' }),
  ])
  expect(replayed).toMatchObject([{ member: 0, causedDown: true }])
  expect(unexplainedDowns).toMatchObject([{ node: 'n2' }])
})
