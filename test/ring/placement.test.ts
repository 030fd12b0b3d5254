/**
 * Tests replica placement against the published test cases of Cassandra and three drivers, and
 * against rack-awareness properties.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import * as v from 'valibot'
import type { TokenAssignment, Member } from '../../src/ring/member.js'
import { getOwnership } from '../../src/ring/ownership.js'
import { Placement } from '../../src/ring/placement.js'
import { parseReplication, simpleStrategy, type Replication } from '../../src/ring/replication.js'
import { Ring } from '../../src/ring/ring.js'
import type { Token } from '../../src/ring/token.js'
import { sample } from '../soak.js'
import { anyClaims, anyReplication, anyToken, token } from './arbitrary.js'

const Case = v.object({
  name: v.string(),
  source: v.string(),
  strategy: v.picklist(['SimpleStrategy', 'NetworkTopologyStrategy']),
  rf: v.record(v.string(), v.union([v.number(), v.string()])),
  ordered: v.optional(v.boolean(), false),
  partitioner: v.optional(v.string()),
  nodes: v.optional(
    v.array(
      v.object({ id: v.string(), dc: v.string(), rack: v.string(), tokens: v.array(v.string()) }),
    ),
    [],
  ),
  generate: v.optional(v.looseObject({})),
  expect: v.optional(v.record(v.string(), v.array(v.string())), {}),
  expect_keys: v.optional(v.record(v.string(), v.array(v.string())), {}),
  expect_sizes: v.optional(v.record(v.string(), v.number()), {}),
  expect_counts: v.optional(
    v.object({ primary_ranges_per_node: v.number(), replica_ranges_per_node: v.number() }),
  ),
  expect_all_tokens: v.optional(v.array(v.string())),
})
type Case = v.InferOutput<typeof Case>

const file = new URL('./vectors/replica-placement-published.json', import.meta.url)
const text: unknown = JSON.parse(readFileSync(file, 'utf8'))
const { cases } = v.parse(v.object({ cases: v.array(Case) }), text)

function readCaseReplication({ strategy, rf }: Case): Replication {
  const read = parseReplication(strategy, rf)
  if (read.kind === 'refused') throw new Error(JSON.stringify(read.problems))
  return read.replication
}

interface Node {
  readonly id: string
  readonly dc: string
  readonly rack: string
  readonly tokens: readonly string[]
}

/**
 * Builds the nodes of a test case, and a function that converts its tokens. Tokens of other
 * partitioners are mapped by rank, since only their order matters.
 */
function buildTopology(one: Case): { claims: TokenAssignment[]; place: (text: string) => Token } {
  const nodes = one.generate === undefined ? one.nodes : generateNodes(one)
  if (one.partitioner === undefined) {
    const claims = nodes.map((node) => ({ ...node, tokens: node.tokens.map(token) }))
    return { claims, place: token }
  }
  const asked = Object.keys(one.expect_sizes)
  const order = [...new Set([...nodes.flatMap((node) => node.tokens), ...asked])].sort()
  const place = (own: string): Token => token(order.indexOf(own))
  return { claims: nodes.map((node) => ({ ...node, tokens: node.tokens.map(place) })), place }
}

function generateNodes(one: Case): Node[] {
  if (one.name.startsWith('python'))
    return [0, 1, 2].map((host) => ({
      id: `dc1.${host}`,
      dc: 'dc1',
      rack: 'rack1',
      tokens: Array.from({ length: 500 }, (_, i) => String(host * 1000 + i)),
    }))
  const hex = (value: number): string => value.toString(16).padStart(2, '0')
  const sizes = [
    { racks: 2, endpoints: 128 },
    { racks: 4, endpoints: 256 },
    { racks: 8, endpoints: 512 },
  ]
  return sizes.flatMap(({ racks, endpoints }, dc) =>
    Array.from({ length: endpoints }, (_, i) => {
      const rack = Math.floor(i / (endpoints / racks))
      const endpoint = (i % (endpoints / racks)) + 1
      return {
        id: `10.${dc}.${rack}.${endpoint}`,
        dc: String(dc),
        rack: String(rack),
        tokens: [hex(endpoint) + hex(rack) + hex(dc)],
      }
    }),
  )
}

function listReplicaNames(one: Case, placement: Placement, at: Token): string[] {
  const names = placement.replicasOf(at).map(({ id }) => id)
  return one.ordered ? names : names.sort()
}

describe('replica placement in published cases', () => {
  test.each(cases)('$name ($source)', (one) => {
    const { claims, place } = buildTopology(one)
    const placement = new Placement(Ring.of(claims), readCaseReplication(one))
    for (const [key, all] of Object.entries({ ...one.expect, ...one.expect_keys })) {
      // Transient replicas are treated as full replicas.
      const names = all.map((name) => name.replace(' (transient)', ''))
      expect(listReplicaNames(one, placement, place(key))).toEqual(
        one.ordered ? names : names.sort(),
      )
    }
    for (const [key, size] of Object.entries(one.expect_sizes))
      expect(new Set(listReplicaNames(one, placement, place(key))).size).toBe(size)
    if (one.expect_all_tokens !== undefined)
      for (let i = 0; i < placement.ring.size; i++)
        expect(
          placement
            .replicasAt(i)
            .map(({ id }) => id)
            .sort(),
        ).toEqual(one.expect_all_tokens)
    if (one.expect_counts !== undefined)
      expect(countRangesPerNode(placement)).toEqual(one.expect_counts)
  })

  test('SimpleStrategy takes the next nodes for every RF (SimpleStrategyTest)', () => {
    const claims = [0, 1, 2, 3, 4].map((i) => ({ ...dc1, id: `n${i}`, tokens: [token(i * 10)] }))
    for (const rf of [1, 2, 3, 5]) {
      const placement = new Placement(Ring.of(claims), createReplication('SimpleStrategy', rf))
      for (let i = 0; i < 5; i++)
        expect(placement.replicasOf(token(i * 10 + 5)).map(({ id }) => id)).toEqual(
          Array.from({ length: rf }, (_, k) => `n${(i + 1 + k) % 5}`),
        )
    }
  })
})

