/** Tests which loss is reported for a ring with three replicas in dc1 and two in dc2. */
import { expect, test } from '@jest/globals'
import type { QuorumLoss } from '../../src/cluster/recovery-advice.ts'
import { computeQuorumLoss } from '../../src/reports/quorum-loss.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, hostIdFor } from '../cluster/fixture.ts'

const dc2 = ['n4', 'n5'].map((name) => `${name}@dc2/rack1`)
const dc3 = ['n6', 'n7', 'n8', 'n9'].map((name) => `${name}@dc3/rack1`)
const { record } = applyChanges(bootstrapRing('n1', 'n2', 'n3', ...dc2, ...dc3), [
  { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 2 }) },
])

test.each<[readonly string[], QuorumLoss]>([
  [['n1'], 'nothing'],
  [['n4'], 'last replicas'],
  [['n1', 'n4'], 'last replicas'],
  [['n1', 'n2'], 'majority'],
  [['n1', 'n2', 'n4'], 'majority'],
])('without %j, the worst loss is %s', (names, expected) => {
  const none = new Set<string>()
  const lost = new Set(names.map(hostIdFor))
  expect(computeQuorumLoss(record, lost, { nonVoting: none, rejectingWrites: none })).toBe(expected)
})
