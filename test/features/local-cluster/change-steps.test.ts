/** Tests which steps of a join the live view claims, and how they share the terminal. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.js'
import { NO_COLOURS } from '../../../src/cli/command-context.js'
import { UNKNOWN_CLUSTER } from '../../../src/cli/layout/cluster-watcher.js'
import type { DisplayEvent } from '../../../src/cli/layout/event-text.js'
import { formatEventSentence } from '../../../src/cli/layout/event.js'
import { renderLiveView } from '../../../src/cli/layout/live-view.js'
import { createJoinPanel } from '../../../src/features/local-cluster/cli/change-panel.js'
import {
  updateJoinSteps,
  type JoinReport,
  type JoinSteps,
} from '../../../src/features/common/cli/change-steps.js'
import { clusterStatus, nodeStatus } from '../../cli/fake-context.js'

const createNodes = (length: number, load: number) =>
  Array.from({ length }, (_, i) => nodeStatus(i + 1, { ownership: 3 / length, load }))

function createReport(
  epoch: number,
  moves: Partial<JoinReport['moves']>,
  nodes = createNodes(5, 100),
): JoinReport {
  return {
    status: clusterStatus(nodes, { epoch }),
    moves: { epoch, moves: [], intents: [], ...moves },
  }
}

const voters = ['n1', 'n2', 'n3', 'n4', 'n5']
const votes = [
  { epoch: 3, why: [], voters, proposedBy: ['n2'], verifiedBy: voters, acceptedBy: voters },
]
const request = { id: 'a', what: 'join n6', why: '' }
const move: JoinReport['moves']['moves'][number] = {
  ...request,
  kind: 'join',
  stage: 'prepare',
  since: 3,
  share: 0.5,
  waitsFor: null,
  copies: [],
}

const pending = {
  ...createReport(2, { intents: [request] }),
  views: { agreeing: 4, up: 5, voters: 5 },
}
const agreed = { ...pending, views: { agreeing: 5, up: 5, voters: 5 } }
const streaming = createReport(3, { moves: [move], votes })
const joined = createReport(5, { votes }, createNodes(6, 100))
const cleaned = createReport(5, { votes }, createNodes(6, 75))
const ALL = [pending, agreed, streaming, joined, cleaned]

function observe(reports: readonly JoinReport[], events: readonly DisplayEvent[] = []) {
  return reports.reduce<JoinSteps | undefined>(
    (steps, report) => updateJoinSteps(steps, report, events, 0),
    undefined,
  )
}

test('whichever reports of a join are missed, a step is claimed only with its evidence', () => {
  for (let subset = 0; subset < 2 ** ALL.length; subset++) {
    const reports = ALL.filter((_, i) => (subset >> i) & 1)
    const hasAny = (...wanted: JoinReport[]) => wanted.some((each) => reports.includes(each))
    const steps = observe(reports)
    expect(steps !== undefined).toBe(hasAny(pending, agreed, streaming))
    if (steps === undefined) continue
    expect(steps.pendingEpoch !== undefined).toBe(hasAny(pending, agreed))
    expect(steps.views !== undefined).toBe(hasAny(agreed))
    expect(steps.votes !== undefined).toBe(hasAny(streaming))
    expect(steps.result?.handedOver ?? 0).toBeCloseTo(hasAny(joined, cleaned) ? 1 / 6 : 0)
    expect(steps.freed ?? 0).toBe(hasAny(cleaned) ? 0.25 : 0)
  }
})

test('the views of a minority of the voters do not count as agreement', () => {
  expect(observe([{ ...pending, views: { agreeing: 2, up: 2, voters: 5 } }])?.views).toBeUndefined()
})

test('a join that ends between two reports gets its votes through its event', () => {
  const event = { time: '', event: 'ring.changed', epoch: 3, moves: ['a'] }
  expect(observe([agreed, joined], [event])?.votes).toBe(votes[0])
})

test.each([
  ['it is withdrawn', [agreed, createReport(2, {})]],
  ['it rolls back', [streaming, createReport(4, { moves: [{ ...move, stage: 'back' }] })]],
  [
    'a decommission begins',
    [
      ...ALL,
      createReport(6, { moves: [{ ...move, id: 'b', what: 'leave n2' }] }, createNodes(6, 75)),
    ],
  ],
])('a join is no longer shown once %s', (_, reports) => {
  expect(observe(reports)).toBeUndefined()
})

test.each([
  { rows: 24, now: 0, showsSteps: true, showsHints: false },
  { rows: 24, now: 60_000, showsSteps: false, showsHints: true },
  { rows: 40, now: 60_000, showsSteps: true, showsHints: true },
  { rows: 16, now: 0, showsSteps: false, showsHints: false },
])(
  'the steps of a join and the hints share a terminal of 80 columns: %j',
  ({ rows, now, ...shown }) => {
    const { status } = cleaned
    const panel = createJoinPanel(assertDefined(observe(ALL), 'a join'), status, now, NO_COLOURS)
    const footer = Array.from({ length: 8 }, (_, i) => `hint ${i}`)
    const view = {
      title: '',
      cluster: { ...UNKNOWN_CLUSTER, status },
      showNames: true,
      panel,
      footer,
    }
    const lines = renderLiveView(view, 80, rows, NO_COLOURS)
    expect(lines.length).toBeLessThanOrEqual(rows)
    expect(lines.filter((line) => line.startsWith('UN'))).toHaveLength(6)
    expect({
      showsSteps: panel.lines.every((line) => lines.includes(line)),
      showsHints: footer.every((line) => lines.includes(line)),
    }).toEqual(shown)
  },
)

test('of the events without a sentence, the live view hides routine ones and keeps errors', () => {
  const format = (event: string, level: string) =>
    formatEventSentence({ time: '', event, level }, NO_COLOURS)
  expect(format('ring.intended', 'info')).toBeUndefined()
  expect(format('ring.conflict', 'error')).toContain('ring.conflict')
})