/**
 * Returns the number of primary and replica ranges per node, assuming that all nodes have equally
 * many.
 */
function countRangesPerNode({ ring, width }: Placement): Record<string, number> {
  const nodes = ring.members.length
  return {
    primary_ranges_per_node: ring.size / nodes,
    replica_ranges_per_node: (ring.size * width) / nodes,
  }
}

describe('replication options', () => {
  test('are rejected with the same messages as in Cassandra', () => {
    const network = parseReplication('NetworkTopologyStrategy', { replication_factor: 3 })
    expect(JSON.stringify(network)).toContain('replication_factor should not appear')
    expect(JSON.stringify(parseReplication('SimpleStrategy', {}))).toContain(
      'SimpleStrategy requires a replication_factor strategy option.',
    )
  })

  test.each(['3/', 'a/1', 'a', '3/a', '-1', '', '3/3', 2.5, null])(
    '%j is not a valid replication factor',
    (factor) => {
      expect(parseReplication('NetworkTopologyStrategy', { dc1: factor }).kind).toBe('refused')
    },
  )

  test.each(['3', '3/1', 3, 0])(
    '%j is a valid replication factor (python ReplicationFactor tests)',
    (factor) => {
      expect(parseReplication('NetworkTopologyStrategy', { dc1: factor }).kind).toBe('replication')
    },
  )

  test('an empty ring has no replicas and no error (SimpleStrategyTest)', () => {
    const placement = new Placement(Ring.of([]), createReplication('SimpleStrategy', 3))
    expect(placement.replicasOf(token(1))).toEqual([])
  })
})

function createReplication(strategy: 'SimpleStrategy', rf: number): Replication {
  const read = parseReplication(strategy, { replication_factor: rf })
  if (read.kind === 'refused') throw new Error('refused')
  return read.replication
}

const dc1 = { dc: 'dc1', rack: 'r1' }

/** A naive reference implementation of Cassandra's replica placement. */
function referenceReplicas(ring: Ring, replication: Replication, from: Token): string[] {
  const order = Array.from({ length: ring.size }, (_, i) =>
    ring.ownerAt((ring.find(from) + i) % ring.size),
  )
  const nodes = [...new Set(order)]
  if (replication.kind === 'simple')
    return nodes.slice(0, replication.factor.all).map(({ id }) => id)
  const chosen = new Set<Member>()
  for (const [dc, { all }] of replication.factors) {
    const here = nodes.filter((node) => node.dc === dc)
    const racks = new Set(here.map(({ rack }) => rack))
    let repeats = all - racks.size
    const met = new Set<string>()
    let left = Math.min(all, here.length)
    for (const node of here) {
      if (left === 0) break
      if (met.has(node.rack) && repeats-- <= 0) continue
      met.add(node.rack)
      chosen.add(node)
      left--
    }
  }
  return nodes.filter((node) => chosen.has(node)).map(({ id }) => id)
}

describe('replica placement properties', () => {
  test('replicas match the reference implementation', () => {
    fc.assert(
      fc.property(anyClaims(), anyReplication, anyToken, (claims, replication, from) => {
        const ring = Ring.of(claims)
        const ids = new Placement(ring, replication).replicasOf(from).map(({ id }) => id)
        expect(ids).toEqual(referenceReplicas(ring, replication, from))
      }),
      { numRuns: sample(2000, 300) },
    )
  })

  test('replicas are distinct, and span as many racks as possible', () => {
    fc.assert(
      fc.property(anyClaims({ min: 1 }), anyReplication, anyToken, (claims, replication, from) => {
        const ring = Ring.of(claims)
        const replicas = new Placement(ring, replication).replicasOf(from)
        expect(new Set(replicas).size).toBe(replicas.length)
        if (replication.kind === 'simple') return
        const owning = new Set(Array.from({ length: ring.size }, (_, i) => ring.ownerAt(i)))
        for (const [dc, { all }] of replication.factors) {
          const racks = new Set(
            [...owning].filter((node) => node.dc === dc).map(({ rack }) => rack),
          )
          const here = replicas.filter((node) => node.dc === dc).map(({ rack }) => rack)
          expect(new Set(here).size).toBe(Math.min(all, racks.size))
        }
      }),
    )
  })

  test('the placement table matches single lookups, and ownership sums to the replication factor', () => {
    fc.assert(
      fc.property(anyClaims({ min: 1 }), anyReplication, (claims, replication) => {
        const placement = new Placement(Ring.of(claims), replication)
        const table = placement.table()
        const { ring, width } = placement
        for (let i = 0; i < ring.size; i++) {
          const row = [...table.subarray(i * width, (i + 1) * width)]
          expect(row.map((k) => ring.members[k])).toEqual(placement.replicasAt(i))
        }
        const { effective, primary } = getOwnership(placement)
        expect(effective.reduce((a, b) => a + b, 0)).toBeCloseTo(width, 9)
        expect(primary.reduce((a, b) => a + b, 0)).toBeCloseTo(1, 9)
      }),
    )
  })
})

test('a fractional replication factor throws', () => {
  const ring = Ring.of(
    ['1', '2', '3'].map((id) => ({ id, dc: 'd', rack: 'r', tokens: [token(id)] })),
  )
  expect(() => new Placement(ring, simpleStrategy(1.5))).toThrow(/replication factor .* 1\.5/)
})
