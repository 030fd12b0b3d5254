/**
 * Checks that rows handed from one node to another pass the same epoch check as client requests.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { NodeSight, type HandoverOrigin } from '../../src/rows/cluster-view.js'
import { encodeRowEntry } from '../../src/rows/row.js'
import {
  after,
  allAcks,
  finished,
  founders,
  idOf,
  newcomer,
  withKeyspace,
} from '../cluster/fixture.js'

const first = withKeyspace(founders('n1', 'n2', 'n3'))
const wish = { kind: 'replace', hostId: idOf('n3'), by: newcomer('n4'), loseData: false } as const
const prepared = after(first, [wish])
const done = finished(after(prepared, [], allAcks(prepared)))
const stamp = { millis: 1, counter: 0, hostId: idOf('n1') }
const rows = ['a', 'b'].map((key) =>
  encodeRowEntry({ keyspace: 'shop@2', key: encodeUtf8(key), value: encodeUtf8('v'), stamp }),
)
const now = done.record.epoch

/** Returns why the receiving node rejects the rows, or undefined if it accepts them. */
function said(to: string, handing: HandoverOrigin): string | undefined {
  const node = { records: [first, prepared, done], trusted: true, time: () => 0 }
  const members = { isPresent: () => true, addressOf: () => undefined }
  return new NodeSight({ ...node, ...members }, idOf(to), 'dc1').objectionToRows(rows, handing)
}

test('handed-off rows are accepted at the current epoch', () => {
  expect(said('n2', { epoch: now, by: idOf('n1') })).toBeUndefined()
})

test('handed-off rows are rejected at an outdated or a future epoch', () => {
  const say = (epoch: number): string | undefined => said('n2', { epoch, by: idOf('n1') })
  expect(say(first.record.epoch)).toMatch(/^STALE_RING: .* this node is at \d+$/)
  expect(say(now + 1)).toMatch(new RegExp(`still at epoch ${now}$`))
})

test('handed-off rows are rejected if the sender was replaced or the receiver is not a replica', () => {
  expect(said('n2', { epoch: now, by: idOf('n3') })).toMatch(/replaced/)
  expect(said('n9', { epoch: now, by: idOf('n1') })).toMatch(/not a replica/)
})
