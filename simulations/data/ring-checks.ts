/**
 * Runs all checks of a ring-change scenario, and collects their violations and coverage counts.
 * Most checks are implemented in their own files.
 */
import type { Millis } from '../../src/base/machine.js'
import { assertDefined } from '../../src/base/assert.js'
import { encodeUtf8, readUtf8 } from '../../src/base/utf8.js'
import { includesReplica, getReplicaPlan } from '../../src/cluster/plan/replica-plan.js'
import { decodeRowLocation, decodeRowEntry, encodeRowKey } from '../../src/features/kv/core/row.js'
import type { Entry } from '../../src/base/storage.js'
import { isTombstoneVersion } from '../../src/features/kv/core/version.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import { expandPaxosMessage } from '../../src/cluster/changes/delta-messages.js'
import { isRingMessage, decodeRingMessage } from '../../src/cluster/changes/message.js'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.js'
import {
  findBannedNode,
  getKeyspaceLabel,
  type RingRecord,
} from '../../src/cluster/record/record.js'
import { createRequestCancellation } from '../../src/cluster/changes/cancel-requests.js'
import { getRemovedHosts } from '../../src/cluster/change-request.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { Violation } from '../checks/check.js'
import { Exemptions } from '../checks/exemptions.js'
import type { VirtualHost } from '../host.js'
import {
  hasFutureTimestamp,
  findRowsAtFormerReplicas,
  decodeClientKey,
  findUnrepairedRows,
  findWatermarkViolations,
} from './replica-convergence.js'
import { MissedWriteChecks, type RunningDisks } from './missed-write-checks.js'
import type { ClientObserver } from './client-checks.js'
import { decodeClientValue, KEYSPACE } from './keyspace.js'
import {
  createLossPredicate,
  findAbandonedReplicas,
  findReplicasSkippedByRollback,
} from './data-loss.js'
import { CommandEffectChecks } from './command-effect-checks.js'
import { RemovalChecks } from './removal-checks.js'
import { ClientHistory } from './history.js'
import { OperationHistory } from './operation-history.js'
import { QuorumOverlapCheck, type ReplicaStates } from './overlap.js'
import { PolicyChecks } from './policy-checks.js'
import {
  INITIAL_RING_COUNTS,
  type RingCheckName,
  type RingCount,
  type RingCounts,
} from './ring-counts.js'
import { DataNode } from './data-node.js'
import { PlanDeterminismCheck } from './replanning.js'
import { RecordChainChecks } from './record-chain-checks.js'
import { RowStore } from './row-store.js'
import { ServeDecisionCache } from './serve-decisions.js'
import { StoreClaimChecks } from './store-claims.js'
import { WorkBudget } from './work-budget.js'
import { RequestOutcomeChecks, type RequestViolation } from './request-outcome-checks.js'
import { RequestOrder } from './request-order.js'

/** Limit per run. The first violation matters most, because later ones may be its consequences. */
const MAX_VIOLATIONS = 20
/** Each check reads the whole history of a key, which would be too slow after every operation. */
const LINEARIZABILITY_INTERVAL_MS: Millis = 500

const COUNT_BY_EVENT: Partial<Record<NodeEvent['kind'], RingCount>> = {
  'ring.lost': 'ballots lost',
  'ring.frozen': 'nodes without quorum',
  'ring.laggards': 'slow nodes skipped',
  'ring.muted': 'stale ring voters',
  'ring.withdrawn': 'requests withdrawn',
  'clock.differs': 'clock errors detected',
}

const COUNT_BY_DISK_FAULT = {
  lost: 'disks lost',
  old: 'stale disks restored',
  found: 'lost disks found again',
} as const satisfies Record<string, RingCount>

