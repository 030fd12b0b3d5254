/**
 * Tests offline ring planning: topology file validation, what-if plans, warnings and deterministic
 * rendering.
 */
import { describe, expect, test } from '@jest/globals'
import { formatBytes, formatSeconds } from '../../../src/base/text/quantity.ts'
import { renderPlanPage } from '../../../src/features/planner/core/plan-report.ts'
import { drawPlan } from '../../../src/features/planner/core/plan-diagram.ts'
import { sumMovements, createPlacement, planChange, type Plan } from '../../../src/ring/plan.ts'
import { OFFLINE_PLANNER, type WhatIf } from '../../../src/ring/what-if.ts'
import { formatToken, tokenOf } from '../../../src/ring/token.ts'
import { Ring } from '../../../src/ring/ring.ts'
import { renderOwnershipChart } from '../../../src/ring/terminal-chart.ts'
import { parseTopology, type Topology, type TopologyProblem } from '../../../src/ring/topology.ts'
import { findPlacementWarnings } from '../../../src/ring/warnings.ts'

const node = (name: string, rack: string, ...tokens: string[]): object => ({
  name,
  dc: 'dc1',
  rack,
  tokens,
})
const validTopology = {
  strategy: 'NetworkTopologyStrategy',
  replication: { dc1: 2 },
  nodes: [node('a', 'r1', '-6000000000000000000'), node('b', 'r2', '0'), node('c', 'r1', '6')],
}

function parseValidTopology(input: unknown): Topology {
  const parsed = parseTopology(input)
  if (parsed.kind === 'refused') throw new Error(JSON.stringify(parsed.problems))
  return parsed.topology
}

function listProblems(input: unknown): readonly TopologyProblem[] {
  const parsed = parseTopology(input)
  return parsed.kind === 'refused' ? parsed.problems : []
}

function createPlan(input: unknown, ...changes: WhatIf[]): Plan {
  const result = planChange(parseValidTopology(input), changes)
  if (result.kind === 'refused') throw new Error(result.says)
  return result.plan
}

describe('a topology file', () => {
  test('is parsed if valid', () => {
    expect(parseValidTopology(validTopology).nodes.map(({ id }) => id)).toEqual(['a', 'b', 'c'])
  })

  test('reports every problem with its path', () => {
    const bad = {
      stratgy: 1,
      strategy: 'NetworkTopologyStrategy',
      replication: { dc1: 3, dcx: 2, dc2: 'a' },
      nodes: [
        { name: 'a', dc: 'dc1', rack: 'r', tokens: ['1', '9223372036854775808', '1'] },
        { name: 'a', dc: 'dc2', tokns: [], weight: 0, tokens: [2 ** 53] },
        7,
      ],
    }
    expect(listProblems(bad).map(({ place: path }) => path)).toEqual([
      'stratgy',
      'nodes[0].tokens[1]',
      'nodes[0].tokens[2]',
      'nodes[1].tokns',
      'nodes[1].name',
      'nodes[1].tokens[0]',
      'nodes[1].weight',
      'nodes[2]',
      'replication.dcx',
      'replication.dc2',
    ])
  })

  test.each([
    ['nothing', undefined, ''],
    ['a list', [], ''],
    ['no nodes', { ...validTopology, nodes: [] }, 'nodes'],
    ['no strategy', { ...validTopology, strategy: 'Local' }, 'strategy'],
    ['a number for datacenters', { ...validTopology, replication: 3 }, 'replication'],
    ['a node without tokens', { ...validTopology, nodes: [node('a', 'r')] }, 'nodes[0].tokens'],
    [
      'a million tokens',
      { ...validTopology, nodes: [{ ...node('a', 'r'), tokens: createMillionTokens() }] },
      'nodes',
    ],
  ])('with %s is rejected', (_, input, path) => {
    expect(listProblems(input)[0]?.place).toBe(path)
  })

  test('with SimpleStrategy accepts a plain number as replication', () => {
    const parsed = parseValidTopology({
      ...validTopology,
      strategy: 'SimpleStrategy',
      replication: 3,
    })
    expect(parsed.replication).toEqual({ kind: 'simple', factor: { all: 3, transient: 0 } })
  })
})

