/**
 * Tests the ring derived from gossiped tokens alone. It must be the same on every node, and
 * tolerate malformed or missing metadata.
 */
import { describe, expect, test } from '@jest/globals'
import { TOKENS_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { createEndpointsReport } from '../../src/reports/endpoints.ts'
import { parseKeyspace, type Keyspace } from '../../src/cluster/keyspace.ts'
import { createRingStatus } from '../../src/reports/ring-status.ts'
import { createClusterStatus } from '../../src/reports/status.ts'
import { generateInitialTokens } from '../../src/cluster/initial-tokens.ts'
import { resolveKnownRing } from '../../src/reports/known-ring.ts'
import type { MetadataEntryView, GossipView, MemberView } from '../../src/gossip/view.ts'
import { describeReplication } from '../../src/ring/replication.ts'
import { MAX_RING_TOKENS } from '../../src/ring/sorted-tokens.ts'
import { formCluster, nth, getGossipView } from '../gossip/simulated/cluster-helpers.ts'

function hostId(number: number): string {
  return `00000000-0000-4000-8000-00000000000${number}`
}

function createTokensMetadata(...tokens: readonly bigint[]): MetadataEntryView {
  const value = new Uint8Array(tokens.length * 8)
  tokens.forEach((token, i) => new DataView(value.buffer).setBigInt64(i * 8, token))
  return { key: TOKENS_METADATA_KEY, version: 1, value }
}

function createMember(
  number: number,
  tokens: readonly bigint[],
  overrides: Partial<MemberView> = {},
): MemberView {
  return {
    hostId: hostId(number),
    name: `n${number}`,
    address: `10.0.0.${number}:7946`,
    dc: 'dc1',
    rack: `r${number}`,
    liveness: 'up',
    gone: null,
    generation: 1,
    incarnation: 0,
    tokenCount: tokens.length,
    role: 'storing',
    phi: null,
    rtt: null,
    since: 0,
    version: 1,
    facts: [createTokensMetadata(...tokens)],
    observers: [],
    self: number === 1,
    ...overrides,
  }
}

function createView(...members: readonly MemberView[]): GossipView {
  const rest = {
    digest: 0,
    differing: [],
    clocks: [],
    health: 0,
    phiThreshold: 8,
    seeds: [],
    counters: {},
  }
  return { cluster: 'demo', self: hostId(1), started: true, members, ...rest }
}

function resolveKeyspace(view: GossipView, replication?: string): Keyspace {
  const result = parseKeyspace(resolveKnownRing(view).ring, 'ks', replication)
  if (result.kind === 'refused') throw new Error(result.says)
  return result.keyspace
}

const QUARTER = 2n ** 62n
const fourNodeView = createView(
  createMember(1, [-QUARTER]),
  createMember(2, [0n]),
  createMember(3, [QUARTER]),
  createMember(4, [2n ** 63n - 1n]),
)

describe('the ring derived from gossip', () => {
  test('has the published tokens, and reports ownership in both status and ring', () => {
    const { nodes, clashes, waitingFor, epoch } = createRingStatus(fourNodeView)
    expect(nodes.map(({ tokens }) => tokens)).toEqual([
      ['-4611686018427387904'],
      ['0'],
      ['4611686018427387904'],
      ['9223372036854775807'],
    ])
    expect(nodes.map(({ owns }) => owns)).toEqual([0.25, 0.25, 0.25, 0.25])
    expect({ clashes, waitingFor, epoch }).toEqual({ clashes: [], waitingFor: [], epoch: null })
    expect(createClusterStatus(fourNodeView).nodes.map(({ owns }) => owns)).toEqual([
      0.25, 0.25, 0.25, 0.25,
    ])
  })

  test('counts every replica in the ownership of a keyspace', () => {
    const owns = createClusterStatus(
      fourNodeView,
      resolveKeyspace(fourNodeView, 'dc1=3'),
    ).nodes.map((node) => node.owns)
    expect(owns).toEqual([0.75, 0.75, 0.75, 0.75])
    const status = createRingStatus(fourNodeView, resolveKeyspace(fourNodeView))
    expect(status).toMatchObject({
      keyspace: 'ks',
      replication: 'NetworkTopologyStrategy {dc1=3}',
    })
  })

  test('includes down nodes, and excludes nodes that left or were removed', () => {
    const view = createView(
      createMember(1, [0n]),
      createMember(2, [5n], { liveness: 'down' }),
      createMember(3, [9n], { liveness: 'down', gone: 'left' }),
      createMember(4, [7n], { liveness: 'down', gone: 'removed' }),
    )
    expect(resolveKnownRing(view).ring.members.map(({ id }) => id)).toEqual([hostId(1), hostId(2)])
    expect(createRingStatus(view).nodes.map(({ name }) => name)).toEqual(['n1', 'n2'])
    expect(createClusterStatus(view).nodes.map(({ owns }) => owns === null)).toEqual([
      false,
      false,
      true,
      true,
    ])
  })

  test('gives a contested token to the lower host ID, and reports the clash', () => {
    const view = createView(createMember(1, [3n, 8n]), createMember(2, [8n, -1n]))
    expect(createRingStatus(view)).toMatchObject({
      nodes: [{ tokens: ['3', '8'] }, { tokens: ['-1'] }],
      clashes: [{ token: '8', winner: hostId(1), loser: hostId(2) }],
    })
  })

  test.each([
    ['nothing', []],
    ['half a token', [{ key: TOKENS_METADATA_KEY, version: 1, value: new Uint8Array(12) }]],
    ['no bytes', [{ key: TOKENS_METADATA_KEY, version: 1, value: new Uint8Array(0) }]],
    ['fewer tokens than it has', [createTokensMetadata(1n)]],
    ['more tokens than it has', [createTokensMetadata(1n, 2n, 3n)]],
  ])('waits for a node that published %s', (_, facts) => {
    const view = createView(createMember(1, [0n]), createMember(2, [1n, 2n], { facts }))
    const { nodes, waitingFor } = createRingStatus(view)
    expect(nodes[1]).toMatchObject({ tokens: [], owns: null })
    expect(waitingFor).toEqual([{ name: 'n2', hostId: hostId(2), for: 'its tokens' }])
    expect(
      createEndpointsReport(view, resolveKeyspace(view), new Uint8Array(0)).waitingFor,
    ).toEqual(waitingFor)
  })

  test('does not exceed the token limit, and waits for the nodes beyond it', () => {
    const value = new Uint8Array(MAX_RING_TOKENS * 8)
    const facts = [{ key: TOKENS_METADATA_KEY, version: 1, value }]
    const view = createView(
      createMember(1, [1n]),
      createMember(2, [], { tokenCount: MAX_RING_TOKENS, facts }),
    )
    expect(resolveKnownRing(view).missingTokens).toEqual([hostId(2)])
  })

  test('uses initial tokens that are stable for a host ID and differ between nodes', () => {
    expect(generateInitialTokens(hostId(1), 16)).toEqual(generateInitialTokens(hostId(1), 16))
    expect(generateInitialTokens(hostId(1), 16)).not.toEqual(generateInitialTokens(hostId(2), 16))
  })
})

describe('the endpoints of a key', () => {
  test('are the replicas in ring order, with their liveness', () => {
    const down = createView(
      ...fourNodeView.members.map((one, i): MemberView =>
        i === 1 ? { ...one, liveness: 'down' } : one,
      ),
    )
    const found = createEndpointsReport(
      down,
      resolveKeyspace(down, '2'),
      new TextEncoder().encode('123'),
    )
    expect(found).toMatchObject({
      keyspace: 'ks',
      replication: 'NetworkTopologyStrategy {dc1=2}',
      replicationFrom: 'asked',
      token: '-7468325962851647638',
    })
    expect(found.endpoints.map(({ name, liveness }) => `${name} ${liveness}`)).toEqual([
      'n1 up',
      'n2 down',
    ])
  })
})

describe('a keyspace', () => {
  const twoDatacenterView = createView(createMember(1, [0n]), createMember(2, [1n], { dc: 'dc2' }))

  test.each([
    [undefined, 'NetworkTopologyStrategy {dc1=3, dc2=3}'],
    ['2', 'NetworkTopologyStrategy {dc1=2, dc2=2}'],
    ['dc2=2', 'NetworkTopologyStrategy {dc2=2}'],
    ['dc1=3, dc2=3/1', 'NetworkTopologyStrategy {dc1=3, dc2=3/1}'],
    ['simple:3', 'SimpleStrategy {3}'],
  ])('with the replication %s resolves to %s', (requested, expected) => {
    expect(describeReplication(resolveKeyspace(twoDatacenterView, requested).replication)).toBe(
      expected,
    )
  })

  test.each([
    ['ks', 'dc3=1', 'datacenter dc3 has no nodes: did you mean dc1?'],
    ['ks', 'west=1', 'datacenter west has no nodes: the datacenters are dc1, dc2'],
    ['ks', 'dc1=x', '"dc1=x" is not a valid replication'],
    ['ks', 'dc1=1,dc1=2', 'dc1 is named twice'],
    ['ks', 'many', '"many" is not a valid replication'],
    ['ks', '', '"" is not a valid replication'],
    ['ks', 'simple:', '"simple:" is not a valid replication'],
    ['a b', '3', '"a b" is not a valid keyspace name'],
    ['', '3', '"" is not a valid keyspace name'],
  ])('%j with the replication %j is rejected', (name, requested, expected) => {
    const result = parseKeyspace(resolveKnownRing(twoDatacenterView).ring, name, requested)
    expect(result.kind === 'refused' && result.says).toContain(expected)
  })
})

test.each([1, 2])('every agent of a cluster reports the same ring (seed %i)', (seed) => {
  const { world, hosts } = formCluster(12, { seed })
  const summarizeRing = (host: (typeof hosts)[number]): unknown => {
    const { nodes, clashes, waitingFor } = createRingStatus(getGossipView(world, host))
    return {
      nodes: nodes.map(({ name, tokens, owns }) => ({ name, tokens, owns })),
      clashes,
      waitingFor,
    }
  }
  const first = summarizeRing(nth(hosts, 0))
  expect(first).toMatchObject({ waitingFor: [] })
  for (const host of hosts) expect(summarizeRing(host)).toEqual(first)
})

test('a publish command cannot overwrite the token metadata of a node', () => {
  const { world, hosts } = formCluster(3, { seed: 3 })
  const owner = nth(hosts, 0)
  const before = createRingStatus(getGossipView(world, owner)).nodes
  world.sendCommand(owner, { kind: 'publish', key: TOKENS_METADATA_KEY, value: new Uint8Array(8) })
  world.run(3000)
  const after = createRingStatus(getGossipView(world, nth(hosts, 1))).nodes
  expect(after.map(({ tokens }) => tokens)).toEqual(before.map(({ tokens }) => tokens))
})
