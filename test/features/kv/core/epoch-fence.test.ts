/**
 * Compares the replica's epoch fence with a naive reference across whole range movements, and tests
 * the cases that could lose writes.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import {
  hasPlanChangedSince,
  checkEpochFence,
  type EpochFenceDecision,
} from '../../../../src/features/kv/core/requests/epoch-fence.ts'
import { getReplicaPlan, type RowLocation } from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import type { ReplicaRowRequest } from '../../../../src/features/kv/core/requests/request.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import {
  applyChanges,
  createAllAcks,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'

/**
 * All ring records since bootstrap: n4 replaces n3, then n5 starts to join and the join is
 * cancelled.
 */
const ringHistory = createRingHistory()

function createRingHistory(): readonly EncodedRecord[] {
  const first = bootstrapRing('n1', 'n2', 'n3')
  const history = [first, withKeyspace(first)]
  const last = (): EncodedRecord => assertDefined(history.at(-1), 'a record')
  const change = {
    kind: 'replace',
    hostId: hostIdFor('n3'),
    by: createJoiningNode('n4'),
    loseData: false,
  } as const
  history.push(applyChanges(last(), [change]))
  while (last().record.moves.length > 0)
    history.push(applyChanges(last(), [], createAllAcks(last())))
  history.push(applyChanges(last(), [{ kind: 'join', who: createJoiningNode('n5') }]))
  const move = assertDefined(last().record.moves[0], 'a movement').id
  history.push(applyChanges(last(), [{ kind: 'cancel', move }]))
  return history
}

const records = ringHistory.map(({ record }) => record)
const keys = Array.from({ length: 40 }, (_, i) => encodeRowKey('shop@2', encodeUtf8(`key ${i}`)))

function recordsUpTo(epoch: number): readonly RingRecord[] {
  return records.filter((record) => record.epoch <= epoch)
}

type UnaddressedRequest = Omit<ReplicaRowRequest, 'to'>

function createRequest(
  epoch: number,
  key: Uint8Array,
  kind: 'read' | 'write',
  by = hostIdFor('n1'),
): UnaddressedRequest {
  const ask =
    kind === 'read'
      ? ({ kind, key } as const)
      : ({ kind, entry: { key, value: new Uint8Array(1) } } as const)
  return { epoch, by, ask }
}

function applyFence(
  pending: UnaddressedRequest,
  self: string,
  history: readonly RingRecord[],
): EpochFenceDecision {
  return checkEpochFence({ ...pending, to: self }, self, history)
}

function locateRow(key: Uint8Array): RowLocation {
  return assertDefined(decodeRowLocation(key), 'a row location')
}

/** Formats a key's write and read replica sets as a comparable string. */
function formatReplicaSets(record: RingRecord, key: Uint8Array): string {
  const plan = getReplicaPlan(record, locateRow(key))
  const formatIds = (list: readonly { id: string }[]): string =>
    list
      .map(({ id }) => id)
      .sort()
      .join()
  if (plan === undefined) return 'no replicas'
  return [
    ...plan.writes.map(({ members }) => formatIds(members)),
    formatIds(plan.reads.members),
  ].join(' ')
}

test("a request is stale exactly if its key's replicas changed since its epoch", () => {
  let staleCount = 0
  for (const key of keys)
    for (const { epoch } of records)
      for (const requestRecord of records.filter((each) => each.epoch <= epoch)) {
        const between = recordsUpTo(epoch).filter((each) => each.epoch >= requestRecord.epoch)
        const changed = new Set(between.map((each) => formatReplicaSets(each, key))).size > 1
        expect(hasPlanChangedSince(recordsUpTo(epoch), locateRow(key), requestRecord.epoch)).toBe(
          changed,
        )
        if (changed) staleCount++
      }
  expect(staleCount).toBeGreaterThan(100)
})

