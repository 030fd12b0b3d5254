/** Finds a node that can join no cluster, because its seeds have stopped for good before it starts. */
import { formatList } from '../../src/base/text/format-list.ts'
import type { PlannedNode, Scenario } from '../engine/scenario.ts'
import { SEED_COUNT } from '../engine/world.ts'
import { findFinalStops, listRunChanges } from './uptime.ts'

/** @param isAgent whether the agent's code runs, which alone follows `dnsLag` and a node's `seeds` */
export function listGoneSeedWarnings(
  scenario: Scenario,
  isAgent: boolean,
): { code: string; message: string }[] {
  const { nodes, steps, settled, dnsLag } = scenario
  const hasLateStart = nodes.some(({ startAt }) => startAt !== 0)
  const losses = steps.flatMap(({ at, fault }) =>
    fault.kind === 'restart' && fault.disk === 'lost'
      ? fault.nodes.map((name) => ({ at, name }))
      : [],
  )
  if ((isAgent && dnsLag !== undefined) || (!hasLateStart && losses.length === 0)) return []
  const stops = findFinalStops(scenario)
  const first = nodes.slice(0, SEED_COUNT + 1).map(({ name }) => name)
  const listSeeds = ({ name, seeds }: PlannedNode): string[] =>
    ((isAgent ? seeds : undefined) ?? first).filter((seed) => seed !== name).slice(0, SEED_COUNT)
  const seedsByNode = new Map(nodes.map((node) => [node.name, listSeeds(node)]))
  // A node is found as long as another runs whose seed it is. One that has kept its disk knows its peers.
  const foundUntil = new Map<string, number>()
  for (const [name, seeds] of seedsByNode)
    for (const seed of seeds)
      foundUntil.set(seed, Math.max(foundUntil.get(seed) ?? 0, stops.get(name) ?? Infinity))
  const started = new Set<string>()
  const firstStarts = listRunChanges(scenario)
    .filter(({ name, runs }) => runs && !started.has(name) && started.add(name))
    .filter(({ name, at }) => at >= (foundUntil.get(name) ?? 0))
  for (const { at, name } of [...firstStarts, ...losses]) {
    const seeds = seedsByNode.get(name) ?? []
    const areGone = seeds.length > 0 && seeds.every((seed) => (stops.get(seed) ?? Infinity) <= at)
    if (at === 0 || !areGone) continue
    const remedy = isAgent
      ? `${settled === true ? 'Replace settled by' : 'Add'} "dnsLag: 5 s" in the scenario, so that the seeds are the nodes that run.`
      : "Keep one of them running: dnsLag helps only the agent's code."
    const message = `${name} finds no cluster when it starts at ${at / 1000} s: its seeds, ${formatList(seeds)}, have stopped for good. ${remedy}`
    return [{ code: 'seeds.gone', message }]
  }
  return []
}
