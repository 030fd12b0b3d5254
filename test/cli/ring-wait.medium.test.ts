/**
 * Tests that `--wait` follows a change to its own outcome, regardless of other changes and agent
 * failures.
 */
import { expect, test } from '@jest/globals'
import { ChangeTracker, type ChangeResult } from '../../src/client/change-tracker.ts'
import type { ChangeBody } from '../../src/client/api/request-schemas.ts'
import { AgentUnreachable, EXIT_FAILURE, EXIT_USAGE } from '../../src/cli/failure.ts'
import { runCli } from '../../src/cli/run.ts'
import { confirmVoidRequests } from '../../src/cli/changes/change-outcome.ts'
import { waitForRing } from '../../src/cli/changes/ring-wait.ts'
import { FakeContext, sendJson, withServer } from './fake-context.ts'
import { IDLE_MOVES } from './idle-responses.ts'

/** The state that the stub agent reports at one poll. */
interface PollState {
  /** null if there is no ring yet. */
  readonly epoch: number | null
  /** The epoch in the poll's second response, if a new record arrived between the two. */
  readonly secondEpoch?: number | null
  readonly agreed?: boolean
  /** The stage of each move in flight, by ID. */
  readonly moves?: Readonly<Record<string, string>>
  /** The timestamp of each undecided change request, by ID. */
  readonly intents?: Readonly<Record<string, number>>
  /** The outcome of each change request decided in this epoch, by ID. */
  readonly decided?: Readonly<Record<string, 'done' | 'refused' | 'void'>>
  /** The agent drops the connection instead of responding. */
  readonly unresponsive?: true
}

const CHANGE_DESCRIPTION = 'leave n1'
const EMPTY_RECORD = { digest: 'd', generation: 0, why: [], members: [], moves: [] }

function listMoves({ epoch, moves = {} }: PollState) {
  return Object.entries(moves).map(([id, stage]) => {
    return {
      id,
      hostIds: [],
      kind: 'leave',
      what: CHANGE_DESCRIPTION,
      stage,
      since: epoch ?? 0,
      share: 1,
      waitsFor: `n2 at ${epoch}`,
    }
  })
}

function createMovesResponse(poll: PollState) {
  const intents = Object.entries(poll.intents ?? {}).map(([id, stamp]) => {
    return { id, hostIds: [], what: CHANGE_DESCRIPTION, stamp, why: 'waits for its turn' }
  })
  return { ...IDLE_MOVES, epoch: poll.epoch, moves: listMoves(poll), intents }
}

function createClusterResponse({
  epoch: first,
  secondEpoch: epoch = first,
  agreed = true,
}: PollState) {
  const numbers = { epoch, agreed, features: 14, generation: 0, members: 2 }
  const lists = { versions: [], builds: [], voters: [], banned: [], keyspaces: [], unreachable: [] }
  return { cluster: 'demo', clusterId: 'c', why: [`epoch ${epoch}`], ...numbers, ...lists }
}

function createRecordEvent(poll: PollState) {
  const decided = Object.entries(poll.decided ?? {}).map(([id, outcome]) => {
    return { id, outcome, why: outcome === 'done' ? null : 'some reason' }
  })
  const record = { epoch: poll.epoch, digest: 'd', why: [`epoch ${poll.epoch}`], members: [] }
  return { ...record, generation: 0, moves: listMoves(poll), decided }
}

/** The epoch at which the wait succeeded, or its error with the outcome that caused it. */
type WaitResult =
  | { readonly epoch: number; readonly outcome: ChangeResult['outcome'] | undefined }
  | { readonly error: unknown; readonly failure: ChangeResult | undefined }

/** Matches a wait that failed with this outcome at this epoch, and whose message names the epoch. */
function failedWith(outcome: ChangeResult['outcome'], epoch: number) {
  const message = expect.stringMatching(`\\b${epoch}\\b`)
  return {
    error: expect.objectContaining({ exitCode: EXIT_FAILURE, message }),
    failure: expect.objectContaining({ outcome, epoch }),
  }
}

