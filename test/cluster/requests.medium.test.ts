/** Tests how an agent tracks, gossips and cancels its change requests. */
import { expect, jest, test } from '@jest/globals'
import { REQUESTS_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { assertDefined } from '../../src/base/assert.ts'
import {
  MAX_HOSTS_PER_REQUEST,
  createChangeRequest,
  encodeChangeRequests,
  decodeChangeRequests,
  MAX_REQUESTS_PER_NODE,
  type ChangeRequest,
} from '../../src/cluster/change-request.ts'
import { createVoterRollback } from '../../src/cluster/changes/requests/cancel-requests.ts'
import { ChangeRequests } from '../../src/cluster/changes/requests/requests.ts'
import type { RingPeer } from '../../src/cluster/changes/state/peers.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../../src/cluster/plan/plan.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { SETTING_VALUE_BYTES } from '../../src/cluster/record/fields.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../src/gossip/wire/member-update.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  createPeers,
  withKeyspace,
} from './fixture.ts'

/** Creates the request tracker of n1, without peers. */
function createRequests(changeRequests: readonly ChangeRequest[]) {
  const outbox = new RingOutbox()
  const requests = new ChangeRequests(hostIdFor('n1'), { outbox, peers: createPeers() }, [])
  for (const request of changeRequests) requests.local.add(request, 0)
  return { requests, flushAndPublish: () => flushAndGetPublished(requests, outbox) }
}

/** Completes all disk writes and returns the request lists that are then gossiped. */
function flushAndGetPublished(
  requests: ChangeRequests,
  outbox: RingOutbox,
): (readonly ChangeRequest[] | undefined)[] {
  for (const task of outbox.drain())
    if (task.kind === 'persist')
      if (outbox.handleWriteResult(task.ticket, true, 0)?.isLatest === true)
        requests.local.handlePersisted(0)
  return outbox
    .drain()
    .flatMap((task) =>
      task.kind === 'publish' && task.key === REQUESTS_METADATA_KEY && task.value !== null
        ? [decodeChangeRequests(task.value)]
        : [],
    )
}

test("the gossiped request list stays decodable if an agent with a full list cancels another agent's request", () => {
  const drops = Array.from({ length: MAX_REQUESTS_PER_NODE }, (_, i) => {
    return createChangeRequest(hostIdFor('n1'), 1, i, { kind: 'drop', name: `shop${i}` })
  })
  const { requests, flushAndPublish } = createRequests(drops)
  expect(requests.local.hasCapacityFor({ kind: 'drop', name: 'other' })).toBe(false)
  requests.local.add(
    createChangeRequest(hostIdFor('n2'), 1, 0, { kind: 'cancel', move: 'a request of n2' }),
    0,
  )
  expect(flushAndPublish()).toEqual([drops])
  expect(requests.listStatuses(bootstrapRing('n1').record).map(({ state }) => state)).toEqual([
    ...drops.map(() => 'told'),
    'stored',
  ])
})

test('large requests are gossiped even if cancellations push the list over the metadata size limit', () => {
  const value = 'x'.repeat(SETTING_VALUE_BYTES)
  const large = ['app.rules', 'app.schema'].map((name) => {
    return createChangeRequest(hostIdFor('n1'), 1, 0, { kind: 'configure', name, value })
  })
  const cancels = Array.from({ length: 30 }, (_, i) => {
    return createChangeRequest(hostIdFor('n1'), 1, 0, { kind: 'cancel', move: `request ${i}` })
  })
  const all = [...large, ...cancels]
  const published = assertDefined(createRequests(all).flushAndPublish()[0], 'a list')
  expect(published).toEqual(all.slice(0, published.length))
  expect(published.length).toBeGreaterThan(large.length)
  expect(encodeChangeRequests(published).length).toBeLessThanOrEqual(MAX_METADATA_VALUE_BYTES)
})

test('a restarted agent does not report its restart as the start time of a movement', () => {
  const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const { record } = applyChanges(ring, [{ kind: 'join', who: createJoiningNode('n4') }])
  const { id } = assertDefined(record.moves[0], 'a movement')
  const deps = { outbox: new RingOutbox(), peers: createPeers() }
  const restored = createChangeRequest(hostIdFor('n1'), 1, 0, { kind: 'drop', name: 'shop' })
  const getMoveStartTime = (requests: ChangeRequests) =>
    requests.listStatuses(record).find((each) => each.id === id)?.since
  const requests = new ChangeRequests(hostIdFor('n1'), deps, [restored])
  requests.tick(record, [], 5000)
  expect(getMoveStartTime(requests)).toBeUndefined()
  const observer = new ChangeRequests(hostIdFor('n1'), deps, [])
  observer.applyRecord(record, 5000)
  expect(getMoveStartTime(observer)).toBe(5000)
})