test('a ring change makes old requests stale only for the ranges that it affects', () => {
  const epochs = records.map(({ epoch }) => epoch)
  const join = assertDefined(epochs.at(-2), 'join')
  const cancelled = assertDefined(epochs.at(-1), 'cancel')
  const decisions = keys.map(
    (key) =>
      applyFence(createRequest(join - 1, key, 'write'), hostIdFor('n1'), recordsUpTo(cancelled))
        .kind,
  )
  expect(new Set(decisions)).toEqual(new Set(['serve', 'stale']))
})

describe('the epoch fence', () => {
  const [key] = keys
  const newest = assertDefined(records.at(-1), 'a record').epoch
  const checkWrite = (
    epoch: number,
    self: string,
    history: readonly RingRecord[],
    by?: string,
  ): EpochFenceDecision =>
    applyFence(
      createRequest(epoch, assertDefined(key, 'a key'), 'write', by && hostIdFor(by)),
      hostIdFor(self),
      history,
    )

  test("rejects a request from before a change, and returns the replica's epoch", () => {
    expect(checkWrite(2, 'n1', recordsUpTo(3))).toEqual({ kind: 'stale', epoch: 3 })
  })

  test('rejects a request from before a movement that was started and cancelled', () => {
    const join = assertDefined(records.at(-2), 'join')
    const moved = keys.filter((each) => getReplicaPlan(join, locateRow(each))?.writes.length === 2)
    const decisions = moved.map((each) =>
      applyFence(createRequest(newest - 2, each, 'read'), hostIdFor('n1'), records),
    )
    expect(decisions.length).toBeGreaterThan(0)
    expect(new Set(decisions.map(({ kind }) => kind))).toEqual(new Set(['stale']))
  })

  test('rejects a request older than the retained history', () => {
    expect(checkWrite(2, 'n1', records.slice(-2))).toMatchObject({ kind: 'stale' })
  })

  test('defers a request from a newer epoch, or if there is no ring record yet', () => {
    expect(checkWrite(4, 'n1', recordsUpTo(3))).toEqual({ kind: 'behind' })
    expect(checkWrite(1, 'n1', [])).toEqual({ kind: 'behind' })
  })

  test('rejects a request from a banned coordinator', () => {
    expect(checkWrite(newest, 'n1', records, 'n3')).toEqual({
      kind: 'refuse',
      why: expect.stringContaining('replaced'),
    })
  })

  test('rejects a keyless timestamp request from any older epoch', () => {
    const checkTimestampRequest = (epoch: number, by = 'n1'): EpochFenceDecision => {
      const ask = { kind: 'moment', key: new Uint8Array() } as const
      return checkEpochFence(
        { epoch, by: hostIdFor(by), to: hostIdFor('n2'), ask },
        hostIdFor('n2'),
        records,
      )
    }
    expect(checkTimestampRequest(newest - 1)).toEqual({ kind: 'stale', epoch: newest })
    expect(checkTimestampRequest(newest)).toEqual({ kind: 'serve' })
    expect(checkTimestampRequest(newest + 1)).toEqual({ kind: 'behind' })
    expect(checkTimestampRequest(newest, 'n3').kind).toBe('refuse')
  })

  test('rejects requests to a non-replica, and reads from a replica that is still joining', () => {
    expect(checkWrite(2, 'n4', recordsUpTo(2))).toMatchObject({ kind: 'refuse' })
    const prepared = 3
    const read = applyFence(
      createRequest(prepared, assertDefined(key, 'a key'), 'read'),
      hostIdFor('n4'),
      recordsUpTo(prepared),
    )
    expect(read).toMatchObject({ kind: 'refuse' })
    expect(checkWrite(prepared, 'n4', recordsUpTo(prepared))).toEqual({ kind: 'serve' })
  })
})

test('a request addressed to another host ID is rejected', () => {
  const [newest] = records.slice(-1)
  const { epoch } = assertDefined(newest, 'a record')
  for (const key of keys)
    for (const kind of ['read', 'write'] as const) {
      const pending = { ...createRequest(epoch, key, kind), to: hostIdFor('n9') }
      expect(checkEpochFence(pending, hostIdFor('n1'), records).kind).toBe('refuse')
    }
})
