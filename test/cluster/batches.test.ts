/** Tests how the planner starts batches of joins and leaves, and withdraws nodes from them. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined, at } from '../../src/base/assert.ts'
import { createChangeRequest, type RingChange } from '../../src/cluster/change-request.ts'
import { planStreams } from '../../src/cluster/changes/streaming/batch-streams.ts'
import { findHeldRequests } from '../../src/cluster/changes/proposals/gathering.ts'
import { createChangePreview } from '../../src/cluster/changes/preview/dry-run.ts'
import { previewChange } from '../../src/cluster/changes/preview/preview.ts'
import { planStreamTasks } from '../../src/cluster/changes/streaming/stream-tasks.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { listMoveParts } from '../../src/cluster/record/batch.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import {
  applyChanges,
  bootstrapRing,
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  listMemberStates,
  planChanges,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

const listNames = (from: number, to: number): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => `n${from + i}`)
const join = (spec: string, tokens = 8): RingChange => ({
  kind: 'join',
  who: createJoiningNode(spec, tokens),
})
const joins = (from: number, to: number): RingChange[] =>
  listNames(from, to).map((name) => join(name))
const leave = (name: string, force = false): RingChange => ({
  kind: 'leave',
  hostId: hostIdFor(name),
  force,
})

const six = withKeyspace(bootstrapRing(...listNames(1, 6)))
const growing = applyChanges(six, joins(7, 12))

function cancelPart({ record }: EncodedRecord, name: string): RingChange {
  const part = listMoveParts(record).find(({ nodes }) => nodes.includes(hostIdFor(name)))
  return { kind: 'cancel', move: assertDefined(part, `the part of ${name}`).id }
}

/** Returns the data that all members stream in each of the batch's streams, in full replicas. */
function measureStreams({ record }: EncodedRecord): number[] {
  const sums: number[] = []
  for (const { hostId } of record.members)
    planStreams(record, at(record.moves, 0), (...version) =>
      planStreamTasks(...version, hostId),
    ).forEach(({ tasks }, i) => {
      sums[i] = tasks.reduce((sum, { share }) => sum + share, sums[i] ?? 0)
    })
  return sums
}

describe('starting a batch', () => {
  test('six joins become one movement that streams half of the data once', () => {
    expect(growing.record.moves).toMatchObject([
      { kind: 'join', nodes: listNames(7, 12).map(hostIdFor) },
    ])
    expect(decodeRecord(growing.bytes.slice())?.record).toEqual(growing.record)
    expect(measureStreams(growing)).toEqual([expect.closeTo(1.5, 1)])
    expect(listMemberStates(finishMoves(growing).record)).toEqual(listNames(1, 12))
  })

  test('a batch that adds a datacenter without replicas completes at once', () => {
    const changes = listNames(7, 18).map((name, i) => join(`${name}@dc2/r${i % 2}`))
    const { record } = applyChanges(six, changes)
    expect([record.moves, getTokenRing(record).size]).toEqual([[], 18 * 8])
  })

  test('a tie-breaker and a node that is too old stay out of the batch', () => {
    const tooOld = { kind: 'join', who: createJoiningNode('n9', 8, MAX_FEATURE_LEVEL - 1) } as const
    const { record } = applyChanges(six, [join('n7'), join('n10', 0), tooOld, join('n8')])
    expect(listMemberStates(record).slice(6)).toEqual(['n7 joining', 'n8 joining', 'n10'])
  })

  test.each([
    ['a member', ['n7', 'n8', 'n9@DC1/rack1']],
    ['an earlier joiner', ['n7@dc2/rack1', 'n8', 'n9@DC2/rack1']],
  ])('a joiner is rejected if its datacenter differs only in case from that of %s', (_, specs) => {
    const changes = specs.map((spec) => join(spec))
    expect(planChanges(six, changes)).toMatchObject({
      record: { moves: [{ nodes: listNames(7, 8).map(hostIdFor) }] },
      decided: [{}, {}, { decision: { reason: { code: 'join.datacenter-case', node: 'n9' } } }],
    })
  })

  test('a batch waits for any movement, and any movement waits for a batch', () => {
    const single = applyChanges(six, [join('n7')])
    for (const [parent, changes] of [
      [single, joins(8, 9)],
      [growing, [join('n13'), leave('n1')]],
    ] as const) {
      const waits = planChanges(parent, changes).blocked.slice(1)
      const expected = {
        reason: { code: 'wait.move-in-progress' },
        behind: parent.record.moves[0]?.id,
      }
      expect(waits).toMatchObject([expected, expected])
    }
  })

  test('leaves are checked together against the replication factor', () => {
    const preview = (changes: readonly RingChange[]) => previewChange(six, changes, hostIdFor('n1'))
    expect(preview(listNames(3, 6).map((name) => leave(name))).reason).toMatchObject({
      code: 'leave.too-few-nodes',
    })
    expect(preview(listNames(1, 6).map((name) => leave(name, true))).kind).toBe('refused')
    const result = preview(listNames(4, 6).map((name) => leave(name)))
    if (result.kind !== 'done') throw new Error(result.why)
    const { nodes, copies } = createChangePreview(six.record, result.record, new Map())
    expect(nodes.filter(({ after }) => after === null).map(({ name }) => name)).toEqual(
      listNames(4, 6),
    )
    expect(copies).toMatchObject([{ moved: expect.closeTo(1.5, 1) }])
  })
})