export class RingChecks implements ClientObserver, ReplicaStates {
  readonly history: ClientHistory
  readonly operations: OperationHistory
  private linearizabilityCheckedAt: Millis = 0
  readonly counts: RingCounts = { ...INITIAL_RING_COUNTS }
  readonly exemptions = new Exemptions()
  /** At most `MAX_VIOLATIONS`. */
  readonly violations: Violation[] = []
  private readonly hosts: () => readonly VirtualHost[]
  private readonly now: () => Millis
  private readonly chainChecks: RecordChainChecks
  private readonly overlap: QuorumOverlapCheck
  private serveDecisions = new ServeDecisionCache()
  private readonly replanning = new PlanDeterminismCheck()
  private readonly removals = new RemovalChecks(this.exemptions)
  private readonly missedWrites = new MissedWriteChecks()
  private readonly requestChecks = new RequestOutcomeChecks()
  private readonly requestOrder = new RequestOrder(this.exemptions)
  private readonly commandEffects = new CommandEffectChecks(this.exemptions)
  private readonly work = new WorkBudget()
  readonly policies: PolicyChecks
  /** Whether no operator intervenes, see `Policies`. */
  isUnattended = false
  readonly claimChecks = new StoreClaimChecks(this)
  usesExternalStores = false
  /** By host id; bounded by the disks of the run. */
  private readonly stores = new Map<HostId, RowStore>()
  /** The last epoch seen at each node; bounded by the disks of the run. */
  private readonly epochs = new Map<HostId, number>()
  /**
   * The highest epoch that each node ever confirmed, even if its disk was rolled back; bounded by
   * the disks of the run.
   */
  private readonly confirmedEpochs = new Map<HostId, number>()
  /**
   * Nodes that were notified of their decommission and may exit; bounded by the disks of the run.
   */
  private readonly decommissioned = new Set<HostId>()
  /** The epoch of the last record that applied an accepted data loss; 0 if there is none. */
  private dataLossEpoch = 0
  /** Nodes whose rows an operator has given up; bounded by the disks of the run. */
  private readonly abandoned = new Set<HostId>()
  /** The epoch of a rollback that did not wait for a node; bounded by the disks of the run. */
  private readonly skippedEpochs = new Map<HostId, number>()

  constructor(hosts: () => readonly VirtualHost[], now: () => Millis, dcs: readonly string[]) {
    this.hosts = hosts
    this.now = now
    this.history = new ClientHistory(KEYSPACE, dcs, this.exemptions)
    this.operations = new OperationHistory(dcs, now)
    this.chainChecks = new RecordChainChecks(hosts, {
      exemptions: this.exemptions,
      now,
      count: (what) => this.count(what),
      reportViolation: (check, host, what) => this.reportViolation(check, host, what),
      onRecordCommitted: (encoded, parent) => this.onRecordCommitted(encoded, parent),
      onRecovery: (record) => {
        this.overlap.restartAt(record)
        this.serveDecisions = new ServeDecisionCache()
      },
    })
    this.policies = new PolicyChecks(hosts, (check, host, what) =>
      this.reportViolation(check, host, what),
    )
    this.overlap = new QuorumOverlapCheck(this.chainChecks.records, this)
  }

  /** Returns a node's row store, creating it on first use. */
  getRowStore(hostId: HostId): RowStore {
    const existing = this.stores.get(hostId)
    if (existing !== undefined) return existing
    const created = new RowStore()
    this.stores.set(hostId, created)
    return created
  }

  /** Records a row that a coordinator with a wrong clock has rewritten. */
  onRowRestamped(key: Uint8Array, value: Uint8Array): void {
    this.counts['future timestamps']++
    const row = assertDefined(decodeRowEntry({ key, value }), 'a row')
    const name = assertDefined(readUtf8(row.key), 'the key of a client')
    const text = decodeClientValue(value)
    this.history.recordAttempt(name, value)
    this.history.tokenOrder.recordAttempt(name, text, row.guard)
    // Several replicas can receive the same rewritten row.
    if (text === null || this.operations.findWrite(name, text) === undefined)
      this.operations.startWrite(name, text, { level: 'ONE', dc: '' })
  }

  /** Checks the operations that clients have completed since the last call. */
  checkLinearizability(): void {
    const [host] = this.hosts()
    this.linearizabilityCheckedAt = this.now()
    if (host !== undefined)
      for (const what of this.operations.takeViolations())
        this.reportViolation('history', host, what)
  }

