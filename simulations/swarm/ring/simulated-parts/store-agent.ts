/**
 * The agent of an external store. It serves the routes that the store uses, and drives repair, with
 * the classes of a real agent.
 */
import { assertDefined } from '../../../../src/base/assert.js'
import type { Millis } from '../../../../src/base/machine.js'
import {
  EXTERNAL_STORE_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
} from '../../../../src/base/metadata-keys.js'
import type { Service } from '../../../../src/base/rpc.js'
import type { Entry } from '../../../../src/base/storage.js'
import type { StoreProgress } from '../../../../src/client/client.js'
import { MoveNotifier } from '../../../../src/cluster/changes/streaming/move-notifier.js'
import { findKeyspace } from '../../../../src/cluster/keyspace.js'
import type { Node, NodeCommand, NodeEvent } from '../../../../src/node/node.js'
import { getClusterId, type RingRecord } from '../../../../src/cluster/record/record.js'
import { createRangesReport } from '../../../../src/reports/ranges.js'
import { encodeStoreStatus } from '../../../../src/reports/store-metadata.js'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.js'
import { ServiceRouter } from '../../../../src/features/common/core/rpc/service-router.js'
import { toStoreTask, type StoreOrder } from '../../../../src/features/kv/agent/store-tasks.js'
import {
  ExternalStore,
  type ExternalStoreView,
} from '../../../../src/features/kv/core/repair/external-store.js'
import type {
  RepairRoundRequest,
  RepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.js'
import {
  RepairService,
  type RepairResponder,
} from '../../../../src/features/kv/core/repair/repair-service.js'
import { Repairer } from '../../../../src/features/kv/core/repair/repairer.js'
import {
  computeRepairSegments,
  type RepairSegment,
} from '../../../../src/features/kv/core/repair/segment.js'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import { rangeContains } from '../../../../src/ring/range.js'
import type { AgentTask, WatchedRecord } from '../../../../src/store/agent-link.js'
import { publishStoreKind, startAgentReports } from './agent-reports.js'
import { scheduleRepairRounds, createRepairTimes } from './repair-rounds.js'
import type { StoreClaimChecks } from '../checkers/store-claims.js'
import type { StoreClient } from './store-client.js'
import type { StoreApi } from './store-link.js'
import { STORE_SERVICE, StoreSupervisor, type StoreSupervisorDeps } from './store-supervisor.js'

/** As in an agent, how often to check whether a task must be sent again. */
const TASK_POLL_INTERVAL_MS: Millis = 5000

export interface StoreAgentDeps extends StoreSupervisorDeps {
  readonly cluster: ExternalStoreView
  readonly node: Pick<Node, 'record' | 'ringView' | 'view'>
  /** Returns the current mean interval between repair rounds. */
  readonly repairInterval: () => Millis
  /** The lags of the write barrier, from which each repair round draws one. */
  readonly barrierLags: readonly Millis[]
  readonly claimChecks: StoreClaimChecks
  /** Whether to publish the kind of store, on which the verdicts of a drill depend. */
  readonly publishesReports: boolean
  readonly sendCommand: (command: NodeCommand) => void
  onRangeCleaned(range: ObsoleteRange, deleted: readonly Entry[], record?: RingRecord): void
}

interface PendingEpoch {
  readonly epoch: number
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class StoreAgent implements StoreApi {
  readonly hostId: HostId
  private readonly router = new ServiceRouter()
  private readonly deps: StoreAgentDeps
  private readonly external: ExternalStore
  private readonly supervisor: StoreSupervisor
  /** Called after each event of the ring; bounded by the store's two event streams. */
  private readonly ringListeners = new Set<() => void>()
  /** The reported epochs that are not yet on disk; bounded by the reports in flight. */
  private pendingEpochs: PendingEpoch[] = []
  /** The replicas that the connected store has reported to have missed its writes. */
  private behind: readonly HostId[] = []
  /** This node's repair segments. Cached, because they are needed after each comparison. */
  private segmentCache:
    { readonly record: RingRecord; readonly segments: readonly RepairSegment[] } | undefined

  constructor(deps: StoreAgentDeps) {
    const { cluster, random, process, rows, repairInterval } = deps
    const { time } = process
    this.deps = deps
    this.hostId = cluster.self
    this.external = new ExternalStore({
      cluster,
      sendCommand: (command) => this.sendCommand(command),
      segments: () => this.segments,
      onReconnected: (hostId) => repairer.onReplicaReturned(hostId),
      wallTime: () => Math.floor(cluster.time(process.now)),
      after: time.after,
    })
    const responder: RepairResponder = {
      tombstones: { getTotal: () => 0 },
      handleRequest: (request) => this.handleRepairRequest(request),
    }
    const repairer = this.createRepairer(responder)
    this.supervisor = new StoreSupervisor({ ...deps, random: random.fork('store') }, this)
    this.router.add('repair', new RepairService(responder))
    this.router.add(STORE_SERVICE, this.supervisor)
    process.rpc.serve(this.router)
    rows.missedWrites.listStoreReports = () => this.listReportedReplicas()
    if (deps.publishesReports) publishStoreKind(time, deps.sendCommand, 'own')
    time.after(0, () => this.publishStoreStatus())
    startAgentReports(time, deps.sendCommand, () => {
      rows.missedWrites.publishedByStore = this.behind
      const hints = this.behind.map((hostId) => ({ hostId, count: 0, lastUnhintedMissAt: 0 }))
      return { repair: { keyspaces: repairer.progress, hints } }
    })
    repairer.start()
    scheduleRepairRounds(
      repairer,
      time,
      random.fork('repair'),
      repairInterval,
      () => this.external.replica.watermarks,
    )
  }

  /** Ends the store's process. It starts again once its `storeOutage` is over. */
  stopStore(): void {
    this.supervisor.stop()
    this.publishStoreStatus()
  }

  /** Runs a client operation on the store, unless its process has exited. */
  coordinate(action: (client: StoreClient) => void): void {
    const { rows, process } = this.deps
    if (rows.runningStore !== undefined) action(rows.runningStore.client)
    process.markRunnable()
  }

  serve(prefix: string, service: Partial<Service>): void {
    this.router.add(prefix, service)
  }

  handleEvent(event: NodeEvent): void {
    this.external.handleEvent(event)
    if (event.kind === 'ring.served') this.acceptEpochs(event.epoch ?? 0)
    if (event.kind === 'command.refused' && event.command === 'served') this.rejectEpochs()
    if (event.kind.startsWith('ring.')) for (const listener of this.ringListeners) listener()
    this.deps.process.markRunnable()
  }

  /** Has the rows checked that the store has deleted, against the ranges that it was given. */
  onDeleted(entries: readonly Entry[], epoch: number): void {
    const { rows, node } = this.deps
    const record = node.ringView().history.find((each) => each.record.epoch === epoch)?.record
    for (const entry of entries) {
      const { keyspace, token } = assertDefined(decodeRowLocation(entry.key), 'the place of a row')
      const obsolete = rows.obsoleteRanges
        .get(epoch)
        ?.find((each) => each.keyspace === keyspace && rangeContains(each.range, token))
      const unlisted = { keyspace, range: { left: token, right: token }, owners: [] }
      this.deps.onRangeCleaned(obsolete ?? unlisted, [entry], record)
    }
  }

  getCluster(): ReturnType<StoreApi['getCluster']> {
    const current = this.deps.node.record
    if (current === undefined) return { clusterId: null, generation: 0, epoch: null, keyspaces: [] }
    const { generation, epoch, keyspaces } = current.record
    return { clusterId: getClusterId(current.record, current.digest), generation, epoch, keyspaces }
  }

  getRanges(name: string): ReturnType<StoreApi['getRanges']> {
    const { node, process } = this.deps
    const keyspace = node.record && findKeyspace(node.record.record, name)
    if (keyspace === undefined) throw new Error(`the keyspace ${name} does not exist`)
    return createRangesReport(
      node.view(process.now),
      keyspace,
      node.record,
      node.ringView().history,
    )
  }

  reportEpoch(epoch: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.pendingEpochs.push({ epoch, resolve, reject })
      this.sendCommand({ kind: 'served', epoch })
    })
  }

  reportProgress({ behind }: StoreProgress): void {
    this.behind = behind
  }

  reportStreamed(move: string): void {
    const { node, rows } = this.deps
    const stream = node.ringView().copies.find((copy) => copy.move === move)
    if (stream === undefined) return
    rows.recordStream(stream.epoch)
    this.sendCommand({ kind: 'copied', move })
  }

  reportCleaned(epoch: number): void {
    if (this.deps.node.ringView().drop?.epoch === epoch) this.external.replica.reportCleaned(epoch)
  }

  reportCompared(round: string, reached: readonly HostId[]): void {
    if (this.external.replica.reportCompared(round, reached)) this.deps.count('stores compared')
  }

  readonly subscribeToRecords = (listener: (record: WatchedRecord) => void): (() => void) => {
    let sentDigest: string | undefined
    return this.followRing(() => {
      const current = this.deps.node.record
      if (current !== undefined && current.digest !== sentDigest) listener(current.record)
      sentDigest = current?.digest
    })
  }

  readonly subscribeToTasks = (listener: (task: AgentTask) => void): (() => void) => {
    const { node, process, rows } = this.deps
    const { replica } = this.external
    const sources = { view: () => node.view(process.now), record: () => node.record }
    const send = (order: StoreOrder): void => {
      if (order.kind === 'drop') rows.obsoleteRanges.set(order.drop.epoch, order.drop.spares)
      listener(toStoreTask(order, sources))
    }
    const moves = new MoveNotifier()
    const sendUpdates = (): void =>
      moves.takeNotifications(node.ringView(), replica.cleanedEpoch, process.now).forEach(send)
    const poll = (): (() => void) =>
      process.time.after(TASK_POLL_INTERVAL_MS, () => {
        sendUpdates()
        stopPolling = poll()
      })
    let stopPolling = poll()
    const unsubscribeFromRing = this.followRing(sendUpdates)
    const unsubscribeFromRepair = replica.subscribe(send)
    this.publishStoreStatus()
    return () => {
      stopPolling()
      unsubscribeFromRing()
      unsubscribeFromRepair()
      this.behind = []
      this.publishStoreStatus()
    }
  }

  /** Calls the listener now, and after each event of the ring. */
  private followRing(listener: () => void): () => void {
    this.ringListeners.add(listener)
    listener()
    return () => void this.ringListeners.delete(listener)
  }

  private publishStoreStatus(): void {
    const { rows, sendCommand } = this.deps
    const state = rows.storeOutage ?? (this.external.replica.isConnected ? 'up' : 'down')
    const value = encodeStoreStatus({ state, address: this.hostId })
    sendCommand({ kind: 'publish', key: STORE_STATUS_METADATA_KEY, value })
  }

  /** The replicas that the store knows to be behind, and this one until it has caught up. */
  private listReportedReplicas(): HostId[] {
    const behind = this.deps.rows.runningStore?.store.replicasBehind ?? []
    return this.external.replica.isCaughtUp(this.segments) ? behind : [...behind, this.hostId]
  }

  /** Responds to a repair request on behalf of the store. */
  private handleRepairRequest(request: RepairRoundRequest): Promise<RepairResponse | undefined> {
    const { cluster, claimChecks, count } = this.deps
    if (cluster.record !== undefined) claimChecks.onRoundRequest(request, cluster.record)
    return new Promise((resolve) => {
      this.external.replica.handleRequest(request, (response) => {
        if (response?.kind === 'raised') {
          count('purge watermarks raised')
          if (cluster.record !== undefined) claimChecks.checkRepaired(request, cluster.record)
        }
        // Check before responding, because peers may then report all segments as up to date.
        this.checkUpToDateClaims()
        resolve(response)
      })
    })
  }

  private createRepairer(responder: RepairResponder): Repairer {
    const { cluster, random, process, repairInterval } = this.deps
    return new Repairer({
      cluster,
      rpc: process.rpc,
      time: process.time,
      responder,
      store: { readWatermarks: () => Promise.resolve(this.external.replica.watermarks) },
      times: createRepairTimes(random.fork('times'), repairInterval, this.deps.barrierLags),
      getStoredBytes: () => 0,
      isBusy: () => false,
    })
  }

  private acceptEpochs(persistedEpoch: number): void {
    const accepted = this.pendingEpochs.filter(({ epoch }) => epoch <= persistedEpoch)
    this.pendingEpochs = this.pendingEpochs.filter(({ epoch }) => epoch > persistedEpoch)
    for (const { resolve } of accepted) resolve()
  }

  private rejectEpochs(): void {
    for (const { reject } of this.pendingEpochs.splice(0)) reject(new Error('another epoch'))
  }

  private sendCommand(command: NodeCommand): void {
    const isPublished = command.kind === 'publish' && command.value !== null
    if (isPublished && command.key === EXTERNAL_STORE_METADATA_KEY)
      this.deps.claimChecks.onConnected(this.hostId)
    this.deps.sendCommand(command)
  }

  private get segments(): readonly RepairSegment[] {
    const { record, self } = this.deps.cluster
    if (record === undefined) return []
    if (this.segmentCache?.record !== record)
      this.segmentCache = { record, segments: computeRepairSegments(record, self, 1) }
    return this.segmentCache.segments
  }

  private checkUpToDateClaims(): void {
    const segments = this.segments.filter((segment) => this.external.replica.isCaughtUp([segment]))
    this.deps.claimChecks.checkUpToDate(this.hostId, segments)
  }
}
