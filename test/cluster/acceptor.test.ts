/**
 * Tests that the ring acceptor replies only after its state is persisted, and that its invariants
 * hold.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Bug, assertDefined } from '../../src/base/assert.ts'
import { assertTransition, RingAcceptor } from '../../src/cluster/changes/paxos/ring-acceptor.ts'
import { StaleDiskCheck } from '../../src/cluster/changes/stale-disks/stale-disk-check.ts'
import { NOTHING_RESTORED } from '../../src/cluster/changes/wire/durable-ring.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { hostIdFor, createPeers } from './fixture.ts'

const proposer = hostIdFor('n1')
const ballot = { round: 1, proposer }

function createAcceptor(outbox: RingOutbox): RingAcceptor {
  return new RingAcceptor(outbox, NOTHING_RESTORED)
}

/**
 * Returns the kinds of the messages sent and the IDs of the disk writes started since the last
 * call.
 */
function drainOutbox(outbox: RingOutbox): { sentKinds: string[]; tickets: number[] } {
  const tasks = outbox.drain()
  const sentKinds = tasks.flatMap((task) => (task.kind === 'send' ? [task.body.kind] : []))
  const tickets = tasks.flatMap((task) => (task.kind === 'persist' ? [task.ticket] : []))
  return { sentKinds, tickets }
}

test('a promise is sent only after it is persisted', () => {
  const outbox = new RingOutbox()
  const acceptor = createAcceptor(outbox)
  acceptor.handlePrepare(proposer, ballot, 2)
  const { sentKinds, tickets } = drainOutbox(outbox)
  expect(sentKinds).toEqual([])
  expect(tickets).toHaveLength(1)
  acceptor.handlePersisted(tickets[0] ?? 0, 2)
  expect(drainOutbox(outbox).sentKinds).toEqual(['promise'])
})

test.each(['promise', 'acceptance'])(
  'no %s is sent for an epoch that was decided meanwhile, because it would count for the next one',
  (replyKind) => {
    const outbox = new RingOutbox()
    const acceptor = createAcceptor(outbox)
    if (replyKind === 'promise') acceptor.handlePrepare(proposer, ballot, 2)
    else acceptor.handleAccept(proposer, ballot, 2, Uint8Array.of(1))
    const { tickets } = drainOutbox(outbox)
    acceptor.handlePersisted(tickets[0] ?? 0, 3)
    expect(drainOutbox(outbox).sentKinds).toEqual([])
    expect(acceptor.persistedVoteCount).toBe(1)
  },
)

test('a failed disk write is retried with backoff, and the promise is sent only after it succeeds', () => {
  const outbox = new RingOutbox()
  const acceptor = createAcceptor(outbox)
  acceptor.handlePrepare(proposer, ballot, 2)
  const [ticket = 0] = drainOutbox(outbox).tickets
  for (const [at, delay] of [
    [0, 1000],
    [1000, 2000],
    [3000, 4000],
    [7000, 8000],
    [15_000, 10_000],
    [25_000, 10_000],
  ] as const) {
    expect(outbox.handleWriteResult(ticket, false, at)).toBeUndefined()
    acceptor.handleAccept(proposer, ballot, 2, Uint8Array.of(1))
    outbox.retryFailedWrites(at + delay - 1)
    expect([acceptor.canVote, acceptor.persistedVoteCount, drainOutbox(outbox)]).toEqual([
      false,
      0,
      { sentKinds: [], tickets: [] },
    ])
    expect(outbox.wakeAt).toBe(at + delay)
    outbox.retryFailedWrites(at + delay)
    expect([acceptor.canVote, drainOutbox(outbox).tickets]).toEqual([false, [ticket]])
  }
  acceptor.handlePersisted(
    assertDefined(outbox.handleWriteResult(ticket, true, 35_000), 'a write').upTo,
    2,
  )
  expect([acceptor.canVote, acceptor.persistedVoteCount, drainOutbox(outbox).sentKinds]).toEqual([
    true,
    1,
    ['promise'],
  ])
  expect(outbox.wakeAt).toBe(Infinity)
})