  /** Records that a disk lost rows or was replaced by a stale one. */
  onRowsRolledBack(what: 'rows lost' | 'rows back from a backup', rows: number): void {
    this.counts[what] += rows
    this.history.recordReplicaLoss()
  }

  /** Checks that a node which reports a stale disk really has one. */
  onStaleDiskDetected(host: VirtualHost): void {
    this.counts['stale disks detected']++
    if (!this.getRowStore(host.hostId).isStale)
      this.reportViolation('old rows', host, 'its rows are reported as stale, but are its latest')
  }

  onRowsCorrupted(rows: number): void {
    this.counts['rows corrupted'] += rows
  }

  count(what: string, amount = 1): void {
    if (isCount(what)) this.counts[what] += amount
  }

  reportViolation(check: RingCheckName, host: VirtualHost, what: string): void {
    if (this.violations.length >= MAX_VIOLATIONS) return
    if (
      this.checkRecordLoss() &&
      this.exemptions.allow('the newest record was lost with most disks')
    )
      return
    const at = Math.round(this.now())
    this.violations.push({ at, check, host: host.name, what })
  }

  onEvent(host: VirtualHost, event: NodeEvent): void {
    const counted = COUNT_BY_EVENT[event.kind]
    if (counted !== undefined) this.counts[counted]++
    if (event.kind === 'ring.withdrawn')
      this.requestChecks.recordWithdrawal(host, event.wish, event.code)
    if (event.kind === 'ring.refused') this.requestChecks.recordRejection(host)
    if (event.kind === 'ring.refused') this.policies.noteRejection(host)
    if (event.kind === 'ring.decommissioned') this.decommissioned.add(host.hostId)
    // A node that restarts after it has left is told so by a finding instead.
    const restored = event.kind === 'gossip.started' ? host.node?.record?.record : undefined
    if (restored !== undefined && findBannedNode(restored, host.hostId)?.as === 'left')
      this.decommissioned.add(host.hostId)
    if (event.kind === 'ring.intended') this.onRequestSubmitted(host, event.id)
    if (event.kind === 'ring.lost' && event.reason.includes('still answers'))
      this.counts['removals voted down']++
    if (event.kind === 'ring.conflict')
      this.reportViolation('chain', host, 'two records of one epoch met')
  }

  onSend(host: VirtualHost, bytes: Uint8Array): void {
    const message = isRingMessage(bytes) ? decodeRingMessage(bytes) : undefined
    const now = this.now()
    if (message === undefined) this.reportBudgetViolation(host, this.work.recordMessage(host, now))
    else if (message.body.kind === 'prepare')
      this.reportBudgetViolation(host, this.work.recordBallot(host, message.head.epoch, now))
    const parent = message && this.chainChecks.agreed[message.head.epoch - 1]
    if (message === undefined || parent?.digest !== message.head.digest) return
    const body = expandPaxosMessage(message.body, parent)
    if (body === undefined)
      return this.reportViolation('chain', host, 'the delta in a Paxos message does not apply')
    if (body.kind === 'accept')
      this.chainChecks.requestCheck.recordRequests(body.inputs?.requests ?? [])
    const expanded = { head: message.head, body }
    this.removals.observeMessage(host, expanded, parent, this.now())
    const problem = this.replanning.findViolation(expanded, parent)
    if (problem !== undefined) this.reportViolation('plan', host, problem)
  }

  onRowsScanned(host: VirtualHost, rows: number): void {
    this.reportBudgetViolation(host, this.work.recordScan(host, rows, this.now()))
  }

  onChunkStreamed(host: VirtualHost, rows: string): void {
    this.reportBudgetViolation(host, this.work.recordChunk(host, rows, this.now()))
  }

  private reportBudgetViolation(host: VirtualHost, what: string | undefined): void {
    if (what !== undefined) this.reportViolation('work', host, what)
  }

