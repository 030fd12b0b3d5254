/** Helpers that create a scenario's nodes and fill in common defaults. */
import type { Millis } from '../../../src/base/machine.ts'
import type { PlannedNode, Scenario } from '../../engine/scenario.ts'

/**
 * The time of the first fault. Before it, the nodes collect the interval samples that phi needs.
 */
export const WARM_UP_MS: Millis = 15_000

interface ClusterLayout {
  readonly dcs?: readonly string[]
  /** Racks in each datacenter. */
  readonly racks?: number
  readonly startAt?: (index: number) => Millis | null
}

/** Creates the nodes n1, n2 and so on, assigned round-robin to datacenters and racks. */
export function createNodes(count: number, layout: ClusterLayout = {}): PlannedNode[] {
  const { dcs = ['dc1'], racks = 1, startAt = () => 0 } = layout
  return Array.from({ length: count }, (_, index) => ({
    name: nodeName(index),
    dc: dcs[index % dcs.length] ?? 'dc1',
    rack: `rack${(Math.floor(index / dcs.length) % racks) + 1}`,
    startAt: startAt(index),
  }))
}

export function nodeName(index: number): string {
  return `n${index + 1}`
}

export function listNodeNames(nodes: readonly PlannedNode[]): string[] {
  return nodes.map(({ name }) => name)
}

/** By default, the nodes start as a formed cluster on fault-free links. */
export function createScenario(
  name: string,
  fields: Pick<Scenario, 'nodes' | 'steps' | 'faultPhase' | 'recoveryPhase'> & Partial<Scenario>,
): Scenario {
  return { name, settled: true, links: [], settings: { profile: 'lan' }, ...fields }
}