interface StubOptions {
  readonly change?: ChangeBody
  /** IDs of the change requests. */
  readonly ids?: readonly string[]
  /** If true, the agent stops responding after the last poll. Otherwise the last state repeats. */
  readonly exitsAfterLastPoll?: boolean
  readonly until?: 'done'
}

/**
 * Waits for a change against a stub agent that reports one state per poll. The first state precedes
 * the change.
 */
async function waitFor(polls: readonly PollState[], options: StubOptions = {}) {
  const { change = { kind: 'leave', node: 'n1' }, exitsAfterLastPoll = false } = options
  const ids = options.ids ?? ['a']
  const context = new FakeContext()
  let pollCount = 0
  let ended: WaitResult | undefined
  await withServer(
    (request, response) => {
      const { url = '' } = request
      if (url.startsWith('/v1/watch?')) {
        const from = Number(new URL(url, 'http://n1').searchParams.get('from'))
        if (from < 1) {
          const error = { code: 'history.trimmed', message: 'The first record has epoch 1.' }
          response.writeHead(410, { 'content-type': 'application/json' })
          response.end(JSON.stringify({ error }))
          return
        }
        response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
        // Send all records at once, since records may arrive before the matching polls.
        const records = polls.filter(
          ({ epoch }, i) => Number(epoch) >= from && polls[i - 1]?.epoch !== epoch,
        )
        for (const poll of records)
          response.write(
            `id: ${poll.epoch}\nevent: record\ndata: ${JSON.stringify(createRecordEvent(poll))}\n\n`,
          )
        return
      }
      if (url === '/v1/moves') pollCount++
      const poll = polls[Math.min(pollCount, polls.length - 1)] ?? { epoch: 0 }
      if (poll.unresponsive || (exitsAfterLastPoll && pollCount >= polls.length))
        request.socket.destroy()
      else
        sendJson(
          response,
          url === '/v1/moves' ? createMovesResponse(poll) : createClusterResponse(poll),
        )
    },
    async (address) => {
      const [first = { epoch: 0 }] = polls
      const changes = new ChangeTracker(createMovesResponse(first))
      changes.add(change, ids)
      const waiting = waitForRing(`http://${address}`, changes, context, {
        pollIntervalMs: 1,
        until: options.until ?? 'settled',
      })
      ended = await waiting.then(
        ({ epoch }) => ({ epoch, outcome: changes.success?.outcome }),
        (error: unknown) => ({ error, failure: changes.failure }),
      )
    },
  )
  return { ended, progress: context.err.text.trimEnd().split('\n') }
}

const SUCCESSFUL_LEAVE: readonly PollState[] = [
  { epoch: 4 },
  { epoch: 4, intents: { a: 7 } },
  { epoch: 4, secondEpoch: 5 },
  { epoch: 5, moves: { a: 'prepare' }, decided: { a: 'done' } },
  { epoch: 5, moves: { a: 'prepare' } },
  { epoch: 6, moves: { a: 'read-new' } },
  { epoch: 7, agreed: false },
  { epoch: 7 },
]

test('--wait returns once the change is complete and all nodes have the new record', async () => {
  const { ended, progress } = await waitFor(SUCCESSFUL_LEAVE)
  expect(ended).toEqual({ epoch: 7, outcome: 'done' })
  // One line for each state, with the agent's reason. In the last, only agreement is missing.
  expect(progress).toEqual([
    expect.stringContaining('waits for its turn'),
    expect.stringContaining('n2 at 5'),
    expect.stringContaining('n2 at 6'),
    expect.not.stringContaining('n1'),
  ])
})

test('--wait follows a change submitted just as the ring is bootstrapped', async () => {
  const { ended } = await waitFor([
    { epoch: null },
    { epoch: 1, intents: { a: 7 } },
    { epoch: 2, decided: { a: 'done' } },
  ])
  expect(ended).toEqual({ epoch: 2, outcome: 'done' })
})

