/** Tests rebalancing with very unequal node weights, and with keyspaces that ignore datacenters. */
import { describe, expect, test } from '@jest/globals'
import { at, assertDefined } from '../../src/base/assert.ts'
import { isWorthRebalancing } from '../../src/cluster/changes/rules/auto-rebalance.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getImbalance } from '../../src/ring/imbalance.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import { parseToken } from '../../src/ring/token.ts'
import {
  applyChanges,
  finishMoves,
  bootstrapRing,
  createJoiningNode,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

/**
 * Weights are in thousandths. Lowering the total excess would burden the fullest node.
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

test('a rebalance does not make a ring with very unequal weights less even', () => {
  const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 2)
  const members = record.members.map((member, i) => {
    const [weight, ...tokens] = assertDefined(WEIGHTS_AND_TOKENS[i], 'a weight and tokens')
    return {
      ...member,
      weight,
      tokens: tokens.map((text) => assertDefined(parseToken(text), text)),
    }
  })
  const uneven = assertDefined(encodeRecord({ ...record, members }), 'a record that fits')
  const measure = ({ record: each }: EncodedRecord): number =>
    getImbalance(getPlacement(getTokenRing(each), at(each.keyspaces, 0).replication))
  const after = finishMoves(applyChanges(uneven, [{ kind: 'rebalance', bar: 1050 }]))
  expect(measure(after)).toBeLessThan(measure(uneven))
})

/** Four nodes with one token each, of which the last has four times the weight. No move helps it. */
function createStuckRing(...others: string[]): EncodedRecord {
  const nodes = ['n1', 'n2', 'n3', 'n4', ...others].map((spec) => createJoiningNode(spec, 1))
  const { record } = withKeyspace(createFirstRecord(nodes, 0), 2)
  const members = record.members.map((member, i) => ({ ...member, weight: i === 3 ? 4000 : 1000 }))
  return assertDefined(encodeRecord({ ...record, members }), 'a record that fits')
}

test('one datacenter is rebalanced even if another, less even one cannot be', () => {
  const { record } = createStuckRing(...[5, 6, 7, 8, 9].map((n) => `n${n}@dc2/rack1`))
  const replication = networkTopologyStrategy({ dc1: 2, dc2: 3 })
  const keyspaces = record.keyspaces.map((keyspace) => ({ ...keyspace, replication }))
  const members = record.members.map((member, i) =>
    member.dc === 'dc1' ? member : { ...member, tokens: [{ hi: i * 2 ** 28, lo: 7 }] },
  )
  const uneven = assertDefined(
    encodeRecord({ ...record, members, keyspaces }),
    'a record that fits',
  )
  expect(planOutcome(uneven, { kind: 'rebalance', bar: 1050 }).kind).toBe('done')
  expect(isWorthRebalancing(uneven.record)).toBe(true)
})

describe('if all keyspaces use SimpleStrategy', () => {
  const replication = simpleStrategy(1)
  const computeImbalance = ({ record }: EncodedRecord): number =>
    getImbalance(getPlacement(getTokenRing(record), replication))
  const addSecondDatacenter = (): EncodedRecord => {
    const first = createFirstRecord(
      ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 16)),
      0,
    )
    return ['n4', 'n5', 'n6'].reduce(
      (current, name) =>
        finishMoves(
          applyChanges(current, [{ kind: 'join', who: createJoiningNode(`${name}@dc2/a`, 16) }]),
        ),
      applyChanges(first, [{ kind: 'create', name: 'shop', replication }]),
    )
  }

  test('nodes that join in another datacenter get even ownership', () => {
    expect(computeImbalance(addSecondDatacenter())).toBeLessThan(1.05)
  })

  test('a rebalance evens out ownership across datacenters', () => {
    const { record } = addSecondDatacenter()
    // Each token of dc2 moves to just after a token of dc1, so that dc2 owns almost nothing.
    const members = record.members.map((member, i) => {
      const { tokens } = assertDefined(record.members[i % 3], 'a member of dc1')
      return i < 3
        ? member
        : { ...member, tokens: tokens.map(({ hi, lo }) => ({ hi: hi + 1, lo })) }
    })
    const uneven = assertDefined(encodeRecord({ ...record, members }), 'a record that fits')
    expect(computeImbalance(uneven)).toBeGreaterThan(1.1)
    const change = { kind: 'rebalance', bar: 1050 } as const
    expect(computeImbalance(finishMoves(applyChanges(uneven, [change])))).toBeLessThan(1.051)
  })
})

test('a rebalance that finds no token move reports no improvement', () => {
  expect(planOutcome(createStuckRing(), { kind: 'rebalance', bar: 1050 }).reason?.code).toBe(
    'rebalance.no-improvement',
  )
})
