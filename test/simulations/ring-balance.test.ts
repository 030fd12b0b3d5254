import { expect, test } from '@jest/globals'
import { judgeBalance } from '../../simulations/swarm/ring/checkers/ring-balance.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { applyChanges, bootstrapRing } from '../cluster/fixture.ts'

const { record: base } = applyChanges(
  bootstrapRing('n1@dc1/rack1', 'n2@dc1/rack1', 'n3@dc2/rack1', 'n4@dc2/rack1'),
  [{ kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 1, dc2: 1 }) }],
)

/** Gives each member one token, at a fraction of the ring. */
function withTokensAt(positions: readonly number[]): RingRecord {
  const members = base.members.map((member, index) => ({
    ...member,
    tokens: [{ hi: Math.round((positions[index] ?? 0) * 2 ** 32) - 2 ** 31, lo: 0 }],
  }))
  return { ...base, members }
}

test('a ring whose datacenters are all even is balanced', () => {
  expect(judgeBalance(withTokensAt([0.1, 0.6, 0.2, 0.7]))).toBe('balanced')
})

test('one uneven datacenter makes a ring due for a pass', () => {
  expect(judgeBalance(withTokensAt([0.1, 0.6, 0.2, 0.9]))).toBe('due')
})

test('an uneven ring is due for a pass only if that gains rebalanceGain', () => {
  // dc1 can only go from 1.6 to 1, and dc2 from 1.2 to 1.
  const record = withTokensAt([0.1, 0.9, 0.2, 0.8])
  const withGain = (value: string): RingRecord => ({
    ...record,
    config: [{ name: 'rebalanceGain', value }],
  })
  expect([judgeBalance(withGain('0.5')), judgeBalance(withGain('0.7'))]).toEqual(['due', 'no gain'])
})
