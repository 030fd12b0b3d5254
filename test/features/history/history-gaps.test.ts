/** Tests what a survey of the agents says that it has not read. */
import { expect, test } from '@jest/globals'
import { describeHistoryGaps, formatToSecond } from '../../../src/cli/layout/history-gaps.ts'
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
  expect(note).toContain(formatToSecond(EARLY))
  expect(note).toContain(`${formatToSecond(LATE)} (n2)`)
})

test.each<[Partial<HistoryResponse>, string]>([
  [{ missing: [{ name: 'n7', hostId: 'id', code: 'down', why: '' }] }, 'n7'],
  [{ late: [agent('n7', LATE)] }, 'n7'],
  [{ cut: [agent('n7', LATE)] }, 'n7'],
  [{ omitted: 77 }, '77'],
])('%j has one note, which names %s', (gap, named) => {
  expect(describeHistoryGaps({ ...WHOLE, ...gap })).toEqual([expect.stringContaining(named)])
})