describe('rebalancing a topology', () => {
  const simple = (replication: number, nodes: readonly object[]): object => {
    return { strategy: 'SimpleStrategy', replication, nodes }
  }

  test('relieves the fullest node if the target is out of reach', () => {
    const nodes = [
      { name: 'a', tokens: ['-3641979273830584823'] },
      { name: 'b', tokens: ['-469288782026181367', '-23'] },
      { name: 'c', tokens: ['-5862188201237345324', '-22', '0', '1678258829099337684'] },
      { name: 'd', tokens: ['1', '2'] },
    ]
    const { imbalance } = createPlan(simple(2, nodes), { kind: 'rebalance' })
    expect(imbalance.before).toBeGreaterThan(1.7)
    expect(imbalance.after).toBeLessThan(1.3)
  })

  test('with adjacent tokens never assigns one token to two nodes', () => {
    const spread = [
      '558446357828861952',
      '1116892711362756608',
      '1675339064896651264',
      '2233785418430545920',
      '2792231771964440576',
      '3350678125498335232',
      '3909124479032229888',
      '4467570832566124544',
      '5026017186100019200',
      '5584463539633913856',
      '6142909893167808512',
      '6771162040893440000',
      '7382977129186804608',
      '7960358645605160320',
      '8520357694265649280',
      '9080246883903860736',
    ]
    const nodes = [
      { name: 'a', tokens: spread },
      { name: 'b', tokens: ['26'] },
      { name: 'c', tokens: ['8', '15', '23'] },
      { name: 'd', weight: 0.5, tokens: ['-9223372036854775807', '4294967295'] },
      { name: 'e', weight: 2, tokens: ['10', '14', '17', '4294967296'] },
    ]
    const { after } = createPlan(simple(2, nodes), { kind: 'rebalance' })
    expect(after.ring.size).toBe(26)
  })
})

function createMillionTokens(): string[] {
  return Array.from({ length: 1_000_000 }, (_, i) => String(i))
}