  private onRequestSubmitted(host: VirtualHost, id: string): void {
    this.chainChecks.requestCheck.recordOperatorRequest(id)
    this.policies.noteOperatorRequest(id)
    const intent = host.node?.ringView().localRequests.find((own) => own.id === id)
    if (intent === undefined) return
    this.requestChecks.recordRequest(host, intent)
    this.commandEffects.recordRequest(host, intent)
    this.requestOrder.recordSubmission(intent, this.now())
    // Cancelling a request creates another request, which is expected as well.
    this.chainChecks.requestCheck.recordOperatorRequest(createRequestCancellation(intent).id)
    if (getRemovedHosts(intent.wish).length > 0) this.removals.recordRequest(host, intent)
  }

  /** Checks a host after a step of its node. */
  afterStep(host: VirtualHost): void {
    const { node } = host
    const epoch = node instanceof DataNode ? node.servingEpoch : 0
    if (this.now() >= this.linearizabilityCheckedAt + LINEARIZABILITY_INTERVAL_MS)
      this.checkLinearizability()
    this.removals.updateEndedRequests(this.now())
    this.chainChecks.afterStep(host)
    this.policies.afterStep(host, this.newest, this.now())
    if (epoch === 0 || this.epochs.get(host.hostId) === epoch) return
    this.epochs.set(host.hostId, epoch)
    this.confirmedEpochs.set(
      host.hostId,
      Math.max(epoch, this.confirmedEpochs.get(host.hostId) ?? 0),
    )
    this.checkOverlap(host, [...this.history.keys])
  }

  /** Registers a record that was written to all disks directly, without consensus. */
  preloadRecord(encoded: EncodedRecord): void {
    this.chainChecks.preloadRecord(encoded)
  }

  /** The newest agreed record. */
  get newest(): RingRecord | undefined {
    return this.chainChecks.records.at(-1)
  }

  /** See `RecordChainChecks.checkRecordLoss`. */
  checkRecordLoss(): boolean {
    return this.chainChecks.checkRecordLoss()
  }

  /** Called before a host loses its disk or gets a stale one. */
  beforeDiskLoss(host: VirtualHost, to: keyof typeof COUNT_BY_DISK_FAULT): void {
    if (to !== 'found' || host.lostDisk !== undefined) this.counts[COUNT_BY_DISK_FAULT[to]]++
    this.chainChecks.recordDiskLoss(host.hostId)
    if (to === 'old') this.getRowStore(host.hostId).missedWrites.isRolledBack = true
  }

  /**
   * Whether this coordinator's responses are checked. They are not while the record by which it
   * serves predates an accepted data loss, which counts as an exemption. An external store may serve
   * by an older record than its agent has.
   */
  checkAuthoritative({ node }: VirtualHost): boolean {
    const isCurrent = (node instanceof DataNode ? node.servingEpoch : 0) >= this.dataLossEpoch
    return (
      isCurrent || !this.exemptions.allow("a coordinator's record predates an accepted data loss")
    )
  }

  /** Records a write that a coordinator acknowledged using the replicas of the given epoch. */
  onWriteAcknowledged(host: VirtualHost, key: string, version: Uint8Array, epoch: number): void {
    const record = this.chainChecks.records.find((agreed) => agreed.epoch === epoch)
    const { hints } = this.getRowStore(host.hostId).missedWrites
    if (record !== undefined)
      this.missedWrites.add({ key, version, coordinator: host.hostId, hints, record })
    this.checkKeyOverlap(key)
  }

  /** Whether any coordinator still awaits a replica's response to a write. */
  get hasPendingWrites(): boolean {
    return this.live.some((hostId) => this.getRowStore(hostId).missedWrites.hasPendingWrites)
  }

  private get live(): HostId[] {
    return this.hosts().flatMap(({ node, hostId }) => (node === undefined ? [] : [hostId]))
  }

  /** The number of acknowledged rows that are corrupt at a replica. */
  get corruptRowCount(): number {
    const { newest } = this
    return newest === undefined ? 0 : this.missedWrites.findCorruptRows(newest, this.disks).length
  }

