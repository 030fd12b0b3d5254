/** Tests rebalancing with very unequal node weights, and with keyspaces that ignore datacenters. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { isWorthRebalancing } from '../../src/cluster/changes/rules.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { getImbalance } from '../../src/ring/ownership.js'
import { getPlacement } from '../../src/ring/placement.js'
import { simpleStrategy } from '../../src/ring/replication.js'
import { parseToken } from '../../src/ring/token.js'
import {
  applyChanges,
  finishMoves,
  bootstrapRing,
  createJoiningNode,
  planOutcome,
  withKeyspace,
} from './fixture.js'

/**
 * Weights are in thousandths. Rebalancing this ring would quadruple the load of the fullest node.
 */
const WEIGHTS_AND_TOKENS: readonly (readonly [weight: number, ...tokens: string[]])[] = [
  [250, '-1909238011628938425'],
  [
    1000,
    ...['-8743756690938326700', '-5829171127292217800'],
    ...['1964578243850067075', '2674777890687884750'],
  ],
  [4000, '-5506353106002300675'],
]

test.each([
  [FEATURE_LEVELS.rebalanceMustImprove, 'void'],
  [FEATURE_LEVELS.rebalanceMustImprove - 1, 'done'],
])(
  'at feature level %i, a rebalance that would make the ring less even is %s',
  (features, kind) => {
    const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 2)
    const members = record.members.map((member, i) => {
      const [weight, ...tokens] = assertDefined(WEIGHTS_AND_TOKENS[i], 'a weight and tokens')
      return {
        ...member,
        weight,
        tokens: tokens.map((text) => assertDefined(parseToken(text), text)),
      }
    })
    const uneven = assertDefined(
      encodeRecord({ ...record, features, members }),
      'a record that fits',
    )
    expect(planOutcome(uneven, { kind: 'rebalance', bar: 1050 }).kind).toBe(kind)
  },
)

test('one datacenter is rebalanced even if another, less even one cannot be', () => {
  // Each of the three nodes in dc1 replicates all rows, whatever its weight.
  const heavy = [1, 1, 4].map((tokens, i) =>
    createJoiningNode(`n${i + 1}`, tokens, FEATURE_LEVELS.rebalanceMustImprove),
  )
  const others = [4, 5, 6, 7, 8].map((n) =>
    createJoiningNode(`n${n}@dc2/rack1`, 1, FEATURE_LEVELS.rebalanceMustImprove),
  )
  const { record } = createFirstRecord([...heavy, ...others], 0)
  const members = record.members.map((member, i) =>
    member.dc === 'dc1' ? member : { ...member, tokens: [{ hi: i * 2 ** 28, lo: 7 }] },
  )
  const uneven = assertDefined(encodeRecord({ ...record, members }), 'a record that fits')
  expect(planOutcome(uneven, { kind: 'rebalance', bar: 1050 }).kind).toBe('done')
  expect(isWorthRebalancing(uneven.record)).toBe(true)
})

describe('if all keyspaces use SimpleStrategy', () => {
  const replication = simpleStrategy(1)
  const computeImbalance = ({ record }: EncodedRecord): number =>
    getImbalance(getPlacement(getTokenRing(record), replication))
  const addSecondDatacenter = (features: number): EncodedRecord => {
    const first = createFirstRecord(
      ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 16, features)),
      0,
    )
    return ['n4', 'n5', 'n6'].reduce(
      (current, name) =>
        finishMoves(
          applyChanges(current, [{ kind: 'join', who: createJoiningNode(`${name}@dc2/a`, 16, 4) }]),
        ),
      applyChanges(first, [{ kind: 'create', name: 'shop', replication }]),
    )
  }

  test('nodes that join in another datacenter get even ownership', () => {
    expect(
      computeImbalance(addSecondDatacenter(FEATURE_LEVELS.simpleStrategyIgnoresRacks)),
    ).toBeLessThan(1.05)
  })

  test('a rebalance evens out ownership across datacenters, but only from the required feature level on', () => {
    const change = { kind: 'rebalance', bar: 1050 } as const
    const old = addSecondDatacenter(FEATURE_LEVELS.simpleStrategyIgnoresRacks - 1)
    expect(computeImbalance(old)).toBeGreaterThan(1.1)
    expect(planOutcome(old, change).kind).toBe('void')
    const record = { ...old.record, features: FEATURE_LEVELS.simpleStrategyIgnoresRacks }
    const upgraded = assertDefined(encodeRecord(record), 'a record that fits')
    expect(computeImbalance(finishMoves(applyChanges(upgraded, [change])))).toBeLessThan(1.051)
  })
})

test.each([
  [FEATURE_LEVELS.rebalanceMustImprove, 'rebalance.no-improvement'],
  [FEATURE_LEVELS.rebalanceMustImprove - 1, 'rebalance.no-moves'],
])('at feature level %i, a rebalance that finds no token move reports %s', (features, code) => {
  const heavy = [1, 1, 4].map((tokens, i) => createJoiningNode(`n${i + 1}`, tokens, features))
  const current = withKeyspace(createFirstRecord(heavy, 0))
  expect(planOutcome(current, { kind: 'rebalance', bar: 1050 }).reason?.code).toBe(code)
})
