/**
 * What the API reads and does: the agent as its routes see it. Everything here is asked at the
 * moment of a request.
 */
import type { AdvisedRefusal } from '../../base/advice.js'
import type { NodeCommand } from '../../cluster/node.js'
import type { Finding } from '../../cluster/reports/finding.js'
import type { ServiceSources } from '../services/services.js'
import type { EncodedRecord } from '../../cluster/record/record-bytes.js'
import type { StoreReplica } from '../../rows/repair/store-replica.js'
import type { RingView } from '../../cluster/reports/ring-view.js'
import type { Knock } from '../../cluster/reports/suspected.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView } from '../../gossip/view.js'
import type { RepairNow } from '../../rows/repair/repair-now.js'
import type { KeyValue } from '../../rows/requests/key-value.js'
import type { Snapshots } from '../../rows/copying/snapshots.js'
import type { EventDetails } from '../events/events.js'
import type { Journal } from '../events/journal.js'
import type { Log } from '../events/log.js'
import type { Counter } from '../system/counter.js'
import type { LiveSettings } from '../configuration/live-settings.js'
import type { AgentLocks } from '../locks/locks.js'
import type { SharedGroup } from '../locks/shared-group.js'
import type { Readiness } from '../health/readiness.js'

/** How an agent can be stopped. */
export type StopHow = 'leave' | 'drain' | 'now'

/** What an operator did or tried. */
export interface OperatorAction {
  /** The name of the token. */
  readonly by: string
  readonly request: string
  readonly requestId: string
  readonly wish: string
  /** Of HTTP. */
  readonly status: number
}

/** For how long one PostgreSQL was the primary of a database; times in epoch milliseconds. */
export interface PrimaryTerm {
  /** Of Patroni; undefined in what an earlier release has stored. */
  readonly namespace?: string | undefined
  readonly database: string
  readonly primary: string
  /** The id of the node whose agent its Patroni asks. */
  readonly host: HostId
  readonly since: number
  readonly until: number | null
  /** When it was heard last, where it ended by silence. */
  readonly heard: number | null
}

export interface ApiSources {
  view(): GossipView
  /** The record that the node acts on, undefined before there is one. */
  record(): EncodedRecord | undefined
  /** All that it holds of the chain. */
  ring(): RingView
  /** Why this agent is not in the ring that others have, where it knows more than its node. */
  readonly outside?: () => Finding | undefined
  evidence(hostId: HostId): readonly Evidence[]
  /** What became of the last connection that was tried to where a member says it is. */
  knock(hostId: HostId): Knock | undefined
  readiness(): Readiness
  readonly locks: AgentLocks
  /** Groups whose parts the program of this agent shares with others. */
  groups(): readonly Pick<SharedGroup, 'group' | 'own' | 'taken'>[]
  readonly journal: Journal
  readonly log: Pick<Log, 'say' | 'writes'>
  readonly settings: LiveSettings
  readonly lockTtl: number
  /** Most programs that follow events at a time, and as many the records of the ring. */
  readonly streams: number
  /** Absent without --kv. */
  readonly kv?: KeyValue | undefined
  /** The store in another process that it serves. Absent without --own-data. */
  readonly ownStore?: StoreReplica | undefined
  /** As `AgentDataPlane.cleaned`; null where no rows are kept. */
  cleaned(): number | null
  /** Has copies compared before their turn, see `RepairNow`. Absent where none are kept. */
  readonly hasten?: RepairNow['hasten'] | undefined
  /** Reads all rows of the cluster. Absent without --kv. */
  readonly snapshots?: Snapshots | undefined
  /** The services of all agents, and those of this one. */
  readonly services: ServiceSources
  /** Totals of sockets, streams and the disk since the start. */
  traffic(): readonly Counter[]
  /** Gives the node a command. @returns why it was refused; undefined when it was not */
  command(command: NodeCommand): AdvisedRefusal | undefined
  /** Adds seeds. */
  meet(seeds: readonly string[]): void
  /** An operator has asked for a change, with a token. */
  operated(deed: OperatorAction): void
  /** Of the databases that Patroni keeps here, the newest of each first. @throws {LockError} */
  primaries(): Promise<readonly PrimaryTerm[]>
  /** The databases that take no writes, where a Patroni asks this agent. @param outage why its store does not answer */
  readonly unwritable?: (outage: Finding<string> | undefined) => readonly Finding[]
  /** Another PostgreSQL takes writes. */
  succeeded(succession: EventDetails['database.primary']): void
  /** The store of Patroni is nearly full; undefined: it is not any more. */
  filled(finding: Finding | undefined): void
  /** Begins to stop. */
  stop(how: StopHow): void
  /** When the certificate of the API ends, in epoch milliseconds; undefined for plain HTTP. */
  certificateEnd?(): number | undefined
  /** The path of the agent's keyring; undefined where it has none. */
  readonly keyring?: string | undefined
  /** Whether that is the keyring in its data directory, which it changes itself. */
  readonly ownKeys?: boolean
  readonly release: string
  /** Seconds since the agent was started. */
  uptime(): number
}