const ringWithKeyspace = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2)

/** Creates a request by n1 to change the replication factor. */
function createAlterRequest(all: number, timestamp: number): ChangeRequest {
  const replication = networkTopologyStrategy({ dc1: all })
  return createChangeRequest(hostIdFor('n1'), 2, timestamp, {
    kind: 'alter',
    name: 'shop',
    replication,
  })
}

function decideRequests(
  parent: EncodedRecord,
  ...changeRequests: readonly ChangeRequest[]
): EncodedRecord {
  const result = computePlan(parent, { ...EMPTY_PLANNER_INPUTS, requests: changeRequests })
  return assertDefined(result.kind === 'next' ? encodeRecord(result.record) : undefined, 'a record')
}

test('a movement that voters rolled back does not supersede a later operator request', () => {
  const first = createAlterRequest(3, 1)
  const second = createAlterRequest(4, 2)
  const { requests } = createRequests([first])
  const moving = decideRequests(ringWithKeyspace, first)
  requests.applyRecord(moving.record, 0)
  requests.local.add(second, 0)
  requests.applyRecord(decideRequests(moving, createVoterRollback(first.id)).record, 0)
  expect(requests.local.undecided).toEqual([second])
  expect(requests.history.ended.map(({ code }) => code)).toEqual(['rolled-back-superseded'])
})

test('a movement that voters roll back is not resubmitted if an operator also cancels it', () => {
  const alter = createAlterRequest(3, 1)
  const { requests } = createRequests([alter])
  const moving = decideRequests(ringWithKeyspace, alter)
  const reading = applyChanges(moving, [], createAllAcks(moving))
  const back = decideRequests(reading, createVoterRollback(alter.id))
  for (const { record } of [moving, reading, back]) requests.applyRecord(record, 0)
  expect(back.record.moves).toMatchObject([{ stage: 'back' }])
  requests.refreshPending(back.record, 0)
  expect(requests.cancel(alter.id, back.record, 0)).toBe(true)
  const withCancellation = decideRequests(
    back,
    assertDefined(requests.local.undecided[0], 'a cancel'),
  )
  requests.applyRecord(withCancellation.record, 0)
  expect(requests.local.undecided).toEqual([])
  requests.applyRecord(finishMoves(withCancellation).record, 0)
  expect(requests.local.undecided).toEqual([])
  expect(requests.history.ended.map(({ code }) => code)).toEqual(['cancelled'])
})

test('a movement that started while its request was being cancelled is rolled back', () => {
  const alter = createAlterRequest(3, 1)
  const { requests } = createRequests([alter])
  requests.refreshPending(ringWithKeyspace.record, 0)
  expect(requests.cancel(alter.id, ringWithKeyspace.record, 0)).toBe(true)
  const moving = decideRequests(ringWithKeyspace, alter)
  requests.applyRecord(moving.record, 0)
  const [cancel, ...others] = requests.local.undecided
  expect([cancel?.change, others]).toEqual([{ kind: 'cancel', move: alter.id }, []])
  const undone = decideRequests(moving, assertDefined(cancel, 'a cancel'))
  requests.applyRecord(undone.record, 0)
  expect([undone.record.moves, requests.local.undecided]).toEqual([[], []])
})

/** Creates a request by n1 to change a setting. */
function createSettingRequest(
  value: string,
  timestamp = 1,
  name = 'autoReplaceAfter',
): ChangeRequest {
  return createChangeRequest(hostIdFor('n1'), 2, timestamp, { kind: 'configure', name, value })
}

