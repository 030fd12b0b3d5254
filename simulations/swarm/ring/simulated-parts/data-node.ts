/**
 * A simulated agent that stores rows. It runs the assembly of a real data plane on a simulated disk
 * and network, and is where the run's clients and faults enter. Like a real ephemeral agent, a
 * simulated one has no data plane.
 */
import type { Feature, FeatureState } from '../../../../src/agent/feature.js'
import { DEFAULT_LOCK_TTL_MS } from '../../../../src/cluster/lock-durations.js'
import type { Address, Channel, Effect, Millis } from '../../../../src/base/machine.js'
import type { Entry } from '../../../../src/base/storage.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import { ExternalDataPlane } from '../../../../src/features/kv/agent/external-data-plane.js'
import { createNodePlatform } from '../../../../src/features/kv/agent/node-platform.js'
import { EmbeddedDataPlane } from '../../../../src/features/kv/agent/rows-data-plane.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import type { Repairer, RepairTimes } from '../../../../src/features/kv/core/repair/repairer.js'
import type { KeyValue } from '../../../../src/features/kv/core/requests/key-value.js'
import type { WatermarkMap } from '../../../../src/features/kv/core/store/repair-watermarks.js'
import type { NodeOptions } from '../../../../src/node/node-components.js'
import type { Node, NodeEvent } from '../../../../src/node/node.js'
import type { RecentObservations } from '../../../../src/reports/availability.js'
import { isDataFrame } from './frames.js'
import { scheduleRepairRounds } from './repair-rounds.js'
import { RowObserver, type RowObserverDeps } from './row-observer.js'
import { collectSnapshotRows, type SnapshotRows } from './snapshot-rows.js'
import type { StoreClient } from './store-client.js'
import { SimulatedStoreRoutes, type StoreRoutesDeps } from './store-routes.js'
import { VirtualAgent, type VirtualAgentOptions } from './virtual-agent.js'
import { openVirtualDisk, type VirtualDiskDeps } from './virtual-row-disk.js'

/** What clients send their operations to: the built-in store or an external one. */
export type RowCoordinator = KeyValue | StoreClient

type Effects = readonly Effect<NodeEvent>[]