test('--wait retries if the agent briefly does not respond', async () => {
  const polls = SUCCESSFUL_LEAVE.toSpliced(4, 0, { epoch: 5, unresponsive: true })
  expect(await waitFor(polls)).toMatchObject({ ended: { epoch: 7 } })
})

test.each<[string, object, readonly PollState[]]>([
  [
    'cancelled by another operator',
    failedWith('cancelled', 6),
    [...SUCCESSFUL_LEAVE.slice(0, 5), { epoch: 6 }],
  ],
  [
    'cancelled late and rolled back',
    failedWith('cancelled', 8),
    [...SUCCESSFUL_LEAVE.slice(0, 6), { epoch: 7, moves: { a: 'back' } }, { epoch: 8 }],
  ],
  [
    'rejected because another change came first',
    failedWith('refused', 5),
    [
      { epoch: 4 },
      { epoch: 4, intents: { a: 7 } },
      { epoch: 5, decided: { b: 'done', a: 'refused' } },
    ],
  ],
  [
    'withdrawn while an unrelated change is decided',
    failedWith('withdrawn', 5),
    [{ epoch: 4 }, { epoch: 4, intents: { a: 7 } }, { epoch: 5, decided: { b: 'done' } }],
  ],
  ['withdrawn, and nothing else happens', failedWith('withdrawn', 4), [{ epoch: 4 }]],
])('--wait fails if the change is %s', async (_, expected, polls) => {
  const { ended } = await waitFor(polls)
  expect(ended).toEqual(expected)
})

test('--wait follows a change that the agent resubmits under a new ID', async () => {
  const resubmitted: PollState[] = [
    ...SUCCESSFUL_LEAVE.slice(0, 5),
    { epoch: 6, intents: { b: 7 } },
    { epoch: 7, moves: { b: 'read-new' }, decided: { b: 'done' } },
    { epoch: 8 },
  ]
  expect(await waitFor(resubmitted)).toMatchObject({ ended: { epoch: 8 } })
})

test('--wait follows an identical change from another requester that superseded its own', async () => {
  const superseded: PollState[] = [
    { epoch: 4 },
    { epoch: 4, intents: { a: 7 } },
    { epoch: 5, moves: { b: 'prepare' }, decided: { b: 'done', a: 'void' } },
    { epoch: 6 },
  ]
  expect((await waitFor(superseded)).ended).toEqual(failedWith('cancelled', 6))
})

test.each<[string, object, readonly PollState[]]>([
  [
    'undoes a movement',
    { epoch: 6, outcome: 'cancelled' },
    [{ epoch: 5, moves: { a: 'prepare' } }, { epoch: 6 }],
  ],
  [
    'withdraws what is not decided',
    { epoch: 5, outcome: 'withdrawn' },
    [{ epoch: 5, intents: { a: 7 } }, { epoch: 5 }],
  ],
  ['comes too late', failedWith('done', 6), [{ epoch: 5, moves: { a: 'read-new' } }, { epoch: 6 }]],
])('--wait reports a cancel that %s', async (_, expected, polls) => {
  const { ended } = await waitFor(polls, { change: { kind: 'cancel', id: 'a' }, ids: ['c'] })
  expect(ended).toEqual(expected)
})

test('--wait succeeds if the agent exits after the record that removes its node', async () => {
  const polls = SUCCESSFUL_LEAVE.slice(0, 7)
  expect(await waitFor(polls, { exitsAfterLastPoll: true })).toMatchObject({ ended: { epoch: 7 } })
})

test.each([
  { when: 'before the change is decided', pollCount: 2 },
  { when: 'while its ranges are streaming', pollCount: 5 },
  { when: 'while reads switch to the new replicas', pollCount: 6 },
])('--wait fails if the agent exits $when', async ({ pollCount }) => {
  const { ended } = await waitFor(SUCCESSFUL_LEAVE.slice(0, pollCount), {
    exitsAfterLastPoll: true,
  })
  expect(ended).toEqual({ error: expect.any(AgentUnreachable), failure: undefined })
})