describe('a plan', () => {
  const addNode: WhatIf = { kind: 'add', member: { id: 'd', dc: 'dc1', rack: 'r2' } }

  test('for a join streams only to the joining node, and sent and received totals match', () => {
    const plan = createPlan(validTopology, addNode)
    expect(plan.nodes.find(({ member }) => member.id === 'd')?.before).toBeUndefined()
    expect(plan.flows.every(({ to }) => to.id === 'd')).toBe(true)
    const received = plan.nodes.reduce((sum, { receives }) => sum + receives, 0)
    const sent = plan.nodes.reduce((sum, { sends }) => sum + sends, 0)
    expect(received).toBeCloseTo(plan.moved, 12)
    expect(sent).toBeCloseTo(plan.moved, 12)
  })

  test("for a replacement streams exactly the old node's data to the new node", () => {
    const plan = createPlan(validTopology, { kind: 'replace', name: 'b', by: 'z' })
    const old = plan.nodes.find(({ member }) => member.id === 'b')
    expect(plan.flows).toHaveLength(1)
    expect(plan.moved).toBeCloseTo(old?.before?.effective ?? 0, 12)
  })

  test('covers a higher replication factor, a rack change, a removal and a rebalance', () => {
    const higherRf = createPlan(validTopology, {
      kind: 'copies',
      dc: 'dc1',
      factor: { all: 3, transient: 0 },
    })
    expect(higherRf.moved).toBeCloseTo(1, 12)
    expect(
      createPlan(validTopology, { kind: 'rack', name: 'c', rack: 'r2' }).moved,
    ).toBeGreaterThan(0)
    expect(
      createPlan(validTopology, { kind: 'remove', name: 'c' }).after.ring.members,
    ).toHaveLength(2)
    const rebalanced = createPlan(validTopology, { kind: 'rebalance' })
    expect(rebalanced.imbalance.after).toBeLessThan(rebalanced.imbalance.before)
  })

  test.each<[WhatIf, RegExp]>([
    [{ kind: 'remove', name: 'aa' }, /no node aa, did you mean a\?/],
    [{ kind: 'replace', name: 'a', by: 'b' }, /b is already in the ring/],
    [{ kind: 'rack', name: 'x', rack: 'r' }, /no node x/],
    [{ kind: 'add', member: { id: 'a', dc: 'dc1', rack: 'r' } }, /a is already in the ring/],
    [{ kind: 'copies', dc: 'dc9', factor: { all: 1, transient: 0 } }, /no node is in dc9/],
    [{ kind: 'copies', dc: '', factor: { all: 1, transient: 0 } }, /DC=FACTOR/],
  ])('for %j is rejected', (change, message) => {
    const result = planChange(parseValidTopology(validTopology), [change])
    expect(result.kind === 'refused' && result.says).toMatch(message)
  })

  test('the warning of a small rack mentions weights if they differ', () => {
    const mentionsWeight = (weight: number): boolean | undefined => {
      const nodes = [node('a', 'r', '0'), node('b', 's', '9'), { ...node('c', 's', '-4'), weight }]
      const topology = parseValidTopology({ ...validTopology, nodes, replication: { dc1: 2 } })
      return findPlacementWarnings(createPlacement(topology))
        .find(({ kind }) => kind === 'small-rack')
        ?.says.includes('weight')
    }
    expect([1, 2].map(mentionsWeight)).toEqual([false, true])
  })

  test('warns about valid but risky topologies', () => {
    const listWarningKinds = (input: unknown): string[] =>
      findPlacementWarnings(createPlacement(parseValidTopology(input))).map(({ kind }) => kind)
    expect(listWarningKinds({ ...validTopology, replication: { dc1: 4 } })).toContain(
      'rf-unreachable',
    )
    expect(listWarningKinds({ ...validTopology, replication: { dc1: 3 } })).toContain('few-racks')
    expect(listWarningKinds(validTopology)).toContain('small-rack')
    const uneven = [node('a', 'r', '0'), node('b', 'r', '9'), node('c', 'r', '-4')]
    expect(
      listWarningKinds({ ...validTopology, nodes: uneven, replication: { dc1: 1 } }),
    ).toContain('hot-node')
    const heavy = [...uneven.slice(1), { ...node('a', 'r', '0'), weight: 2 }]
    expect(listWarningKinds({ ...validTopology, nodes: heavy, replication: { dc1: 3 } })).toEqual(
      [],
    )
    const idle = { ...node('d', 'r', '5'), dc: 'dc2' }
    expect(listWarningKinds({ ...validTopology, nodes: [...validTopology.nodes, idle] })).toContain(
      'no-copies',
    )
    const warnings = findPlacementWarnings(
      createPlacement(parseValidTopology({ ...validTopology, replication: { dc1: 4 } })),
    )
    expect(warnings[0]?.says).toContain('Your replication factor')
  })

  const listWarnings = (input: unknown): string[] =>
    findPlacementWarnings(createPlacement(parseValidTopology(input))).map(
      ({ says: message }) => message,
    )

  test('blames the tokens, not the racks, if racks of equal size own unequal shares', () => {
    const nodes = ['0', '1', '2'].map((path) => node(`n${path}`, `r${path}`, path))
    const late = node('n3', 'r3', '6917529027641081856')
    const input = { ...validTopology, nodes: [...nodes, late], replication: { dc1: 2 } }
    expect(findPlacementWarnings(createPlacement(parseValidTopology(input)))).toMatchObject([
      { kind: 'hot-node', about: 'n0' },
    ])
  })

  test('does not advise a rebalance if a high-weight node holds all data and the others are balanced', () => {
    const step = 2n ** 64n / 6n
    const nodes = ['a', 'b', 'c'].map((name, i) =>
      node(name, 'r', String(BigInt(i - 1) * 2n * step)),
    )
    const between = [-1n, 1n, 3n].map((times) => String(times * step))
    const heavy = { ...node('d', 'r', '0'), tokens: between, weight: 10 }
    expect(
      listWarnings({ ...validTopology, nodes: [...nodes, heavy], replication: { dc1: 2 } }),
    ).toEqual([])
  })

  test('of 1,000 nodes lists one row for each', () => {
    const nodes = Array.from({ length: 1000 }, (_, i) =>
      node(`n${i}`, `r${i % 3}`, String(BigInt(i) * 18014398509481984n - 2n ** 63n)),
    )
    const plan = createPlan({ ...validTopology, nodes }, { kind: 'remove', name: 'n7' })
    expect(plan.nodes).toHaveLength(1000)
    expect(drawPlan(plan)).toContain('and 960 more')
  })
})

