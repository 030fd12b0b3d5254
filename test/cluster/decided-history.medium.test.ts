/**
 * A ring record remembers only the last 256 decided change requests. These tests check the features
 * that look up requests in that history while older entries are evicted.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { withDefaults } from '../../src/base/settings/settings.ts'
import { Random } from '../../src/base/random.ts'
import { RingConsensus } from '../../src/cluster/changes/ring-consensus.ts'
import { WallTime } from '../../src/gossip/table/wall-time.ts'
import { NOTHING_RESTORED, ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import {
  createChangeRequest,
  encodeChangeRequests,
  decodeChangeRequests,
  NO_AUTHOR,
} from '../../src/cluster/change-request.ts'
import type { ChangeRequest, RingChange } from '../../src/cluster/change-request.ts'
import {
  createVoterRollback,
  isExemptFromAutoReplace,
  createAutoReplaceExemption,
} from '../../src/cluster/changes/requests/cancel-requests.ts'
import { ChangeRequests } from '../../src/cluster/changes/requests/requests.ts'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../../src/cluster/plan/plan.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { MAX_RECORDED_DECISIONS } from '../../src/cluster/record/record.ts'
import { RingOutbox, type RingTask } from '../../src/cluster/changes/state/ring-outbox.ts'
import { ringSettings } from '../../src/cluster/ring-settings.ts'
import { VoterHighWaterMarks } from '../../src/cluster/changes/stale-disks/high-water-marks.ts'
import type { HostId } from '../../src/gossip/identity.ts'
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

const n1 = hostIdFor('n1')
const n4 = hostIdFor('n4')

/** Returns the ring with its history of decided requests full. */
function withFullHistory(parent: EncodedRecord): EncodedRecord {
  const { epoch } = parent.record
  const settled = Array.from({ length: MAX_RECORDED_DECISIONS }, (_, i) => {
    return { id: `old ${i}`, epoch: epoch + i + 1, outcome: 'done' } as const
  })
  const chained = { parent: parent.digest, clusterId: parent.digest }
  const record = {
    ...parent.record,
    ...chained,
    epoch: epoch + MAX_RECORDED_DECISIONS,
    settled,
  }
  return assertDefined(encodeRecord(record), 'a record that fits')
}

function decide(parent: EncodedRecord, ...changeRequests: readonly ChangeRequest[]): EncodedRecord {
  const result = computePlan(parent, { ...EMPTY_PLANNER_INPUTS, requests: changeRequests })
  if (result.kind === 'nothing') throw new Error('the planner produced no record')
  return assertDefined(encodeRecord(result.record), 'a record that fits')
}

/** Commits the given number of setting changes, one per record. */
function applyUnrelatedChanges(parent: EncodedRecord, changes: number): EncodedRecord {
  let current = parent
  for (let i = 0; i < changes; i++)
    current = applyChanges(current, [
      { kind: 'configure', name: 'rebalancePause', value: String(i + 1) },
    ])
  return current
}

describe('a node whose automatic removal was cancelled is exempt from autoReplace', () => {
  const fourNodeRing = bootstrapRing('n1', 'n2', 'n3', 'n4')
  const ring = applyUnrelatedChanges(withFullHistory(fourNodeRing), 3)

  test('until 256 further requests are decided, and again after the exemption is renewed', () => {
    const exemption = createAutoReplaceExemption(n4, 1)
    expect(decodeChangeRequests(encodeChangeRequests([exemption]))).toEqual([exemption])
    // Another request is decided before the exemption.
    const exempted = decide(applyUnrelatedChanges(ring, 1), exemption)
    expect(isExemptFromAutoReplace(exempted.record, n4, 1)).toBe(true)
    expect(isExemptFromAutoReplace(exempted.record, n4, 2)).toBe(false)
    const last = applyUnrelatedChanges(exempted, MAX_RECORDED_DECISIONS - 1)
    expect(isExemptFromAutoReplace(last.record, n4, 1)).toBe(true)
    const forgotten = applyUnrelatedChanges(last, 1)
    expect(isExemptFromAutoReplace(forgotten.record, n4, 1)).toBe(false)
    expect(
      isExemptFromAutoReplace(decide(forgotten, createAutoReplaceExemption(n4, 1)).record, n4, 1),
    ).toBe(true)
  })

  test('together with another node of the same removal', () => {
    const { record } = decide(
      ring,
      createAutoReplaceExemption(hostIdFor('n3'), 1),
      createAutoReplaceExemption(n4, 1),
    )
    expect(
      [hostIdFor('n3'), n4].map((hostId) => isExemptFromAutoReplace(record, hostId, 1)),
    ).toEqual([true, true])
  })

  test('also by an exemption that version 0.1.0 stored', () => {
    const change = { kind: 'cancel', move: `of ${n4} by autoReplace` } as const
    const { record } = decide(fourNodeRing, createChangeRequest(NO_AUTHOR, 0, 1, change))
    expect(isExemptFromAutoReplace({ ...record, horizon: 9 }, n4, 1)).toBe(true)
  })
})

