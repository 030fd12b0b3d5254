/**
 * The interface between the agent's kernel and its features. The kernel calls a `Feature`, and the
 * feature uses the kernel through `Host`. `src/features/list.ts` lists the features.
 */
import type { AdvisedRejection } from '../base/text/advice.ts'
import type { Address, Machine, Millis } from '../base/machine.ts'
import type { MessageText } from '../base/text/message.ts'
import type { Rpc, Service } from '../base/rpc.ts'
import type { Node, NodeCommand, NodeEvent } from '../node/node.ts'
import type { Finding } from '../reports/finding.ts'
import type { PastOutages } from '../reports/past-outage.ts'
import type { RingView } from '../reports/ring-view.ts'
import type { SafeStopDeps } from '../stops/safe-stop.ts'
import type { HostId } from '../gossip/identity.ts'
import type { Evidence, GossipView } from '../gossip/view.ts'
import type { AgentOptions } from './agent-interface.ts'
import type { AccessControl, Certificate } from './api/api-security.ts'
import type { Handlers } from './api/route-handler.ts'
import type { ApiSources, DataPlaneStatus } from './api/sources.ts'
import type { Throughput } from './api/responses/throughput.ts'
import type { Configuration } from './configuration/configuration.ts'
import type { EventDetails, EventName } from './events/events.ts'
import type { AgentEventListener } from './events/journal.ts'
import type { Log } from './events/log.ts'
import type { KeyringOwner } from './health/connectivity-monitor.ts'
import type { LocalFindings } from './health/local-findings.ts'
import type { KeyOwners } from './key-owners.ts'
import type { ListeningAddress } from './net/listening-address.ts'
import type { TransportCipher } from './net/transport-cipher.ts'
import type { AgentTransport } from './net/transport.ts'
import type { AgentClock } from './system/clock.ts'
import type { Counter, MetricReporter } from './system/counter.ts'
import type { Scope } from './system/scope.ts'
import type { LinkObserver } from '../base/link-observer.ts'
import type { ReservedKey } from '../base/metadata-keys.ts'

/** What a feature's `index.ts` exports as `feature`. Every member is optional. */
export interface Feature<State extends FeatureState = FeatureState> {
  /**
   * Makes those checks of the feature's start that open and change nothing, for `agent --check`.
   * @throws {OperatorError} as the start would
   */
  check?(configuration: Configuration): void | Promise<void>
  /** Binds ports. It runs before the data directory is opened, so that a conflict fails early. */
  listen?(startup: ListenContext): Promise<State>
  /** Returns a machine that the agent drives in place of its node. */
  wrapNode?(self: LocalNode, startup: StartupContext): Promise<NodeMachine | undefined>
  /** Creates the feature's components. A feature has `listen` or `open`, but not both. */
  open?(host: Host): State | Promise<State>
  /**
   * Creates route handlers, on the API's first request. If no feature that is on has a requested
   * route, the features that are off are imported and asked too, so that they can explain why.
   */
  routes?(sources: AgentSources): readonly RouteSet[]
  /** Returns findings for the doctor. They are listed before those of earlier features. */
  findings?(sources: AgentSources, context: DiagnosisContext): readonly Finding<string>[]
  /** Returns what `murmur explain` shows about a member in addition to its gossip history. */
  evidence?(sources: AgentSources, member: { hostId: HostId; name: string }): readonly Evidence[]
  /** Reports the current values of the feature's metrics, at each scrape. */
  metrics?(sources: AgentSources, report: MetricReporter): void
  readonly security?: SecurityProvider
}

/**
 * A feature's part of one agent. The feature may add members for its own routes and for the
 * features that depend on it, which look it up with `FeatureSet.get`.
 */
