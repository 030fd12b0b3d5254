/**
 * A node's fair share is the fraction of all keys that it would store in a perfectly balanced
 * datacenter. Shares are proportional to weight, as far as the placement rules allow:
 *
 * - A node holds at most one replica of a range.
 * - With at least as many racks as replicas, a rack holds at most one.
 * - With fewer racks, a rack holds at least one.
 *
 * Voters compare plans that depend on these values, so the order of floating-point operations must
 * not change.
 */
import { getWeight, type Member } from './member.ts'

type Shares = Map<Member, number>

/**
 * Returns the fair share of each node, in the order of `nodes`. The sum is the number of replicas.
 *
 * @param nodes the token owners of one datacenter, all in one rack if the strategy ignores racks
 */
export function computeFairShares(
  nodes: readonly Member[],
  replicationFactor: number,
): Float64Array {
  const racks = [...Map.groupBy(nodes, ({ rack }) => rack).values()]
  const replicas = Math.min(replicationFactor, nodes.length)
  const shares = divideAmongRacks(racks, replicas, racks.length >= replicas ? 1 : -1)
  return Float64Array.from(nodes, (node) => shares.get(node) ?? 0)
}

/**
 * A rack whose weight would break its limit gets exactly one replica, and the others share the rest.
 *
 * @param direction 1 if one replica is the most that a rack holds, -1 if it is the least
 */
function divideAmongRacks(
  racks: readonly (readonly Member[])[],
  replicas: number,
  direction: 1 | -1,
): Shares {
  const nodes = racks.flat()
  const shares = direction === 1 ? divideByWeight(nodes, replicas) : divideUpToOne(nodes, replicas)
  const limited = racks.filter(
    (rack) => direction * (sumOver(rack, (node) => shares.get(node) ?? 0) - 1) > 0,
  )
  if (limited.length === 0) return shares
  const others = racks.filter((rack) => !limited.includes(rack))
  return new Map([
    ...limited.flatMap((rack) => [...divideByWeight(rack, 1)]),
    ...divideAmongRacks(others, replicas - limited.length, direction),
  ])
}

/** A node whose weight would give it more than one replica gets one, and the others the rest. */
function divideUpToOne(nodes: readonly Member[], replicas: number): Shares {
  const shares = divideByWeight(nodes, replicas)
  const full = nodes.filter((node) => (shares.get(node) ?? 0) > 1)
  if (full.length === 0) return shares
  const others = nodes.filter((node) => !full.includes(node))
  return new Map([
    ...full.map((node) => [node, 1] as const),
    ...divideUpToOne(others, replicas - full.length),
  ])
}

function divideByWeight(nodes: readonly Member[], replicas: number): Shares {
  const total = sumOver(nodes, getWeight)
  return new Map(nodes.map((node) => [node, (replicas * getWeight(node)) / total]))
}

function sumOver(nodes: readonly Member[], getValue: (node: Member) => number): number {
  return nodes.reduce((sum, node) => sum + getValue(node), 0)
}