/** Runs `cluster bootstrap --wait` against an agent that bootstraps after the given number of polls. */
async function runBootstrapWait(polls: number) {
  const context = new FakeContext()
  let pollCount = 0
  await withServer(
    (request, response) => {
      if (request.url === '/v1/changes') return sendJson(response, { accepted: true, ids: [] }, 202)
      const poll = { epoch: pollCount < polls ? null : 1, agreed: pollCount >= polls }
      if (request.url === '/v1/cluster') pollCount++
      sendJson(
        response,
        request.url === '/v1/moves' ? createMovesResponse(poll) : createClusterResponse(poll),
      )
    },
    async (api) => {
      const code = await runCli(['cluster', 'bootstrap', '--wait', '--json', '--api', api], context)
      expect([code, context.err.text]).toEqual([0, ''])
    },
  )
  return JSON.parse(context.out.text) as unknown
}

test('`cluster bootstrap --wait` returns once the ring is bootstrapped', async () => {
  expect(await runBootstrapWait(2)).toMatchObject({ epoch: 1 })
})

test('--wait cannot be combined with --dry-run', async () => {
  const context = new FakeContext()
  expect(await runCli(['keyspace', 'drop', 'shop', '--dry-run', '--wait'], context)).toBe(
    EXIT_USAGE,
  )
  expect(context.err.text).toMatch(/--wait.*--dry-run/)
})

test('waiting until done needs all nodes to apply the change, but ignores other pending changes', async () => {
  const intents = { other: 3 }
  const polls: readonly PollState[] = [
    { epoch: 4, intents },
    { epoch: 5, intents, decided: { a: 'done' }, agreed: false },
    { epoch: 5, intents, agreed: false },
    { epoch: 5, intents },
  ]
  const { ended, progress } = await waitFor(polls, { until: 'done', exitsAfterLastPoll: true })
  expect(ended).toEqual({ epoch: 5, outcome: 'done' })
  // It last waited for agreement, and no longer for the other request.
  expect(progress.at(-1)).toMatch(/^(?!.*\(other\))./)
})

test.each(['has exited', 'responds with an error'])(
  'a request without effect fails only with --if-needed at an agent that %s',
  async (agent) => {
    const changes = new ChangeTracker(createMovesResponse({ epoch: 4 }))
    changes.add({ kind: 'leave', node: 'n1' }, ['a'])
    const decided = [{ id: 'a', outcome: 'void' as const, why: 'some reason' }]
    changes.handleRecord({ ...EMPTY_RECORD, epoch: 5, decided })
    await withServer(
      (request, response) => {
        if (agent === 'has exited') return void request.socket.destroy()
        response.writeHead(404, { 'content-type': 'application/json' })
        response.end(
          JSON.stringify({ error: { code: 'route.unknown', message: 'No such route.' } }),
        )
      },
      async (address) => {
        const context = new FakeContext()
        const confirm = (ifNeeded: boolean) =>
          confirmVoidRequests(`http://${address}`, changes, ifNeeded, context)
        await expect(confirm(true)).rejects.toMatchObject({ exitCode: EXIT_FAILURE })
        await confirm(false)
        expect(context.err.text).toContain('murmur describecluster')
      },
    )
  },
)

test('--wait fails if the agent denies a request that had no effect', async () => {
  const changes = new ChangeTracker({ epoch: 4, moves: [], intents: [] })
  changes.add({ kind: 'replace', node: 'n5', by: 's1' }, ['a'])
  const decided = [{ id: 'a', outcome: 'void' as const, why: 'n5 is not a member' }]
  changes.handleRecord({ ...EMPTY_RECORD, epoch: 5, decided })
  await withServer(
    (_, response) => sendJson(response, { id: 'a', state: 'refused', epoch: 5, why: [] }),
    async (address) => {
      const context = new FakeContext()
      for (const ifNeeded of [false, true])
        await expect(
          confirmVoidRequests(`http://${address}`, changes, ifNeeded, context),
        ).rejects.toMatchObject({ exitCode: EXIT_FAILURE })
      expect(context.err.text).toBe('')
    },
  )
})
