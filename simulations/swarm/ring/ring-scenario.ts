/**
 * Describes a ring-change scenario as plain data: nodes, workload, faults and operator requests.
 * This is also the format of scenario files.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { listMoveParts, listPartNodes } from '../../../src/cluster/record/batch.ts'
import { createJoiningNode, type RingChange } from '../../../src/cluster/change-request.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { isTieBreaker } from '../../../src/cluster/record/record.ts'
import type { SizeThresholds } from '../../../src/cluster/record/size-thresholds.ts'
import { networkTopologyStrategy, type Replication } from '../../../src/ring/replication.ts'
import { injectFault, type Fault } from '../../engine/fault.ts'
import type { LinkOverride } from '../../engine/links.ts'
import type { PlannedNode } from '../../engine/scenario.ts'
import type { World } from '../../engine/world.ts'
import type { LongSpan } from '../long-spans.ts'
import type { Drill } from './drills/drill-plan.ts'
import type { Workload } from './simulated-parts/workload.ts'
import { KEYSPACE } from './keyspace.ts'
import type { RowFault } from './simulated-parts/row-faults.ts'
import type { TimedPathFault } from './simulated-parts/path-faults.ts'
import type { EngineLimits } from './simulated-parts/virtual-storage.ts'

/** A replication factor for one datacenter, or for every datacenter if `dc` is absent. */
interface ReplicationFactor {
  readonly replicationFactor: number
  readonly dc?: string
}

/** An operator's request to a node. Nodes are identified by name. */
export type ScenarioRequest =
  | ({ readonly kind: 'create'; readonly keyspace: string } & ReplicationFactor)
  | { readonly kind: 'drop keyspace'; readonly keyspace: string }
  /** Changes the replication of a keyspace, by default of the one that clients use. */
  | ({ readonly kind: 'alter'; readonly keyspace?: string } & ReplicationFactor)
  | {
      readonly kind: 'decommission'
      readonly node: string
      readonly force: boolean
      /** The standby agent that succeeds the node. */
      readonly to?: string
    }
  | { readonly kind: 'remove'; readonly node: string; readonly loseData: boolean }
  | { readonly kind: 'rebalance' }
  | { readonly kind: 'reweight'; readonly node: string; readonly weight: number }
  /** Cancels the join or leave of `node`, or else the first movement in the agent's record. */
  | { readonly kind: 'cancel'; readonly node?: string }
  /** Cancels the first request of an operator that the node knows. */
  | { readonly kind: 'cancel intent' }
  /** Cancels a node's join while it is still queued. */
  | { readonly kind: 'cancel join'; readonly node: string }
  /** Raises the fencing floor to the node's cluster time, as a restore does. */
  | { readonly kind: 'raise floor' }
  | { readonly kind: 'configure'; readonly name: string; readonly value: string }

/**
 * The fault that a trap injects into a node for its span. `late`: messages to some peers are
 * delayed by the span. `slow disk`: writes take up to the span. `lost disk`: the node is lost
 * permanently, and a new one starts on its host after the span.
 */
export type TrapEffect = 'crash' | 'stall' | 'cut off' | 'late' | 'slow disk' | 'lost disk'

