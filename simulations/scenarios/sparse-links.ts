/**
 * Membership protocols on a graph. Their nodes know no neighbours and call any member, so the graph
 * takes effect through the links.
 */
import { at } from '../../src/base/assert.ts'
import { Graph } from '../engine/graph.ts'
import { findSparsePair } from '../engine/lasting-cuts.ts'
import type { Scenario } from '../engine/scenario.ts'

/** Returns the scenario with links that lose everything, unless they are edges of its graph. */
export function cutLinksOffGraph(scenario: Scenario, seed: number): Scenario {
  const { nodes, links } = scenario
  if (scenario.graph === undefined) return scenario
  const graph = new Graph(scenario.graph, nodes.length, seed)
  const offGraph = new Map(
    nodes.map(({ name }, index) => [
      name,
      new Set(graph.listNeighbours(index).map((other) => at(nodes, other).name)),
    ]),
  )
  return { ...scenario, links: [...links, { offGraph, link: { loss: 1 } }] }
}

/** Returns a warning if the links are too sparse for a membership protocol. */
export function listSparseLinkWarnings({
  nodes,
  links,
}: Scenario): { code: string; message: string }[] {
  const pair = findSparsePair(nodes, links)
  if (pair === undefined) return []
  const message =
    `${pair[0].name} and ${pair[1].name} have no link and no common neighbour. Members must reach each other ` +
    'directly or through a third, so such nodes mark each other down although both run, and the cluster may ' +
    'never agree. Add links, or use a protocol that calls only its neighbours, such as push.'
  return [{ code: 'links.sparse', message }]
}
