/** A scenario of ring changes as a value: the nodes, the load, the faults and the requests of operators. */
import type { Millis } from '../../src/base/machine.js'
import type { RingChange } from '../../src/cluster/change-request.js'
import { networkTopologyStrategy, type Replication } from '../../src/ring/replication.js'
import { inflict, type Fault } from '../fault.js'
import type { Override } from '../links.js'
import type { PlannedNode } from '../scenario.js'
import type { World } from '../world.js'
import type { Load } from './clients.js'
import { KEYSPACE } from './keyspace.js'
import type { RowFault } from './row-faults.js'
import type { EngineLimits } from './virtual-storage.js'

/** A replication factor for one datacenter, or without `dc` for each. */
interface Replicas {
  readonly copies: number
  readonly dc?: string
}

/** A request of an operator to a node. Nodes are given by name. */
export type OperatorRequest =
  | ({ readonly kind: 'create'; readonly keyspace: string } & Replicas)
  | { readonly kind: 'drop keyspace'; readonly keyspace: string }
  /** Changes the replication of a keyspace, by default of the one that clients use. */
  | ({ readonly kind: 'alter'; readonly keyspace?: string } & Replicas)
  | { readonly kind: 'decommission'; readonly node: string; readonly force: boolean }
  | { readonly kind: 'remove'; readonly node: string; readonly loseData: boolean }
  | { readonly kind: 'rebalance' }
  /** Cancels the first movement in the record of the node. */
  | { readonly kind: 'cancel' }
  /** Cancels the first request of an operator that the node knows. */
  | { readonly kind: 'cancel intent' }
  /** Cancels the join of a node, as long as it waits. */
  | { readonly kind: 'cancel join'; readonly node: string }
  | { readonly kind: 'configure'; readonly name: string; readonly value: string }

/**
 * What a trap does to a node, for its span. late: messages to some others take so much longer; slow disk: writes take up
 * to so long; lost disk: the node is gone for good, and after the span a new one starts on its host.
 */
export type Snare = 'crash' | 'stall' | 'cut off' | 'late' | 'slow disk' | 'lost disk'

export type RingAct =
  | Fault
  | { readonly kind: 'ask'; readonly by: string; readonly request: OperatorRequest }
  /** When a movement reaches its second stage, these nodes crash for a while, and `by` is asked to cancel it. */
  | { readonly kind: 'ambush'; readonly nodes: readonly string[]; readonly by: string }
  /** Hits the next node that does `on`, after `wait`. */
  | {
      readonly kind: 'trap'
      readonly on: 'proposed' | 'changed' | 'copy'
      readonly wait: Millis
      readonly what: Snare
      readonly span: Millis
      /** The others to which messages are late. */
      readonly to: readonly string[]
    }
  /**
   * Starts a node that is down just when somebody proposes to remove or replace it. The proposer does not learn of that,
   * its messages to some others are late, and after a while it crashes for `span`, or not where that is 0.
   */
  | {
      readonly kind: 'return'
      readonly node: string
      readonly late: Millis
      readonly to: readonly string[]
      readonly after: Millis
      readonly span: Millis
    }
  | RowFault
  /** Starts a new node that replaces another. */
  | { readonly kind: 'replace'; readonly node: string; readonly by: string }
  /** Starts a node again, with another rack or to replace another node. */
  | {
      readonly kind: 'settings'
      readonly node: string
      readonly rack?: string
      readonly replaces?: string
    }

export interface RingStep {
  readonly at: Millis
  readonly act: RingAct
}

/** What the ring has been through when clients and faults begin. */
export interface Past {
  /** Users have made so many settings of their own. */
  readonly settings?: number
  /** This node died so long ago, and the ring is to remove nodes that are down for long. */
  readonly death?: { readonly node: string; readonly ago: Millis }
  /** These founders were restarted at another address. */
  readonly moved?: readonly string[]
  /** Then all nodes were stopped in turn (`drain`) or lost power (`outage`), and were restarted. */
  readonly shutdown?: {
    readonly how: 'drain' | 'outage'
    readonly downtime: Millis
    /** This node was stopped first, and was not restarted. */
    readonly staysDown?: string
  }
}

/** The setup of a run in which no operator intervenes, and dead nodes stay dead. */
export interface Policies {
  /** Cluster settings, which are set before anything else happens. */
  readonly settings: Readonly<Record<string, string>>
  /** The agents' setting `joinerPatience`. */
  readonly joinerTimeout: Millis
  /** Whether all nodes are ephemeral. */
  readonly ephemeral: boolean
  /** The automatic policies must have finished this long after the faults. */
  readonly within: Millis
}

