/** Tests the reports behind `murmur status`. */
import { expect, test } from '@jest/globals'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { createRingStatus } from '../../src/reports/ring-status.ts'
import { createClusterStatus } from '../../src/reports/status.ts'
import {
  networkTopologyStrategy,
  simpleStrategy,
  type Replication,
} from '../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, hostIdFor } from '../cluster/fixture.ts'
import {
  fourNodeRing,
  createGossipView,
  createRingView,
  createPeerView,
  allMembers,
} from '../cluster/views.ts'

test('the status of a node with an outdated epoch waits for that node, not for its peers', () => {
  const ahead = ['n2', 'n3'].map((name) =>
    createPeerView(name, fourNodeRing, { epoch: 5, digest: 'ab' }),
  )
  const { waitingFor } = createClusterStatus(
    createGossipView(...allMembers),
    undefined,
    createRingView(fourNodeRing, { peers: ahead }),
  )
  expect(waitingFor).toEqual([
    { name: 'n1', hostId: hostIdFor('n1'), for: 'to apply epoch 5', isAction: true },
  ])
})

test('the ring status lists nodes by host ID, including nodes not seen in gossip', () => {
  const { nodes } = createRingStatus(
    createGossipView(...allMembers.filter(({ name }) => name !== 'n2')),
    undefined,
    fourNodeRing,
  )
  expect(nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3', 'n4'])
})

test('the status has an effective ownership only if all keyspaces have the same replication', () => {
  const getTotal = (encoded: EncodedRecord) => {
    const { nodes } = createRingStatus(createGossipView(...allMembers), undefined, encoded)
    expect(nodes.reduce((sum, { owns }) => sum + (owns ?? 0), 0)).toBeCloseTo(1)
    const shares = nodes.map(({ ownsEffective }) => ownsEffective)
    return shares.every((share) => typeof share === 'number')
      ? shares.reduce((sum, share) => sum + share)
      : [...new Set(shares)]
  }
  const withSecond = (replication: Replication) =>
    applyChanges(fourNodeRing, [{ kind: 'create', name: 'second', replication }])
  expect(getTotal(bootstrapRing('n1', 'n2', 'n3', 'n4'))).toEqual([undefined])
  expect(getTotal(fourNodeRing)).toBeCloseTo(3)
  expect(getTotal(withSecond(networkTopologyStrategy({ dc1: 3 })))).toBeCloseTo(3)
  expect(getTotal(withSecond(networkTopologyStrategy({ dc1: 2 })))).toEqual([null])
  expect(getTotal(withSecond(simpleStrategy(3)))).toEqual([null])
})
