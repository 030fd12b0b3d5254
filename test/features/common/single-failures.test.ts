/** Tests the analysis of what the loss of one node, rack or datacenter stops. */
import { expect, test } from '@jest/globals'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import {
  analyzeFailures,
  toClusterLayout,
} from '../../../src/features/common/core/diagnosis/single-failures.ts'
import { describeQuorums } from '../../../src/reports/cluster-description.ts'
import { createFailurePlan } from '../../../src/features/planner/cli/plan-failures.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { applyChanges, createJoiningNode } from '../../cluster/fixture.ts'
import { createGossipView, createMember, createRingView } from '../../cluster/views.ts'

const repeat = (location: string, count: number): string[] =>
  Array.from({ length: count }, () => location)

test.each([
  {
    topology: 'three datacenters of three nodes',
    locations: [...repeat('dc1/r1', 3), ...repeat('dc2/r1', 3), ...repeat('dc3/r1', 3)],
    replicas: { dc1: 3, dc2: 3, dc3: 3 },
    stopped: {},
  },
  {
    topology: 'two datacenters and a tie-breaker',
    locations: [...repeat('dc1/r1', 3), ...repeat('dc2/r1', 3), 'dc3/r1'],
    replicas: { dc1: 3, dc2: 3 },
    stopped: { 'datacenter dc1': ['QUORUM'], 'datacenter dc2': ['QUORUM'] },
  },
  {
    topology: 'a second datacenter with two replicas',
    locations: [...repeat('dc1/r1', 3), ...repeat('dc2/r1', 2)],
    replicas: { dc1: 3, dc2: 2 },
    stopped: {
      'datacenter dc1': ['ring changes', 'locks', 'QUORUM'],
      'node n4': ['LOCAL_QUORUM'],
      'node n5': ['LOCAL_QUORUM'],
    },
  },
  {
    topology: 'two of three nodes in one rack',
    locations: ['dc1/r1', 'dc1/r1', 'dc1/r2'],
    replicas: { dc1: 3 },
    stopped: { 'rack dc1/r1': ['ring changes', 'locks', 'QUORUM'] },
  },
  {
    topology: 'replicas in only one of three datacenters',
    locations: [...repeat('dc1/r1', 3), 'dc2/r1', 'dc3/r1'],
    replicas: { dc1: 3 },
    stopped: { 'datacenter dc1': ['ONE', 'QUORUM'] },
  },
])(
  'the doctor and the offline planner name the harmful failures of $topology',
  ({ locations, replicas, stopped }) => {
    const nodes = locations.map((location, i) =>
      createJoiningNode(`n${i + 1}@${location}`, 4, MAX_FEATURE_LEVEL),
    )
    const replication = networkTopologyStrategy(replicas)
    const ring = applyChanges(createFirstRecord(nodes, 0), [
      { kind: 'create', name: 'shop', replication },
    ])
    const { record } = ring
    const view = createGossipView(...nodes.map(({ name }) => createMember(name)))
    const quorums = describeQuorums(record, view, createRingView(ring))
    const topology = {
      strategy: 'NetworkTopologyStrategy' as const,
      replication,
      nodes: record.members.map(({ name, dc, rack, tokens }) => ({ id: name, dc, rack, tokens })),
    }
    for (const { failures } of [
      analyzeFailures(toClusterLayout(record, quorums)),
      createFailurePlan({ topology, members: nodes, keyspaces: [], assumptions: [] }),
    ]) {
      const effects = failures.map(({ kind, name, stopsRingChanges, stopsLocks, keyspaces }) => [
        `${kind} ${name}`,
        [
          ...(stopsRingChanges ? ['ring changes'] : []),
          ...(stopsLocks ? ['locks'] : []),
          ...keyspaces.flatMap(({ levels }) => levels),
        ],
      ])
      expect(Object.fromEntries(effects)).toEqual(stopped)
    }
  },
)
