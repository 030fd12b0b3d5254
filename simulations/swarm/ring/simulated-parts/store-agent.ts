/**
 * Simulates the agent of an external store with production code: it sends commands to the store,
 * handles the responses, and drives repair. A coordinator for clients runs alongside the store.
 */
import { EXTERNAL_STORE_METADATA_KEY } from '../../../../src/base/metadata-keys.js'
import type { Address, Millis } from '../../../../src/base/machine.js'
import type { Random } from '../../../../src/base/random.js'
import { KeyValue } from '../../../../src/features/kv/core/requests/key-value.js'
import type { MissedLog } from '../../../../src/features/kv/core/requests/missed-log.js'
import {
  RepairService,
  type RepairResponder,
} from '../../../../src/features/kv/core/repair/repair-service.js'
import { Repairer } from '../../../../src/features/kv/core/repair/repairer.js'
import { ServiceRouter } from '../../../../src/features/common/core/rpc/service-router.js'
import type { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import { RpcError, type Service } from '../../../../src/base/rpc.js'
import type { Entry } from '../../../../src/base/storage.js'
import { MoveNotifier } from '../../../../src/cluster/changes/streaming/move-notifier.js'
import type { Node, NodeCommand, NodeEvent } from '../../../../src/node/node.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import {
  computeRepairSegments,
  type RepairSegment,
} from '../../../../src/features/kv/core/repair/segment.js'
import type {
  RepairRoundRequest,
  RepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.js'
import {
  ExternalStore,
  type ExternalStoreView,
} from '../../../../src/features/kv/core/repair/external-store.js'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import { findKeyspace } from '../../../../src/cluster/keyspace.js'
import { createRangesReport } from '../../../../src/reports/ranges.js'
import { publishStoreKind, startAgentReports } from './agent-reports.js'
import { KEYSPACE } from '../keyspace.js'
import { encodeStoreFrame, type StoreFrame } from './frames.js'
import { scheduleRepairRounds, createRepairTimes } from './repair-rounds.js'
import type { RowStore } from './row-store.js'
import { StoreProcess, type StoreProcessDeps } from './store-process.js'
import type {
  StoreAgentApi,
  ExchangeRequest,
  ExchangeResponse,
  AgentNotification,
} from './store-protocol.js'
import type { StoreRing, SimulatedRangesResponse } from './store-ring.js'
import { createStoreAdapters } from './store-rows.js'
import type { VirtualProcess } from './virtual-process.js'
import type { ObservedDataPlane } from './observed-data-plane.js'

/** The timeout of a request from one store to another. */
const EXCHANGE_TIMEOUT_MS: Millis = 3000

/** Checks what an agent reports about its store. */
interface StoreClaimChecker {
  /** Called when a store connects to its agent. */
  onConnected(hostId: HostId): void
  /** Checks a report that a store has all writes to these segments from before it connected. */
  checkUpToDate(hostId: HostId, segments: readonly RepairSegment[]): void
  /**
   * Checks a report that all replicas under this record are equal up to the request's write
   * barrier.
   */
  checkRepaired(request: RepairRoundRequest, record: RingRecord): void
}

export interface StoreAgentDeps {
  readonly process: VirtualProcess
  readonly cluster: ExternalStoreView
  /** The cluster as the agent itself sees it. */
  readonly agentView: ClusterView
  readonly storeRing: StoreRing
  readonly plane: ObservedDataPlane
  readonly rows: RowStore
  readonly random: Random
  readonly node: Pick<Node, 'record' | 'ringView' | 'said' | 'view'>
  /** Returns the current mean interval between repair rounds. */
  readonly repairInterval: () => Millis
  /** The lags of the write barrier, from which each repair round draws one. */
  readonly barrierLags: readonly Millis[]
  /**
   * Returns the mean time between failures of the store's connection; undefined once faults have
   * ended.
   */
  readonly failureInterval: () => Millis | undefined
  readonly latency: () => Millis
  readonly claimChecks: StoreClaimChecker
  /** Whether to publish what an agent does, see `startAgentReports`. */
  readonly publishesReports: boolean
  readonly sendCommand: (command: NodeCommand) => void
  onRangeCleaned(range: ObsoleteRange, deleted: readonly Entry[]): void
  count: StoreProcessDeps['count'] &
    ((what: 'writes on a full disk' | 'purge watermarks raised') => void)
}

export class StoreAgent implements StoreAgentApi {
  private readonly router = new ServiceRouter()
  private readonly deps: StoreAgentDeps
  private readonly keyValue: KeyValue
  private readonly missedLog: MissedLog
  private readonly external: ExternalStore
  private readonly store: StoreProcess
  /** Notifies the store of ring changes; undefined while the store is disconnected. */
  private notifyStore: (() => void) | undefined
  /**
   * Epochs that the store has confirmed but the agent has not yet persisted; bounded by the epochs
   * of a run.
   */
  private pendingEpochs: {
    readonly epoch: number
    readonly onResult: (isAccepted: boolean) => void
  }[] = []
  /** Callbacks of the store's requests to other stores; bounded by the requests in flight. */
  private readonly exchanges = new Map<number, (response?: ExchangeResponse) => void>()
  private lastExchangeId: number
  /**
   * This node's repair segments under a ring record. Cached, because they are needed after each
   * comparison.
   */
  private segmentCache:
    { readonly record: RingRecord; readonly segments: readonly RepairSegment[] } | undefined

  /**
   * @param firstRequestId the first request ID. It must exceed all IDs of earlier starts, whose
   *   responses may still arrive.
   */
  constructor(deps: StoreAgentDeps, firstRequestId: number) {
    const { cluster, random, process, rows, repairInterval } = deps
    const { time } = process
    this.deps = deps
    this.lastExchangeId = firstRequestId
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
    this.missedLog = rows.missedWrites.openLog(deps, () => this.waitForDisk())
    this.keyValue = this.createKeyValue()
    this.serveRpc(responder)
    this.store = new StoreProcess({
      ...deps,
      agent: this,
      random: random.fork('store'),
      after: (span, action) => time.after(span, action),
      sendRequest: (to, exchange, onResult) => this.exchange(to, exchange, onResult),
      onRingChanged: () => this.keyValue.tick(),
    })
    if (deps.publishesReports) {
      publishStoreKind(time, deps.sendCommand, 'own')
      startAgentReports(time, deps.sendCommand, () => ({
        repair: { keyspaces: repairer.progress, hints: [] },
        findings: [],
        store: rows.storeOutage ?? (this.store.isConnected ? 'up' : 'down'),
      }))
    }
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
    this.store.stop()
  }

  /** Whether the store's process has exited, which makes its rows unavailable. */
  get isStoreDown(): boolean {
    return this.store.isDown
  }

  /** Runs a client operation on the store's coordinator, unless their shared process has exited. */
  coordinate(action: (keyValue: KeyValue) => void): void {
    if (!this.isStoreDown) action(this.keyValue)
    this.deps.process.markRunnable()
  }

  handleEvent(event: NodeEvent): void {
    this.external.handleEvent(event)
    this.missedLog.handleEvent(event, this.deps.cluster.record)
    if (event.kind === 'ring.served') {
      const servedEpoch = event.epoch ?? 0
      if (servedEpoch > 0) this.acceptPendingEpochs(servedEpoch)
      else this.rejectPendingEpochs()
    }
    if (event.kind === 'command.refused' && event.command === 'served') this.rejectPendingEpochs()
    if (event.kind.startsWith('ring.')) this.notifyStore?.()
    if (event.kind === 'member.down') this.keyValue.tick()
    this.deps.process.markRunnable()
  }

  /**
   * Fails a response to or from the store's coordinator if their shared process has exited
   * meanwhile.
   */
  private async failIfStoreDown<T>(response: Promise<T>): Promise<T> {
    const value = await response
    if (this.isStoreDown) throw new RpcError('broken', 'the process has ended')
    return value
  }

  /** Responds to a repair request on behalf of the store. */
  private handleRepairRequest(request: RepairRoundRequest): Promise<RepairResponse | undefined> {
    return new Promise((resolve) => {
      this.external.replica.handleRequest(request, (response) => {
        const { record } = this.deps.cluster
        if (response?.kind === 'raised') {
          this.deps.count('purge watermarks raised')
          if (record !== undefined) this.deps.claimChecks.checkRepaired(request, record)
        }
        // Check before responding, because peers may then report all segments as up to date.
        this.checkUpToDateClaims()
        resolve(response)
      })
    })
  }

  /** Handles a request or response from another store. */
  handleExchangeFrame(
    frame: Extract<StoreFrame, { kind: 'exchange' | 'exchanged' }>,
    from: Address,
  ): void {
    this.deps.process.markRunnable()
    const { id } = frame
    if (frame.kind === 'exchanged') {
      const onResult = this.exchanges.get(id)
      this.exchanges.delete(id)
      return onResult?.(frame.response)
    }
    const response = this.store.handleExchange(frame.exchange)
    if (response !== undefined) this.sendFrame(from, { kind: 'exchanged', id, response })
  }

  get epoch(): number {
    return this.deps.cluster.epoch
  }

  isDown(hostId: HostId): boolean {
    return this.deps.cluster.isDown(hostId)
  }

  getRanges(): SimulatedRangesResponse | undefined {
    const { node } = this.deps
    const keyspace = node.record && findKeyspace(node.record.record, KEYSPACE)
    if (node.record === undefined || keyspace === undefined) return undefined
    const { history } = node.ringView()
    const ranges = createRangesReport(
      node.view(this.deps.process.now),
      keyspace,
      node.record,
      history,
    )
    return { ranges, features: node.record.record.features }
  }

  confirmEpoch(epoch: number, onResult: (isAccepted: boolean) => void): void {
    this.pendingEpochs.push({ epoch, onResult })
    this.sendCommand({ kind: 'served', epoch })
  }

  subscribe(listener: (notification: AgentNotification) => void): () => void {
    const moves = new MoveNotifier()
    let notifiedEpoch = 0
    this.notifyStore = () => {
      if (this.epoch !== notifiedEpoch) listener({ kind: 'record' })
      notifiedEpoch = this.epoch
      moves
        .takeNotifications(
          this.deps.node.ringView(),
          this.external.replica.cleanedEpoch,
          this.deps.process.now,
        )
        .forEach(listener)
    }
    this.notifyStore()
    const unsubscribe = this.external.replica.subscribe(listener)
    return () => {
      this.notifyStore = undefined
      unsubscribe()
    }
  }

  reportStreamed(move: string): void {
    const { copies } = this.deps.node.ringView()
    if (copies.some((copy) => copy.move === move)) this.sendCommand({ kind: 'copied', move })
  }

  reportCleaned(epoch: number): void {
    if (this.deps.node.ringView().drop?.epoch === epoch) this.external.replica.reportCleaned(epoch)
  }

  reportCompared(round: string, reached: readonly HostId[]): void {
    this.external.replica.reportCompared(round, reached)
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

  /** Creates the coordinator and replica that run in the store's process. */
  private createKeyValue(): KeyValue {
    const { cluster, agentView, plane, process, rows } = this.deps
    const { time, rpc } = process
    const onDiskFull = (): void => this.deps.count('writes on a full disk')
    return new KeyValue({
      ...createStoreAdapters(rows, cluster.self, () => this.waitForDisk(), onDiskFull),
      cluster: agentView,
      plane,
      rpc: { ask: (...request) => this.failIfStoreDown(rows.missedWrites.call(rpc, ...request)) },
      time,
      sendCommand: (command) => {
        if (command.kind === 'behind') this.store.refreshRing()
      },
      missedLog: this.missedLog,
    })
  }

  serve(prefix: string, service: Partial<Service>): void {
    this.router.add(prefix, service)
  }

  private serveRpc(responder: RepairResponder): void {
    const { router } = this
    router.add('repair', new RepairService(responder))
    router.add('kv', {
      answer: (method, body) => this.failIfStoreDown(this.keyValue.answer(method, body)),
    })
    this.deps.process.rpc.serve(router)
  }

  private async waitForDisk(): Promise<void> {
    const { process, random } = this.deps
    await process.time.sleep(random.between(0, this.deps.latency()))
  }

  /** Tells the store which of its epochs are now persisted. */
  private acceptPendingEpochs(persistedEpoch: number): void {
    const accepted = this.pendingEpochs.filter(({ epoch }) => epoch <= persistedEpoch)
    this.pendingEpochs = this.pendingEpochs.filter(({ epoch }) => epoch > persistedEpoch)
    for (const { onResult } of accepted) onResult(true)
  }

  private rejectPendingEpochs(): void {
    const rejected = this.pendingEpochs
    this.pendingEpochs = []
    for (const { onResult } of rejected) onResult(false)
  }

  private exchange(
    to: HostId,
    exchange: ExchangeRequest,
    onResult: (response?: ExchangeResponse) => void,
  ): void {
    const address = this.deps.cluster.addressOf(to)
    const id = ++this.lastExchangeId
    this.exchanges.set(id, onResult)
    if (address !== undefined) this.sendFrame(address, { kind: 'exchange', id, exchange })
    this.deps.process.time.after(EXCHANGE_TIMEOUT_MS, () => {
      if (this.exchanges.delete(id)) onResult()
    })
  }

  private sendCommand(command: NodeCommand): void {
    const isPublished = command.kind === 'publish' && command.value !== null
    if (isPublished && command.key === EXTERNAL_STORE_METADATA_KEY)
      this.deps.claimChecks.onConnected(this.deps.cluster.self)
    this.deps.sendCommand(command)
  }

  private sendFrame(to: Address, frame: StoreFrame): void {
    this.deps.process.defer((step) => {
      step.push({ kind: 'stream', to, bytes: encodeStoreFrame(frame) })
    })
  }

  private get segments(): readonly RepairSegment[] {
    const { record, self } = this.deps.cluster
    if (record === undefined) return []
    if (this.segmentCache?.record !== record)
      this.segmentCache = { record, segments: computeRepairSegments(record, self, 1) }
    return this.segmentCache.segments
  }

  private checkUpToDateClaims(): void {
    const { claimChecks, cluster } = this.deps
    const segments = this.segments.filter((segment) => this.external.replica.isCaughtUp([segment]))
    claimChecks.checkUpToDate(cluster.self, segments)
  }
}
