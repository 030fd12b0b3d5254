/** The nodes of a graph that an update cannot reach, whatever the protocol does along its edges. */
import { at } from '../../src/base/assert.ts'
import { formatList } from '../../src/base/text/format-list.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatCount } from '../../src/base/text/quantity.ts'
import type { Graph } from '../engine/graph.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Network } from '../engine/network.ts'
import { listStepTimes, type Scenario } from '../engine/scenario.ts'
import type { RunRecorder, RunRecording } from './measures/recorder.ts'

const CUT_OFF = {
  code: 'graph.cut',
  message:
    'Nodes that are down have cut off running ones from the update, so no protocol can finish along ' +
    'the edges of the graph. The coverage counts those as missed.',
}

/**
 * Returns a warning if an update has missed nodes to which no path leads. It blames the graph if
 * that has none, and otherwise the faults.
 *
 * @param isAtDeadEnd whether the updates can reach no further node
 */
export function listUnreachableWarnings(
  { nodes }: Scenario,
  graph: Graph | undefined,
  { propagations }: RunRecording,
  isAtDeadEnd = false,
): { code: string; message: string }[] {
  const unfinished = propagations.filter(({ kind, missed }) => kind === 'fact' && missed.length > 0)
  if (graph === undefined || unfinished.length === 0) return []
  const labels = graph.labelComponents()
  const components = new Map(nodes.map(({ name }, index) => [name, labels[index]]))
  for (const { about, missed } of unfinished) {
    const isApart = (name: string): boolean => components.get(name) !== components.get(about)
    if (!missed.some(isApart)) continue
    const apart = [...components.keys()].filter(isApart)
    const message =
      `The graph is not connected: ${formatCount(apart.length, 'node')} (${formatList(apart)}) cannot be reached from the node ${about}. ` +
      'So no protocol can finish along its edges, and the coverage counts those that run as missed.'
    return [{ code: 'graph.disconnected', message }]
  }
  return isAtDeadEnd ? [CUT_OFF] : []
}

/** The subset of a kernel that `DeadEnd` reads. */
interface ObservedWorld {
  readonly now: Millis
  readonly hosts: readonly Pick<VirtualHost<unknown>, 'name' | 'node' | 'hasBacklog'>[]
  readonly network: Pick<Network<unknown>, 'lastArrivalAt'>
  host(name: string): { readonly index: number }
}

/**
 * Finds the moment from which the updates can reach no further node, for a protocol that sends only
 * datagrams to its neighbours. Until the last step has ended, any node may yet become reachable.
 */
export class DeadEnd {
  isReached = false
  private readonly graph: Graph
  private readonly world: ObservedWorld
  private readonly recorder: RunRecorder
  private nextCheckAt: Millis
  private hasOutlastedSteps = false

  constructor(scenario: Scenario, graph: Graph, world: ObservedWorld, recorder: RunRecorder) {
    this.graph = graph
    this.world = world
    this.recorder = recorder
    this.nextCheckAt = listStepTimes(scenario).at(-1) ?? 0
  }

  /** @param interval the time between two searches, each of which may visit all edges */
  check(interval: Millis): void {
    const { now, network } = this.world
    if (this.isReached || now <= this.nextCheckAt) return
    if (!this.hasOutlastedSteps) {
      // A node that has stopped may have sent the update before.
      this.hasOutlastedSteps = true
      this.nextCheckAt = network.lastArrivalAt / 1000
      return
    }
    this.nextCheckAt = now + interval
    this.isReached = !this.recorder.listAwaitedNodes().some((each) => this.canReachAny(each))
  }

  private canReachAny(awaited: ReadonlySet<string>): boolean {
    const { world, graph } = this
    const mayHaveUpdate = (index: number): boolean => {
      const { name, node, hasBacklog } = at(world.hosts, index)
      return node !== undefined && (hasBacklog || !awaited.has(name))
    }
    for (const name of awaited) {
      const { index } = world.host(name)
      if (mayHaveUpdate(index) || graph.listNeighbours(index).some(mayHaveUpdate)) return true
    }
    return false
  }
}