export type RingAction =
  | Fault
  | { readonly kind: 'request'; readonly by: string; readonly request: ScenarioRequest }
  /**
   * When a movement reaches its second stage, these nodes crash temporarily, and `by` requests its
   * cancellation, or only that of the join or leave of the node `cancels`.
   */
  | {
      readonly kind: 'mid-move crash'
      readonly nodes: readonly string[]
      readonly by: string
      readonly cancels?: string
    }
  /** Delays all later steps until a movement is in this stage, for at most 60 s. */
  | { readonly kind: 'await stage'; readonly stage: 'prepare' | 'read-new' }
  /** Injects a fault into the next node that performs `on`, after a delay of `wait`. */
  | {
      readonly kind: 'trap'
      readonly on: 'proposed' | 'changed' | 'copy'
      readonly wait: Millis
      readonly what: TrapEffect
      readonly span: Millis
      /** The peers to which messages are delayed. */
      readonly to: readonly string[]
    }
  /**
   * Restarts a dead node just as its removal or replacement is proposed. The proposer does not
   * learn of the restart, and its messages to `to` are delayed by `late`. After `after`, the
   * proposer crashes for `span`, unless that is 0.
   */
  | {
      readonly kind: 'late return'
      readonly node: string
      readonly late: Millis
      readonly to: readonly string[]
      readonly after: Millis
      readonly span: Millis
    }
  | RowFault
  | TimedPathFault
  /** Calls `stop('drain')` on agents that run the application, and starts them `span` after that. */
  | { readonly kind: 'graceful restart'; readonly nodes: readonly string[]; readonly span: Millis }
  /** Starts a new node that replaces another. */
  | { readonly kind: 'replace'; readonly node: string; readonly by: string }
  /** Restarts a node in another rack, or as a replacement for another node. */
  | {
      readonly kind: 'settings'
      readonly node: string
      readonly rack?: string
      readonly replaces?: string
    }

/** An action that `performAction` executes at once. */
export type ScriptedAction = Exclude<
  RingAction,
  | RowFault
  | TimedPathFault
  | { kind: 'mid-move crash' | 'trap' | 'late return' | 'graceful restart' | 'await stage' }
>

export interface RingStep {
  readonly at: Millis
  readonly action: RingAction
}

/** What happens to the ring before clients and faults start. */
export interface RingPrelude {
  /** The number of rows that are written once, so that only streaming takes them to a new replica. */
  readonly rows?: number
  /** The number of custom settings already in the ring record. */
  readonly settings?: number
  /** A node that died `ago` milliseconds earlier, with `autoReplace` enabled. */
  readonly death?: { readonly node: string; readonly ago: Millis }
  /** Initial members that were restarted at another address. */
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
  /** The agents' setting `joiningNodeTimeout`. */
  readonly joinerTimeout: Millis
  /** Whether all nodes are ephemeral. */
  readonly ephemeral: boolean
  /** The automatic policies must have finished this long after the faults. */
  readonly within: Millis
  /** Present if the steps are an outage from which the cluster must come back. */
  readonly outage?: OutageExpectations
}

export interface OutageExpectations {
  /** The agents' setting of this name. */
  readonly minTombstoneAge: Millis
  /** The nodes that never return, and that must stay members because a keyspace needs them. */
  readonly kept: readonly string[]
  /** A node that dies in another datacenter, and the time by which it must have been removed. */
  readonly bystander?: { readonly node: string; readonly removedBy: Millis }
}

/** The application that runs on every agent, from the start of the fault phase. */
export interface ApplicationPlan {
  readonly shards: number
  /** Whether some calls of `answer` never return. */
  readonly answersHang: boolean
  /** Whether some calls of a shard's `stop` never return. */
  readonly stopsHang: boolean
}

export interface ApplicationHostPlan {
  readonly count: number
  /** What happens to the ring while they run. Nothing follows a rebuild. */
  readonly episodes: readonly ('restart' | 'recovery' | 'rebuild')[]
}

export interface RingLongSpan extends LongSpan {
  /** Requested just before the span, so that the change may have to wait for its end. */
  readonly request?: ScenarioRequest
}

