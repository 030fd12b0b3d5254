/** Draws the nodes of the faults that give a share or a count in place of names. */
import type { Random } from '../../src/base/random.ts'
import type { Fault } from '../engine/fault.ts'
import type { PlannedNode } from '../engine/scenario.ts'
import { listFaultNodes, type FileProblem, type NodeReference } from './file-problems.ts'
import type { GossipScenarioFile } from './scenario-schema.ts'

type WrittenStep = GossipScenarioFile['steps'][number]
type WrittenFault = WrittenStep['fault']

type WithNames<F> = { [K in keyof F]: K extends 'nodes' ? string[] : F[K] }

/** A step whose fault names all its nodes. */
export interface NamedStep {
  readonly at: WrittenStep['at']
  readonly fault: WithNames<WrittenFault>
}

const STOPPING_KINDS: readonly string[] = ['crash', 'outage', 'drain', 'leave']
const RETURNING_KINDS: readonly string[] = ['restart', 'rejoin']

/** Returns the fault with these nodes in place of its share or count. Any other keeps its own. */
export function withDrawnNodes(fault: WrittenFault, nodes: string[]): NamedStep['fault'] {
  return hasNames(fault) ? fault : { ...fault, nodes }
}

function hasNames(fault: WrittenFault): fault is NamedStep['fault'] {
  return !('nodes' in fault) || Array.isArray(fault.nodes)
}

/** A share is one of all nodes, so that it is the same whatever the other steps name. */
function countDrawn(fault: WrittenFault, size: number): number {
  if (!('nodes' in fault) || Array.isArray(fault.nodes)) return 0
  return typeof fault.nodes === 'number'
    ? fault.nodes
    : Math.round((fault.nodes.percent * size) / 100)
}

/**
 * Gives each draw nodes of its own. A restart or rejoin first takes those that earlier draws have
 * stopped. With one seed, a larger share includes the nodes of a smaller one.
 *
 * @param steps with their racks and datacenters expanded
 * @param reserved how many further nodes the steps may name, through groups that are not yet drawn
 * @returns the problems too, which are the same for every seed
 */
export function drawNodes(
  steps: readonly WrittenStep[],
  nodes: readonly PlannedNode[],
  random: Random,
  reserved = 0,
): { readonly steps: NamedStep[]; readonly problems: FileProblem[] } {
  const named = steps.map(({ at, fault }) => ({ at, fault: withDrawnNodes(fault, []) }))
  const draws = [...steps.entries()].filter(([, { fault }]) => !hasNames(fault))
  const problems: FileProblem[] = []
  if (draws.length === 0) return { steps: named, problems }
  const running = nodes.filter(({ startAt }) => startAt !== null)
  const pool = findUnreferencedNodes(running, named)
  random.shuffle(pool)
  pool.splice(0, reserved)
  let stopped: string[] = []
  for (const [index, { at, fault }] of draws.sort(([, one], [, other]) => one.at - other.at)) {
    const count = countDrawn(fault, nodes.length)
    const returning = RETURNING_KINDS.includes(fault.kind) ? stopped.splice(0, count) : []
    const drawn = [...returning, ...pool.splice(0, count - returning.length)]
    if (STOPPING_KINDS.includes(fault.kind)) stopped = [...stopped, ...drawn]
    named[index] = { at, fault: withDrawnNodes(fault, drawn) }
    if (drawn.length < count)
      problems.push({
        path: `steps.${index}.fault.nodes`,
        message: `asks for ${count} of the ${nodes.length} nodes, but the other steps leave only ${drawn.length}`,
      })
  }
  return { steps: named, problems }
}

/**
 * Returns the nodes that no step references. A `link` fault references links, whether or not it
 * selects them by node.
 */
export function findUnreferencedNodes(
  nodes: readonly PlannedNode[],
  steps: readonly { readonly fault: NamedStep['fault'] | Fault }[],
): string[] {
  const references = steps.flatMap(({ fault }) =>
    fault.kind === 'link' ? [] : listStepNodes(fault),
  )
  const named = new Set(references.map(([, name]) => name))
  return nodes.flatMap(({ name }) => (named.has(name) ? [] : [name]))
}

export function listStepNodes(fault: NamedStep['fault'] | Fault): NodeReference[] {
  return listFaultNodes(
    fault.kind === 'churn' ? { kind: 'crash', nodes: fault.nodes ?? [] } : fault,
  )
}
