/** Tests what a survey of the agents says that it has not read. */
import { expect, test } from '@jest/globals'
import {
  describeEmptyHistory,
  describeHistoryGaps,
  describeOutageGaps,
} from '../../../src/cli/layout/history-gaps.ts'
import { isCountCut } from '../../../src/features/history/agent/answer-gaps.ts'
import { formatZonedTime } from '../../../src/cli/layout/time-labels.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'

const EARLY = '2026-02-01T10:00:00.000Z'
const LATE = '2026-03-01T10:00:00.000Z'
const WHOLE: HistoryResponse = {
  ...{ since: EARLY, until: LATE, agents: 2, items: [] },
  ...{ missing: [], late: [], cut: [], omitted: 0 },
}
const agent = (name: string, time: string) => ({ name, hostId: name, time })

test("a new node's short history is not taken for that of the others", () => {
  const [note] = describeHistoryGaps({ ...WHOLE, late: [agent('n1', EARLY), agent('n2', LATE)] })
  expect(note).toContain(formatZonedTime(EARLY))
  expect(note).toContain(formatZonedTime(LATE))
})

test.each<[Partial<HistoryResponse>, string]>([
  [{ missing: [{ name: 'n7', hostId: 'id', code: 'down', why: '' }] }, 'n7'],
  [{ late: [agent('n7', LATE)] }, 'n7'],
  [{ cut: [agent('n7', LATE)] }, 'n7'],
  [{ holes: [{ name: 'n7', hostId: 'id', from: EARLY, to: LATE }] }, 'n7'],
  [{ omitted: 77 }, '77'],
])('%j has one note, which names %s', (gap, named) => {
  expect(describeHistoryGaps({ ...WHOLE, ...gap })).toEqual([expect.stringContaining(named)])
})

test('an empty answer differs if files were not read', () => {
  const missing = [{ name: 'n1', hostId: 'n1', code: 'unread', why: '' }]
  expect(describeEmptyHistory({ ...WHOLE, missing })).not.toBe(describeEmptyHistory(WHOLE))
})

test('an explanation has one note for each reason', () => {
  const gaps = ['unread', 'lost', 'lost', 'cut'].map((reason) => ({
    reason,
    from: EARLY,
    to: LATE,
  }))
  expect(new Set(describeOutageGaps(gaps)).size).toBe(3)
})

test("a cut concerns the agent's own stalls, and its suspicions of others", () => {
  const listCut = (kind: 'stalls' | 'suspicions', cutKind: string) => {
    const cut = [{ ...agent('n1', LATE), kinds: [{ kind: cutKind, longestMs: 300 }] }]
    return ['n1', 'n2'].filter((hostId) => isCountCut({ ...WHOLE, cut }, kind, hostId))
  }
  expect(listCut('stalls', 'stalls')).toEqual(['n1'])
  expect(listCut('suspicions', 'suspicions')).toEqual(['n2'])
  expect(listCut('stalls', 'ring')).toEqual([])
})