/** The options of a `DataNode`, in addition to those of its node. */
export interface DataNodeOptions
  extends
    VirtualAgentOptions,
    Omit<VirtualDiskDeps, 'process' | 'count' | 'isOpen'>,
    RowObserverDeps {
  /** Undefined for those of a real agent. */
  readonly repairTimes: RepairTimes | undefined
  /** Returns the current mean interval between the repair rounds that the run triggers, if any. */
  readonly repairInterval: (() => Millis) | undefined
  /** Set if an external store holds the rows. */
  readonly externalStore:
    Pick<StoreRoutesDeps, 'failureInterval' | 'claimChecks' | 'versions'> | undefined
  /** Called when an RPC to another node is abandoned too early. */
  readonly onPrematureFailure: (what: string) => void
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

export class DataNode extends VirtualAgent {
  /** The checkers' view. The data plane has its own. */
  readonly clusterView: ClusterView
  /** Undefined until the disk is open, and with an external store. */
  embedded: EmbeddedDataPlane | undefined
  storeRoutes: SimulatedStoreRoutes | undefined
  private readonly dataOptions: DataNodeOptions
  private readonly started: Promise<void>

  constructor(options: NodeOptions, dataOptions: DataNodeOptions, now: Millis) {
    const { externalStore } = dataOptions
    const keepsData = options.ephemeral !== true
    const configuration = {
      ...dataOptions.configuration,
      kv: keepsData && externalStore === undefined,
      externalData: keepsData && externalStore !== undefined,
    }
    super({ ...options, keepsData }, { ...dataOptions, configuration }, now)
    this.dataOptions = dataOptions
    this.clusterView = new ClusterView(this, options.hostId, options.dc)
    this.process.rpc.onPrematureFailure = dataOptions.onPrematureFailure
    this.started = this.startAgent(keepsData ? this.createRowFeatures() : [])
  }

  override receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const isLost =
      via === 'stream' && isDataFrame(bytes) && this.dataOptions.isDataLinkBlocked(from)
    return isLost ? [] : super.receive(from, bytes, via, now)
  }

  /**
   * Audits the rules at the time of the last step, see `Node.auditRules`. A node that has drained
   * is skipped: it counts itself as down, and must not act on that.
   */
  auditRulesNow(): string | undefined {
    return this.isPresent(this.self) ? this.auditRules(this.process.now) : undefined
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

  /** Starts a client operation with this node as coordinator, unless its store has exited. */
  coordinate(begin: (coordinator: RowCoordinator) => void, now: Millis): Effects {
    const { runningStore } = this.dataOptions.rows
    this.process.now = now
    if (runningStore !== undefined) begin(runningStore.client)
    this.whenOpen(({ services }) => begin(services.keyValue))
    return []
  }

  /**
   * Takes a snapshot of the cluster.
   * @param onDone receives the snapshot; not called if an external store holds the rows
   */
  takeSnapshot(onDone: (saved: SnapshotRows) => void, now: Millis): Effects {
    this.process.now = now
    const record = this.record?.record
    if (record !== undefined)
      this.whenOpen(({ services }) => collectSnapshotRows(services.snapshots, record).then(onDone))
    return []
  }

  /**
   * Applies a row from another coordinator like any other write, serialized with the writes in
   * flight.
   * @returns false if the embedded store is not open
   */
  applyReplicaWrite(entry: Entry): boolean {
    this.embedded?.store.put(entry).catch(() => undefined)
    return this.embedded !== undefined
  }

  /** Ends the process of the external store, if there is one. */
  stopStore(now: Millis): Effects {
    this.process.now = now
    this.storeRoutes?.stopStore()
    this.process.markRunnable()
    return []
  }

  protected override finishStep(last: Effects): Effects {
    const effects = super.finishStep(last)
    for (const effect of effects)
      if (effect.kind === 'stream') this.dataOptions.onSend(effect.bytes)
    return effects
  }

  private createRowFeatures(): Feature[] {
    const { externalStore } = this.dataOptions
    if (externalStore !== undefined) return [{ open: () => this.openExternal(externalStore) }]
    const observer = new RowObserver(this, this.dataOptions)
    return [{ open: () => observer }, { open: () => this.openEmbedded(observer) }]
  }

  private async openEmbedded(observer: RowObserver): Promise<FeatureState> {
    const { dataOptions, process } = this
    const { rows, repairTimes } = dataOptions
    const isOpen = (): boolean => this.embedded !== undefined
    const plane = await EmbeddedDataPlane.open(this.assembly, {
      openRpc: () => observer.observeRpc(createNodePlatform(this.assembly).openRpc()),
      openDisk: (listeners) => openVirtualDisk({ ...dataOptions, process, isOpen }, listeners),
      getFreeBytes: () => Promise.resolve(rows.freeBytes),
      lossMarker: observer.createLossMarker(),
      instruments: observer,
      repairTimes,
    })
    observer.watch(plane)
    this.embedded = plane
    this.triggerRepairRounds(plane.services.repairer, () => rows.watermarks)
    return plane.state
  }

  private openExternal(store: NonNullable<DataNodeOptions['externalStore']>): FeatureState {
    const { dataOptions, process, assembly } = this
    const { rows, repairTimes } = dataOptions
    const plane = new ExternalDataPlane(assembly, {
      ...createNodePlatform(assembly),
      identityFile: {
        stored: rows.storeIdentity,
        write: (identity) => Promise.resolve(void (rows.storeIdentity = identity)),
      },
      repairTimes,
    })
    this.triggerRepairRounds(plane.repairer, () => plane.store.replica.watermarks)
    const connect = (): void => {
      this.storeRoutes = new SimulatedStoreRoutes({
        ...dataOptions,
        ...store,
        process,
        cluster: this,
        assembly,
        plane,
      })
    }
    return { ...plane.state, start: connect }
  }

  private triggerRepairRounds(repairer: Repairer, getWatermarks: () => WatermarkMap): void {
    const { repairInterval, random, rows } = this.dataOptions
    if (repairInterval === undefined) return
    const { time } = this.process
    const disk = { isStale: rows.isStale, getWatermarks }
    scheduleRepairRounds(repairer, time, random.fork('repair'), repairInterval, disk)
  }

  /** Like a request to the API, an action waits until the agent has started. */
  private whenOpen(action: (plane: EmbeddedDataPlane) => unknown): void {
    if (this.embedded !== undefined) action(this.embedded)
    else void this.started.then(() => this.embedded && action(this.embedded))
    this.process.markRunnable()
  }
}
