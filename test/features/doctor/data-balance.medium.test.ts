/** Tests the balance of a ring whose data is in a keyspace with fewer replicas than another. */
import { describe, expect, test } from '@jest/globals'
import { countOwnership } from '../../../simulations/swarm/ring/checkers/imbalance.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { formatBalanceNote } from '../../../src/cli/layout/ownership.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { isWorthRebalancing } from '../../../src/cluster/changes/rules/auto-rebalance.ts'
import { hashKeyspace, type MemberLoad } from '../../../src/cluster/changes/wire/load-metadata.ts'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { getAllocationReplication, getTokenRing } from '../../../src/cluster/plan/layout.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { describeBalance } from '../../../src/reports/balance.ts'
import { createClusterStatus } from '../../../src/reports/status.ts'
import { checkRingBalance } from '../../../src/features/doctor/core/ring-balance.ts'
import { Placement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../../src/ring/replication.ts'
import { createJoiningNode, planOutcome } from '../../cluster/fixture.ts'
import { completeChange } from '../../cluster/random-rings.ts'
import { createGossipView, createMember, createRingView } from '../../cluster/views.ts'

type Sizes = Readonly<Record<string, number>>

const GIB = 2 ** 30
const DATA_IN_SHOP: Sizes = { shop: 100 * GIB, auth: 0 }
const REBALANCE: RingChange = { kind: 'rebalance', bar: 1050 }

const choose = (value: string): RingChange => ({
  kind: 'configure',
  name: 'balanceKeyspace',
  value,
})
const create = (name: string, factors: Sizes): RingChange => {
  return { kind: 'create', name, replication: networkTopologyStrategy(factors) }
}
const applyAll = (ring: EncodedRecord, ...changes: RingChange[]): EncodedRecord =>
  changes.reduce(completeChange, ring)

const grownRings = new Map<string, EncodedRecord>()

/** Grows a ring on three racks from 6 to 15 nodes. */
function growRing(chosen = ''): EncodedRecord {
  return getOrCompute(grownRings, chosen, () => {
    const nodes = Array.from({ length: 15 }, (_, i) => {
      return createJoiningNode(`n${i + 1}@r${i % 3}`, 16)
    })
    return applyAll(
      createFirstRecord(nodes.slice(0, 6), 0),
      create('shop', { dc1: 3 }),
      create('auth', { dc1: 5 }),
      ...(chosen === '' ? [] : [choose(chosen)]),
      ...nodes.slice(6).map((who): RingChange => ({ kind: 'join', who })),
      REBALANCE,
    )
  })
}

/** Returns the exact loads for these sizes of one replica. */
function computeLoads({ record }: EncodedRecord, sizes: Sizes): Map<string, MemberLoad> {
  const held = record.keyspaces.map((keyspace) => {
    const shares = countOwnership(new Placement(getTokenRing(record), keyspace.replication))
    return { hash: hashKeyspace(keyspace), size: sizes[keyspace.name] ?? 0, shares }
  })
  return new Map(
    record.members.map(({ hostId }) => {
      const keyspaces = new Map(held.map((it) => [it.hash, it.size * (it.shares.get(hostId) ?? 0)]))
      return [hostId, { bytes: [...keyspaces.values()].reduce((a, b) => a + b), keyspaces }]
    }),
  )
}

/** The racks are equal, so the fair share is the mean. */
function measureData(ring: EncodedRecord, sizes = DATA_IN_SHOP): number {
  const bytes = [...computeLoads(ring, sizes).values()].map((load) => load.bytes)
  return (Math.max(...bytes) * bytes.length) / bytes.reduce((a, b) => a + b)
}

function diagnose(ring: EncodedRecord, sizes = DATA_IN_SHOP) {
  return checkRingBalance(ring.record, computeLoads(ring, sizes))
}

describe('the reported balance', () => {
  test.each([DATA_IN_SHOP, { shop: GIB, auth: GIB }, { shop: 0, auth: GIB }])(
    'is that of the stored bytes for the sizes %j',
    (sizes) => {
      const ring = growRing()
      expect(describeBalance(ring.record, computeLoads(ring, sizes))).toMatchObject({
        measure: 'data',
        imbalance: expect.closeTo(measureData(ring, sizes), 6),
      })
    },
  )

  const exactLoads = () => [...computeLoads(growRing(), DATA_IN_SHOP)]
  test.each<[string, () => Iterable<[string, MemberLoad]>]>([
    ['there is little data', () => computeLoads(growRing(), { shop: 100_000 })],
    ['the data fits in write buffers', () => computeLoads(growRing(), { shop: 75 * 2 ** 20 })],
    ['no node reports a load', () => []],
    ['few nodes report a load', () => exactLoads().slice(0, 3)],
    ['nodes report only totals', () => exactLoads().map(([id, { bytes }]) => [id, { bytes }])],
  ])('is that of the ownership if %s', (_, getLoads) => {
    const { record } = growRing()
    const loads = new Map(getLoads())
    const balance = describeBalance(record, loads)
    expect(balance?.measure).toBe('ownership')
    expect(balance?.imbalance).toBeLessThan(1.051)
    expect(checkRingBalance(record, loads)).toEqual([])
  })

  test('is printed by status, unless the agent is too old to report it', () => {
    const ring = growRing()
    const loads = computeLoads(ring, DATA_IN_SHOP)
    const members = ring.record.members.map(({ name, hostId }) => createMember(name, { hostId }))
    const status = createClusterStatus(
      createGossipView(...members),
      undefined,
      createRingView(ring),
    )
    const balance = describeBalance(ring.record, loads)
    expect(formatBalanceNote({ ...status, balance })).toEqual([
      expect.stringContaining(measureData(ring).toFixed(2)),
    ])
    expect(formatBalanceNote(status)).toEqual([])
  })

  test('follows a rebalance although the nodes still report their earlier sizes', () => {
    const staleLoads = computeLoads(growRing(), DATA_IN_SHOP)
    const after = applyAll(growRing(), choose('shop'), REBALANCE)
    expect(describeBalance(after.record, staleLoads)?.imbalance).toBeCloseTo(measureData(after), 6)
    expect(checkRingBalance(after.record, staleLoads)).toEqual([])
  })
})

describe('the doctor', () => {
  test('gives advice that evens out the data as it predicts, for good', () => {
    const before = growRing()
    expect(measureData(before)).toBeGreaterThan(1.15)
    const findings = diagnose(before)
    expect(findings).toHaveLength(1)
    const after = applyAll(before, choose('shop'), REBALANCE)
    expect(findings[0]).toMatchObject({
      code: 'data.uneven',
      evidence: {
        imbalance: expect.closeTo(measureData(before), 6),
        imbalanceAfter: expect.closeTo(measureData(after), 6),
      },
      steps: [
        { argv: ['murmur', 'config', 'set', 'balanceKeyspace', 'shop', '--wait'] },
        { argv: ['murmur', 'rebalance'] },
      ],
    })
    expect(measureData(after)).toBeLessThan(1.051)
    expect(diagnose(after)).toEqual([])
    expect(isWorthRebalancing(after.record)).toBe(false)
  })

  test('is silent if the keyspace with the most replicas has the data', () => {
    expect(diagnose(growRing(), { auth: GIB })).toEqual([])
  })

  test('advises another keyspace if the chosen one has no data', () => {
    expect(diagnose(growRing('auth'))).toMatchObject([
      { code: 'data.uneven', evidence: { keyspace: 'shop' } },
    ])
  })
})

describe('the setting balanceKeyspace', () => {
  const getBalanced = ({ record }: EncodedRecord) => getAllocationReplication(record, [])

  test('keeps the keyspace even through joins', () => {
    expect(measureData(growRing('shop'))).toBeLessThan(1.051)
  })

  test.each<[string, RingChange[]]>([
    ['it is reset', [choose('')]],
    ['the keyspace is dropped', [{ kind: 'drop', name: 'shop' }]],
    ['the name is reused', [{ kind: 'drop', name: 'shop' }, create('shop', { dc1: 2 })]],
  ])('yields to the highest factor if %s', (_, changes) => {
    const after = applyAll(growRing('shop'), ...changes)
    expect(after.record.config).toEqual([])
    expect(getBalanced(after)).toEqual(networkTopologyStrategy({ dc1: 5 }))
  })

  test('stays if another keyspace is dropped', () => {
    const ring = growRing('shop')
    expect(applyAll(ring, { kind: 'drop', name: 'auth' }).record.config).toEqual(ring.record.config)
  })

  test.each([networkTopologyStrategy({ dc1: 2 }), simpleStrategy(2)])(
    'follows the keyspace when it is altered to the strategy $kind',
    (replication) => {
      const after = applyAll(growRing('shop'), { kind: 'alter', name: 'shop', replication })
      expect(getBalanced(after)).toEqual(replication)
    },
  )

  test('leaves a datacenter without replicas of the keyspace to the other keyspaces', () => {
    const nodes = ['n1@dc1/r', 'n2@dc2/r', 'n3@dc3/r'].map((it) => createJoiningNode(it, 16))
    const ring = applyAll(
      createFirstRecord(nodes, 0),
      create('shop', { dc1: 2 }),
      create('auth', { dc1: 5, dc2: 4 }),
      choose('shop'),
    )
    expect(getBalanced(ring)).toEqual(networkTopologyStrategy({ dc1: 2, dc2: 4, dc3: 3 }))
  })

  test('rejects a keyspace that does not exist', () => {
    const decision = planOutcome(growRing(), choose('missing'))
    expect(decision).toMatchObject({ kind: 'refused', reason: { code: 'keyspace.not-found' } })
  })
})