test('a setting that was decided while its request was being cancelled is reverted', () => {
  const before = decideRequests(ringWithKeyspace, createSettingRequest('7200', 0))
  const { requests } = createRequests([createSettingRequest('10800')])
  requests.applyRecord(before.record, 0)
  requests.refreshPending(before.record, 0)
  expect(requests.cancel(createSettingRequest('10800').id, before.record, 0)).toBe(true)
  const decided = decideRequests(before, createSettingRequest('10800'))
  requests.applyRecord(decided.record, 0)
  const undo = assertDefined(requests.local.undecided[0], 'a request that restores the value')
  expect(decideRequests(decided, undo).record.config).toEqual(before.record.config)
  requests.applyRecord(decideRequests(decided, undo).record, 0)
  expect(requests.local.undecided).toEqual([])
})

test('a setting is also reverted if the cancellation was submitted on another agent', () => {
  const before = decideRequests(ringWithKeyspace, createSettingRequest('7200', 0))
  const peers = createPeers()
  jest
    .spyOn(peers, 'listRequesters')
    .mockImplementation(() => [createRequestingPeer(createSettingRequest('10800'))].values())
  const requests = new ChangeRequests(hostIdFor('n2'), { outbox: new RingOutbox(), peers }, [])
  requests.applyRecord(before.record, 0)
  requests.refreshPending(before.record, 0)
  expect(requests.cancel(createSettingRequest('10800').id, before.record, 0)).toBe(true)
  const decided = decideRequests(before, createSettingRequest('10800'))
  requests.applyRecord(decided.record, 0)
  const undone = decideRequests(
    decided,
    assertDefined(requests.local.undecided[0], 'a request that restores the value'),
  )
  expect(undone.record.config).toEqual(before.record.config)
  requests.applyRecord(undone.record, 0)
  expect(requests.local.undecided).toEqual([])
})

test('a cancelled setting is not reverted if the operator has requested another value since', () => {
  const { requests } = createRequests([createSettingRequest('10800')])
  requests.applyRecord(ringWithKeyspace.record, 0)
  requests.refreshPending(ringWithKeyspace.record, 0)
  requests.cancel(createSettingRequest('10800').id, ringWithKeyspace.record, 0)
  requests.local.add(createSettingRequest('14400', 2), 0)
  requests.applyRecord(decideRequests(ringWithKeyspace, createSettingRequest('10800')).record, 0)
  expect(requests.local.undecided).toEqual([createSettingRequest('14400', 2)])
})

test.each([
  ['waits', [], ['cancelled']],
  ['is decided with it', [1], ['cancelled', 'cancel-too-late']],
])(
  "a cancelled setting is not reverted over another agent's request that %s",
  (_, decided, expectedCodes) => {
    const change = { kind: 'configure', name: 'autoReplaceAfter', value: '14400' } as const
    const localRequest = createSettingRequest('10800')
    const remoteRequest = createChangeRequest(hostIdFor('n2'), 2, 2, change)
    const peers = createPeers()
    jest
      .spyOn(peers, 'listRequesters')
      .mockImplementation(() => [createRequestingPeer(remoteRequest)].values())
    const requests = new ChangeRequests(hostIdFor('n1'), { outbox: new RingOutbox(), peers }, [])
    requests.local.add(localRequest, 0)
    requests.applyRecord(ringWithKeyspace.record, 0)
    requests.refreshPending(ringWithKeyspace.record, 0)
    requests.cancel(localRequest.id, ringWithKeyspace.record, 0)
    requests.applyRecord(
      decideRequests(ringWithKeyspace, localRequest, ...decided.map(() => remoteRequest)).record,
      0,
    )
    expect(requests.local.undecided).toEqual([])
    expect(requests.history.ended.map(({ code }) => code)).toEqual(expectedCodes)
  },
)

/** Returns the gossip state of the agent that made a request. */
function createRequestingPeer(request: ChangeRequest): RingPeer {
  const emptyState = {
    ring: undefined,
    storeEpoch: undefined,
    bootstrapOffer: undefined,
    isUpToDate: false,
  }
  return {
    ...emptyState,
    hostId: request.author,
    requests: [request],
    appliedEpoch: 0,
    streamedMoves: [],
  }
}

test('after a restart, a restored request waits for the disk, and an automatic one is dropped silently', () => {
  const remove = { kind: 'remove', hostIds: [hostIdFor('n2')], loseData: false } as const
  const restored = [
    createSettingRequest('10800'),
    createChangeRequest(hostIdFor('n1'), 2, 0, remove),
  ]
  const deps = { outbox: new RingOutbox(), peers: createPeers() }
  const requests = new ChangeRequests(hostIdFor('n1'), deps, restored)
  requests.tick(ringWithKeyspace.record, [], 0)
  expect(requests.history.ended).toEqual([])
  expect(requests.listStatuses(ringWithKeyspace.record).map(({ state }) => state)).toEqual([
    'asked',
  ])
})

