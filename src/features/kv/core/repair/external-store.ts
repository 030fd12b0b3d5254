/**
 * Node metadata about external stores, which run as a separate process next to their agent.
 * Publishes whether the local store is connected, whether it is up to date, and for which epoch it
 * has handed over the rows that it no longer owns. Also reads the entries of other nodes.
 */
import {
  CAUGHT_UP_METADATA_KEY,
  CLEANED_METADATA_KEY,
  EXTERNAL_STORE_METADATA_KEY,
  REPAIR_METADATA_KEY,
} from '../../../../base/metadata-keys.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { encodeCaughtUpGeneration } from '../../../../cluster/changes/wire/caught-up-metadata.ts'
import { decodeRepairMetadata } from '../../../../reports/metadata/repair-metadata.ts'
import type { ReplicaState } from '../../../../reports/replica-state.ts'
import { getLocalState, StatePublisher } from '../local-state.ts'
import { ClusterView } from '../cluster-view.ts'
import type { NodeCommand, NodeEvent } from '../../../../node/node.ts'
import { encodeNumberMetadata, decodeNumberMetadata } from './cleanup-metadata.ts'
import type { RepairSegment } from './segment.ts'
import { StoreReplica, type StoreReplicaDeps } from './store-replica.ts'

const WATCHED_KEYS: readonly string[] = [EXTERNAL_STORE_METADATA_KEY, REPAIR_METADATA_KEY]

/** A cluster view in which a node counts as down while its external store is not connected. */
export class ExternalStoreView extends ClusterView {
  /**
   * The session ID of each connected store, by node (see `EXTERNAL_STORE_METADATA_KEY`); bounded by
   * the members.
   */
  readonly sessionIds = new Map<HostId, number>()

  override get trusted(): boolean {
    return super.trusted && this.sessionIds.has(this.self)
  }

  /** A store need not connect for repair. Whether it is running is gossiped with its address. */
  override get replicaState(): ReplicaState {
    return getLocalState({ trusted: super.trusted, isNonVoting: this.isNonVoting })
  }

  override isPresent(hostId: HostId): boolean {
    return super.isPresent(hostId) && this.sessionIds.has(hostId)
  }
}

interface ExternalStoreDeps extends Pick<StoreReplicaDeps, 'wallTime' | 'after'> {
  readonly cluster: ExternalStoreView
  readonly sendCommand: (command: NodeCommand) => void
  /** Returns all ranges that this node owns, divided into repair segments. */
  readonly segments: () => readonly RepairSegment[]
  /** Called when a node's store has reconnected, or may be missing writes that nobody will resend. */
  readonly onReconnected: (hostId: HostId) => void
  /** Called when a node is up again, whose store has stayed connected to it. */
  readonly onReturned: (hostId: HostId) => void
}

export class ExternalStore {
  readonly replica: StoreReplica
  readonly statePublisher: StatePublisher
  private readonly deps: ExternalStoreDeps
  private generation = 0
  private isCaughtUp = false
  /**
   * The last repair report of each live member. A copy is kept because the report's list of missed
   * writes ends together with the session of the member's store. Bounded by the members.
   */
  private readonly repairReports = new Map<HostId, Uint8Array>()
  /** The last session of each member's store, which outlasts the member's absence. */
  private readonly lastSessionIds: Map<HostId, number>

  constructor(deps: ExternalStoreDeps) {
    this.deps = deps
    this.lastSessionIds = deps.cluster.untilLeavesRing.createMap()
    this.statePublisher = new StatePublisher({ ...deps, getState: () => deps.cluster.replicaState })
    this.replica = new StoreReplica({
      ...deps,
      onSessionChange: (sessionId) => this.handleSessionChange(sessionId),
      onCompared: () => this.publishIfCaughtUp(),
      onCleaned: (epoch) => this.publish(CLEANED_METADATA_KEY, encodeNumberMetadata(epoch)),
    })
  }