/** Starts the ring state machine of n1 with this record and these requests on disk. */
function restartConsensus(record: EncodedRecord, changeRequests: readonly ChangeRequest[]) {
  const outbox = new RingOutbox()
  const highWaterMarks = new VoterHighWaterMarks(outbox, [])
  const gossipPeriod = 1000
  const { features } = record.record
  const identity = {
    self: n1,
    bootstrapExpect: 0,
    hasNoStore: true,
    replaces: '',
    features,
    lockTtl: 0,
    pastInstanceRetention: 300_000,
    wallTime: new WallTime(0, 0),
    startedAt: 0,
  }
  const restored = { ...NOTHING_RESTORED, record, requests: changeRequests }
  const settings = withDefaults(ringSettings, {})
  const options = {
    ...identity,
    settings,
    gossipPeriod,
    restored,
    highWaterMarks,
    localHealth: { multiplier: 1 },
    peerSearch: { isUnknown: () => false },
    dissolutionSources: {
      seeds: { getHistory: () => undefined },
      clock: { time: () => 0 },
      locks: { latestTokenTime: 0 },
    },
    random: Random.from(1),
  }
  const consensus = new RingConsensus(options, outbox, createPeers())
  consensus.start()
  return { chain: consensus, outbox }
}

describe('a decommission that was rolled back for a removal is resubmitted', () => {
  const fiveNodeRing = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))

  const removal = { kind: 'remove', hostIds: [n4], loseData: false } as const

  /** Creates the request tracker of n1, with the requests that were persisted before a restart. */
  function createAgent(
    { record }: EncodedRecord,
    stored: readonly ChangeRequest[] = [],
    up: readonly HostId[] = [],
  ) {
    const outbox = new RingOutbox()
    const requests = new ChangeRequests(n1, { outbox, peers: createPeers(up) }, stored)
    requests.tick(record, [], 0)
    const applyRecord = (next: EncodedRecord): void => requests.applyRecord(next.record, 0)
    const tasks = (): readonly RingTask[] => outbox.drain()
    return {
      requests,
      applyRecord,
      tasks,
      listPendingChanges: () => requests.local.undecided.map(({ change }) => change),
    }
  }

  /**
   * Submits a change on n1, by default the decommission of n4, and commits the record that starts
   * its movement.
   */
  function startMovement(change: RingChange = { kind: 'leave', hostId: n4, force: false }) {
    const ring = applyUnrelatedChanges(withFullHistory(fiveNodeRing), 1)
    const leave = createChangeRequest(n1, ring.record.epoch, 7, change)
    const { requests, ...asked } = createAgent(ring)
    requests.local.add(leave, 0)
    const moving = decide(ring, leave)
    expect(moving.record.moves.map(({ id }) => id)).toEqual([leave.id])
    return { moving, leave, ...asked }
  }

  /** Returns the requests that are on disk after these tasks. */
  function decodePersistedRequests(tasks: readonly RingTask[]): readonly ChangeRequest[] {
    const writes = tasks.flatMap((task) =>
      task.kind === 'persist' && task.key === ringKeys.requests ? [task.bytes] : [],
    )
    const last = writes.at(-1) ?? null
    return last === null ? [] : assertDefined(decodeChangeRequests(last), 'requests')
  }

  test('if the requesting agent applies every record', () => {
    const { moving, leave, applyRecord, listPendingChanges } = startMovement()
    applyRecord(moving)
    applyRecord(decide(applyUnrelatedChanges(moving, 1), createVoterRollback(leave.id)))
    expect(listPendingChanges()).toEqual([leave.change])
  })

  test('even if the requesting agent missed the intermediate records', () => {
    const { moving, leave, applyRecord, listPendingChanges } = startMovement()
    applyRecord(decide(moving, createVoterRollback(leave.id)))
    expect(listPendingChanges()).toEqual([leave.change])
  })

  test('even if the cancellation is evicted from the history before the rollback completes', () => {
    const { moving, leave, applyRecord, listPendingChanges } = startMovement()
    applyRecord(moving)
    const read = applyChanges(moving, [], createAllAcks(moving))
    const rollingBack = decide(read, createVoterRollback(leave.id))
    expect(rollingBack.record.moves.map(({ stage }) => stage)).toEqual(['back'])
    applyRecord(rollingBack)
    expect(listPendingChanges()).toEqual([])
    const later = applyUnrelatedChanges(rollingBack, MAX_RECORDED_DECISIONS)
    applyRecord(applyChanges(later, [], createAllAcks(later)))
    expect(listPendingChanges()).toEqual([leave.change])
  })

  test.each<RingChange>([
    { kind: 'leave', hostId: n4, force: false },
    removal,
    { kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 4 }) },
  ])('even if the agent was restarted meanwhile: $kind', (change) => {
    const { moving, leave, applyRecord, tasks } = startMovement(change)
    applyRecord(moving)
    const later = createAgent(moving, decodePersistedRequests(tasks()))
    expect(later.listPendingChanges()).toEqual([])
    expect(decodePersistedRequests(later.tasks())).toEqual([leave])
    later.applyRecord(decide(moving, createVoterRollback(leave.id)))
    expect(later.listPendingChanges()).toEqual([change])
  })

  test('even if the agent crashed after persisting the last record and before acting on it', () => {
    const { moving, leave } = startMovement()
    const back = decide(moving, createVoterRollback(leave.id))
    const { chain } = restartConsensus(back, [leave])
    chain.tick(0)
    expect(chain.requests.local.undecided.map(({ change }) => change)).toContainEqual(leave.change)
  })

  test('and stays persisted if the agent receives another change right after startup', () => {
    const { moving, leave } = startMovement()
    const { chain, outbox } = restartConsensus(moving, [leave])
    const change = { kind: 'configure', name: 'autoReplace', value: 'true' } as const
    expect(chain.requestChange(change, 8, 0)).toMatchObject({ requests: [{ change }] })
    expect(decodePersistedRequests(outbox.drain())).toContainEqual(leave)
  })

  test('except for the removal of a node that is up again', () => {
    const { moving, leave, applyRecord, tasks } = startMovement(removal)
    applyRecord(moving)
    const later = createAgent(moving, decodePersistedRequests(tasks()), [n4])
    later.applyRecord(decide(moving, createVoterRollback(leave.id)))
    expect(later.listPendingChanges()).toEqual([])
    const event = {
      kind: 'ring.withdrawn',
      code: 'rolled-back-node-up',
      reason: expect.stringContaining('n4'),
    }
    expect(later.tasks()).toContainEqual({ kind: 'event', event: expect.objectContaining(event) })
  })

  test('and is deleted from disk once the movement has finished', () => {
    const { moving, leave, applyRecord, tasks } = startMovement()
    applyRecord(moving)
    expect(decodePersistedRequests(tasks())).toEqual([leave])
    applyRecord(finishMoves(moving))
    expect(tasks()).toMatchObject([{ kind: 'persist', key: ringKeys.requests, bytes: null }])
  })

  test('unless an operator cancelled it at the same time', () => {
    const { moving, leave, applyRecord, listPendingChanges } = startMovement()
    applyRecord(moving)
    const cancel = { kind: 'cancel', move: leave.id } as const
    const operatorCancel = createChangeRequest(hostIdFor('n2'), moving.record.epoch, 8, cancel)
    applyRecord(decide(moving, operatorCancel, createVoterRollback(leave.id)))
    expect(listPendingChanges()).toEqual([])
  })
})

