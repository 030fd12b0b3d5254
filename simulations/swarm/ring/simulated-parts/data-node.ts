/**
 * Combines a node and its data plane into one simulated state machine. Both are the production
 * classes.
 */
import { FINDINGS_METADATA_KEY } from '../../../../src/base/metadata-keys.js'
import { createFinding } from '../../../../src/reports/finding.js'
import type {
  Address,
  Channel,
  Effect,
  StreamCloseReason,
  Millis,
} from '../../../../src/base/machine.js'
import type { Random } from '../../../../src/base/random.js'
import type { KeyValue } from '../../../../src/features/kv/core/requests/key-value.js'
import type { Entry } from '../../../../src/base/storage.js'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import { Node } from '../../../../src/node/node.js'
import type { NodeCommand, NodeEvent } from '../../../../src/node/node.js'
import type { NodeOptions } from '../../../../src/node/node-components.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import { encodeFindings } from '../../../../src/reports/findings-metadata.js'
import { ExternalStoreView } from '../../../../src/features/kv/core/repair/external-store.js'
import { DEFAULT_LOCK_TTL_MS } from '../../../../src/cluster/lock-durations.js'
import type { RecentObservations } from '../../../../src/reports/availability.js'
import { SafeStop } from '../../../../src/stops/safe-stop.js'
import { STOP_SERVICE } from '../../../../src/stops/stop-messages.js'
import { STREAM_TIMEOUT_MS } from '../../../engine/links.js'
import { isDataFrame, decodeDataFrame } from './frames.js'
import type { RingCount } from '../ring-counts.js'
import type { RowStore } from './row-store.js'
import type { SnapshotRows } from './snapshot-rows.js'
import type { NodeEffects } from './timer-queue.js'
import { StoreAgent, type StoreAgentDeps } from './store-agent.js'
import type { StoreClient } from './store-client.js'
import { VirtualProcess } from './virtual-process.js'
import type { EngineLimits } from './virtual-storage.js'
import { ObservedDataPlane } from './observed-data-plane.js'
import {
  SimulatedRowServices,
  type OpenStore,
  type SimulatedRowServicesDeps,
} from './simulated-row-services.js'

/** What clients send their operations to: the built-in store or an external one. */
export type RowCoordinator = KeyValue | StoreClient

type Effects = readonly Effect<NodeEvent>[]

/**
 * Each start of a host gets its own range of RPC IDs, so that IDs are not reused after a restart.
 */
const RPC_IDS_PER_PROCESS = 2 ** 32

const DISK_FAILING_FINDING = createFinding('disk.failing', { error: 'simulated failure' })

/** The options of a `DataNode`, in addition to those of its node. */
export interface DataNodeOptions {
  /** The host's start count, which selects the range of RPC IDs. */
  readonly startCount: number
  /** The rows on the host's disk. */
  readonly rows: RowStore
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  readonly engine: EngineLimits
  readonly random: Random
  /** Returns the current mean interval between repair rounds; undefined if repair is disabled. */
  readonly repairInterval: (() => Millis) | undefined
  /** The lags of the write barrier, from which each repair round draws one. */
  readonly barrierLags: readonly Millis[]
  /** Set if an external store holds the rows. */
  readonly externalStore:
    Pick<StoreAgentDeps, 'failureInterval' | 'claimChecks' | 'versions'> | undefined
  readonly count: (what: RingCount, amount?: number) => void
  /** Whether the node publishes the metadata on which the verdicts about its rows depend. */
  readonly publishesReports: boolean
  readonly onOpen?: (store: OpenStore) => void
  readonly isRepairHeld: () => boolean
  /** Called when the node declares that repair has restored the rows which it had lost. */
  readonly onLostRowsRepaired: () => void
  /** Called when repair reports that the node's disk is stale. */
  readonly onStaleDisk: () => void
  /** Called when repair reports that the node has lost rows of a segment. */
  readonly onRowsMissing: SimulatedRowServicesDeps['onRowsMissing']
  /** Called when repair raises a purge watermark. */
  readonly onWatermarkRaised: () => void
  /** Called when an RPC to another node is abandoned too early. */
  readonly onPrematureFailure: (what: string) => void
  /** Called with the number of rows that a scan has read. */
  readonly onScanned: (rows: number) => void
  /**
   * Called for each streamed chunk.
   * @param chunkId identifies the rows, their source and the range movement
   */
  readonly onChunkStreamed: (chunkId: string) => void
  /** Called when rows of ranges that the node no longer owns are deleted. */
  readonly onRangeCleaned: (
    range: ObsoleteRange,
    deleted: readonly Entry[],
    record?: RingRecord,
  ) => void
  /**
   * Called when async code of this node can resume. The caller must drain the microtask queue and
   * then call `flush`.
   */
  readonly markRunnable: () => void
  /** Called for each message that the node sends. */
  readonly onSend: (bytes: Uint8Array) => void
  /** Whether the data plane's messages from this address are lost, while gossip's arrive. */
  readonly isDataLinkBlocked: (from: Address) => boolean
}

