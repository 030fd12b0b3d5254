/** Lets the faults and links of a scenario file name a datacenter or a rack in place of its nodes. */
import type { PlannedNode } from '../engine/scenario.ts'

/** The fields of a fault or link that list nodes. `sides` is a list of such lists. */
const NODE_LIST_FIELDS = ['nodes', 'from', 'to', 'sides']

/** Whether a field, or an item such as `nodes.0`, may name a location. */
export function isNodeListField(path: string): boolean {
  return NODE_LIST_FIELDS.includes(path.replace(/\..*/, ''))
}

/** The nodes that each name stands for. */
export type Locations = ReadonlyMap<string, readonly string[]>

/**
 * Indexes nodes by `DC`, `RACK` and `DC.RACK`. If a name has several meanings, a node precedes a
 * datacenter, and a datacenter a rack.
 */
export function indexLocations(nodes: readonly PlannedNode[]): Locations {
  const getKeys: ((node: PlannedNode) => string)[] = [
    ({ dc, rack }) => `${dc}.${rack}`,
    ({ rack }) => rack,
    ({ dc }) => dc,
    ({ name }) => name,
  ]
  const groups = getKeys.flatMap((getKey) => [...Map.groupBy(nodes, getKey)])
  return new Map(groups.map(([key, members]) => [key, members.map(({ name }) => name)]))
}

/** Returns a fault or link with the nodes of each location in its place. Unknown names remain. */
export function expandLocations<T extends object>(selector: T, locations: Locations): T {
  const expand = (list: readonly unknown[]): unknown[] =>
    list.flatMap((item): readonly unknown[] => {
      if (Array.isArray(item)) return [expand(item)]
      return typeof item === 'string' ? (locations.get(item) ?? [item]) : [item]
    })
  const lists = Object.entries(selector).flatMap(([field, value]) =>
    isNodeListField(field) && Array.isArray(value) ? [[field, expand(value)] as const] : [],
  )
  return { ...selector, ...Object.fromEntries(lists) }
}
