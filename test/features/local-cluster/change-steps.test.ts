/** Tests which steps of a ring change are claimed, and how they share the terminal. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { NO_COLOURS } from '../../../src/cli/command-context.ts'
import { UNKNOWN_CLUSTER } from '../../../src/cli/layout/cluster-watcher.ts'
import { formatEventSentence } from '../../../src/cli/layout/event.ts'
import { renderLiveView } from '../../../src/cli/layout/live-view.ts'
import { describeChange } from '../../../src/features/common/cli/change-description.ts'
import {
  StepTracker,
  type ChangeReport,
  type ChangeSteps,
} from '../../../src/features/common/cli/change-steps.ts'
import { createChangePanel } from '../../../src/features/local-cluster/cli/change-panel.ts'
import { clusterStatus, nodeStatus } from '../../cli/fake-context.ts'
import { IDLE_MOVES } from '../../cli/idle-responses.ts'

const createNodes = (length: number, load: number) =>
  Array.from({ length }, (_, i) => nodeStatus(i + 1, { ownership: 3 / length, load }))

function createReport(
  epoch: number,
  moves: Partial<ChangeReport['moves']>,
  nodes = createNodes(5, 100),
) {
  return {
    status: clusterStatus(nodes, { epoch }),
    moves: { ...IDLE_MOVES, epoch, ...moves },
  }
}

const voters = ['n1', 'n2', 'n3', 'n4', 'n5']
const views = { agreeing: 5, voters: 5 }
const vote = {
  epoch: 3,
  why: [],
  voters,
  proposedBy: ['n2'],
  verifiedBy: voters,
  acceptedBy: voters,
}

/** The reports of one change, from an agent that has not voted unless `known` says what it knew. */
function createReports(what: string, known = {}) {
  const request = { id: 'a', hostIds: [], what, why: '' }
  const move = { ...request, stage: 'prepare', since: 3, share: 0.5, waitsFor: null, copies: [] }
  const votes = [{ ...vote, ...known }]
  return {
    move,
    pending: createReport(2, { intents: [request], views: { agreeing: 2, voters: 5 } }),
    agreed: createReport(2, { intents: [request], views }),
    streaming: createReport(3, { moves: [move], votes }),
    completed: createReport(5, { votes }, createNodes(6, 100)),
  }
}

const JOIN = createReports('join n6')
const ALL = [JOIN.pending, JOIN.agreed, JOIN.streaming, JOIN.completed]

async function observe(reports: readonly ChangeReport[], state = 'done'): Promise<ChangeSteps[]> {
  const tracker = new StepTracker()
  const fetchOutcome = (id: string) =>
    Promise.resolve(state === 'unknown' ? undefined : { id, state, epoch: 5 })
  for (const report of reports) await tracker.update(report, fetchOutcome, 0)
  return tracker.visible
}

function listObservedSteps(change: ChangeSteps | undefined): boolean[] | undefined {
  return change && describeChange(change).steps.map(({ isObserved }) => isObserved)
}

test.each([
  ...['join n6', 'leave n2', 'exchange n2 for n6', 'remove n2', 'replace n2 by n6'],
  ...['rebalance', 'reweight n2', 'alter shop'],
])(
  'whichever reports of "%s" are missed, a step is claimed only with its evidence',
  async (what) => {
    const { pending, agreed, streaming, completed } = createReports(what)
    const all = [pending, agreed, streaming, completed]
    for (let subset = 0; subset < 2 ** all.length; subset++) {
      const reports = all.filter((_, i) => (subset >> i) & 1)
      const hasAny = (...wanted: typeof all) => wanted.some((each) => reports.includes(each))
      const [change] = await observe(reports)
      expect(change !== undefined).toBe(hasAny(pending, agreed, streaming))
      if (change === undefined) continue
      const hasEnded = hasAny(completed)
      expect(listObservedSteps(change)).toEqual([
        ...[hasAny(pending, agreed), hasAny(agreed)],
        ...[hasAny(streaming), hasAny(streaming), hasAny(streaming) || hasEnded, hasEnded],
      ])
    }
  },
)

test("a view that is opened after a change has its steps from the agent's vote, except the last", async () => {
  const autoRebalance = { id: 'a', rebalanceAbove: 1.1, rebalancePause: 600 }
  const requests = [{ id: 'a', what: 'rebalance' }]
  const { completed } = createReports('rebalance', { requests, views, autoRebalance })
  const [change] = await observe([completed])
  expect(change).toMatchObject({ autoRebalance, epoch: 3, votes: { proposedBy: ['n2'] } })
  expect(listObservedSteps(change)).toEqual([true, true, true, true, true, false])
})

test('concurrent movements each get only the votes and the cause of their own epoch', async () => {
  const autoRebalance = { id: 'b', rebalanceAbove: 1.1, rebalancePause: 600 }
  const moves = [JOIN.move, { ...JOIN.move, id: 'b', what: 'rebalance', since: 4 }]
  const votes = [vote, { ...vote, epoch: 4, proposedBy: ['n4'], autoRebalance }]
  expect(await observe([createReport(4, { moves, votes })])).toMatchObject([
    { id: 'a', votes: votes[0], autoRebalance: undefined },
    { id: 'b', votes: votes[1], autoRebalance },
  ])
})

test('a voter stays listed after it has restarted, or has voted on later epochs', async () => {
  const first = createReports('join n6', { verifiedBy: ['n2'], acceptedBy: [] }).streaming
  const last = createReports('join n6', { verifiedBy: ['n4'], acceptedBy: ['n4'] }).streaming
  expect(await observe([first, JOIN.streaming, last])).toMatchObject([{ votes: vote }])
})

test('a change that moves no range has no steps', async () => {
  expect(await observe([createReports('configure rebalancePause').agreed])).toEqual([])
})

test.each(['cancelled', 'refused', 'unknown'])(
  'a movement that has vanished is not shown as completed if its outcome is %s',
  async (state) => {
    expect(await observe([JOIN.streaming, JOIN.completed], state)).toEqual([])
  },
)

test('a movement is no longer shown once it rolls back', async () => {
  const back = createReport(4, { moves: [{ ...JOIN.move, stage: 'back' }] })
  expect(await observe([JOIN.streaming, back])).toEqual([])
})

test.each([
  { rows: 24, now: 0, showsSteps: true, showsHints: false },
  { rows: 24, now: 60_000, showsSteps: false, showsHints: true },
  { rows: 40, now: 60_000, showsSteps: true, showsHints: true },
  { rows: 16, now: 0, showsSteps: false, showsHints: false },
])(
  'the steps of a join and the hints share a terminal of 80 columns: %j',
  async ({ rows, now, ...shown }) => {
    const { status } = JOIN.completed
    const [change] = await observe(ALL)
    const panel = createChangePanel(assertDefined(change, 'a join'), status, now, NO_COLOURS)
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

test.each(['member.removed', 'self.banned'])(
  'the sentence of %s names the kind of ban once',
  (event) => {
    for (const as of ['removed', 'replaced']) {
      const sentence = formatEventSentence({ time: '', event, node: 'n3', as }, NO_COLOURS)
      expect(sentence?.match(/removed|replaced/g)).toEqual([as])
    }
  },
)