/** Returns what an agent passes to the checks of stability. */
export function getRecentObservations(node: Node, now: Millis): RecentObservations {
  return {
    now: node.time(now),
    evidence: (hostId) => node.evidence(hostId),
    lockTtl: DEFAULT_LOCK_TTL_MS,
  }
}

export class DataNode extends Node {
  readonly clusterView: ClusterView
  private readonly dataOptions: DataNodeOptions
  private readonly process: VirtualProcess
  private isFailing = false
  /** Whether a safe stop was approved. The drill then drains the node. */
  private isStopping = false
  private readonly safeStop: SafeStop
  /** Serves the rows, from the built-in store or through an external one. */
  private readonly dataService: SimulatedRowServices | StoreAgent

  constructor(options: NodeOptions, dataOptions: DataNodeOptions, now: Millis) {
    super(options, now)
    const { startCount, count, externalStore, repairInterval, onRangeCleaned } = dataOptions
    const firstRpcId = startCount * RPC_IDS_PER_PROCESS
    const process = new VirtualProcess(firstRpcId, now, dataOptions.markRunnable)
    process.rpc.onPrematureFailure = dataOptions.onPrematureFailure
    const cluster = new ClusterView(this, options.hostId, options.dc)
    this.dataOptions = dataOptions
    this.process = process
    this.clusterView = cluster
    const command = (nodeCommand: NodeCommand): void => {
      if (nodeCommand.kind === 'behind') count('catch-ups')
      process.defer((step, at) => step.push(...super.command(nodeCommand, at)))
    }
    const common = { ...dataOptions, process, sendCommand: command }
    if (externalStore === undefined || repairInterval === undefined) {
      const plane = new ObservedDataPlane(cluster, { at: (time) => this.time(time) })
      plane.onStale = () => count('stale-epoch rejections')
      this.dataService = new SimulatedRowServices({ ...common, plane, cluster, onRangeCleaned })
    } else {
      const storeView = new ExternalStoreView(this, options.hostId, options.dc)
      const agent = { repairInterval, node: this, cluster: storeView }
      this.dataService = new StoreAgent({ ...common, ...externalStore, ...agent })
    }
    this.safeStop = this.createSafeStop()
    this.dataService.serve(STOP_SERVICE, this.safeStop)
  }

  private createSafeStop(): SafeStop {
    const { process } = this
    return new SafeStop({
      self: () => this.self,
      view: () => this.view(process.now),
      ring: () => this.ringView(),
      recent: () => getRecentObservations(this, process.now),
      isStopping: () => this.isStopping,
      call: (to, method, body, timeout) =>
        process.rpc.ask(to, method, body, { timeout, lane: STOP_SERVICE }),
    })
  }

  /** Requests a safe stop, as `drain --if-safe` does, and reports whether it was approved. */
  requestSafeStop(onDone: (isApproved: boolean) => void, now: Millis): Effects {
    this.process.now = now
    void this.safeStop
      .stopIfSafe(() => (this.isStopping = true))
      .then(() => onDone(this.isStopping))
    this.process.markRunnable()
    return []
  }

