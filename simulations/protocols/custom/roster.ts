/** Tells the nodes of a custom protocol of each other. A list is built only if a node asks for it. */
import { at } from '../../../src/base/assert.ts'
import type { Address } from '../../../src/base/machine.ts'
import type { SimulatedMember } from '../../../src/base/simulated-protocol.ts'
import type { Graph } from '../../engine/graph.ts'

const SEED_COUNT = 3

export class Roster {
  /** The nodes that start as a formed cluster, with their first addresses. */
  readonly initialMembers: readonly SimulatedMember[]
  /** Whether a node has asked for a list of all others, which takes quadratic memory in a run. */
  hasListedAll = false
  hasListedNeighbours = false
  private readonly hosts: readonly SimulatedMember[]
  private readonly graph: Graph | undefined
  /** All nodes with their present addresses, for the lists of neighbours; bounded by the scenario. */
  private nodes: readonly { readonly name: string; address: Address }[] | undefined
  /** The last seed list that each node has asked for, by its index; bounded by the scenario. */
  private readonly seeds = new Map<number, Address[]>()

  /** @param hosts their addresses may change */
  constructor(
    hosts: readonly SimulatedMember[],
    formed: readonly SimulatedMember[],
    graph: Graph | undefined,
  ) {
    this.hosts = hosts
    this.graph = graph
    this.initialMembers = formed.map(({ name, address }) => ({ name, address }))
  }

  get hasGraph(): boolean {
    return this.graph !== undefined
  }

  listMembers(index: number): SimulatedMember[] {
    const { name } = at(this.hosts, index)
    this.hasListedAll = true
    return this.initialMembers.filter((member) => member.name !== name)
  }

  listNeighbours(index: number): SimulatedMember[] {
    const nodes = (this.nodes ??= this.hosts.map(({ name, address }) => ({ name, address })))
    this.hasListedNeighbours = true
    this.hasListedAll ||= this.graph === undefined
    return this.graph?.listNeighbours(index).map((i) => at(nodes, i)) ?? nodes.toSpliced(index, 1)
  }

  listSeeds(index: number): Address[] {
    const seeds = this.findSeeds(index)
    this.seeds.set(index, seeds)
    return seeds
  }

  /** Updates seeds and neighbours in place, because murmur's agents also find hosts that have moved. */
  updateAddresses(): void {
    for (const [index, seeds] of this.seeds) seeds.splice(0, SEED_COUNT, ...this.findSeeds(index))
    for (const [index, node] of this.nodes?.entries() ?? [])
      node.address = at(this.hosts, index).address
  }

  private findSeeds(index: number): Address[] {
    const others = this.hosts.slice(0, SEED_COUNT + 1).filter((_, other) => other !== index)
    return others.slice(0, SEED_COUNT).map(({ address }) => address)
  }
}
