/** A rebalance of nodes whose weights differ much. */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { isWorthLevelling } from '../../src/cluster/changes/rules.js'
import { firstRecord } from '../../src/cluster/plan/first.js'
import { EVENING_LEVEL } from '../../src/cluster/record/features.js'
import { encodeRecord } from '../../src/cluster/record/record-bytes.js'
import { parseToken } from '../../src/ring/token.js'
import { founders, newcomer, verdict, withKeyspace } from './fixture.js'

/** By weight in thousandths. Levelling them would leave the fullest node with four times as much as now. */
const HELD: readonly (readonly [weight: number, ...tokens: string[]])[] = [
  [250, '-1909238011628938425'],
  [
    1000,
    ...['-8743756690938326700', '-5829171127292217800'],
    ...['1964578243850067075', '2674777890687884750'],
  ],
  [4000, '-5506353106002300675'],
]

test.each([
  [EVENING_LEVEL, 'void'],
  [EVENING_LEVEL - 1, 'done'],
])('at feature level %i one that makes the ring less even is %s', (features, kind) => {
  const { record } = withKeyspace(founders('n1', 'n2', 'n3'), 2)
  const members = record.members.map((member, i) => {
    const [weight, ...tokens] = known(HELD[i], 'a holding')
    return { ...member, weight, tokens: tokens.map((text) => known(parseToken(text), text)) }
  })
  const uneven = known(encodeRecord({ ...record, features, members }), 'a record that fits')
  expect(verdict(uneven, { kind: 'rebalance', bar: 1050 }).kind).toBe(kind)
})

test('one datacenter is levelled although another, less even one cannot be', () => {
  // Each of the three in dc1 has all of its rows, whatever its weight.
  const heavy = [1, 1, 4].map((tokens, i) => newcomer(`n${i + 1}`, tokens, EVENING_LEVEL))
  const others = [4, 5, 6, 7, 8].map((n) => newcomer(`n${n}@dc2/rack1`, 1, EVENING_LEVEL))
  const { record } = firstRecord([...heavy, ...others], 0)
  const members = record.members.map((member, i) =>
    member.dc === 'dc1' ? member : { ...member, tokens: [{ hi: i * 2 ** 28, lo: 7 }] },
  )
  const uneven = known(encodeRecord({ ...record, members }), 'a record that fits')
  expect(verdict(uneven, { kind: 'rebalance', bar: 1050 }).kind).toBe('done')
  expect(isWorthLevelling(uneven.record)).toBe(true)
})
