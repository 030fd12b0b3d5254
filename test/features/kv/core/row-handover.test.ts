/**
 * Checks that rows handed from one node to another pass the same epoch check as client requests.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { ClusterView, type HandoverOrigin } from '../../../../src/features/kv/core/cluster-view.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'

const first = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const change = {
  kind: 'replace',
  hostId: hostIdFor('n3'),
  by: createJoiningNode('n4'),
  loseData: false,
} as const
const prepared = applyChanges(first, [change])
const done = finishMoves(applyChanges(prepared, [], createAllAcks(prepared)))
const stamp = { millis: 1, counter: 0, hostId: hostIdFor('n1') }
const rows = ['a', 'b'].map((key) =>
  encodeRowEntry({ keyspace: 'shop@2', key: encodeUtf8(key), value: encodeUtf8('v'), stamp }),
)
const currentEpoch = done.record.epoch

/** Returns why the receiving node rejects the rows, or undefined if it accepts them. */
function getRejectionReason(to: string, origin: HandoverOrigin): string | undefined {
  const node = { records: [first, prepared, done], trusted: true, time: () => 0 }
  const members = { isPresent: () => true, addressOf: () => undefined }
  return new ClusterView({ ...node, ...members }, hostIdFor(to), 'dc1').findHandoverRejection(
    rows,
    origin,
  )
}

test('handed-over rows are accepted at the current epoch', () => {
  expect(getRejectionReason('n2', { epoch: currentEpoch, by: hostIdFor('n1') })).toBeUndefined()
})

test('handed-over rows are rejected at an outdated or a future epoch', () => {
  const rejectionAt = (epoch: number): string | undefined =>
    getRejectionReason('n2', { epoch, by: hostIdFor('n1') })
  expect(rejectionAt(first.record.epoch)).toMatch(/^STALE_RING: .* this node is at \d+$/)
  expect(rejectionAt(currentEpoch + 1)).toMatch(new RegExp(`still at epoch ${currentEpoch}$`))
})

test('handed-over rows are rejected if the sender was replaced or the receiver is not a replica', () => {
  expect(getRejectionReason('n2', { epoch: currentEpoch, by: hostIdFor('n3') })).toMatch(/replaced/)
  expect(getRejectionReason('n9', { epoch: currentEpoch, by: hostIdFor('n1') })).toMatch(
    /not a replica/,
  )
})
