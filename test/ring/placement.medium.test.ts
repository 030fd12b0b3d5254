/**
 * Tests replica placement against the published test cases of Cassandra and three drivers, and
 * against rack-awareness properties.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import * as v from 'valibot'
import type { TokenAssignment, Member } from '../../src/ring/member.ts'
import { getOwnership } from '../../src/ring/ownership.ts'
import { Placement } from '../../src/ring/placement.ts'
import {
  networkTopologyStrategy,
  parseReplication,
  simpleStrategy,
  type Replication,
} from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import type { Token } from '../../src/ring/token.ts'
import { sample } from '../harness/soak.ts'
import { anyClaims, anyReplication, anyToken, token } from './arbitrary.ts'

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
  const parsed = parseReplication(strategy, rf)
  if (parsed.kind === 'refused') throw new Error(JSON.stringify(parsed.problems))
  return parsed.replication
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
function buildTopology(testCase: Case): {
  assignments: TokenAssignment[]
  toToken: (text: string) => Token
} {
  const nodes = testCase.generate === undefined ? testCase.nodes : generateNodes(testCase)
  if (testCase.partitioner === undefined) {
    const assignments = nodes.map((node) => ({ ...node, tokens: node.tokens.map(token) }))
    return { assignments, toToken: token }
  }
  const queriedTokens = Object.keys(testCase.expect_sizes)
  const order = [...new Set([...nodes.flatMap((node) => node.tokens), ...queriedTokens])].sort()
  const toToken = (text: string): Token => token(order.indexOf(text))
  return {
    assignments: nodes.map((node) => ({ ...node, tokens: node.tokens.map(toToken) })),
    toToken,
  }
}

function generateNodes(testCase: Case): Node[] {
  if (testCase.name.startsWith('python'))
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

function listReplicaNames(testCase: Case, placement: Placement, at: Token): string[] {
  const names = placement.replicasOf(at).map(({ id }) => id)
  return testCase.ordered ? names : names.sort()
}

describe('replica placement in published cases', () => {
  test.each(cases)('$name ($source)', (testCase) => {
    const { assignments, toToken } = buildTopology(testCase)
    const placement = new Placement(Ring.of(assignments), readCaseReplication(testCase))
    for (const [key, all] of Object.entries({ ...testCase.expect, ...testCase.expect_keys })) {
      // Transient replicas are treated as full replicas.
      const names = all.map((name) => name.replace(' (transient)', ''))
      expect(listReplicaNames(testCase, placement, toToken(key))).toEqual(
        testCase.ordered ? names : names.sort(),
      )
    }
    for (const [key, size] of Object.entries(testCase.expect_sizes))
      expect(new Set(listReplicaNames(testCase, placement, toToken(key))).size).toBe(size)
    if (testCase.expect_all_tokens !== undefined)
      for (let i = 0; i < placement.ring.size; i++)
        expect(
          placement
            .replicasAt(i)
            .map(({ id }) => id)
            .sort(),
        ).toEqual(testCase.expect_all_tokens)
    if (testCase.expect_counts !== undefined)
      expect(countRangesPerNode(placement)).toEqual(testCase.expect_counts)
  })

  test('SimpleStrategy takes the next nodes for every RF (SimpleStrategyTest)', () => {
    const assignments = [0, 1, 2, 3, 4].map((i) => ({
      ...dc1,
      id: `n${i}`,
      tokens: [token(i * 10)],
    }))
    for (const rf of [1, 2, 3, 5]) {
      const placement = new Placement(Ring.of(assignments), createReplication('SimpleStrategy', rf))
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
  const parsed = parseReplication(strategy, { replication_factor: rf })
  if (parsed.kind === 'refused') throw new Error('refused')
  return parsed.replication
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
    const inDatacenter = nodes.filter((node) => node.dc === dc)
    const racks = new Set(inDatacenter.map(({ rack }) => rack))
    let repeats = all - racks.size
    const usedRacks = new Set<string>()
    let remaining = Math.min(all, inDatacenter.length)
    for (const node of inDatacenter) {
      if (remaining === 0) break
      if (usedRacks.has(node.rack) && repeats-- <= 0) continue
      usedRacks.add(node.rack)
      chosen.add(node)
      remaining--
    }
  }
  return nodes.filter((node) => chosen.has(node)).map(({ id }) => id)
}

describe('replica placement properties', () => {
  test('replicas match the reference implementation', async () => {
    await fc.assert(
      fc.property(anyClaims(), anyReplication, anyToken, (assignments, replication, from) => {
        const ring = Ring.of(assignments)
        const ids = new Placement(ring, replication).replicasOf(from).map(({ id }) => id)
        expect(ids).toEqual(referenceReplicas(ring, replication, from))
      }),
      { numRuns: sample(2000, 300) },
    )
  })

  test('replicas are distinct, and span as many racks as possible', async () => {
    await fc.assert(
      fc.property(
        anyClaims({ min: 1 }),
        anyReplication,
        anyToken,
        (assignments, replication, from) => {
          const ring = Ring.of(assignments)
          const replicas = new Placement(ring, replication).replicasOf(from)
          expect(new Set(replicas).size).toBe(replicas.length)
          if (replication.kind === 'simple') return
          const owning = new Set(Array.from({ length: ring.size }, (_, i) => ring.ownerAt(i)))
          for (const [dc, { all }] of replication.factors) {
            const racks = new Set(
              [...owning].filter((node) => node.dc === dc).map(({ rack }) => rack),
            )
            const inDatacenter = replicas.filter((node) => node.dc === dc).map(({ rack }) => rack)
            expect(new Set(inDatacenter).size).toBe(Math.min(all, racks.size))
          }
        },
      ),
    )
  })

  test('the placement table matches a walk from each token, and ownership sums to the replication factor', async () => {
    await fc.assert(
      fc.property(anyClaims({ min: 1 }), anyReplication, (assignments, replication) => {
        const placement = new Placement(Ring.of(assignments), replication)
        const table = placement.table()
        const { ring, width } = placement
        const walked = new Uint16Array(ring.size * width)
        for (let i = 0; i < ring.size; i++) placement.replicasInto(walked, i, i * width)
        expect(table).toEqual(walked)
        const { effective, primary } = getOwnership(placement)
        expect(effective.reduce((a, b) => a + b, 0)).toBeCloseTo(width, 9)
        expect(primary.reduce((a, b) => a + b, 0)).toBeCloseTo(1, 9)
      }),
      { numRuns: sample(5000, 500) },
    )
  })
})

test.each([
  { layout: 'rack', dc: 'dc1' },
  { layout: 'datacenter', dc: 'dc2' },
])(
  'the placement table reads each token at most twice, although a $layout has only one',
  ({ dc }) => {
    const ring = Ring.of(
      Array.from({ length: 300 }, (_, i) => ({
        ...(i === 0 ? { dc, rack: 'small' } : { dc: 'dc1', rack: `r${i % 2}` }),
        ...{ id: `n${i}`, tokens: [token(i)] },
      })),
    )
    const placement = new Placement(ring, networkTopologyStrategy({ dc1: 3, dc2: 1 }))
    let reads = 0
    const owners = new Proxy(ring.tokens.owners, {
      get(target, key): unknown {
        if (key !== 'length') reads++
        return Reflect.get(target, key)
      },
    })
    Object.assign(ring.tokens, { owners })
    placement.table()
    expect(reads).toBeLessThanOrEqual(2 * ring.size)
  },
)

test('a fractional replication factor throws', () => {
  const ring = Ring.of(
    ['1', '2', '3'].map((id) => ({ id, dc: 'd', rack: 'r', tokens: [token(id)] })),
  )
  expect(() => new Placement(ring, simpleStrategy(1.5))).toThrow(/replication factor .* 1\.5/)
})