  override receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const { process } = this
    process.now = now
    if (via !== 'stream' || !isDataFrame(bytes))
      return this.forwardEffects(super.receive(from, bytes, via, now))
    if (this.dataOptions.isDataLinkBlocked(from)) return []
    process.rpc.handleMessage(decodeDataFrame(bytes), from)
    process.markRunnable()
    return []
  }

  override command(command: NodeCommand, now: Millis): Effects {
    this.process.now = now
    return this.forwardEffects(super.command(command, now))
  }

  override stored(ticket: number, ok: boolean, now: Millis): Effects {
    this.process.now = now
    const step = [
      ...(ok ? [] : this.publishDiskStatus(true, now)),
      ...super.stored(ticket, ok, now),
    ]
    if (ok && !this.hasVoteWriteFailed) step.push(...this.publishDiskStatus(false, now))
    return this.forwardEffects(step)
  }

  /**
   * Like a real agent, publishes a `disk.failing` finding for as long as the disk prevents voting.
   */
  private publishDiskStatus(isFailing: boolean, now: Millis): Effects {
    if (this.isFailing === isFailing) return []
    this.isFailing = isFailing
    const value = encodeFindings(isFailing ? [DISK_FAILING_FINDING] : [])
    return [...super.command({ kind: 'publish', key: FINDINGS_METADATA_KEY, value }, now)]
  }

  override closed(peer: Address, why: StreamCloseReason, now: Millis): Effects {
    const { process } = this
    process.now = now
    const step = super.closed(peer, why, now)
    // A lost stream is detected late. Calls made since then used another stream, and are
    // unaffected.
    process.rpc.handleConnectionLost(peer, why === 'lost' ? now - STREAM_TIMEOUT_MS : now)
    process.markRunnable()
    return this.forwardEffects(step)
  }

  /**
   * Audits the rules at the time of the last step, see `Node.auditRules`. A node that has drained
   * is skipped: it counts itself as down, and must not act on that.
   */
  auditRulesNow(): string | undefined {
    return this.isPresent(this.self) ? this.auditRules(this.process.now) : undefined
  }

  /** Whether async code has queued any work since the last step. */
  get hasPendingWork(): boolean {
    return this.process.hasPendingWork
  }

  /** Executes the work that async code has queued since the last step. */
  flush(now: Millis): Effects {
    this.process.now = now
    const step: NodeEffects = []
    this.process.flush(step, now)
    if (this.dataService instanceof SimulatedRowServices) this.dataService.updateCounters()
    return this.forwardEffects(step)
  }

  override wake(now: Millis): Effects {
    this.process.now = now
    const step: NodeEffects = super.wakeAt <= now ? [...super.wake(now)] : []
    for (const action of this.process.timers.takeDue(now)) action(step, now)
    return this.forwardEffects(step)
  }

  override get wakeAt(): Millis {
    return Math.min(super.wakeAt, this.process.timers.next)
  }

  /** The ring record used to serve rows. An external store may lag behind its node. */
  get servingRecord(): RingRecord | undefined {
    const { servingEpoch, clusterView } = this
    if (servingEpoch === clusterView.epoch) return this.record?.record
    return clusterView.history.findLast(({ epoch }) => epoch === servingEpoch)
  }

  /** The epoch of the ring record used to serve rows; 0 without one. */
  get servingEpoch(): number {
    return this.dataOptions.rows.runningStore?.store.servingEpoch ?? this.clusterView.epoch
  }

  /** Whether the external store would serve a request; undefined if none is serving. */
  isServedByStore(epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean | undefined {
    const store = this.dataOptions.rows.runningStore?.store
    return store?.servingEpoch === undefined ? undefined : store.serves(this.self, epoch, kind, key)
  }

  /** Starts a client operation with this node as coordinator. */
  coordinate(begin: (coordinator: RowCoordinator) => void, now: Millis): Effects {
    this.process.now = now
    this.dataService.coordinate(begin)
    return []
  }

  /**
   * Takes a snapshot of the cluster.
   * @param onDone receives the snapshot; not called if an external store holds the rows
   */
  takeSnapshot(onDone: (saved: SnapshotRows) => void, now: Millis): Effects {
    this.process.now = now
    const record = this.record?.record
    if (this.dataService instanceof SimulatedRowServices && record !== undefined)
      this.dataService.takeSnapshot(record, onDone)
    return []
  }

  /**
   * Applies a row from another coordinator like any other write, serialized with the writes in
   * flight.
   */
  applyReplicaWrite(entry: Entry): void {
    if (this.dataService instanceof SimulatedRowServices) this.dataService.reportStreamed(entry)
    else this.dataOptions.rows.merge(entry)
  }

  /** Ends the process of the external store, if there is one. */
  stopStore(now: Millis): Effects {
    this.process.now = now
    if (this.dataService instanceof StoreAgent) this.dataService.stopStore()
    this.process.markRunnable()
    return []
  }

  /** Fails all RPCs in flight. */
  failPendingCalls(now: Millis): Effects {
    this.process.now = now
    this.process.rpc.failPendingCalls()
    this.process.markRunnable()
    return []
  }

  /** Forwards the node's events to the data plane, and reports the stream messages it sends. */
  private forwardEffects(effects: Effects): Effects {
    for (const effect of effects) {
      if (effect.kind === 'stream') this.dataOptions.onSend(effect.bytes)
      if (effect.kind === 'event') this.dataService.handleEvent(effect.event)
    }
    return effects
  }
}
