/**
 * A scenario as plain data: the nodes, their links and settings, and the timed faults. It can be
 * drawn from a seed, read from a file or built in code.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { SettingValues } from '../../src/base/settings/settings.ts'
import { clusterSettings } from '../../src/cluster/cluster-settings.ts'
import { ringSettings } from '../../src/cluster/ring-settings.ts'
import { streamThroughput } from '../../src/cluster/stream-throughput.ts'
import type { BaselineSwitches } from '../../src/gossip/baseline.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import type { Profile } from '../../src/gossip/settings.ts'
import type { Fault, FaultStep } from './fault.ts'
import type { PlannedGraph } from './graph.ts'
import { listLinks } from './link-table.ts'
import { FAULT_FREE_LINK, type LinkOverride } from './links.ts'

export interface PlannedNode {
  readonly name: string
  readonly dc: string
  readonly rack: string
  /** The kind of node that it is, if the scenario has drawn it for one. */
  readonly group?: string
  /** null if only a step starts the node. */
  readonly startAt: Millis | null
  /**
   * Whether the node exists only so that its join is measured. It does not count towards the size
   * of the cluster, and a protocol without joins runs without it.
   */
  readonly isExtra?: boolean
  /** Whether the node has no tokens. Only ring-change scenarios have such nodes. */
  readonly tieBreaker?: boolean
  /** Whether the host's agent runs with `--standby`. Only ring-change scenarios have such nodes. */
  readonly standby?: boolean
  /** Whether the host runs the membership library instead of an agent. */
  readonly gossipOnly?: boolean
  /** The names of its seeds. Nodes with the same list form a cluster. By default, the first nodes. */
  readonly seeds?: readonly string[]
}

/** The settings that decide how requested changes of the ring proceed. */
export const plannedRingSettings = {
  ...ringSettings,
  batchWindow: clusterSettings.batchWindow,
  streamThroughput,
}

export type PlannedRingSettings = SettingValues<typeof plannedRingSettings>

/** The ring with which a formed cluster starts, and the changes that are requested of it. */
export interface PlannedRing {
  readonly tokens: number
  /** The replication factor of its only keyspace. */
  readonly replicas: number
  /** The size of one replica of all data. If it is 0, streaming takes no time. */
  readonly dataBytes: number
  /** Those that the outputs state. The others have their defaults. */
  readonly settings: Partial<PlannedRingSettings>
  readonly requestedAt: Millis
  /** The nodes that a step starts at that time. */
  readonly joining: readonly string[]
  /** The members that then request their own decommission. */
  readonly leaving: readonly string[]
  /** The members that a step has stopped earlier, and whose removal `operator` then requests. */
  readonly dead: readonly string[]
  readonly operator: string
}

export interface Scenario {
  readonly name: string
  /** Whether it is a named scenario, whose durations adapt to the settings. */
  readonly isBuiltIn?: boolean
  readonly nodes: readonly PlannedNode[]
  /**
   * Whether the nodes that start at time 0 begin as a formed cluster. In a large cluster, discovery
   * would take too long.
   */
  readonly settled?: boolean
  /**
   * If set, each node's seeds are one DNS name, which lists a process until this long after its end.
   */
  readonly dnsLag?: Millis
  /** If set, all nodes share this many CPU cores, and their work costs what it costs an agent. */
  readonly cores?: number
  /** Without it, all nodes are neighbours. */
  readonly graph?: PlannedGraph
  /** Later overrides take precedence. */
  readonly links: readonly LinkOverride[]
  readonly settings: { readonly profile: Profile } & Partial<ProtocolSettings>
  /** Set if the nodes run a SWIM baseline. */
  readonly baseline?: BaselineSwitches
  /** Without it, the nodes only gossip. */
  readonly ring?: PlannedRing
  /** In any order. */
  readonly steps: readonly FaultStep[]
  /** The time over which the cost of a workload is measured. Its publications are among the steps. */
  readonly workload?: { readonly from: Millis; readonly to: Millis }
  /** The duration of the fault phase. A fault that lasts longer extends it. */
  readonly faultPhase: Millis
  /** The duration of the recovery phase, by whose end all live nodes must agree. */
  readonly recoveryPhase: Millis
  /** The length of the run, in place of the two phases and any overtime. */
  readonly duration?: Millis | undefined
  /** Whether a second run has an outage in place of each crash, see `scenarios/dead-host.ts`. */
  readonly deadHost?: boolean
  /** Whether time jumps ahead between steps while the nodes only probe, see `idle-time.ts`. */
  readonly skipsIdleTime?: boolean
  /** Whether `murmur simulate` adds the checks of `swarm/gossip/checks.ts`. */
  readonly swarmChecks?: boolean
}

export function getClusterSize({ nodes }: Pick<Scenario, 'nodes'>): number {
  return nodes.filter(({ isExtra }) => isExtra !== true).length
}

export function countPublications({ steps }: Pick<Scenario, 'steps'>): number {
  return steps.filter(({ fault }) => fault.kind === 'publish').length
}

/** The settings of gossip and of the ring that the scenario sets, as text without units. */
export function listChangedSettings({ settings, ring }: Scenario): [name: string, value: string][] {
  return Object.entries({ ...settings, ...ring?.settings })
    .filter(([name]) => name !== 'profile')
    .map(([name, value]) => [name, String(value)])
}

export function getFaultPhaseEnd({ steps, faultPhase }: Scenario): Millis {
  return steps.reduce(
    (end, { at, fault }) => Math.max(end, at + getFaultDuration(fault)),
    faultPhase,
  )
}

/** When a run ends, unless it ends early or gets overtime. */
export function getPlannedEnd(scenario: Scenario): Millis {
  return scenario.duration ?? getFaultPhaseEnd(scenario) + scenario.recoveryPhase
}

/** Only a run that skips idle time can last longer. */
export const MAX_UNSKIPPED_MS: Millis = 30 * 86_400_000

/** The times at which a node starts, a fault begins or ends, or the fault phase ends, in order. */
export function listStepTimes({ nodes, steps, faultPhase }: Scenario): Millis[] {
  return [
    ...nodes.map(({ startAt }) => startAt ?? 0),
    ...steps.flatMap(({ at, fault }) => [at, at + getFaultDuration(fault)]),
    faultPhase,
  ].sort((a, b) => a - b)
}

/** Only CPU contention may be permanent: the nodes must converge despite it. */
export function isPermanentFault(fault: Fault): boolean {
  return fault.kind === 'cpu contention' && fault.span === undefined
}

/** Returns 0 for instantaneous and permanent faults. */
export function getFaultDuration(fault: Fault): Millis {
  return 'span' in fault ? (fault.span ?? 0) : 0
}

/** The highest loss of any link while no fault is active, 0..1. */
export function findLastingLoss({ nodes, links }: Pick<Scenario, 'nodes' | 'links'>): number {
  return listLinks(nodes, FAULT_FREE_LINK, links).reduce((max, { loss }) => Math.max(max, loss), 0)
}
