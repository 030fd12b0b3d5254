/** The evidence on which a store may delete a keyspace, for every short history of one name. */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../src/base/assert.ts'
import { findDrops, listDeletable } from '../../src/cluster/changes/streaming/dropped-keyspaces.ts'
import { DROPPED_KEYSPACES_SETTING } from '../../src/cluster/cluster-settings.ts'
import { computeEffect } from '../../src/cluster/plan/supersession.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel } from '../../src/cluster/record/record.ts'
import type { ChangeRequest, RingChange } from '../../src/cluster/change-request.ts'
import { applyChanges, bootstrapRing, hostIdFor, withKeyspace } from './fixture.ts'

const first = withKeyspace(bootstrapRing('n1'), 1)
const { replication } = at(first.record.keyspaces, 0)
const listLabels = ({ record }: EncodedRecord): string[] => record.keyspaces.map(getKeyspaceLabel)

/** Creates or drops `shop`, or makes another change, as an operator would. */
function advance(current: EncodedRecord, concernsKeyspace: boolean): EncodedRecord {
  const { epoch, keyspaces } = current.record
  const toggle: RingChange =
    keyspaces.length > 0
      ? { kind: 'drop', name: 'shop' }
      : { kind: 'create', name: 'shop', replication }
  const change: RingChange = concernsKeyspace
    ? toggle
    : { kind: 'configure', name: 'app.step', value: String(epoch) }
  const { record } = applyChanges(current, [change])
  const request = { author: hostIdFor('n1'), stamp: epoch, change } as ChangeRequest
  const effect = assertDefined(computeEffect(request, 'done', current.record), 'an effect')
  const decision = { id: String(epoch), epoch: epoch + 1, outcome: 'done', effect } as const
  const settled = [...current.record.settled, decision]
  return assertDefined(encodeRecord({ ...record, settled }), 'a record')
}

function listHistories(length: number): EncodedRecord[][] {
  if (length === 1) return [[first]]
  return listHistories(length - 1).flatMap((history) =>
    [false, true].map((choice) => [...history, advance(at(history, length - 2), choice)]),
  )
}

const HISTORIES = listHistories(5)

test('a node learns of the drop of each keyspace that it had, however many records it missed', () => {
  for (const history of HISTORIES)
    for (const [i, previous] of history.entries())
      for (let oldest = 0; oldest < history.length; oldest++) {
        const existing = listLabels(at(history, history.length - 1))
        const seen = [previous, ...history.slice(Math.max(oldest, i))].flatMap(listLabels)
        const expected = new Set(seen.filter((label) => !existing.includes(label)))
        expect(new Set(findDrops(history.slice(oldest), previous))).toEqual(expected)
      }
})

test('a node that meets a restored ring takes no missing keyspace for a dropped one', () => {
  const backup = advance(first, true)
  const lost = advance(backup, true)
  const restored = advance(advance(backup, false), false)
  expect(listLabels(lost)).toHaveLength(1)
  expect(findDrops([restored], lost)).toEqual([])
})

test('an operator can declare any keyspace as dropped, except one that exists', () => {
  const value = ['orders@7', ...listLabels(first)].join()
  const { record } = applyChanges(first, [
    { kind: 'configure', name: DROPPED_KEYSPACES_SETTING, value },
  ])
  expect(listDeletable(record, ['users@3'])).toEqual(['users@3', 'orders@7'])
})
