/** Tests which replications the swarm accepts after the removal of a datacenter. */
import { expect, test } from '@jest/globals'
import { findDeviations } from '../../simulations/swarm/ring/datacenter-removal/removal-outcome.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { previewDatacenterRemoval } from '../../src/cluster/changes/recovery/datacenter-removal-preview.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, hostIdFor } from '../cluster/fixture.ts'

const { record } = applyChanges(bootstrapRing('n1', 'n2', 'n3@dc2/rack1'), [
  { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2, dc2: 1 }) },
])

function createAlter(name: string): RingChange {
  return { kind: 'alter', name, replication: networkTopologyStrategy({ dc1: 1, dc2: 1 }) }
}

function countDeviations(factors: Record<string, number>, ...waiting: RingChange[]): number {
  const replication = networkTopologyStrategy(factors)
  const outcome = {
    ...record,
    members: record.members.filter(({ dc }) => dc === 'dc1'),
    keyspaces: record.keyspaces.map((each) => ({ ...each, replication })),
  }
  const preview = previewDatacenterRemoval(
    { kind: 'plan', isRecovery: false, lost: [hostIdFor('n3')], omitted: [], commands: [] },
    ['dc2'],
    record,
    waiting.map((change) => ({ change })),
  )
  return findDeviations({ record, preview }, outcome, () => false).length
}

test('the dry run of a datacenter removal announces the replication with and without a waiting alter', () => {
  expect(countDeviations({ dc1: 2 }, createAlter('shop'))).toBe(0)
  expect(countDeviations({ dc1: 1 }, createAlter('shop'))).toBe(0)
})

test('a datacenter removal deviates from its dry run if no waiting alter explains its replication', () => {
  expect(countDeviations({ dc1: 1 })).toBe(1)
  expect(countDeviations({ dc1: 1 }, createAlter('other'))).toBe(1)
  expect(countDeviations({ dc1: 3 }, createAlter('shop'))).toBe(1)
  expect(countDeviations({ dc1: 1, dc2: 1 }, createAlter('shop'))).toBe(1)
})
