/** Tests misspelled and retired datacenter names on each path that takes one. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { normalizeReplication, parseKeyspace } from '../../../src/cluster/keyspace.ts'
import { getTokenRing } from '../../../src/cluster/plan/layout.ts'
import { getPlacement } from '../../../src/ring/placement.ts'
import { formatReplicationOption, networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { findPlacementWarnings } from '../../../src/ring/warnings.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'

function startHostIn(world: World, name: string, dc: string): void {
  const host = world.add(name, { dc })
  world.start(host, world.seedsOf(host))
  world.run(15_000)
}

test('a node whose datacenter differs from an existing one only in case is rejected', () => {
  const { world, hosts } = bootstrapCluster(2, { seed: 1 })
  startHostIn(world, 'n3', 'DC1')
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2'])
  expect(findEvents(world, 'ring.refused').map(({ by }) => by)).toEqual(['n3'])

  startHostIn(world, 'n4', 'dc2')
  expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n4'])
})

test('such nodes can bootstrap a ring, and the doctor and the planner name both spellings', () => {
  const world = new World({ seed: 2, expect: 2 })
  startHostIn(world, 'n1', 'dc1')
  startHostIn(world, 'n2', 'DC1')
  const first = nth(world.hosts, 0)
  createShopKeyspace(world, world.hosts, 1)

  const findings = diagnoseAt(world, first)
  expect(findings.find(({ code }) => code === 'datacenter.case')?.evidence).toEqual({
    datacenters: [
      { dc: 'dc1', nodes: ['n1'] },
      { dc: 'DC1', nodes: ['n2'] },
    ],
  })
  const ring = getTokenRing(getRingRecord(first))
  const warnings = findPlacementWarnings(getPlacement(ring, networkTopologyStrategy({ dc1: 1 })))
  expect(warnings.map(({ kind }) => kind)).toContain('datacenter-case')
})

test('the doctor names a datacenter without replicas, until a keyspace uses it', () => {
  const { world, hosts } = bootstrapCluster(1, { seed: 3 })
  const first = nth(hosts, 0)
  const findUnused = () =>
    diagnoseAt(world, first).filter(({ code }) => code === 'datacenter.unused')
  startHostIn(world, 'n2', 'dc2')
  expect(findUnused()).toEqual([])

  const name = 'shop'
  submitChange(world, first, {
    kind: 'create',
    name,
    replication: networkTopologyStrategy({ dc1: 1 }),
  })
  world.run(15_000)
  expect(findUnused()).toMatchObject([
    { grave: false, evidence: { dc: 'dc2', nodes: ['n2'], usedDatacenters: ['dc1'] } },
  ])

  const replication = networkTopologyStrategy({ dc1: 1, dc2: 1 })
  submitChange(world, first, { kind: 'alter', name, replication })
  world.run(15_000)
  expect(findUnused()).toEqual([])
})

test('a factor of 0 is not stored, and may name a datacenter that no longer exists', () => {
  const { world, hosts } = bootstrapCluster(1, { seed: 3 })
  const first = nth(hosts, 0)
  startHostIn(world, 'n2', 'dc2')
  const replication = networkTopologyStrategy({ dc1: 1, dc2: 0 })
  submitChange(world, first, { kind: 'create', name: 'stored', replication })
  waitForRingRecord(world, world.hosts, ({ keyspaces }) => keyspaces.length === 1)
  const record = getRingRecord(first)
  const normalize = (name: string, factors: Record<string, number>): string =>
    formatReplicationOption(normalizeReplication(record, name, networkTopologyStrategy(factors)))

  expect(normalize('shop', { dc1: 1, dc2: 0, retired: 0 })).toBe('dc1=1')
  // Repeating the creation of a keyspace that an older version stored has no effect.
  expect(normalize('stored', { dc1: 1, dc2: 0 })).toBe('dc1=1,dc2=0')
  expect(normalize('stored', { dc1: 2, dc2: 0 })).toBe('dc1=2')
  // These are left for the planner to reject.
  expect(normalize('shop', { dc1: 1, DC2: 0 })).toBe('DC2=0,dc1=1')
  expect(normalize('shop', { dc1: 0 })).toBe('dc1=0')

  const ring = getTokenRing(record)
  expect(parseKeyspace(ring, 'shop', 'dc1=1,retired=0').kind).toBe('keyspace')
  expect(parseKeyspace(ring, 'shop', 'dc1=1,DC2=0').kind).toBe('refused')
})