export interface RingScenario {
  readonly name: string
  /** The number of nodes, from the start of `nodes`, that bootstrap the ring. */
  readonly initialSize: number
  readonly nodes: readonly PlannedNode[]
  readonly links: readonly LinkOverride[]
  /** See `Scenario.cores`. */
  readonly cores?: number
  readonly tokens: number
  /** The replication factor per datacenter of the clients' keyspace. */
  readonly replicationFactor: number
  readonly load: Workload
  /** The maximum disk latency for a row. */
  readonly maxRowLatency: Millis
  /** The maximum disk latency for node state, in addition to the base latency of 1 ms. */
  readonly maxWriteLatency: Millis
  readonly engine?: EngineLimits
  /** Lower sizes at which the ring uses the code for large rings. */
  readonly thresholds?: Partial<SizeThresholds>
  readonly prelude?: RingPrelude
  readonly policies?: Policies
  readonly application?: ApplicationPlan
  /** Replaces the recovery phase. */
  readonly drill?: Drill
  /**
   * The highest feature level of the nodes; by default the current one. The level is part of every
   * record's digest, which seeds tokens and turns, so another level gives another run.
   */
  readonly features?: number
  /** In chronological order. */
  readonly steps: readonly RingStep[]
  /** The duration of the fault phase. */
  readonly faultPhase: Millis
  /**
   * Whether the agents have their default timings and rates, and repair on their own schedule.
   * Otherwise they delete obsolete ranges early, may stream slowly, and need a `repairInterval` to repair.
   */
  readonly usesDefaults?: boolean
  /** The mean interval between the repair rounds that the run triggers at each node. */
  readonly repairInterval?: Millis
  /** Set if external stores hold the rows: the mean time between failures of their connections. */
  readonly storeFailureInterval?: Millis
  /**
   * This node stays dead after the fault phase. Work that does not need it must complete within the
   * given time.
   */
  readonly deadNode?: { readonly node: string; readonly within: Millis }
  /** Whether crashed nodes stay dead in the recovery phase, instead of being restarted. */
  readonly staysDead?: boolean
  /** Whether a datacenter fails once all else is checked. Locks and ring changes must survive. */
  readonly failover?: boolean
  /** Whether a datacenter is lost for good and removed, once everything else is checked. */
  readonly removesDatacenter?: boolean
  /** Once the rows are checked, these follow each other under load, and the checks are repeated. */
  readonly longSpans?: readonly RingLongSpan[]
  /** The number of gossip-only members that join the ring once its rows are checked. */
  readonly gossipOnlyMembers?: number
  /** These hosts start once everything else is checked. */
  readonly applicationHosts?: ApplicationHostPlan
  /** Whether the operator relies only on the doctor's advice in the recovery phase. */
  readonly followsAdvice?: boolean
  /** Whether a script deletes the disk of each node whose decommission an agent confirms. */
  readonly deletesDisks?: boolean
  /**
   * Disk faults that are injected one at a time once all replicas are equal. Only a `disk hang` overlaps
   * with the next fault.
   */
  readonly finalRowFaults?: readonly RowFault[]
  /** After those, this node stops, the action requests a movement, and the node starts from a backup. */
  readonly restoreBeforeMove?: {
    readonly node: string
    readonly action: ScriptedAction
    /** Whether repair makes no progress until the movement has ended, as with very many rows. */
    readonly holdsRepair: boolean
  }
  /** Initial members that support only the previous release's feature level until the given time. */
  readonly olderBuilds?: readonly { readonly name: string; readonly until: Millis }[]
}

export function hasRepair({
  usesDefaults,
  repairInterval,
}: Pick<RingScenario, 'usesDefaults' | 'repairInterval'>): boolean {
  return usesDefaults === true || repairInterval !== undefined
}

/** The kinds of change that operators request. Nodes request the other kinds themselves. */
const OPERATOR_CHANGE_KINDS: ReadonlySet<string> = new Set<RingChange['kind']>([
  'leave',
  'remove',
  'rebalance',
  'reweight',
  'create',
  'drop',
  'alter',
])

/** Executes a scenario action now. `Traps`, `PathFaults` and `applyRowFault` handle the remaining kinds. */
export function performAction(world: World, action: ScriptedAction): void {
  switch (action.kind) {
    case 'request': {
      const host = world.host(action.by)
      const change = toRingChange(world, action.request, action.by)
      return change && world.sendCommand(host, { kind: 'intend', change })
    }
    case 'replace': {
      const host = world.host(action.by)
      if (host.node !== undefined || host.startCount > 0) return
      host.replaces = world.host(action.node).hostId
      return void world.start(host, world.seedsOf(host))
    }
    case 'settings': {
      const host = world.host(action.node)
      world.crash(host)
      host.rack = action.rack ?? host.rack
      if (action.replaces !== undefined) host.replaces = world.host(action.replaces).hostId
      return void world.start(host, world.seedsOf(host))
    }
    default:
      return injectFault(world, action)
  }
}