describe('plan rendering', () => {
  const plan = createPlan(validTopology, {
    kind: 'add',
    member: { id: '<d&>', dc: 'dc1', rack: 'r2' },
  })

  test('is deterministic, with one arc per range and per transfer', () => {
    const svg = drawPlan(plan)
    expect(drawPlan(plan)).toBe(svg)
    const arcs = svg.match(/<circle/g) ?? []
    expect(arcs).toHaveLength(1 + plan.after.ring.size + plan.transfers.length)
  })

  test('escapes names in HTML', () => {
    const page = renderPlanPage(plan, 'a <b>', { data: 1e12, seconds: 2e4 })
    expect(page).toContain('&lt;d&amp;&gt;')
    expect(page).not.toContain('<d&>')
    expect(page).toContain('<title>a &lt;b&gt;</title>')
  })

  test('states that no data is streamed if nothing moves', () => {
    const placement = createPlacement(parseValidTopology(validTopology))
    expect(drawPlan(sumMovements([placement], OFFLINE_PLANNER).plan)).toContain(
      'No data is streamed.',
    )
  })

  test("shows each node's ranges in the terminal chart", () => {
    const quarters = ['-4611686018427387904', '0', '4611686018427387904', '9223372036854775807']
    const nodes = quarters.map((token, i) => node(`n${i}`, 'r', token))
    const rows = renderOwnershipChart(
      createPlacement(parseValidTopology({ ...validTopology, nodes })).ring,
      8,
    )
    expect(rows).toEqual(['██      ', '  ██    ', '    ██  ', '      ██'])
  })

  test('formats sizes and durations with units', () => {
    expect([0, 1023, 1536, 5e12].map(formatBytes)).toEqual(['0 B', '1023 B', '1.5 KiB', '4.5 TiB'])
    expect([12, 75, 7500].map(formatSeconds)).toEqual(['12 s', '1 min 15 s', '2 h 5 min'])
  })
})

test('adding a node beyond the limit of 65535 is rejected', () => {
  const nodes = Array.from({ length: 65_535 }, (_, i) => ({ name: `n${i}`, tokens: [i] }))
  const full = parseValidTopology({ strategy: 'SimpleStrategy', replication: 1, nodes })
  const member = { id: 'one more', dc: 'dc1', rack: 'rack1' }
  const message = 'a plan can have at most 65535 nodes'
  expect(planChange(full, [{ kind: 'add', member }])).toEqual({ kind: 'refused', says: message })
  expect(() => Ring.of(full.nodes).with({ ...member, tokens: [] })).toThrow('65536 members')
})

test('a plan that ends with a rebalance does not advise one', () => {
  const nodes = [node('a', 'r', '0'), node('b', 'r', '1'), node('c', 'r', '2'), node('d', 'r', '3')]
  const input = { ...validTopology, nodes: nodes.map((each, i) => ({ ...each, weight: 1 + i })) }
  const hot = createPlan(input, { kind: 'rebalance' }).warnings.filter(
    ({ kind }) => kind === 'hot-node',
  )
  expect(hot.map(({ says: message }) => message)).toEqual([
    expect.stringMatching(/even after the rebalance$/),
  ])
})

describe('the page of a large plan', () => {
  const createTopology = (nodeCount: number, tokenCount: number) => ({
    strategy: 'NetworkTopologyStrategy',
    replication: { dc1: 3 },
    nodes: Array.from({ length: nodeCount }, (_, i) => {
      const tokens = Array.from({ length: tokenCount }, (_, k) => formatToken(tokenOf(`${i} ${k}`)))
      return node(`n${i}`, `r${i % 3}`, ...tokens)
    }),
  })
  const countOwnerArcs = (page: string, owner = ''): number =>
    page.split(`, owner ${owner}`).length - 1

  test('has at most 2 MB, although all bands are full', () => {
    const plan = createPlan(createTopology(1000, 16), {
      kind: 'copies',
      dc: 'dc1',
      factor: { all: 7, transient: 0 },
    })
    expect(Buffer.byteLength(renderPlanPage(plan, 'plan'))).toBeLessThan(2e6)
  })

  test('has every range while that fits', () => {
    expect(countOwnerArcs(renderPlanPage(createPlan(createTopology(16, 256)), 'plan'))).toBe(
      16 * 256,
    )
  })
})
