/**
 * Tracks the epoch under which each replica serves requests, and checks what depends on it: that
 * read and write quorums overlap (I2, I3), and that no range is deleted too early (I6).
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { getReplicaPlan, includesReplica } from '../../../../src/cluster/plan/replica-plan.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import {
  createLossPredicate,
  findAbandonedReplicas,
  findReplicasSkippedByRollback,
} from './data-loss.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import type { IsLost } from './operation-history.ts'
import { QuorumOverlapCheck, type ReplicaStates } from './overlap.ts'
import { decodeClientKey } from './replica-convergence.ts'
import type { RingCheckContext } from './ring-check-context.ts'
import { ServeDecisionCache } from './serve-decisions.ts'

export class ServingChecks implements ReplicaStates {
  private readonly context: RingCheckContext
  private readonly records: readonly RingRecord[]
  private readonly overlap: QuorumOverlapCheck
  private serveDecisions = new ServeDecisionCache()
  /** The epoch under which each node served after its last step; bounded by the disks of the run. */
  private readonly servingEpochs = new Map<HostId, number>()
  /**
   * The highest epoch that each node ever confirmed, even if its disk was rolled back; bounded by
   * the disks of the run.
   */
  private readonly confirmedEpochs = new Map<HostId, number>()
  /** The epoch of a rollback that did not wait for a node; bounded by the disks of the run. */
  private readonly skippedEpochs = new Map<HostId, number>()
  /** Nodes that were removed with data loss; bounded by the disks of the run. */
  private readonly abandoned = new Set<HostId>()
  /** The epoch of the last record that applied an accepted data loss; 0 if there is none. */
  private dataLossEpoch = 0

  /** @param records the agreed records; the list grows during the run */
  constructor(context: RingCheckContext, records: readonly RingRecord[]) {
    this.context = context
    this.records = records
    this.overlap = new QuorumOverlapCheck(records, this)
  }

  /** Checks all keys whenever a node starts to serve under another epoch. */
  afterStep(host: VirtualHost): void {
    const { hostId } = host
    const epoch = getServingEpoch(host)
    if (epoch === 0 || this.servingEpochs.get(hostId) === epoch) return
    this.servingEpochs.set(hostId, epoch)
    this.confirmedEpochs.set(hostId, Math.max(epoch, this.getConfirmedEpoch(hostId)))
    for (const key of this.context.history.keys) this.checkOverlap(host, key)
  }

  /** Called with the first record after a recovery, which starts a new chain. */
  restartAt(record: RingRecord): void {
    this.overlap.restartAt(record)
    this.serveDecisions = new ServeDecisionCache()
  }

  /** Whether a node serves by a record from before an accepted data loss. */
  predatesDataLoss(host: VirtualHost): boolean {
    return getServingEpoch(host) < this.dataLossEpoch
  }

  /**
   * Records the replicas that a new record removes with data loss.
   * @returns which versions are lost; undefined if the record loses none
   */
  recordDataLoss(
    parent: RingRecord,
    record: RingRecord,
    wasRemovedWithDataLoss: (hostId: HostId) => boolean,
  ): IsLost | undefined {
    const mayBeUnaware = (hostId: HostId, epoch: number): boolean =>
      wasRemovedWithDataLoss(hostId) && this.getConfirmedEpoch(hostId) < epoch
    const skipped = findReplicasSkippedByRollback(parent, record, mayBeUnaware)
    if (skipped.length > 0)
      this.context.exemptions.allow('a rollback skips nodes that are removed with data loss')
    for (const [hostId, epoch] of skipped) this.skippedEpochs.set(hostId, epoch)
    const abandoned = findAbandonedReplicas(parent, record, mayBeUnaware)
    if (abandoned.length === 0) return undefined
    this.dataLossEpoch = record.epoch
    for (const hostId of abandoned) this.abandoned.add(hostId)
    return createLossPredicate(parent, this.abandoned, this)
  }

  /** Checks that no quorum read of a key can miss its last acknowledged write. */
  checkOverlap(host: VirtualHost, key: string): void {
    const { context } = this
    const version = context.history.getQuorumVersion(key)
    for (const { check, what } of this.overlap.findViolations(key, version))
      context.reportViolation(check, host, `${key}: ${what}`)
  }

  /**
   * Checks invariant I6 after a node deletes rows: according to its record, other nodes own the
   * range, the range is not moving, and all owners have confirmed that record.
   *
   * @param record the record on which the node based the deletion, if not its current one
   */
  checkRangeCleanup(
    host: VirtualHost,
    range: ObsoleteRange,
    deleted: readonly Entry[],
    record = host.node?.record?.record,
  ): void {
    const { context } = this
    context.counts['ranges dropped']++
    const report = (violation: string): void =>
      context.reportViolation('deletion', host, `deleted rows of ${range.keyspace} ${violation}`)
    if (record === undefined) return report('without a record')
    for (const { key } of deleted) {
      const violation = this.findDeletionViolation(host, range, record, key)
      if (violation !== undefined) return report(violation)
    }
    const deletedKeys = new Set(deleted.map(({ key }) => decodeClientKey(key)))
    for (const key of context.history.keys) if (deletedKeys.has(key)) this.checkOverlap(host, key)
  }

  serves(hostId: HostId, epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean {
    const host = this.context.hosts().find((other) => other.hostId === hostId)
    // An abandoned node may serve until it learns of its removal, see `predatesDataLoss`.
    if (host === undefined || this.abandoned.has(hostId)) return false
    // A replica never serves a corrupt row, and no row at all after it has lost some.
    const rows = this.context.findRowStore(hostId)
    if (rows !== undefined && (rows.hasLostRows || rows.isCorrupt(key))) return false
    const confirmedEpoch = this.getConfirmedEpoch(hostId)
    if (confirmedEpoch < (this.skippedEpochs.get(hostId) ?? 0)) return false
    const agent = findDataAgent(host)
    // A node that is down will resume with the latest record it had. This holds even for a stale
    // disk, because the node consults its peers first.
    if (agent === undefined)
      return !this.serveDecisions.isEpochStale(this.records, confirmedEpoch, epoch, key)
    // An external store may have an earlier record than its agent.
    const isServed = agent.isServedByStore(epoch, kind, key)
    if (isServed !== undefined) return isServed
    if (!agent.node.canServeRows(hostId) || agent.node.record === undefined) return false
    return this.serveDecisions.serves(agent.clusterView.history, hostId, epoch, kind, key)
  }

  hasSeenVersion(hostId: HostId, key: Uint8Array, version: Uint8Array): boolean {
    return this.context.findRowStore(hostId)?.hasSeenVersion(key, version) === true
  }

  private findDeletionViolation(
    host: VirtualHost,
    { owners }: ObsoleteRange,
    record: RingRecord,
    key: Uint8Array,
  ): string | undefined {
    const location = assertDefined(decodeRowLocation(key), 'the location of a row')
    const plan = getReplicaPlan(record, location)
    if (plan === undefined) return 'that belong to no keyspace'
    if (plan.writes.length > 1) return 'while their range moves'
    if (includesReplica(plan.reads, host.hostId)) return 'that it still owns'
    const replicas = plan.reads.members.map(({ id }) => id)
    const lagging = replicas.find((id) => this.getConfirmedEpoch(id) < record.epoch)
    if (lagging !== undefined) return `before ${lagging} had confirmed`
    if (!replicas.every((id) => owners.includes(id))) return 'without knowing all their owners'
    return undefined
  }

  private getConfirmedEpoch(hostId: HostId): number {
    return this.confirmedEpochs.get(hostId) ?? 0
  }
}

/** An external store may serve by an older record than its agent has. 0 if there is no record. */
function getServingEpoch(host: VirtualHost): number {
  return findDataAgent(host)?.servingEpoch ?? 0
}
