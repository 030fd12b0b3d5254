/** Tests that the report on votes lists only what voters have said about the chosen record. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { VOTES_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { createAutoRebalanceRequest } from '../../src/cluster/changes/rules/auto-rebalance.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { computePlan, EMPTY_PLANNER_INPUTS } from '../../src/cluster/plan/plan.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import {
  addVote,
  collectVotes,
  encodeVotes,
  shouldGossipVotes,
} from '../../src/reports/metadata/vote-metadata.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  withKeyspace,
} from '../cluster/fixture.ts'

const history = [bootstrapRing('n1', 'n2', 'n3')]
for (let epoch = 2; epoch <= 6; epoch++) {
  const { record, digest } = getRecord(epoch - 1)
  const next = { ...record, epoch, parent: digest, clusterId: getRecord(1).digest }
  history.push(assertDefined(encodeRecord(next), 'a small record'))
}

function getRecord(epoch: number): EncodedRecord {
  return assertDefined(history[epoch - 1], 'a record of the history')
}

type Vote = readonly [vote: 'verified' | 'accepted', epoch: number, by: string, digest?: string]

function createVoter(name: string, ...votes: readonly Vote[]) {
  const events = votes.map(
    ([vote, epoch, by, digest = getRecord(epoch).digest]) =>
      ({ kind: 'ring.voted', vote, epoch, proposer: hostIdFor(by), digest }) as const,
  )
  const value = encodeVotes(events.reduce(addVote, []))
  return { hostId: hostIdFor(name), facts: [{ key: VOTES_METADATA_KEY, version: 1, value }] }
}

const OTHER_DIGEST = 'f'.repeat(64)

test('a voter is listed only for the steps that it reports', () => {
  const members = [
    createVoter('n1', ['verified', 5, 'n2'], ['accepted', 5, 'n2']),
    createVoter('n2', ['accepted', 5, 'n2']),
    { hostId: hostIdFor('n3'), facts: [] },
  ]
  const [votes, ...others] = collectVotes(history, members)
  expect(others).toEqual([])
  expect(votes).toMatchObject({ epoch: 5, proposedBy: ['n2'], verifiedBy: ['n1'] })
  expect([votes?.acceptedBy.toSorted(), votes?.voters.length]).toEqual([['n1', 'n2'], 3])
})

test('a vote for a record that was not chosen does not count for the chosen one', () => {
  const members = [
    createVoter('n1', ['verified', 5, 'n1', OTHER_DIGEST], ['accepted', 5, 'n2']),
    createVoter('n3', ['accepted', 5, 'n1', OTHER_DIGEST]),
  ]
  expect(collectVotes(history, members)).toMatchObject([
    { proposedBy: ['n2'], verifiedBy: [], acceptedBy: ['n1'] },
  ])
})

test('only the last four epochs are reported', () => {
  const voter = createVoter(
    'n1',
    ...[2, 3, 4, 5, 6].map((epoch): Vote => ['accepted', epoch, 'n1']),
  )
  expect(collectVotes(history, [voter]).map(({ epoch }) => epoch)).toEqual([3, 4, 5, 6])
})

test('malformed metadata, and a record whose predecessor is unknown, give no report', () => {
  const facts = [{ key: VOTES_METADATA_KEY, version: 1, value: Uint8Array.of(9, 9) }]
  expect(collectVotes(history, [{ hostId: hostIdFor('n1'), facts }])).toEqual([])
  expect(collectVotes(history.slice(-1), [createVoter('n1', ['accepted', 6, 'n1'])])).toEqual([])
})

function createRing(size: number): EncodedRecord {
  const nodes = Array.from({ length: size }, (_, i) =>
    createJoiningNode(`n${i + 1}`, 1, MAX_FEATURE_LEVEL),
  )
  return createFirstRecord(nodes, 0)
}

test('votes are gossiped in a ring of 50 members, but not in one of 51', () => {
  expect([50, 51].map((size) => shouldGossipVotes(createRing(size).record))).toEqual([true, false])
})

test("a rebalance is attributed to rebalanceAbove only if it was the voters' own request", () => {
  const leave = { kind: 'leave', hostId: hostIdFor('n2'), force: false } as const
  const uneven = finishMoves(applyChanges(withKeyspace(createRing(5), 1), [leave]))
  const request = createAutoRebalanceRequest(uneven)
  const plan = computePlan(uneven, { ...EMPTY_PLANNER_INPUTS, requests: [request] })
  const automatic = assertDefined(
    plan.kind === 'next' ? encodeRecord(plan.record) : undefined,
    'a rebalance',
  )
  const isAttributed = (next: EncodedRecord): boolean => {
    expect(next.record.moves).toMatchObject([{ kind: 'rebalance' }])
    const voter = createVoter('n1', ['accepted', next.record.epoch, 'n1', next.digest])
    const [votes] = collectVotes([uneven, next], [voter])
    const isExplained = votes?.why.join().includes('rebalanceAbove') === true
    expect(votes?.autoRebalance?.id).toBe(isExplained ? request.id : undefined)
    return isExplained
  }
  expect([automatic, applyChanges(uneven, [request.change])].map(isAttributed)).toEqual([
    true,
    false,
  ])
})
