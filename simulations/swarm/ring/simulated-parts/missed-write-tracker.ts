/**
 * Tracks a host's missed-write log (the replicas that may lack writes) across restarts, for the
 * checks.
 */
import {
  MISSED_WRITES_METADATA_KEY,
  REPAIR_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import type { StoredMisses } from '../../../../src/features/kv/core/requests/missed-log.ts'
import {
  decodeForwardRequest,
  FORWARD_METHOD,
  SPLIT_BATCH_METHOD,
} from '../../../../src/features/kv/core/requests/forwarding-codec.ts'
import {
  BATCH_WRITE_METHOD,
  REPLICA_REQUEST_METHOD,
  decodeReplicaRequest,
  decodeWriteBatch,
} from '../../../../src/features/kv/core/requests/request-codec.ts'
import type { Hints } from '../../../../src/features/kv/core/repair/hints.ts'
import type { Rpc } from '../../../../src/base/rpc.ts'
import type { Node } from '../../../../src/node/node.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Range } from '../../../../src/ring/range.ts'
import type { ObservedDataPlane } from './observed-data-plane.ts'
import { decodeMissedWrites } from '../../../../src/reports/metadata/missed-writes-metadata.ts'
import { decodeRepairMetadata } from '../../../../src/reports/metadata/repair-metadata.ts'

export class SimulatedMissedWriteTracker {
  /** The log as stored on disk. */
  stored: StoredMisses = { missed: [] }
  /**
   * Replicas whose missed writes a crash of this host may have left unrecorded: a response was
   * outstanding, or the entry was not yet on disk; bounded by the hosts.
   */
  readonly unrecorded = new Set<HostId>()
  /** For each replica in `unrecorded`, the versions acknowledged since that crash; bounded by the run. */
  readonly ackedSinceCrash = new Map<HostId, Uint8Array[]>()
  /** Whether the disk was replaced by a stale one, which loses log entries. */
  isRolledBack = false
  /** The number of writes in flight to each replica; bounded by the hosts. */
  private pendingWrites = new Map<HostId, number>()

  /**
   * The segments in which the running process has reported `rows.lost` about its own disk; bounded by
   * the repair rounds.
   */
  segmentsWithMissingRows: { readonly keyspace: string; readonly range: Range }[] = []

  /** With an external store, lists the replicas that it or its agent reports as behind. */
  listStoreReports: (() => readonly HostId[]) | undefined

  /** The hints of the running process. */
  hints: Hints | undefined
  /** The hints of each earlier process, as they were when it ended; bounded by the restarts. */
  readonly earlierHints: Hints[] = []

  /** The coordinator and replica of the latest process. */
  plane: Pick<ObservedDataPlane, 'hasHeldRequests'> | undefined
  /** The node of the latest process, whose metadata has the reports. */
  node: Pick<Node, 'self' | 'getMemberMetadata'> | undefined

  /** Call when a host with the embedded store starts. */
  handleRestart(node: Node): void {
    // The local replica was deferring requests, possibly including local writes, until it had
    // validated its disk and had a ring record.
    if (this.node !== undefined && this.plane?.hasHeldRequests === true)
      this.markUnrecorded(this.node.self)
    for (const [hostId, count] of this.pendingWrites) if (count > 0) this.markUnrecorded(hostId)
    const stored = new Set(this.stored.missed.map(({ hostId }) => hostId))
    for (const hostId of this.reportedReplicas) if (!stored.has(hostId)) this.markUnrecorded(hostId)
    this.pendingWrites.clear()
    this.node = node
    this.plane = undefined
    this.segmentsWithMissingRows = []
    if (this.hints !== undefined) this.earlierHints.push(this.hints)
    this.hints = undefined
  }

  /**
   * Records the end of an external store's process, which keeps missed writes only in memory.
   * @param behind the replicas that it knew to have missed writes
   */
  recordStoreExit(behind: readonly HostId[]): void {
    const report = this.readMetadata(REPAIR_METADATA_KEY)
    const published = report ? decodeRepairMetadata(report).hints.map(({ hostId }) => hostId) : []
    for (const hostId of behind) if (!published.includes(hostId)) this.markUnrecorded(hostId)
    for (const [hostId, count] of this.pendingWrites) if (count > 0) this.markUnrecorded(hostId)
    this.pendingWrites = new Map()
  }

  /**
   * Whether a process ended with unflushed hints for a replica, which then needs repair.
   * @param hints the hints of that process
   */
  hasLostHints(hints: Hints | undefined, hostId: HostId): boolean {
    if (hints === undefined || hints === this.hints) return false
    const flushed = hints.all.find((totals) => totals.hostId === hostId)?.count ?? 0
    return hints.getPending(hostId).count > flushed
  }

  /** The replicas that the node reports as possibly missing rows. */
  get reportedReplicas(): readonly HostId[] {
    if (this.listStoreReports !== undefined) return this.listStoreReports()
    const report = this.readMetadata(MISSED_WRITES_METADATA_KEY)
    return report ? decodeMissedWrites(report).map(({ hostId }) => hostId) : []
  }

  get hasPendingWrites(): boolean {
    return [...this.pendingWrites.values()].some((count) => count > 0)
  }

  /** Sends an RPC to a replica, and tracks it while in flight if it is a write. */
  call(rpc: Rpc, ...args: Parameters<Rpc['ask']>): Promise<Uint8Array> {
    const [, method, body] = args
    return listWriteTargets(method, body).reduce(
      (response, hostId) => this.trackWrite(hostId, response),
      rpc.ask(...args),
    )
  }

  /**
   * Counts a write to a replica as in flight.
   * @param response settles when the replica responds or the call fails
   */
  async trackWrite<T>(hostId: HostId, response: Promise<T>): Promise<T> {
    const { pendingWrites } = this
    pendingWrites.set(hostId, (pendingWrites.get(hostId) ?? 0) + 1)
    try {
      return await response
    } finally {
      pendingWrites.set(hostId, (pendingWrites.get(hostId) ?? 0) - 1)
    }
  }

  private markUnrecorded(replica: HostId): void {
    this.unrecorded.add(replica)
    this.ackedSinceCrash.set(replica, [])
  }

  private readMetadata(key: string): Uint8Array | undefined {
    return this.node?.getMemberMetadata(this.node.self, key)
  }
}

/** Returns the replicas that an RPC writes to. */
function listWriteTargets(method: string, body: Uint8Array): readonly HostId[] {
  const forward = method === FORWARD_METHOD ? decodeForwardRequest(body) : undefined
  if (forward?.method === SPLIT_BATCH_METHOD) return forward.targets
  if (forward !== undefined)
    return listWriteTargets(forward.method, forward.body).length > 0 ? forward.targets : []
  const batch = method === BATCH_WRITE_METHOD ? decodeWriteBatch(body) : undefined
  if (batch !== undefined) return [batch.to]
  const request = method === REPLICA_REQUEST_METHOD ? decodeReplicaRequest(body) : undefined
  return request?.ask.kind === 'write' ? [request.to] : []
}