function toRingChange(world: World, request: ScenarioRequest, by: string): RingChange | undefined {
  switch (request.kind) {
    case 'create':
    case 'alter': {
      const { kind, keyspace: name = KEYSPACE, replicationFactor, dc } = request
      return {
        kind,
        name,
        replication:
          dc === undefined
            ? replicateInEachDc(world, replicationFactor)
            : networkTopologyStrategy({ [dc]: replicationFactor }),
      }
    }
    case 'drop keyspace':
      return { kind: 'drop', name: request.keyspace }
    case 'decommission':
      return toDecommission(world, request)
    case 'remove': {
      const hostIds = [world.host(request.node).hostId]
      return { kind: 'remove', hostIds, loseData: request.loseData }
    }
    case 'rebalance':
      return { kind: 'rebalance', bar: 1010 }
    case 'reweight': {
      const { hostId } = world.host(request.node)
      return { kind: 'reweight', hostId, weight: Math.round(request.weight * 1000) }
    }
    case 'cancel': {
      const moves = world.host(by).node?.record?.record.moves ?? []
      const hostId = request.node === undefined ? undefined : world.host(request.node).hostId
      const move =
        hostId === undefined
          ? moves[0]
          : listMoveParts({ moves }).find((part) => listPartNodes(part).includes(hostId))
      return move && { kind: 'cancel', move: move.id }
    }
    case 'cancel intent': {
      const intents = world.host(by).node?.lazyRingView().pendingRequests ?? []
      const pending = intents.find(({ change }) => OPERATOR_CHANGE_KINDS.has(change.kind))
      return pending && { kind: 'cancel', move: pending.id }
    }
    case 'cancel join': {
      const { hostId } = world.host(request.node)
      const intents = world.host(by).node?.lazyRingView().pendingRequests ?? []
      const join = intents.find(
        ({ change }) => change.kind === 'join' && change.who.hostId === hostId,
      )
      return join && { kind: 'cancel', move: join.id }
    }
    case 'raise floor': {
      const host = world.host(by)
      const time = host.node?.time(world.readClock(host))
      return time === undefined ? undefined : { kind: 'raiseFloor', time: Math.floor(time) }
    }
    case 'configure':
      return request
  }
}

/** @returns undefined if the successor is not running, which the API refuses */
function toDecommission(
  world: World,
  { node, force, to }: Extract<ScenarioRequest, { kind: 'decommission' }>,
): RingChange | undefined {
  const leave = { kind: 'leave', hostId: world.host(node).hostId, force } as const
  if (to === undefined) return leave
  const identity = world.host(to).node?.table.identity(0)
  return identity && { ...leave, to: createJoiningNode(identity, MAX_FEATURE_LEVEL) }
}

/**
 * Places all nodes of a scenario in one rack. The first `initialSize` nodes bootstrap the ring; the
 * others are not started.
 */
export function placeInOneRack(
  { nodes }: RingScenario,
  initialSize: number,
): Pick<RingScenario, 'initialSize' | 'nodes'> {
  const placed = nodes.map(({ name }, i) => {
    return { name, dc: 'dc1', rack: 'rack1', startAt: i < initialSize ? 0 : null }
  })
  return { initialSize, nodes: placed }
}

/** Returns the change that creates a keyspace with this replication factor in each datacenter. */
export function createKeyspaceChange(
  world: World,
  name: string,
  replicationFactor: number,
): RingChange {
  return { kind: 'create', name, replication: replicateInEachDc(world, replicationFactor) }
}

/** Returns a replication strategy with this factor in each datacenter that can store rows. */
function replicateInEachDc(world: World, replicationFactor: number): Replication {
  const members = world.live.flatMap(({ node }) => node?.record?.record.members ?? [])
  const dcs = [...new Set(members.flatMap((it) => (isTieBreaker(it) ? [] : [it.dc])))].sort()
  return networkTopologyStrategy(Object.fromEntries(dcs.map((dc) => [dc, replicationFactor])))
}
