/** Tests how the swarm's history checker tells a client's write from a row that no client wrote. */
import { expect, test } from '@jest/globals'
import { History } from '../../simulations/data/history.js'
import { encodeRowEntry } from '../../src/rows/row.js'
import { founders, idOf } from '../cluster/fixture.js'

const NOON = 1_800_000_000_000
const NOTHING = { version: null, losses: 0 }
const { record } = founders('n1', 'n2', 'n3')
const by = { dc: 'dc1', record }

function version(text: string, millis: number, host = 'n1'): Uint8Array {
  const [key, value] = ['cart', text].map((each) => new TextEncoder().encode(each))
  const stamp = { millis, counter: 0, hostId: idOf(host) }
  return encodeRowEntry({
    keyspace: 'shop',
    key: key ?? new Uint8Array(),
    value: value ?? null,
    stamp,
  }).value
}

test('a write retried with a later timestamp is accepted only until it is acknowledged', () => {
  const history = new History('shop', ['dc1'])
  const wrong = (got: Uint8Array) => history.wrong('cart', NOTHING, got)
  const [first, again, later] = [0, 10, 20].map((ms) => version('milk', NOON + ms))
  if (first === undefined || again === undefined || later === undefined) throw new Error()
  history.tried('cart', first)
  expect([first, again, later].map(wrong)).toEqual([undefined, undefined, undefined])
  history.acknowledged('cart', 'QUORUM', by, again, first)
  expect([first, again].map(wrong)).toEqual([undefined, undefined])
  expect(wrong(later)).toBe('a row of cart that no client wrote')
})

test("a row with another coordinator's timestamp or another value is reported as never written", () => {
  const history = new History('shop', ['dc1'])
  history.tried('cart', version('milk', NOON))
  for (const strange of [version('milk', NOON + 10, 'n2'), version('eggs', NOON + 10)])
    expect(history.wrong('cart', NOTHING, strange)).toBe('a row of cart that no client wrote')
})