test('cancelling an irreversible change that was already decided reports cancel-too-late', () => {
  const drop = createChangeRequest(hostIdFor('n1'), 2, 1, { kind: 'drop', name: 'shop' })
  const { requests } = createRequests([drop])
  requests.applyRecord(ringWithKeyspace.record, 0)
  requests.refreshPending(ringWithKeyspace.record, 0)
  requests.cancel(drop.id, ringWithKeyspace.record, 0)
  requests.applyRecord(decideRequests(ringWithKeyspace, drop).record, 0)
  expect(requests.history.ended.map(({ code }) => code)).toEqual(['cancelled', 'cancel-too-late'])
})

test('the cancellation of a finished movement is dropped without a decision', () => {
  const alter = createAlterRequest(3, 1)
  const moving = decideRequests(ringWithKeyspace, alter)
  const cancel = createChangeRequest(hostIdFor('n1'), 3, 2, { kind: 'cancel', move: alter.id })
  const { requests } = createRequests([cancel])
  requests.applyRecord(moving.record, 0)
  expect(requests.refreshPending(moving.record, 0)).toEqual([cancel])
  const ended = finishMoves(moving).record
  expect(requests.refreshPending(ended, 0)).toEqual([])
  requests.applyRecord(ended, 0)
  expect(requests.local.undecided).toEqual([])
})

test('an agent with a full request list accepts a new value for a pending setting', () => {
  const all = Array.from({ length: MAX_REQUESTS_PER_NODE }, (_, i) =>
    createSettingRequest('7', i, `app.n${i}`),
  )
  const { requests } = createRequests(all)
  expect(requests.local.hasCapacityFor(createSettingRequest('8', 99, 'app.other').change)).toBe(
    false,
  )
  expect(requests.local.hasCapacityFor(createSettingRequest('8', 99, 'app.n3').change)).toBe(true)
  requests.local.add(createSettingRequest('8', 99, 'app.n3'), 0)
  expect(requests.local.undecided).toHaveLength(MAX_REQUESTS_PER_NODE)
})

test('requesting the same value twice is one request, unless another value came between', () => {
  const set = (value: string) => ({ kind: 'configure', name: 'app.schema', value }) as const
  const { requests } = createRequests([])
  const current = createFirstRecord([createJoiningNode('n1', 8)], 0)
  const first = requests.submit(set('7'), current, 1, 0)
  expect(requests.submit(set('7'), current, 2, 0)).toEqual(first)
  expect(requests.history.ended).toEqual([])
  requests.submit(set('8'), current, 3, 0)
  requests.submit(set('7'), current, 4, 0)
  expect(requests.local.undecided).toMatchObject([{ stamp: 4, change: set('7') }])
})

test('a request to restore the old replication during its movement advises cancelling, even if another change is pending', () => {
  const alter = (dc1: number) =>
    ({ kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1 }) }) as const
  const moving = applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2), [alter(3)])
  const { requests } = createRequests([])
  expect(requests.submit(alter(4), moving, 1, 0)).toHaveProperty('requests')
  const steps = [{ argv: ['murmur', 'cancel', moving.record.moves[0]?.id] }]
  expect(requests.submit(alter(2), moving, 2, 0)).toMatchObject({ steps })
})

test('two removals that block each other are not merged if together they exceed the host limit', () => {
  const { record } = bootstrapRing('n1')
  const ids = Array.from({ length: MAX_HOSTS_PER_REQUEST + 1 }, (_, i) => hostIdFor(`n${i + 2}`))
  const members = ids.map((hostId) => ({ ...assertDefined(record.members[0], 'a member'), hostId }))
  const large = { ...record, members }
  const removals = [ids.slice(0, 600), ids.slice(600)].map((hostIds) => {
    return createChangeRequest(hostIdFor('n1'), 1, 1, { kind: 'remove', hostIds, loseData: true })
  })
  const { requests } = createRequests(removals)
  requests.refreshPending(large, 0)
  const blocked = removals.map(({ id }) => ({ id, why: '', missing: ids }))
  requests.tick(large, blocked, 0)
  expect(requests.local.undecided).toEqual(removals)
})