export interface FeatureState {
  /** Members that are added to the public `Agent`. */
  readonly facade?: object
  /** Sockets that the agent reopens if they stop listening. */
  readonly listeners?: readonly ListeningAddress[]
  readonly dataPlane?: DataPlaneHooks
  readonly peerRpc?: PeerRpc
  /** Runs just before gossip starts, so peers see what it publishes from the beginning. */
  start?(): void
  /** Receives every event of the node. */
  onEvent?(event: NodeEvent): void
  /** Called when the keys that encrypt the agent's traffic may have changed. */
  onKeysChanged?(): void
  /** The first step of a graceful stop: makes clients send new work to other nodes. */
  withdraw?(): Promise<unknown>
  /**
   * The second step: hands over the application's state, for which it may still need the API.
   * @param deadline when waits for the application must end, on the monotonic clock
   */
  handOver?(deadline: Millis): Promise<void>
  /** Undoes a completed `handOver`, because the ring has refused the decommission that followed it. */
  takeBack?(): void
  /** The third step: finishes the remaining work. Later features in the list drain first. */
  drain?(): Promise<void>
  /** The last step, once peers know of the stop: finishes what they have already asked for. */
  finish?(): Promise<void>
  /** Returns the URL that a member's application has published. */
  readonly getMemberUrl?: (hostId: HostId) => string | undefined
  /** Returns a member's outages that are over. It does not wait long for the disk. */
  readonly listPastOutages?: (hostId: HostId) => Promise<PastOutages>
  /** Returns the locks that a stop would release. */
  readonly getHeldLocks?: ApiSources['heldLocks']
  readonly fetchHighestToken?: ApiSources['fetchHighestToken']
}

/** What every startup step of a feature gets. */
export interface StartupContext {
  readonly configuration: Configuration
  readonly log: Log
  /** Closes when the agent stops, or fails to start. */
  readonly scope: Scope
}

export interface ListenContext extends StartupContext {
  /** Undefined if authentication is disabled. */
  readonly access: AccessControl | undefined
  /** Whether a TCP listener gives other users of this host only the role `read`. */
  readonly checksUsers: boolean
  /** Resolves when the agent starts. Requests must wait for it. */
  readonly host: Promise<Host>
}

/** An agent as its features see it, on any platform. Its `scope` closes just before the node stops. */
export interface Host extends StartupContext {
  readonly options: AgentOptions
  readonly clock: AgentClock
  /** Closes last, after the sockets. The agent waits a few seconds for its tasks. */
  readonly storageScope: Scope
  readonly address: Address
  /** For reading only. All input must go through `command`. */
  readonly node: Node
  /** The problems that this agent gossips about itself. */
  readonly findings: LocalFindings
  readonly isStopping: boolean
  /** While a feature opens, only the earlier ones have a state. */
  readonly features: FeatureSet
  readonly transport: AgentTransport | RpcNetwork
  readonly links: LinkObserver
  readonly sources: AgentSources
  readonly owners: KeyOwners
  /** Submits a command to the node. Returns the rejection, if any. */
  submitCommand(command: NodeCommand): AdvisedRejection | undefined
  /** Sets or deletes a metadata entry of this node. Returns the reason if it is rejected. */
  publish(key: ReservedKey, value: Uint8Array | null): string | undefined
  subscribe(listener: AgentEventListener): () => void
  /** @param about the member that the event concerns; by default, this node */
  emit<Name extends EventName>(
    event: Name,
    details: EventDetails[Name],
    about?: { readonly name: string; readonly hostId: HostId },
  ): void
  /** Why this agent has no ring; undefined if it has one. */
  explainNoRing(): Finding | undefined
  /** Call when the application needs a ring. If none forms soon, the agent logs advice. */
  expectRing(): void
  /** Warns of a state of the cluster, which can recur. Without a log, each call is a process warning. */
  warn(text: MessageText): void
}

/** The network of a platform without sockets, which carries RPC itself. */
export interface RpcNetwork {
  openRpc(use: RpcUse): Rpc
}

export interface RpcUse {
  /** Absent if the caller judges the outcome of its calls itself. */
  readonly links?: LinkObserver
  /** Whether it accepts the RPC connections of other nodes. Only one transport of an agent does. */
  readonly accepts?: boolean
}

/** This agent's node with its initial host ID and its name. */
export interface LocalNode {
  readonly node: Node
  readonly hostId: HostId
  readonly name: string
}

export type NodeMachine = Machine<NodeCommand, NodeEvent>

export interface RouteSet {
  readonly handlers: Partial<Handlers>
  /** Ends the handlers' open streams. */
  close?(): void
}