  handleEvent(event: NodeEvent): void {
    this.statePublisher.handleEvent(event)
    switch (event.kind) {
      case 'gossip.started':
      case 'self.reborn':
        this.generation = event.self.generation
        this.isCaughtUp = false
        break
      case 'member.up':
      case 'member.down':
      case 'member.left':
      case 'member.removed':
        this.refreshSession(event.member.hostId)
        break
      case 'member.facts':
        if (event.keys.some((key) => WATCHED_KEYS.includes(key)))
          this.refreshSession(event.member.hostId)
        break
      case 'ring.changed':
        this.deps.cluster.forgetFormerMembers()
        break
      default:
    }
  }

  /**
   * The store has reconnected or disconnected, so withdraw the metadata of its previous session.
   */
  private handleSessionChange(sessionId: number): void {
    this.isCaughtUp = false
    for (const key of [CLEANED_METADATA_KEY, CAUGHT_UP_METADATA_KEY]) this.publish(key, null)
    this.publish(
      EXTERNAL_STORE_METADATA_KEY,
      sessionId === 0 ? null : encodeNumberMetadata(sessionId),
    )
    // Members that the node was given at its start are announced by no event.
    const { cluster } = this.deps
    const connected = cluster.getMetadata(EXTERNAL_STORE_METADATA_KEY).keys()
    for (const hostId of new Set([cluster.self, ...connected])) this.refreshSession(hostId)
  }

  /** Reads the session and the repair report of one member, and reacts if the session has changed. */
  private refreshSession(hostId: HostId): void {
    const { cluster } = this.deps
    const earlierSessionId = cluster.sessionIds.get(hostId)
    const earlierReport = this.repairReports.get(hostId)
    const session = cluster.getMemberMetadata(hostId, EXTERNAL_STORE_METADATA_KEY)
    const sessionId = session && decodeNumberMetadata(session)
    const report = cluster.getMemberMetadata(hostId, REPAIR_METADATA_KEY)
    setOrDelete(cluster.sessionIds, hostId, sessionId)
    setOrDelete(this.repairReports, hostId, report)
    if (sessionId === earlierSessionId) return
    if (sessionId !== undefined) this.handleStoreUp(hostId, sessionId)
    if (earlierSessionId === undefined) return
    const misses = [earlierReport, report].flatMap((each) =>
      each === undefined ? [] : decodeRepairMetadata(each).hints,
    )
    for (const replica of new Set(misses.map((each) => each.hostId)))
      this.handleForgottenMisses(replica)
  }

  private handleStoreUp(hostId: HostId, sessionId: number): void {
    if (sessionId === this.lastSessionIds.get(hostId)) return this.deps.onReturned(hostId)
    this.lastSessionIds.set(hostId, sessionId)
    this.deps.onReconnected(hostId)
  }

  /**
   * A store keeps the writes that it owes to a replica only in memory. If it stops, that replica is
   * behind until it has compared its ranges again.
   */
  private handleForgottenMisses(replica: HostId): void {
    if (replica === this.deps.cluster.self) {
      this.replica.discardComparisons()
      this.isCaughtUp = false
      this.publish(CAUGHT_UP_METADATA_KEY, null)
    }
    this.deps.onReconnected(replica)
  }

  private publishIfCaughtUp(): void {
    const segments = this.deps.segments()
    if (this.isCaughtUp || segments.length === 0 || !this.replica.isCaughtUp(segments)) return
    this.isCaughtUp = true
    this.publish(CAUGHT_UP_METADATA_KEY, encodeCaughtUpGeneration(this.generation))
  }

  private publish(key: string, value: Uint8Array | null): void {
    this.deps.sendCommand({ kind: 'publish', key, value })
  }
}

function setOrDelete<T>(map: Map<HostId, T>, hostId: HostId, value: T | undefined): void {
  if (value === undefined) map.delete(hostId)
  else map.set(hostId, value)
}
