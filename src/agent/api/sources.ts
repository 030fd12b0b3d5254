/**
 * The interface through which API routes read and control the agent. All values are read at request
 * time.
 */
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import type { ReplicaState } from '../../reports/replica-state.ts'
import type { KnownRequests } from '../../reports/known-requests.ts'
import type { ConnectTestResult } from '../../reports/suspected.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Evidence } from '../../gossip/view.ts'
import type { Log } from '../events/log.ts'
import type { Counter } from '../system/counter.ts'
import type { LiveSettings } from '../configuration/live-settings.ts'
import type { Readiness } from '../health/readiness.ts'
import type { OperatorSources } from '../operator/operator-sources.ts'

/** How an agent can be stopped. */
export type StopMode = 'leave' | 'drain' | 'now'

/** An audit entry for an operator's request, whether or not it succeeded. */
export interface OperatorAction {
  /** The name of the API token. */
  readonly by: string
  /** The method and the path. */
  readonly request: string
  readonly requestId: string
  /** The start of the request body. */
  readonly body: string
  /** HTTP status code. */
  readonly status: number
}

export interface DataPlaneStatus {
  /** Whether the rows are in an external store instead of the built-in one. */
  readonly isExternal: boolean
  readonly isSnapshotRunning: boolean
  /** The last epoch at which obsolete ranges were deleted, or 0. */
  readonly cleanedEpoch: number
  readonly replicaState: ReplicaState
  /** Whether the disk hangs, even if `replicaState` names another fault. */
  readonly isStalled?: boolean
}

export interface ApiSources extends OperatorSources {
  /** The `history` of `ring()`, without the cost of describing all peers. */
  history(): readonly EncodedRecord[]
  /** The requests that were pending here when this node voted on one of the last epochs. */
  getKnownRequests(epoch: number): KnownRequests | undefined
  /** False until this agent has synchronized with its peers. Until then, it denies nothing. */
  knowsCluster(): boolean
  evidence(hostId: HostId): readonly Evidence[]
  /** The result of the last connection attempt to a member's advertised address. */
  getConnectResult(hostId: HostId): ConnectTestResult | undefined
  readiness(): Readiness
  /** The number of locks that a stop would release, and the names of a few. */
  heldLocks(): { readonly count: number; readonly names: readonly string[] }
  /** The highest fencing token that the lock voters report within a second. It never fails. */
  fetchHighestToken(): Promise<number>
  readonly log: Pick<Log, 'say' | 'writes'>
  readonly settings: LiveSettings
  /** In milliseconds. */
  readonly lockTtl: number
  /** Limit on event stream subscribers and, separately, on ring record subscribers. */
  readonly streams: number
  /** Undefined if the agent stores no rows. */
  dataPlane(): DataPlaneStatus | undefined
  /** Socket, stream and disk counters since startup. */
  traffic(): readonly Counter[]
  addSeeds(seeds: readonly string[]): void
  /** Records an authenticated operator request. */
  auditOperatorAction(action: OperatorAction): void
  /** Starts stopping the agent, without waiting for it. */
  stop(how: StopMode): void
  /** The API certificate's expiry in epoch milliseconds, or undefined for plain HTTP. */
  certificateExpiry?(): number | undefined
  /** The path of the agent's keyring, if it has one. */
  readonly keyring?: string | undefined
  /** Whether the keyring is the one in the data directory, which the agent manages itself. */
  readonly ownKeys?: boolean
  /** The path of the agent's tokens file, if it has one. */
  readonly tokensFile?: string | undefined
  /** The agent's version. */
  readonly release: string
  /** Seconds since the agent was started. */
  uptime(): number
}
