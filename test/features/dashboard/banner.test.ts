/** Tests that the banner attributes each impact and count to the right nodes and keyspaces. */
import { expect, test } from '@jest/globals'
import { sortBySize, type IncomingStream } from '../../../src/cli/layout/planned-streams.ts'
import { createHeadline } from '../../../src/features/common/cli/headline.ts'
import { createFinding, type Finding } from '../../../src/reports/finding.ts'
import { HEALTHY_DOCTOR } from '../../cli/idle-responses.ts'

function getHeadline(...all: Finding[]) {
  const findings = all.map((each) => ({ ...each, evidence: { ...each.evidence }, steps: [] }))
  return createHeadline({ ...HEALTHY_DOCTOR, findings }, { moves: [] })
}

test("beside a node that is down, another node's impact has that node's name", () => {
  const stalled = { ...createFinding('node.stalled', { pauses: 3, longestMs: 2000 }), node: 'n3' }
  const down = { ...stalled, code: 'node.down', node: 'n5', what: 'n5 is down' } as const
  expect(getHeadline(down, stalled).impact).toBe(`n3: ${stalled.impact}`)
  expect(getHeadline(stalled).impact).toBe(stalled.impact)
})

test('an outage of several keyspaces names them all, and adds up their ranges', () => {
  const counts = { total: 64, underReplicated: 60, unavailable: 30, atRisk: 0 }
  const names = ['empty', 'logs', 'shop']
  const { cause, impact } = getHeadline(
    ...names.map((keyspace) =>
      createFinding(
        'ranges.unavailable',
        { keyspace, ...counts, down: ['n3'], rejectingWrites: [] },
        ['Wait'],
      ),
    ),
  )
  for (const value of [...names, '90', '192'])
    expect([cause, impact]).toEqual([
      expect.stringContaining(value),
      expect.stringContaining(value),
    ])
})

test('the largest transfers are those of the most bytes, and unknown sizes come first', () => {
  const stream = (keyspace: string, bytes: number | null, share: number): IncomingStream => ({
    keyspace,
    bytes,
    share,
    ...{ to: 'n1', sources: [], isGuessed: false },
  })
  const streams = [stream('empty', 10, 0.5), stream('shop', 1e6, 0.1), stream('new', null, 0.2)]
  expect(sortBySize(streams).map(({ keyspace }) => keyspace)).toEqual(['new', 'shop', 'empty'])
})