describe('cancelling parts of a batch', () => {
  test('the other joiners keep most of what they streamed', () => {
    const next = applyChanges(growing, [cancelPart(growing, 'n9')])
    expect(next.record.banned).toMatchObject([{ name: 'n9', as: 'cancelled' }])
    expect(decodeRecord(next.bytes.slice())?.record).toEqual(next.record)
    const [kept = 0, again = 0] = measureStreams(next)
    expect(kept).toBeGreaterThan(2 * again)
    expect(again).toBeGreaterThan(0)
    expect(finishMoves(next).record.members).toHaveLength(11)
  })

  test('acknowledgements from before a withdrawal do not advance the batch', () => {
    const next = applyChanges(growing, [cancelPart(growing, 'n9')])
    const acks = { ...createAllAcks(next), streamed: createAllAcks(growing).streamed }
    expect(planChanges(next, [], acks).blocked).toMatchObject([
      { reason: { code: 'wait.streaming' } },
    ])
  })

  test('once the joiners are read, only the cancelled part is shown as rolling back', () => {
    const reading = applyChanges(growing, [], createAllAcks(growing))
    const cancel = cancelPart(reading, 'n7')
    const back = applyChanges(reading, [cancel])
    const stages = listMoveParts(back.record).map(({ stage }) => stage)
    expect(stages).toEqual(['back', ...new Array<string>(5).fill('prepare')])
    expect(planOutcome(back, cancel).reason).toMatchObject({ code: 'move.already-reverting' })
    expect(finishMoves(back).record.banned).toMatchObject([{ name: 'n7' }])
  })

  test('the ID of the batch cancels all parts', () => {
    const leaving = applyChanges(six, [leave('n5'), leave('n6')])
    const { record } = applyChanges(leaving, [
      { kind: 'cancel', move: at(leaving.record.moves, 0).id },
    ])
    expect([record.moves, listMemberStates(record)]).toEqual([[], listNames(1, 6)])
  })
})

describe('gathering requests', () => {
  /** Returns how many joins are held back at `now`, given when each was first seen. */
  function countHeld(
    { record }: EncodedRecord,
    seenAt: readonly number[],
    now: number,
    tokens = 8,
  ) {
    const requests = seenAt.map((_, i) =>
      createChangeRequest(hostIdFor('n1'), 1, 0, join(`n${i + 7}`, tokens)),
    )
    const getFirstSeenAt = (id: string): number =>
      at(
        seenAt,
        requests.findIndex((each) => each.id === id),
      )
    return findHeldRequests(requests, record, { getFirstSeenAt, isEphemeral: () => false, now })
      .length
  }
  const patient = applyChanges(six, [{ kind: 'configure', name: 'batchWindow', value: '10' }])
  const atOnce = (count: number): number[] => new Array<number>(count).fill(0)

  test('requests wait until none has arrived for one window', () => {
    expect([17_999, 18_000].map((now) => countHeld(patient, [0, 8000], now))).toEqual([2, 0])
    expect(countHeld(six, [0, 8000], 8000)).toBe(0)
  })

  test('a steady flow of requests holds none back for more than six windows', () => {
    const seenAt = Array.from({ length: 8 }, (_, i) => i * 9000)
    expect(countHeld(patient, seenAt, 63_000)).toBe(1)
  })

  test('one plan gets a limited number of nodes and tokens', () => {
    expect(countHeld(six, atOnce(130), 1000)).toBe(2)
    expect(countHeld(six, atOnce(6), 1000, 1024)).toBe(2)
  })
})
