/** The open components that `start.ts` hands to a running agent. */
import type { Address } from '../../base/machine.js'
import type { Node } from '../../node/node.js'
import type { Finding } from '../../reports/finding.js'
import type { AgentOptions } from '../agent-interface.js'
import type { AccessControl } from '../api/api-security.js'
import type { Api } from '../api/server.js'
import type { Configuration } from '../configuration/configuration.js'
import type { OpenedDataDirectory } from '../disk/data-directory.js'
import type { Log } from '../events/log.js'
import type { NodeMachine, TransportEncryption } from '../feature.js'
import type { LoadedFeatures } from '../loaded-features.js'
import type { Resolver } from '../net/seeds.js'
import type { AgentTransport } from '../net/transport.js'
import type { Scope } from '../system/scope.js'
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

export interface AgentComponents {
  readonly configuration: Configuration
  readonly options: AgentOptions
  readonly scopes: AgentScopes
  readonly features: LoadedFeatures
  readonly node: Node
  /** The node itself, or a feature's wrapper around it. */
  readonly machine: NodeMachine
  readonly name: string
  readonly address: Address
  /** Undefined if authentication is disabled. */
  readonly access: AccessControl | undefined
  readonly api: Api | undefined
  /** The address for members of the same datacenter, if it differs. */
  readonly internalAddress: Address | undefined
  readonly transport: AgentTransport
  readonly opened: OpenedDataDirectory
  /**
   * The reason, if any, why this agent must not bootstrap a ring although its data directory has
   * none.
   */
  readonly bootstrapObstacle: Finding | undefined
  /** Undefined if there is no keyring. */
  readonly encryption: TransportEncryption | undefined
  readonly log: Log
  readonly resolver: Resolver
}
