/**
 * Relates token counts and weights where a plan is given only one of them. As for an agent, each
 * implies the other: a node with twice the tokens of its peers is meant to own twice as much.
 */
import { at } from '../../../base/assert.ts'
import { weightToTokenCount } from '../../../cluster/record/record.ts'
import { tokenCountToWeight } from '../../../ring/weight.ts'
import { getWeight, type Member, type TokenAssignment } from '../../../ring/member.ts'
import { MAX_TOKEN_COUNT, MAX_TOPOLOGY_WEIGHT } from '../../../ring/topology.ts'

interface NodeSize {
  readonly weight: number
  readonly tokens: number
}

/**
 * Returns the size of a node to be added. By default it is that of a typical node of its datacenter.
 *
 * @param tokens the token count, if the user gave one
 * @param areAgents whether the nodes are running agents, which relate the two in a fixed way
 */
export function getNewNodeSize(
  { dc, weight }: Member,
  tokens: number | undefined,
  nodes: readonly TokenAssignment[],
  areAgents: boolean,
): NodeSize {
  const peers = nodes.some((node) => node.dc === dc)
    ? nodes.filter((node) => node.dc === dc)
    : nodes
  const typicalWeight = findMedian(peers.map(getWeight))
  if (areAgents) {
    if (tokens !== undefined) return { tokens, weight: weight ?? getInitialWeight(tokens) }
    const count = weightToTokenCount((weight ?? typicalWeight) * 1000)
    return { tokens: count, weight: getInitialWeight(count) }
  }
  const tokensPerWeight = findMedian(peers.map((node) => node.tokens.length / getWeight(node)))
  if (tokens !== undefined)
    return { tokens, weight: weight ?? inferWeight(tokens, tokensPerWeight) }
  const count = Math.round((weight ?? typicalWeight) * tokensPerWeight)
  return { tokens: Math.min(Math.max(count, 1), MAX_TOKEN_COUNT), weight: weight ?? typicalWeight }
}

/** The weight of an agent that joins with this many tokens. */
export function getInitialWeight(tokens: number): number {
  return tokenCountToWeight(tokens) / 1000
}

/** The weight of a node of which only the token count is known. */
export function inferWeight(tokens: number, tokensPerWeight: number): number {
  return Math.min(tokens / tokensPerWeight, MAX_TOPOLOGY_WEIGHT)
}

/** Of two middle values, returns the lower. */
export function findMedian(values: readonly number[]): number {
  return at(
    [...values].sort((a, b) => a - b),
    (values.length - 1) >> 1,
  )
}