export interface DiagnosisContext {
  readonly view: GossipView
  readonly ring: RingView
  /** The findings of the features that come earlier in the list. */
  readonly found: readonly Finding<string>[]
  /** Whether only findings that a node is absent or suspected are needed. Others may be left out. */
  readonly onlyPresence?: boolean
}

/** Provided by the feature that stores this node's rows. */
export interface DataPlaneHooks extends DataPlaneStatus {
  readonly counters: readonly Counter[]
  /** Applies the setting `streamThroughput`. */
  setStreamingRate(mibPerSecond: number): void
  /** Resolves to whether the store serves, and completes a durable write within the timeout. */
  probeStore(timeout: Millis): Promise<boolean>
  /** Starts background work. It runs before the node publishes any other metadata. */
  connect(): void
  /** Adds an RPC service. The data plane accepts all of the agent's RPC connections. */
  serve(prefix: string, service: Partial<Service>): void
}

/** Provided by the feature that has an RPC transport on every agent. Safe stops and the tests of links need it. */
export interface PeerRpc extends Pick<SafeStopDeps, 'call'> {
  serve(prefix: string, service: Pick<Service, 'answer'>): void
}

/** Provided by the feature that protects the agent's API and its traffic. */
export interface SecurityProvider {
  /** @throws {OperatorError} if the tokens file would keep the agent from starting */
  checkTokensFile(path: string): Promise<void>
  openAccessControl(startup: StartupContext): Promise<AccessControl>
  openCertificate(startup: StartupContext): Promise<Certificate>
  openEncryption(startup: StartupContext): Promise<TransportEncryption>
  /** Returns which side has a keyring, or undefined if both or neither have one. */
  detectOneSidedEncryption(
    seed: Address,
    cluster: string,
    hasKeys: boolean,
  ): Promise<KeyringOwner | undefined>
}

/**
 * Whether a peer has this node's key. `silent` if it does not respond in time, and `unknown` if the
 * handshake fails otherwise, as with a peer that has no keys.
 */
export type KeyProbeResult = 'accepted' | 'rejected' | 'silent' | 'unknown'

export interface TransportEncryption {
  readonly cipher: TransportCipher
  readonly counters: readonly Counter[]
  start(host: Host): void
  /** Tests for each seed whether it has this node's key. */
  probeSeeds(seeds: readonly Address[]): Promise<KeyProbeResult[]>
  /** Resolves when a seed accepts this node's key, or none rejects it. */
  waitUntilKeyAccepted(seeds: readonly Address[]): Promise<unknown>
  /** Waits while the seed rejects this node's key, and returns whether it did. */
  waitIfRejectedBy(seed: Address): Promise<boolean>
}

/** What route handlers read: the kernel's state, and through `features` that of the features. */
export interface AgentSources extends ApiSources {
  readonly features: FeatureSet
  /** The requests for rows that the API has served. */
  readonly throughput: Throughput
}

/** A line of the feature list. */
export interface FeatureEntry {
  /** The feature's folder in `src/features`. */
  readonly name: string
  /** The features that it imports. If it has `load`, they must come earlier and be always on. */
  readonly requires?: readonly string[]
  /** The feature is on if one of these settings is in use. By default it is always on. */
  readonly enabledBy?: readonly (keyof Configuration)[]
  /** Imports its `index.ts`. Absent if the feature has only commands. */
  readonly load?: () => Promise<{ readonly feature: Feature }>
  /** Whether its `cli/index.ts` exports `commands`, which the CLI then imports. */
  readonly hasCommands?: true
}

/** The features of one agent. */
export interface FeatureSet {
  /** The features that are on, in the order of the list. */
  readonly enabled: readonly Feature[]
  /** Their states, in the same order. */
  readonly states: readonly FeatureState[]
  /** Returns a feature's state, or undefined if the feature is off. */
  find<State extends FeatureState>(feature: Feature<State>): State | undefined
  /** Returns the state of a feature that is on. */
  get<State extends FeatureState>(feature: Feature<State>): State
  /** Imports the features that are off. They are never opened. */
  loadDisabled(): Promise<readonly Feature[]>
}
