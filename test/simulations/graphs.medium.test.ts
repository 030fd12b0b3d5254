/** The graphs of scenarios, and what they mean to each kind of protocol. */
import { describe, expect, test } from '@jest/globals'
import { drawGraph } from '../../simulations/command/report/graph-layout.ts'
import { simulate, sweep } from '../../simulations/command/library/simulate.ts'
import { Graph, type PlannedGraph } from '../../simulations/engine/graph.ts'
import { createNodes, createScenario } from '../../simulations/scenarios/built-in/cluster.ts'
import { findTheory } from '../../simulations/scenarios/measures/theory.ts'
import type { SimulatedNode } from '../../src/base/simulated-protocol.ts'

const PUBLISH = { at: 1000, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } } as const
const IDLE = { wakeAt: Infinity, wake: () => [], receive: () => [] }

function listAll(planned: PlannedGraph, size: number, seed = 1): number[][] {
  const graph = new Graph(planned, size, seed)
  return Array.from({ length: size }, (_, node) => graph.listNeighbours(node))
}

describe('a graph', () => {
  test.each<[PlannedGraph, number, string]>([
    [{ kind: 'ring' }, 1, ''],
    [{ kind: 'ring' }, 2, '1 0'],
    [{ kind: 'ring' }, 4, '1,3 0,2 1,3 0,2'],
    [{ kind: 'grid' }, 5, '1,3 0,2,4 1 0,4 1,3'],
    [{ kind: 'tree', children: 2 }, 4, '1,2 0,3 0 1'],
    [{ kind: 'random', picks: 9 }, 3, '1,2 0,2 0,1'],
    [
      {
        kind: 'edges',
        edges: [
          [0, 1],
          [1, 0],
          [2, 2],
        ],
      },
      3,
      '1 0 ',
    ],
  ])('%j of %d nodes has neither loops nor double edges', (planned, size, expected) => {
    expect(listAll(planned, size).join(' ')).toBe(expected)
  })

  test('that is random is symmetric, and follows from the seed', () => {
    const planned = { kind: 'random', picks: 3 } as const
    const lists = listAll(planned, 200)
    expect(lists.every(({ length }) => length >= 3)).toBe(true)
    expect(lists.every((list, i) => list.every((other) => lists[other]?.includes(i)))).toBe(true)
    expect(listAll(planned, 200)).toEqual(lists)
    expect(listAll(planned, 200, 2)).not.toEqual(lists)
  })

  test('has no theory, and is drawn with its edges', () => {
    const phases = { steps: [PUBLISH], faultPhase: 1000, recoveryPhase: 1000 }
    const mesh = createScenario('mesh', { nodes: createNodes(9), ...phases })
    const grid = { ...mesh, graph: { kind: 'grid' } } as const
    const push = { builtIn: 'push', settings: {} }
    expect(findTheory(mesh, push)).toBeDefined()
    expect(findTheory(grid, push)).toBeUndefined()
    expect(drawGraph(grid, 1)?.edges).toHaveLength(12)
  })
})

test('push needs about as many rounds as a ring has nodes', async () => {
  const [group] = await sweep({
    scenario: { nodes: 32, settled: true, graph: { kind: 'ring' }, steps: [PUBLISH] },
    protocols: ['push'],
    measures: ['factRounds'],
    seeds: Array.from({ length: 30 }, (_, i) => i),
  })
  expect(Math.abs((group?.measures.factRounds?.mean ?? 0) - 32)).toBeLessThan(4)
})

test('neighbours include late nodes, and follow a new address', async () => {
  const nodes = new Map<string, SimulatedNode>()
  const start = (node: SimulatedNode) => {
    if (node.neighbours !== undefined) nodes.set(node.name, node)
    return IDLE
  }
  await simulate({
    scenario: {
      nodes: [{ name: 'a' }, { name: 'b', startAt: 500 }],
      graph: { kind: 'ring' },
      steps: [
        { at: 1000, fault: { kind: 'readdress', nodes: ['b'] } },
        { at: 2000, fault: { kind: 'restart', nodes: ['b'] } },
      ],
    },
    protocol: { use: { start } },
  })
  expect(nodes.get('a')?.neighbours).toEqual([{ name: 'b', address: nodes.get('b')?.address }])
})

test('a protocol that ignores the graph gets a warning', async () => {
  const { warnings } = await simulate({
    scenario: { nodes: 3, settled: true, graph: { kind: 'ring' } },
    protocol: { use: { start: () => IDLE } },
  })
  expect(warnings?.map(({ code }) => code)).toEqual(['graph.unused'])
})

test.each([
  { nodes: 5, passed: true, agrees: true, codes: undefined },
  { nodes: 8, passed: false, agrees: false, codes: ['links.sparse'] },
])('murmur on a ring of $nodes nodes passes: $passed', async ({ nodes, ...expected }) => {
  const { passed, warnings, measures } = await simulate({
    scenario: {
      nodes,
      settled: true,
      graph: { kind: 'ring' },
      // This fault must not restore the links that the graph lacks.
      steps: [{ at: 0, fault: { kind: 'link', link: { loss: 0 }, span: 1000 } }],
    },
  })
  const agrees = measures.agreedMs !== undefined
  expect({ passed, agrees, codes: warnings?.map(({ code }) => code) }).toEqual(expected)
})
