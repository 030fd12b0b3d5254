/**
 * Rack mixing keeps a ring balanced through joins if it has one rack more than replicas.
 *
 * A joining node takes a range from another rack only if its own rack has no replica of it, and
 * then from the last replica. With four racks and three replicas, few ranges lack a given rack. If
 * the racks always follow each other in the same order, the last replicas of all those ranges are
 * in one rack, and the nodes of the other two keep all their data. Each node must therefore be the
 * last replica often enough, for each rack that can be missing.
 *
 * `spread.ts` arranges that in a new datacenter, and `mixing-placer.ts` maintains it.
 */

/** How tokens are allocated. */
export interface AllocationRules {
  /**
   * Whether joins vary the order of the racks, as in a cluster, which keeps a ring more even if it
   * has one rack more than replicas. Defaults to false.
   */
  readonly mixesRacks: boolean
}

/** The library's default. It is frozen, so that programs of different versions compute one ring. */
export const DEFAULT_ALLOCATION_RULES: AllocationRules = { mixesRacks: false }
/** The rules of a cluster. */
export const LATEST_ALLOCATION_RULES: AllocationRules = { mixesRacks: true }

/** In a larger datacenter, a join lowers the fair share by so little that a node can miss three. */
const MAX_NODES = 48
/** `NextJoinCost` holds a set of racks in the bits of an integer. */
const MAX_RACKS = 31
/** With fewer tokens, a node needs all of them to balance its own join. */
const MIN_TOKENS_PER_NODE = 4

interface DatacenterLayout {
  readonly nodes: number
  readonly racks: number
  readonly replicas: number
  /** The mean for the nodes that get tokens. */
  readonly tokensPerNode: number
}

/** With more racks, joins need mixing less, and it spoils the balance for higher factors. */
export function needsRackMixing(layout: DatacenterLayout): boolean {
  const { nodes, racks, replicas, tokensPerNode } = layout
  if (nodes > MAX_NODES || racks > MAX_RACKS || tokensPerNode < MIN_TOKENS_PER_NODE) return false
  return racks === replicas + 1
}
