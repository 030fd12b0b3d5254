/** Draws the groups of a scenario file: the kinds of node that its protocols and steps can tell apart. */
import { at } from '../../src/base/assert.ts'
import type { Random } from '../../src/base/random.ts'
import type { PlannedNode } from '../engine/scenario.ts'
import type { FileProblem } from './file-problems.ts'
import type { Locations } from './locations.ts'
import type { GossipScenarioFile } from './scenario-schema.ts'

type Groups = NonNullable<GossipScenarioFile['groups']>

/** Shares are rounded as a running total, so that those which add up to 100 % cover all nodes. */
export function countGroups(groups: Groups, size: number): Map<string, number> {
  const counts = new Map<string, number>()
  let percent = 0
  const countShares = (): number => Math.round((percent * size) / 100)
  for (const [name, amount] of Object.entries(groups)) {
    const before = countShares()
    if (typeof amount === 'object') percent += amount.percent
    if (amount !== 'rest')
      counts.set(name, typeof amount === 'number' ? amount : countShares() - before)
  }
  const rest = size - counts.values().reduce((sum, count) => sum + count, 0)
  for (const [name, amount] of Object.entries(groups)) if (amount === 'rest') counts.set(name, rest)
  return counts
}

/** @param locations the names that nodes, racks and datacenters have taken */
export function validateGroups(groups: Groups, size: number, locations: Locations): FileProblem[] {
  const names = Object.keys(groups)
  const problems = [
    ...names
      .filter((name) => locations.has(name))
      .map((name) => [name, 'is the name of a node, rack or datacenter']),
    ...names
      .filter((name) => groups[name] === 'rest')
      .slice(1)
      .map((name) => [name, 'only one group can be the rest']),
  ].map(([name, message = '']) => ({ path: `groups.${name}`, message }))
  const drawn = [...countGroups(groups, size)].reduce(
    (sum, [name, count]) => sum + (groups[name] === 'rest' ? 0 : count),
    0,
  )
  return drawn > size
    ? [...problems, { path: 'groups', message: `ask for ${drawn} of the ${size} nodes` }]
    : problems
}

/**
 * With one seed, a larger first group includes the nodes of a smaller one.
 * @returns the nodes with their groups, and the names in each group, in the order of the nodes
 */
export function drawGroups(
  groups: Groups | undefined,
  nodes: readonly PlannedNode[],
  random: Random,
): { readonly nodes: readonly PlannedNode[]; readonly members: Locations } {
  if (groups === undefined) return { nodes, members: new Map() }
  const pool = [...nodes.keys()]
  random.shuffle(pool)
  const grouped = [...nodes]
  const members = new Map<string, string[]>()
  for (const [group, count] of countGroups(groups, nodes.length)) {
    const indexes = pool.splice(0, count).sort((a, b) => a - b)
    for (const index of indexes) grouped[index] = { ...at(nodes, index), group }
    members.set(
      group,
      indexes.map((index) => at(nodes, index).name),
    )
  }
  return { nodes: grouped, members }
}