export interface RingScenario {
  readonly name: string
  /** So many of the first nodes found the ring. */
  readonly founders: number
  readonly nodes: readonly PlannedNode[]
  readonly links: readonly Override[]
  readonly tokens: number
  /** Copies in each datacenter, for the keyspace that clients use. */
  readonly copies: number
  readonly load: Load
  /** The longest time that a disk takes for a row. */
  readonly disk: Millis
  /** The longest time that a disk takes for the state of a node, beyond a millisecond. */
  readonly writes: Millis
  readonly engine?: EngineLimits
  readonly past?: Past
  readonly policies?: Policies
  /**
   * The highest feature level of the nodes; by default the current one. The level is part of every
   * record's digest, which seeds tokens and turns, so a stored scenario needs it to stay the same run.
   */
  readonly features?: number
  /** In order of time. */
  readonly steps: readonly RingStep[]
  readonly trouble: Millis
  /** The mean time between two rounds of repair that a node leads; absent for no repair. */
  readonly repairs?: Millis
  /** Present where external stores keep the rows: the mean time between two breaks of their connections. */
  readonly outside?: Millis
  /** After the trouble this node stays dead, and what does not need it must be done within this time. */
  readonly absent?: { readonly node: string; readonly within: Millis }
  /** Whether the operator of the calm does what the doctor says, and knows nothing else. */
  readonly advised?: boolean
  /** Faults of disks after all replicas were equal, one after the other. Only a `hang` lasts into the next. */
  readonly afterwards?: readonly RowFault[]
  /** Founders that run an older build, without repair, until this time. */
  readonly released?: readonly { readonly name: string; readonly until: Millis }[]
}

/** The wishes that come from operators. Nodes form the others themselves. */
const BY_OPERATORS: ReadonlySet<string> = new Set<RingChange['kind']>([
  'leave',
  'remove',
  'rebalance',
  'create',
  'drop',
  'alter',
])

/** Makes a step happen now. `Traps` and `applyRowFault` do the other kinds. */
export function perform(
  world: World,
  act: Exclude<RingAct, RowFault | { kind: 'ambush' | 'trap' | 'return' }>,
): void {
  switch (act.kind) {
    case 'ask': {
      const host = world.host(act.by)
      const wish = wishOf(world, act.request, act.by)
      return wish && world.tell(host, { kind: 'intend', wish })
    }
    case 'replace': {
      const host = world.host(act.by)
      if (host.node !== undefined || host.life > 0) return
      host.replaces = world.host(act.node).hostId
      return void world.start(host, world.seedsOf(host))
    }
    case 'settings': {
      const host = world.host(act.node)
      world.crash(host)
      host.rack = act.rack ?? host.rack
      if (act.replaces !== undefined) host.replaces = world.host(act.replaces).hostId
      return void world.start(host, world.seedsOf(host))
    }
    default:
      return inflict(world, act)
  }
}

function wishOf(world: World, request: OperatorRequest, by: string): RingChange | undefined {
  switch (request.kind) {
    case 'create':
    case 'alter': {
      const { kind, keyspace: name = KEYSPACE, copies, dc } = request
      return {
        kind,
        name,
        replication:
          dc === undefined ? inEach(world, copies) : networkTopologyStrategy({ [dc]: copies }),
      }
    }
    case 'drop keyspace':
      return { kind: 'drop', name: request.keyspace }
    case 'decommission':
      return { kind: 'leave', hostId: world.host(request.node).hostId, force: request.force }
    case 'remove': {
      const hostIds = [world.host(request.node).hostId]
      return { kind: 'remove', hostIds, loseData: request.loseData }
    }
    case 'rebalance':
      return { kind: 'rebalance', bar: 1010 }
    case 'cancel': {
      const [move] = world.host(by).node?.record?.record.moves ?? []
      return move && { kind: 'cancel', move: move.id }
    }
    case 'cancel intent': {
      const intents = world.host(by).node?.ringView().intents ?? []
      const asked = intents.find(({ wish }) => BY_OPERATORS.has(wish.kind))
      return asked && { kind: 'cancel', move: asked.id }
    }
    case 'cancel join': {
      const { hostId } = world.host(request.node)
      const intents = world.host(by).node?.ringView().intents ?? []
      const join = intents.find(({ wish }) => wish.kind === 'join' && wish.who.hostId === hostId)
      return join && { kind: 'cancel', move: join.id }
    }
    case 'configure':
      return request
  }
}

/** The nodes of a scenario in one rack, of which the first ones found the ring; the others wait for their start. */
export function inOneRack(
  { nodes }: RingScenario,
  founders: number,
): Pick<RingScenario, 'founders' | 'nodes'> {
  const placed = nodes.map(({ name }, i) => {
    return { name, dc: 'dc1', rack: 'rack1', startAt: i < founders ? 0 : null }
  })
  return { founders, nodes: placed }
}

/** The wish for a keyspace with so many copies in each datacenter. */
export function createWish(world: World, name: string, copies: number): RingChange {
  return { kind: 'create', name, replication: inEach(world, copies) }
}

/** A replication with so many copies in each datacenter that has members. */
function inEach(world: World, copies: number): Replication {
  const members = world.live.flatMap(({ node }) => node?.record?.record.members ?? [])
  const dcs = [...new Set(members.map(({ dc }) => dc))].sort()
  return networkTopologyStrategy(Object.fromEntries(dcs.map((dc) => [dc, copies])))
}
