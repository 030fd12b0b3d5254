/** Tests which ranges and tokens the joining nodes of an exchange get. */
import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { planStreams } from '../../src/cluster/changes/streaming/batch-streams.ts'
import { planStreamTasks } from '../../src/cluster/changes/streaming/stream-tasks.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { listMoveParts } from '../../src/cluster/record/batch.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { findRingMember } from '../../src/cluster/record/record.ts'
import { getTaskKey } from '../../src/cluster/ring-event.ts'
import { applyChanges, createJoiningNode, finishMoves, hostIdFor, withKeyspace } from './fixture.ts'

const createNode = (spec: string) => createJoiningNode(spec)
const createRing = (specs: string[]) => withKeyspace(createFirstRecord(specs.map(createNode), 0))
const join = (spec: string): RingChange => ({ kind: 'join', who: createNode(spec) })
const leave = (name: string): RingChange => {
  return { kind: 'leave', hostId: hostIdFor(name), force: false }
}

function listFirstStream({ record }: EncodedRecord, name: string): string[] {
  const streams = planStreams(record, at(record.moves, 0), (...version) =>
    planStreamTasks(...version, hostIdFor(name)),
  )
  return at(streams, 0).tasks.map(getTaskKey)
}

test.each([3, 4, 5, 6, 8])(
  'a cancelled decommission adds no task to a stream that may be acknowledged (%i nodes)',
  (size) => {
    const names = Array.from({ length: size }, (_, i) => `n${i + 1}`)
    const started = applyChanges(createRing(names), [join('n9'), leave('n3')])
    const leaves = listMoveParts(started.record).filter(({ kind }) => kind === 'leave')
    const cancelled = applyChanges(started, [{ kind: 'cancel', move: at(leaves, 0).id }])
    const before = listFirstStream(started, 'n9')
    expect(listFirstStream(cancelled, 'n9').filter((task) => !before.includes(task))).toEqual([])
  },
)

test.each([
  ['n7', 'n8'],
  ['n8', 'n7'],
])('%s inherits in dc1 and %s in dc2, although their racks share a name', (first, second) => {
  const before = createRing([1, 2, 3, 4, 5, 6].map((n) => `n${n}@dc${n <= 3 ? 1 : 2}/rack1`))
  const joins = [join(`${first}@dc1/rack1`), join(`${second}@dc2/rack1`)]
  const after = finishMoves(applyChanges(before, [...joins, leave('n3'), leave('n6')]))
  const getTokens = ({ record }: EncodedRecord, name: string) =>
    findRingMember(record, hostIdFor(name))?.tokens
  expect(getTokens(after, first)).toEqual(getTokens(before, 'n3'))
  expect(getTokens(after, second)).toEqual(getTokens(before, 'n6'))
})