  /** The rows that still differ between replicas or still have tombstones. */
  get unrepairedRows(): readonly string[] {
    const { newest, disks, time } = this
    return newest === undefined ? [] : findUnrepairedRows(newest, disks, time)
  }

  /** The rows that former replicas have yet to hand over. */
  get rowsAtFormerReplicas(): readonly string[] {
    const { newest, disks } = this
    return newest === undefined ? [] : findRowsAtFormerReplicas(newest, disks)
  }

  /** The cluster time in epoch milliseconds, according to a live node. */
  private get time(): Millis {
    return this.hosts().flatMap(({ node }) => node?.time(this.now()) ?? [])[0] ?? 0
  }

  /**
   * Checks the replicas' purge watermarks, unless disks have lost or corrupted rows. See
   * `findWatermarkViolations`.
   */
  checkWatermarks(includeFormerReplicas: boolean): void {
    const { newest, disks, counts } = this
    const [host] = this.hosts()
    if (newest === undefined || host === undefined) return
    const hasDiskFaults = counts['rows lost'] + counts['rows corrupted'] > 0
    if (
      hasDiskFaults &&
      this.exemptions.allow('purge watermarks are not checked after rows were lost or corrupted')
    )
      return
    for (const what of findWatermarkViolations(newest, disks, includeFormerReplicas))
      this.reportViolation('floors', host, what)
  }

  /**
   * Checks, once all replicas are equal, that no acknowledged write is lost at any consistency
   * level. Skipped if disks corrupted rows, which may have been the only copies of writes at ONE.
   */
  checkNoLostWrites(): void {
    const { newest, history, counts, time } = this
    const [host] = this.hosts()
    if (newest === undefined || host === undefined) return
    const hasCorruptRows = counts['rows corrupted'] > 0
    if (
      hasCorruptRows &&
      this.exemptions.allow('a corrupt row may be the only replica of a write at ONE')
    )
      return
    const keyspace = newest.keyspaces.find(({ name }) => name === KEYSPACE)
    for (const name of history.keys) {
      const key = encodeRowKey(
        keyspace === undefined ? KEYSPACE : getKeyspaceLabel(keyspace),
        encodeUtf8(name),
      )
      const replicaPlan = getReplicaPlan(
        newest,
        assertDefined(decodeRowLocation(key), 'the place of a row'),
      )
      const existing = (replicaPlan?.reads.members ?? []).map(({ id }) =>
        this.getRowStore(id).get(key),
      )
      const [first] = existing
      if (first === undefined || hasFutureTimestamp(existing, time)) continue
      const violation = history.checkAfterRepair(name, first)
      if (violation !== undefined)
        this.reportViolation('lost', host, `${violation}, once all replicas were equal`)
    }
  }

