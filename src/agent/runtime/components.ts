/** The open components from which an agent is assembled. */
import type { Address, Millis } from '../../base/machine.ts'
import type { Node } from '../../node/node.ts'
import type { BuildInfo } from '../../cluster/changes/wire/build-metadata.ts'
import type { AgentOptions } from '../agent-interface.ts'
import type { AccessControl, Certificate } from '../api/api-security.ts'
import type { Api } from '../api/server.ts'
import type { Configuration } from '../configuration/configuration.ts'
import type { OpenedDataDirectory } from '../disk/data-directory.ts'
import type { Log } from '../events/log.ts'
import type { Host, NodeMachine, TransportEncryption } from '../feature.ts'
import type { LocalPeers } from '../joining/local-discovery.ts'
import type { Observer, HostObservation } from '../joining/observation.ts'
import type { RingClaim } from '../joining/ring-claim.ts'
import type { LoadedFeatures } from '../loaded-features.ts'
import type { Resolver } from '../net/seeds.ts'
import type { AgentTransport } from '../net/transport.ts'
import type { Scope } from '../system/scope.ts'

/** How long to wait for the last writes of the node and its features. */
const FLUSH_TIMEOUT_MS: Millis = 5000

/** The agent's scope, and its children in the order in which they close. */
export interface AgentScopes {
  readonly root: Scope
  /** The API and the other ports that clients use. */
  readonly listeners: Scope
  readonly features: Scope
  /** The node and its sockets. */
  readonly node: Scope
  /** Everything that has writes to flush. */
  readonly storage: Scope
  /** Files that must not outlive the agent, or a failed start. */
  readonly files: Scope
}

/** Creates the stages of the agent's teardown. The last one closes first. */
export function createScopes(root: Scope): AgentScopes {
  return {
    root,
    files: root.child(),
    // A component that hangs, such as a custom storage engine, must not block the shutdown.
    storage: root.child(FLUSH_TIMEOUT_MS),
    node: root.child(),
    features: root.child(),
    listeners: root.child(),
  }
}

export interface CoreApi extends Pick<Api, 'address' | 'drain'> {
  /** The API serves HTTPS if it has one. */
  readonly certificate?: Pick<Certificate, 'expiresAt'> | undefined
}

/** The components that an agent has on any platform. */
export interface CoreComponents {
  readonly configuration: Configuration
  readonly build: BuildInfo
  readonly log: Log
  readonly scopes: AgentScopes
  readonly options: AgentOptions
  readonly features: LoadedFeatures
  readonly transport: Host['transport']
  readonly node: Node
  readonly name: string
  readonly address: Address
  /** The address for members of the same datacenter, if it differs. */
  readonly internalAddress: Address | undefined
  readonly api: CoreApi | undefined
}

/** The components that `start.ts` opens for a real process. */
export interface AgentComponents extends CoreComponents {
  /** The facts for the bootstrap verdict at the start, and their observer. */
  readonly observations: readonly HostObservation[]
  readonly observeHost: Observer
  /** Whether the join token names a ring, but only this agent's own address. */
  readonly isTokenSelfAddressed: boolean
  /** Set if the seeds come from local discovery, and not from the settings or a join token. */
  readonly localPeers: LocalPeers | undefined
  /** Set for an embedded agent without `bind` and `seeds`, and for any ephemeral one with `new`. */
  readonly claim: RingClaim | undefined
  /** The node itself, or a feature's wrapper around it. */
  readonly machine: NodeMachine
  /** Undefined if authentication is disabled. */
  readonly access: AccessControl | undefined
  readonly api: Api | undefined
  readonly transport: AgentTransport
  readonly opened: OpenedDataDirectory
  /** Undefined if `encryption` is `off`. */
  readonly encryption: TransportEncryption | undefined
  readonly resolver: Resolver
}
