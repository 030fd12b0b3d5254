/** Tests how the swarm's history checker tells a client's write from a row that no client wrote. */
import { expect, test } from '@jest/globals'
import { ClientHistory } from '../../simulations/data/history.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.js'

const NOON = 1_800_000_000_000
const NO_PRIOR_VERSION = { version: null, losses: 0 }
const { record } = bootstrapRing('n1', 'n2', 'n3')
const coordinator = { dc: 'dc1', record }

function encodeVersion(text: string, millis: number, host = 'n1'): Uint8Array {
  const [key, value] = ['cart', text].map((each) => new TextEncoder().encode(each))
  const stamp = { millis, counter: 0, hostId: hostIdFor(host) }
  return encodeRowEntry({
    keyspace: 'shop',
    key: key ?? new Uint8Array(),
    value: value ?? null,
    stamp,
  }).value
}

test('a write retried with a later timestamp is accepted only until it is acknowledged', () => {
  const history = new ClientHistory('shop', ['dc1'])
  const checkRead = (row: Uint8Array) => history.checkRead('cart', NO_PRIOR_VERSION, row)
  const [first, retry, later] = [0, 10, 20].map((ms) => encodeVersion('milk', NOON + ms))
  if (first === undefined || retry === undefined || later === undefined) throw new Error()
  history.recordAttempt('cart', first)
  expect([first, retry, later].map(checkRead)).toEqual([undefined, undefined, undefined])
  history.recordAck('cart', 'QUORUM', coordinator, retry, first)
  expect([first, retry].map(checkRead)).toEqual([undefined, undefined])
  expect(checkRead(later)).toBe('a row of cart that no client wrote')
})

test("a row with another coordinator's timestamp or another value is reported as never written", () => {
  const history = new ClientHistory('shop', ['dc1'])
  history.recordAttempt('cart', encodeVersion('milk', NOON))
  for (const foreign of [encodeVersion('milk', NOON + 10, 'n2'), encodeVersion('eggs', NOON + 10)])
    expect(history.checkRead('cart', NO_PRIOR_VERSION, foreign)).toBe(
      'a row of cart that no client wrote',
    )
})