  /** The latest writes that a majority acknowledged. */
  get quorumAckedRows(): readonly Entry[] {
    const keyspace = this.newest?.keyspaces.find(({ name }) => name === KEYSPACE)
    if (keyspace === undefined) return []
    return [...this.history.keys].flatMap((name) => {
      const value = this.history.getQuorumVersion(name)
      return value === undefined
        ? []
        : [{ key: encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(name)), value }]
    })
  }

  /** Reports a false statement by an agent about an external store. */
  reportStoreViolation(what: string): void {
    const [host] = this.hosts()
    if (host !== undefined) this.reportViolation('sayings', host, what)
  }

  private get disks(): RunningDisks {
    return { live: this.live, getRowStore: (hostId) => this.getRowStore(hostId) }
  }

  /** Checks at the end of a run that all missed writes are reported and no row is still corrupt. */
  checkAtEnd(): void {
    const { newest, disks } = this
    const [host] = this.hosts()
    if (newest === undefined || host === undefined) return
    for (const what of this.missedWrites.findUnreportedMisses(newest, disks))
      this.reportViolation('behind', host, what)
    for (const what of this.missedWrites.findCorruptRows(newest, disks))
      this.reportViolation('rot', host, what)
  }

  /** The writes that live replicas still miss although a majority of the replicas is alive. */
  get overdueRows(): readonly string[] {
    const { newest, disks } = this
    return newest === undefined ? [] : this.missedWrites.findOverdueMisses(newest, disks)
  }

  /** Checks that no request which could be applied is overdue. */
  checkOverdueRequests(): void {
    const { newest } = this
    if (newest !== undefined)
      this.reportRequestViolations(
        this.requestChecks.takeOverdueSettings(newest, this.hosts(), this.now()),
      )
  }

  get haveAllJoined(): boolean {
    const { newest } = this
    return (
      newest === undefined ||
      this.requestChecks.findPendingJoiners(newest, this.hosts()).length === 0
    )
  }

  /** Checks, after convergence, that the ring reflects the operators' requests. */
  checkRequestOutcomes(): void {
    const { newest } = this
    if (newest === undefined) return
    this.reportRequestViolations(this.requestChecks.findViolations(newest, this.hosts()))
    this.reportOrder(this.requestOrder.checkEnd(newest))
  }

  private reportOrder(violations: readonly string[]): void {
    const [host] = this.hosts()
    if (host !== undefined)
      for (const what of violations) this.reportViolation('request order', host, what)
  }

  private reportRequestViolations(violations: readonly RequestViolation[]): void {
    for (const { host, what } of violations) this.reportViolation('wishes', host, what)
  }

  /**
   * Checks, after convergence, that every decommissioned node was notified so that its agent can
   * exit.
   */
  checkDecommissionsNotified(): void {
    for (const host of this.unnotifiedDecommissions)
      this.reportViolation(
        'liveness',
        host,
        'has left the ring, but its agent is never asked to stop',
      )
  }

  /** The running hosts that have left the ring, but have not emitted `ring.decommissioned`. */
  get unnotifiedDecommissions(): readonly VirtualHost[] {
    const left = new Set(
      this.newest?.banned.flatMap(({ hostId, as }) => (as === 'left' ? hostId : [])),
    )
    return [...this.hosts()].filter(
      ({ node, hostId }) =>
        node !== undefined && left.has(hostId) && !this.decommissioned.has(hostId),
    )
  }

  private checkKeyOverlap(key: string): void {
    const [host] = this.hosts()
    if (host !== undefined) this.checkOverlap(host, [key])
  }

  /**
   * Checks invariant I6 after a node deletes rows: according to its record, other nodes own the
   * range, the range is not moving, and all owners have confirmed that record.
   *
   * @param record the record on which the node based the deletion, if not its current one
   */
  checkRangeCleanup(
    host: VirtualHost,
    { keyspace, owners }: ObsoleteRange,
    deleted: readonly Entry[],
    record = host.node?.record?.record,
  ): void {
    this.counts['ranges dropped']++
    const report = (why: string): void =>
      this.reportViolation('deletion', host, `deleted rows of ${keyspace} ${why}`)
    if (record === undefined) return report('without a record')
    for (const { key } of deleted) {
      const replicaPlan = getReplicaPlan(
        record,
        assertDefined(decodeRowLocation(key), 'the place of a row'),
      )
      if (replicaPlan === undefined) return report('that are of no keyspace')
      if (replicaPlan.writes.length > 1) return report('while their range moves')
      if (includesReplica(replicaPlan.reads, host.hostId)) return report('that it keeps')
      const ids = replicaPlan.reads.members.map(({ id }) => id)
      const late = ids.find((id) => (this.confirmedEpochs.get(id) ?? 0) < record.epoch)
      if (late !== undefined) return report(`before ${late} had confirmed`)
      if (!ids.every((id) => owners.includes(id)))
        return report('of which it did not know the owners')
    }
    const names = new Set(deleted.map(({ key }) => decodeClientKey(key)))
    this.checkOverlap(
      host,
      [...this.history.keys].filter((name) => names.has(name)),
    )
  }

  serves(hostId: HostId, epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean {
    const host = this.hosts().find((other) => other.hostId === hostId)
    // A replica never serves a corrupt row.
    if (this.stores.get(hostId)?.isCorrupt(key) === true) return false
    const node = host?.node
    // An abandoned node may serve until it learns of its removal, see `checkAuthoritative`.
    if (host === undefined || this.abandoned.has(hostId)) return false
    if ((this.confirmedEpochs.get(hostId) ?? 0) < (this.skippedEpochs.get(hostId) ?? 0))
      return false
    // A node that is down will resume with the latest record it had. This holds even for a stale
    // disk, because the node consults its peers first.
    if (!(node instanceof DataNode)) {
      const applied = this.confirmedEpochs.get(hostId) ?? 0
      return !this.serveDecisions.isEpochStale(this.chainChecks.records, applied, epoch, key)
    }
    // An external store may have an earlier record than its agent.
    const command =
      kind === 'read' ? ({ kind, key } as const) : { kind, entry: { key, value: key } }
    const decision = node.getStoreDecision({ epoch, by: hostId, to: hostId, ask: command })
    if (decision !== undefined) return decision.kind === 'serve' || decision.kind === 'behind'
    if (!node.canServeRows(hostId) || node.record === undefined) return false
    return this.serveDecisions.serves(node.clusterView.history, hostId, epoch, kind, key)
  }

  hasSeenVersion(hostId: HostId, key: Uint8Array, version: Uint8Array): boolean {
    const rows = this.stores.get(hostId)
    // An external store has a single watermark per streamed range, so it may have purged a
    // tombstone above it.
    const mayBePurged =
      this.usesExternalStores && rows?.get(key) === null && isTombstoneVersion(version)
    return mayBePurged || (rows?.hasSeenVersion(key, version) ?? false)
  }

  private checkOverlap(host: VirtualHost, keys: readonly string[]): void {
    for (const key of keys)
      for (const { check, what } of this.overlap.findViolations(
        key,
        this.history.getQuorumVersion(key),
      ))
        this.reportViolation(check, host, `${key}: ${what}`)
  }

  private onRecordCommitted(encoded: EncodedRecord, parent: EncodedRecord): readonly string[] {
    this.counts['ballots won']++
    this.detectAcceptedDataLoss(encoded.record, parent.record)
    this.policies.checkRemovals(parent.record, encoded.record, this.now())
    if (this.isUnattended) this.policies.checkJoins(encoded.record)
    this.reportOrder(this.requestOrder.checkRecord(parent.record, encoded.record, this.hosts()))
    const [host] = this.hosts()
    for (const what of this.commandEffects.findViolations(parent, encoded.record, this.hosts()))
      if (host !== undefined) this.reportViolation('dry run', host, what)
    return this.removals.findViolations(parent, encoded, (id) =>
      this.chainChecks.requestCheck.wasCancelled(id, parent.record),
    )
  }

  private detectAcceptedDataLoss(record: RingRecord, parent: RingRecord): void {
    const mayBeUnaware = (id: HostId, epoch: number): boolean =>
      this.removals.wasRemovedWithDataLoss(id) && (this.confirmedEpochs.get(id) ?? 0) < epoch
    const skipped = findReplicasSkippedByRollback(parent, record, mayBeUnaware)
    if (skipped.length > 0)
      this.exemptions.allow('a rollback skips nodes that are removed with data loss')
    for (const [hostId, epoch] of skipped) this.skippedEpochs.set(hostId, epoch)
    const abandoned = findAbandonedReplicas(parent, record, mayBeUnaware)
    if (abandoned.length === 0) return
    this.counts['removals with data loss']++
    this.dataLossEpoch = record.epoch
    for (const hostId of abandoned) this.abandoned.add(hostId)
    this.checkLinearizability()
    const isLost = createLossPredicate(parent, this.abandoned, this)
    for (const each of [this.history, this.operations, this.missedWrites, this.claimChecks])
      each.acceptDataLoss(isLost)
  }
}

function isCount(what: string): what is RingCount {
  return what in INITIAL_RING_COUNTS
}