describe('a change request that is pending while more than 256 others are decided', () => {
  const ring = applyUnrelatedChanges(
    withFullHistory(withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))),
    1,
  )
  const leave = { kind: 'leave', hostId: n4, force: false } as const

  /** Submits a change on n1 and exposes the withdrawal events that n1 emits. */
  function submitChange(change: RingChange) {
    const outbox = new RingOutbox()
    const requests = new ChangeRequests(n1, { outbox, peers: createPeers() }, [])
    const request = createChangeRequest(n1, ring.record.epoch, 7, change)
    const applyRecord = ({ record }: EncodedRecord): void => requests.applyRecord(record, 0)
    applyRecord(ring)
    requests.local.add(request, 0)
    const drainEndCodes = (): string[] =>
      outbox
        .drain()
        .flatMap((task) =>
          task.kind === 'event' && task.event.kind === 'ring.withdrawn' ? [task.event.code] : [],
        )
    return {
      request,
      applyRecord,
      drainEndCodes,
      isPending: () => requests.local.undecided.length > 0,
    }
  }

  test('is withdrawn as expired', () => {
    const { applyRecord, drainEndCodes, isPending } = submitChange(leave)
    const last = applyUnrelatedChanges(ring, MAX_RECORDED_DECISIONS)
    applyRecord(last)
    expect([isPending(), drainEndCodes()]).toEqual([true, []])
    applyRecord(applyUnrelatedChanges(last, 1))
    const reason = 'expired'
    expect([isPending(), drainEndCodes()]).toEqual([false, [reason]])
  })

  test('is withdrawn with an unknown outcome if the agent missed records that may have decided it', () => {
    const { request, applyRecord, drainEndCodes } = submitChange(leave)
    const left = decide(ring, request)
    const reason = 'outcome-unknown'
    applyRecord(applyUnrelatedChanges(left, 2 * MAX_RECORDED_DECISIONS))
    // The movement is still in the record, which proves that the request was decided.
    expect(drainEndCodes()).toEqual([])
    const late = submitChange(leave)
    late.applyRecord(applyUnrelatedChanges(ring, 2 * MAX_RECORDED_DECISIONS))
    expect(late.drainEndCodes()).toEqual([reason])
  })

  test('emits no event if it was decided, or if it is a join that the node retries itself', () => {
    const decided = submitChange({ kind: 'configure', name: 'autoReplace', value: 'true' })
    decided.applyRecord(decide(ring, decided.request))
    const joining = submitChange({ kind: 'join', who: createJoiningNode('n1') })
    joining.applyRecord(applyUnrelatedChanges(ring, MAX_RECORDED_DECISIONS + 1))
    expect([decided, joining].map(({ isPending }) => isPending())).toEqual([false, false])
    expect([decided, joining].flatMap(({ drainEndCodes }) => drainEndCodes())).toEqual([])
  })

  test('is reported as expired, if it is a cancellation, only while its movement exists', () => {
    const moving = submitChange(leave)
    const obsolete = submitChange({ kind: 'cancel', move: moving.request.id })
    obsolete.applyRecord(applyUnrelatedChanges(ring, MAX_RECORDED_DECISIONS + 1))
    expect(obsolete.drainEndCodes()).toEqual([])
    const late = submitChange({ kind: 'cancel', move: moving.request.id })
    const started = decide(ring, moving.request)
    late.applyRecord(started)
    late.applyRecord(applyUnrelatedChanges(started, MAX_RECORDED_DECISIONS))
    expect(late.drainEndCodes()).toEqual(['expired'])
  })
})

test('vote counts are retained for members and evicted for former nodes', () => {
  const highWaterMarks = new VoterHighWaterMarks(new RingOutbox(), [])
  const formerNodes = Array.from({ length: 2000 }, (_, i) => `gone ${i}`)
  for (const hostId of [n1, ...formerNodes])
    highWaterMarks.observe(hostId, { epoch: 5, voteCount: 5 })
  highWaterMarks.persistIfDue(bootstrapRing('n1', 'n2').record, n1, 0)
  const isKnown = (hostId: HostId) =>
    highWaterMarks.detectRollback(hostId, { epoch: 1, voteCount: 0 }) !== undefined
  expect([n1, ...formerNodes].filter(isKnown)).toEqual([n1])
})
