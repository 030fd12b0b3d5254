/**
 * The interface through which API routes read and control the agent. All values are read at request
 * time.
 */
import type { AdvisedRejection } from '../../base/advice.js'
import type { NodeCommand } from '../../cluster/node.js'
import type { Finding } from '../../cluster/reports/finding.js'
import type { ServiceSources } from '../../features/services/agent/services.js'
import type { EncodedRecord } from '../../cluster/record/record-codec.js'
import type { StoreReplica } from '../../features/kv/core/repair/store-replica.js'
import type { RingView } from '../../cluster/reports/ring-view.js'
import type { ConnectTestResult } from '../../cluster/reports/suspected.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView } from '../../gossip/view.js'
import type { RepairNow } from '../../features/kv/core/repair/repair-now.js'
import type { KeyValue } from '../../features/kv/core/requests/key-value.js'
import type { Snapshots } from '../../features/kv/core/streaming/snapshots.js'
import type { EventDetails } from '../events/events.js'
import type { Journal } from '../events/journal.js'
import type { Log } from '../events/log.js'
import type { Counter } from '../system/counter.js'
import type { LiveSettings } from '../configuration/live-settings.js'
import type { AgentLocks } from '../../features/locks/agent/locks.js'
import type { SharedGroup } from '../../features/sharding/agent/shared-group.js'
import type { Readiness } from '../health/readiness.js'

/** How an agent can be stopped. */
export type StopHow = 'leave' | 'drain' | 'now'

/** An audit entry for an operator's request, whether or not it succeeded. */
export interface OperatorAction {
  /** The name of the API token. */
  readonly by: string
  readonly request: string
  readonly requestId: string
  readonly wish: string
  /** HTTP status code. */
  readonly status: number
}

/**
 * A period in which one PostgreSQL instance was a database's primary. Times are in epoch
 * milliseconds.
 */
export interface PrimaryTerm {
  /** The Patroni namespace. Undefined in terms stored by older versions. */
  readonly namespace?: string | undefined
  readonly database: string
  readonly primary: string
  /** The node whose agent the primary's Patroni uses. */
  readonly host: HostId
  readonly since: number
  readonly until: number | null
  /** If the term ended by timeout, the time of the last contact. */
  readonly heard: number | null
}

export interface ApiSources {
  view(): GossipView
  /** The current ring record, or undefined if there is none yet. */
  record(): EncodedRecord | undefined
  /** The node's full ring state, including past records. */
  ring(): RingView
  /**
   * Why this agent has not joined the existing ring, for reasons that the node's state does not
   * show.
   */
  readonly notInRingFinding?: () => Finding | undefined
  evidence(hostId: HostId): readonly Evidence[]
  /** The result of the last connection attempt to a member's advertised address. */
  getConnectResult(hostId: HostId): ConnectTestResult | undefined
  readiness(): Readiness
  readonly locks: AgentLocks
  /** The shard groups that this agent's application takes part in. */
  groups(): readonly Pick<SharedGroup, 'group' | 'own' | 'acquiredCount'>[]
  readonly journal: Journal
  readonly log: Pick<Log, 'say' | 'writes'>
  readonly settings: LiveSettings
  readonly lockTtl: number
  /** Limit on event stream subscribers and, separately, on ring record subscribers. */
  readonly streams: number
  /** Absent without --kv. */
  readonly kv?: KeyValue | undefined
  /** The external store that this agent serves. Absent without --own-data. */
  readonly ownStore?: StoreReplica | undefined
  /**
   * The epoch up to which obsolete ranges have been deleted, or null if the agent stores no rows.
   */
  cleanedEpoch(): number | null
  /** Starts repair ahead of schedule. Absent if the agent stores no rows. */
  readonly triggerRepair?: RepairNow['triggerRepair'] | undefined
  /** Reads all rows of the cluster. Absent without --kv. */
  readonly snapshots?: Snapshots | undefined
  /** The cluster's service catalogue and this agent's own services. */
  readonly services: ServiceSources
  /** Socket, stream and disk counters since startup. */
  traffic(): readonly Counter[]
  /**
   * Submits a command to the node.
   * @returns the reason if it was rejected, otherwise undefined
   */
  command(command: NodeCommand): AdvisedRejection | undefined
  addSeeds(seeds: readonly string[]): void
  /** Records an authenticated operator request. */
  auditOperatorAction(action: OperatorAction): void
  /**
   * The primary terms of the databases that Patroni manages, newest first per database.
   *
   * @throws {LockError}
   */
  primaries(): Promise<readonly PrimaryTerm[]>
  /**
   * Findings about databases that accept no writes, if Patroni uses this agent.
   * @param outage why Patroni's store is unavailable
   */
  readonly findUnwritableDatabases?: (outage: Finding<string> | undefined) => readonly Finding[]
  /** Reports that a database has a new primary. */
  reportNewPrimary(details: EventDetails['database.primary']): void
  /** Reports that Patroni's store is nearly full, or clears that finding if given undefined. */
  reportPatroniStoreFull(finding: Finding | undefined): void
  /** Starts stopping the agent, without waiting for it. */
  stop(how: StopHow): void
  /** The API certificate's expiry in epoch milliseconds, or undefined for plain HTTP. */
  certificateExpiry?(): number | undefined
  /** The path of the agent's keyring, if it has one. */
  readonly keyring?: string | undefined
  /** Whether the keyring is the one in the data directory, which the agent manages itself. */
  readonly ownKeys?: boolean
  readonly release: string
  /** Seconds since the agent was started. */
  uptime(): number
}
