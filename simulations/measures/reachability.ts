/**
 * Decides from a scenario's faults whether one node could reach another at a given time. This is
 * the only definition of a false alarm: marking a running node down although it could be reached.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Fault } from '../fault.js'
import type { LinkOverride } from '../links.js'
import type { PlannedNode, Scenario } from '../scenario.js'

/** A verdict that was due when a fault ended has this long to reach the other nodes. */
const GRACE_MS: Millis = 2000

/** What a fault makes unreachable while it is active. */
interface Obstacle {
  /** Nodes that are hard to reach for all others, through a fault of their own. */
  readonly impaired?: readonly string[]
  /** Whether the fault lies between these two nodes, in either order. */
  readonly separates?: (one: string, other: string) => boolean
}

interface TimedObstacle extends Obstacle {
  readonly since: Millis
  readonly isActive: (now: Millis) => boolean
}

export class Reachability {
  /** Bounded by the scenario. */
  private readonly obstacles: readonly TimedObstacle[]

  constructor({ nodes, steps, links }: Pick<Scenario, 'nodes' | 'steps' | 'links'>) {
    const permanent = links.map((link) => ({
      at: 0,
      fault: { kind: 'link', span: Infinity, ...link } as const,
    }))
    this.obstacles = [...permanent, ...steps].flatMap(({ at, fault }) => {
      const obstacle = findObstacle(fault, nodes)
      const isActive = (now: Millis): boolean => now >= at && isActiveAfter(fault, now - at)
      return obstacle === undefined ? [] : [{ ...obstacle, since: at, isActive }]
    })
  }

  /** An observer's own fault is no excuse: the member was reachable, as in the Lifeguard paper. */
  canReach(observer: string, member: string, now: Millis): boolean {
    return !this.obstacles.some(
      ({ isActive, impaired, separates }) =>
        isActive(now) && (impaired?.includes(member) === true || separates?.(observer, member)),
    )
  }

  /** Whether a node has had a fault of its own. Its suspicions may outlast the fault. */
  wasImpaired(name: string, now: Millis): boolean {
    return this.obstacles.some(({ since, impaired }) => since <= now && impaired?.includes(name))
  }
}

function isActiveAfter(fault: Fault, elapsed: Millis): boolean {
  const span = 'span' in fault ? fault.span : fault.kind === 'cpu contention' ? Infinity : 0
  if (elapsed > span + GRACE_MS) return false
  if (fault.kind === 'flipflop') return elapsed % (fault.on + fault.off) <= fault.on + GRACE_MS
  if (fault.kind === 'intermittent stall')
    return elapsed % (fault.stop + fault.run) <= fault.stop + GRACE_MS
  return true
}

/** Returns undefined for crashes, starts and commands, and for faults that hide no node. */
function findObstacle(fault: Fault, nodes: readonly PlannedNode[]): Obstacle | undefined {
  switch (fault.kind) {
    case 'stall':
    case 'intermittent stall':
    case 'slow':
    case 'cpu contention':
    case 'clock jump':
    case 'drift':
    case 'lossy':
    case 'disk':
    case 'readdress':
    case 'swap':
      return { impaired: fault.nodes }
    case 'cut':
    case 'flipflop':
    case 'lag':
      return findLinkObstacle(fault.from, fault.to, nodes)
    case 'refuse':
      return fault.datagrams ? findLinkObstacle(fault.from, fault.to, nodes) : undefined
    case 'link':
      return findOverrideObstacle(fault, nodes)
    case 'partition': {
      const sides = new Map(fault.sides.flatMap((side, index) => side.map((name) => [name, index])))
      return { separates: (one, other) => sides.get(one) !== sides.get(other) }
    }
    default:
      return undefined
  }
}

/** Loss or delay on all links, or between datacenters, hides no node unless nothing arrives. */
function findOverrideObstacle(
  { from, to, between, link }: LinkOverride,
  nodes: readonly PlannedNode[],
): Obstacle | undefined {
  if ((from ?? to) === undefined && link.loss !== 1) return undefined
  const listNodesIn = (dc: string | undefined): string[] =>
    nodes.flatMap((node) => (dc === undefined || node.dc === dc ? [node.name] : []))
  return findLinkObstacle(from ?? listNodesIn(between?.[0]), to ?? listNodesIn(between?.[1]), nodes)
}

/** A fault of the links between a few nodes and all others is a fault of those few. */
function findLinkObstacle(
  from: readonly string[],
  to: readonly string[],
  nodes: readonly PlannedNode[],
): Obstacle {
  const senders = new Set(from)
  const receivers = new Set(to)
  const coversAll = nodes.every(({ name }) => senders.has(name) || receivers.has(name))
  if (coversAll && senders.size !== receivers.size)
    return { impaired: senders.size < receivers.size ? from : to }
  const crosses = (one: string, other: string): boolean => senders.has(one) && receivers.has(other)
  return { separates: (one, other) => crosses(one, other) || crosses(other, one) }
}

/**
 * Returns the node whose phi is recorded: the first target of a fault or command, or else the last
 * node.
 */
export function pickPhiSubject({ nodes, steps }: Scenario): string | undefined {
  for (const { fault } of steps) {
    if (fault.kind === 'partition') return fault.sides[0]?.[0]
    const targets = 'nodes' in fault && fault.kind !== 'start' ? fault.nodes : undefined
    const [name] = targets ?? findObstacle(fault, nodes)?.impaired ?? []
    if (name !== undefined) return name
  }
  return nodes.at(-1)?.name
}