test('a failed write is not retried once a later write has superseded it', () => {
  const outbox = new RingOutbox()
  const acceptor = createAcceptor(outbox)
  acceptor.handlePrepare(proposer, ballot, 2)
  acceptor.handleAccept(proposer, ballot, 2, Uint8Array.of(1))
  const [first = 0, second = 0] = drainOutbox(outbox).tickets
  outbox.handleWriteResult(first, false, 0)
  outbox.retryFailedWrites(60_000)
  expect(drainOutbox(outbox).tickets).toEqual([])
  expect(outbox.handleWriteResult(second, true, 60_000)).toMatchObject({
    upTo: second,
    isLatest: true,
  })
  expect(outbox.handleWriteResult(first, true, 60_000)).toBeUndefined()
  outbox.retryFailedWrites(120_000)
  expect(drainOutbox(outbox).tickets).toEqual([])
})

test('after a disk stall, each proposer gets only the reply to its latest request', () => {
  const outbox = new RingOutbox()
  const acceptor = createAcceptor(outbox)
  const other = hostIdFor('n2')
  for (let round = 1; round <= 100; round++)
    for (const by of [proposer, other]) acceptor.handlePrepare(by, { round, proposer: by }, 2)
  acceptor.handleAccept(other, { round: 100, proposer: other }, 2, Uint8Array.of(1))
  const { tickets } = drainOutbox(outbox)
  acceptor.handlePersisted(tickets.at(-1) ?? 0, 2)
  expect([drainOutbox(outbox).sentKinds, acceptor.persistedVoteCount]).toEqual([
    ['promise', 'accepted'],
    201,
  ])
})

test('no sequence of messages trips an assertion of the acceptor, whatever vote it restored', async () => {
  const ballots = fc.record({
    round: fc.nat(3),
    proposer: fc.constantFrom(hostIdFor('n1'), hostIdFor('n2')),
  })
  const value = fc.uint8Array({ maxLength: 1 })
  const restored = fc.record({
    epoch: fc.nat(3),
    voteCount: fc.nat(5),
    promised: fc.option(ballots),
    accepted: fc.option(fc.record({ ballot: ballots, value })),
  })
  const kind = fc.constantFrom('prepare', 'accept', 'forget', 'stored', 'stale')
  const steps = fc.array(fc.record({ kind, ballot: ballots, epoch: fc.nat(3), value }), {
    size: 'medium',
  })
  const property = fc.property(restored, steps, (vote, sequence) => {
    const outbox = new RingOutbox()
    const acceptor = new RingAcceptor(outbox, { ...NOTHING_RESTORED, vote })
    const deps = { outbox, peers: createPeers(), acceptor, localHealth: { multiplier: 1 } }
    const check = new StaleDiskCheck(hostIdFor('n3'), deps, 1000, NOTHING_RESTORED)
    for (const step of sequence) {
      if (step.kind === 'prepare')
        acceptor.handlePrepare(step.ballot.proposer, step.ballot, step.epoch)
      if (step.kind === 'accept')
        acceptor.handleAccept(step.ballot.proposer, step.ballot, step.epoch, step.value)
      if (step.kind === 'forget') acceptor.discardAccepted(step.ballot, step.epoch)
      if (step.kind === 'stored')
        acceptor.handlePersisted(drainOutbox(outbox).tickets[0] ?? 0, step.epoch)
      if (step.kind === 'stale') check.handleNotice({ epoch: step.epoch, voteCount: 0 }, 2)
    }
    expect(acceptor.persistedVoteCount).toBeGreaterThanOrEqual(vote.voteCount)
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

test.each([
  ['lowers its promise', { promised: { ...ballot, round: 0 } }],
  ['drops its promise', { promised: null }],
  [
    'accepts below its promise',
    { accepted: { ballot: { ...ballot, round: 0 }, value: Uint8Array.of(1) } },
  ],
  ['counts fewer votes', { voteCount: 0 }],
])('an acceptor that %s fails an assertion', (_, change) => {
  const before = { epoch: 2, voteCount: 1, promised: ballot, accepted: null }
  expect(() => assertTransition(before, { ...before, ...change })).toThrow(Bug)
})
