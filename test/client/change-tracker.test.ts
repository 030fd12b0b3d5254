/** Tests which later request the tracker takes for a reissue of its own. */
import { expect, test } from '@jest/globals'
import { ChangeTracker } from '../../src/client/change-tracker.ts'
import { IDLE_MOVES } from '../cli/idle-responses.ts'

const STAMP = 1_790_000_000_000

test.each([
  { own: 'leave n5 to n8', later: 'leave n5 to n8', outcome: 'done' },
  { own: 'remove n2', later: 'remove n1, n2', outcome: 'done' },
  { own: 'remove n4, n5', later: 'remove n5, n6', outcome: 'done' },
  { own: 'leave n5 to n8', later: 'leave n3 to n9', outcome: undefined },
  { own: 'leave n1', later: 'leave n12', outcome: undefined },
  { own: 'remove n2', later: 'remove n1, n3', outcome: undefined },
])(
  'after "$own" has vanished, "$later" with the same timestamp gives it the outcome $outcome',
  ({ own, later, outcome }) => {
    const tracker = new ChangeTracker({ epoch: 1, moves: [], intents: [] })
    tracker.add({ kind: 'leave', node: 'any' }, ['own'])
    for (const [id, what] of Object.entries({ own, later })) {
      const intents = [{ id, what, hostIds: what.match(/n\d+/g) ?? [], stamp: STAMP, why: '' }]
      tracker.handlePoll({ ...IDLE_MOVES, intents })
    }
    const decided = [{ id: 'later', outcome: 'done' as const, why: null }]
    const record = { epoch: 2, digest: 'd', generation: 0, why: [], members: [], moves: [] }
    tracker.handleRecord({ ...record, decided })
    expect(tracker.success?.outcome).toBe(outcome)
  },
)
