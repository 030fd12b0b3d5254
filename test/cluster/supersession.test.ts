/** The planner's rule for delayed requests, checked for every order in which they can arrive. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import {
  createChangeRequest,
  type ChangeRequest,
  type RingChange,
} from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../../src/cluster/plan/plan.ts'
import {
  decodeRecord,
  encodeRecord,
  type EncodedRecord,
} from '../../src/cluster/record/record-codec.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { finishMoves, hostIdFor, createJoiningNode, withKeyspace } from './fixture.ts'

function createRing(): EncodedRecord {
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'].map((name) => createJoiningNode(name, 2))
  return withKeyspace(createFirstRecord(nodes, 0))
}

const ring = createRing()
const drop = { kind: 'drop', name: 'shop' } as const
const create = {
  kind: 'create',
  name: 'shop',
  replication: networkTopologyStrategy({ dc1: 3 }),
} as const
const alter = (dc1: number) =>
  ({ ...create, kind: 'alter', replication: networkTopologyStrategy({ dc1 }) }) as const
const set = (value: string) => ({ kind: 'configure', name: 'app.schema', value }) as const

/** Creates a request made at `agent` while its current record was `knownRecord`. */
function createRequest(
  agent: string,
  knownRecord: EncodedRecord,
  stamp: number,
  change: RingChange,
): ChangeRequest {
  return createChangeRequest(hostIdFor(agent), knownRecord.record.epoch, stamp, change)
}

/**
 * Decides each request in a record of its own, and round-trips every record through its encoding.
 */
function decide(from: EncodedRecord, ...changeRequests: readonly ChangeRequest[]): EncodedRecord {
  return changeRequests.reduce((parent, changeRequest) => {
    const next = computePlan(parent, { ...EMPTY_PLANNER_INPUTS, requests: [changeRequest] })
    if (next.kind === 'nothing') return parent
    return assertDefined(
      decodeRecord(assertDefined(encodeRecord(next.record), 'a record').bytes),
      'a record',
    )
  }, from)
}

function getReasonCode(parent: EncodedRecord, changeRequest: ChangeRequest): string | undefined {
  const next = computePlan(parent, { ...EMPTY_PLANNER_INPUTS, requests: [changeRequest] })
  const decision = next.kind === 'next' ? next.decided[0]?.decision : next.blocked.at(-1)
  return decision?.reason?.code
}

function listPermutations<T>(items: readonly T[]): T[][] {
  if (items.length === 0) return [[]]
  return items.flatMap((item, i) =>
    listPermutations(items.toSpliced(i, 1)).map((rest) => [item, ...rest]),
  )
}

test('of four concurrent values of a setting the last one stays, in any order of arrival', () => {
  const requests = ['a', 'b', 'a', 'c'].map((value, i) =>
    createRequest(`n${i + 1}`, ring, i + 1, set(value)),
  )
  for (const length of [3, 4])
    for (const order of listPermutations(requests.slice(0, length)))
      expect(decide(ring, ...order).record.config).toEqual([
        { name: 'app.schema', value: length === 3 ? 'a' : 'c' },
      ])
})

test('of three concurrent replication changes the last one stays, in any order of arrival', () => {
  const requests = [2, 5, 4].map((factor, i) =>
    createRequest(`n${i + 1}`, ring, i + 1, alter(factor)),
  )
  for (const order of listPermutations(requests)) {
    const { record } = order.reduce((parent, each) => finishMoves(decide(parent, each)), ring)
    expect(record.keyspaces).toMatchObject([{ replication: networkTopologyStrategy({ dc1: 4 }) }])
  }
})

test.each([
  ['earlier', 1],
  ['later, by a clock that is ahead', 1000],
])('a delayed drop or alter spares a recreated keyspace, if its timestamp is %s', (_, stamp) => {
  const recreated = decide(
    ring,
    createRequest('n2', ring, 10, drop),
    createRequest('n2', ring, 11, create),
  )
  for (const change of [drop, alter(2)])
    expect(getReasonCode(recreated, createRequest('n1', ring, stamp, change))).toBe(
      'request.superseded',
    )
})

test('a repeated drop spares a keyspace that another agent recreated, whatever the clocks say', () => {
  const dropped = decide(ring, createRequest('n1', ring, 1000, drop))
  const recreated = decide(dropped, createRequest('n2', dropped, 11, create))
  for (const change of [drop, alter(2)])
    expect(getReasonCode(recreated, createRequest('n1', ring, 1001, change))).toBe(
      'request.superseded',
    )
})

test('creating a keyspace that already exists does not supersede a pending replication change', () => {
  const repeated = createRequest('n2', ring, 2, create)
  expect(getReasonCode(ring, repeated)).toBe('keyspace.exists')
  expect(getReasonCode(decide(ring, repeated), createRequest('n1', ring, 1, alter(4)))).toBe(
    'alter.started',
  )
})

test('requests that one agent has queued behind each other are all applied', () => {
  const queued = [drop, create, drop].map((change, i) => createRequest('n1', ring, i + 1, change))
  expect(decide(ring, ...queued).record.keyspaces).toEqual([])
})

test('a drop at another agent may follow a creation that is still pending', () => {
  const empty = decide(ring, createRequest('n3', ring, 1, drop))
  const created = decide(empty, createRequest('n1', empty, 2, create))
  expect(getReasonCode(created, createRequest('n2', empty, 3, drop))).toBe('keyspace.dropped')
})

test('a request made after its agent saw a decision is applied, even if its clock is behind', () => {
  const decided = decide(ring, createRequest('n1', ring, 1000, set('7')))
  expect(getReasonCode(decided, createRequest('n2', decided, 1, set('8')))).toBe('app-setting.set')
})

test('an older request for the same result is void or waits, so that its client sees no failure', () => {
  const decided = decide(
    ring,
    createRequest('n2', ring, 2, set('7')),
    createRequest('n2', ring, 3, alter(4)),
  )
  expect(getReasonCode(decided, createRequest('n1', ring, 1, set('7')))).toBe(
    'app-setting.unchanged',
  )
  expect(getReasonCode(decided, createRequest('n1', ring, 1, alter(4)))).toBe(
    'wait.overlapping-move',
  )
})

test.each<RingChange>([
  { kind: 'remove', hostIds: [hostIdFor('n5')], loseData: false },
  { kind: 'leave', hostId: hostIdFor('n5'), force: false },
  alter(4),
])('cancelling a $kind ends its repetitions, but no other request', (change) => {
  const first = createRequest('n1', ring, 1, change)
  const moving = decide(ring, first)
  const cancelled = decide(
    moving,
    createRequest('n3', moving, 3, { kind: 'cancel', move: first.id }),
  )
  expect(getReasonCode(cancelled, createRequest('n2', moving, 2, change))).toBe(
    'request.superseded',
  )
  expect(getReasonCode(cancelled, createRequest('n2', moving, 2, alter(2)))).toBe('alter.started')
  expect(getReasonCode(cancelled, createRequest('n2', cancelled, 4, change))).toBe(
    `${change.kind}.started`,
  )
})

test('a record keeps one effect for a setting that changes repeatedly', () => {
  const changes = ['a', 'b', 'c'].map((value, i) => createRequest('n1', ring, i + 1, set(value)))
  const effects = decide(ring, ...changes).record.settled.flatMap(({ effect }) => effect ?? [])
  expect(effects).toMatchObject([{ stamp: 3 }])
})
