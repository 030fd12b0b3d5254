/**
 * A simulated agent that stores rows. It runs the assembly of a real data plane on a simulated disk
 * and network, and is where the run's clients and faults enter. Like a real ephemeral agent, a
 * simulated one has no data plane.
 */
import type { Feature, FeatureState } from '../../../../src/agent/feature.ts'
import { DEFAULT_LOCK_TTL_MS } from '../../../../src/cluster/lock-durations.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { ExternalDataPlane } from '../../../../src/features/kv/agent/external/external-data-plane.ts'
import { createNodePlatform } from '../../../../src/features/kv/agent/node-platform.ts'
import { EmbeddedDataPlane } from '../../../../src/features/kv/agent/rows-data-plane.ts'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import type { Repairer, RepairTimes } from '../../../../src/features/kv/core/repair/repairer.ts'
import type { KeyValue } from '../../../../src/features/kv/core/requests/key-value.ts'
import type { WatermarkMap } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import type { Node } from '../../../../src/node/node.ts'
import type { RecentObservations } from '../../../../src/reports/availability.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { HostStart } from '../../../engine/world.ts'
import { scheduleRepairRounds } from './repair-rounds.ts'
import { RowObserver, type RowObserverDeps } from './row-observer.ts'
import { collectSnapshotRows, type SnapshotRows } from './snapshot-rows.ts'
import type { StoreClient } from './store-client.ts'
import { SimulatedStoreRoutes, type StoreRoutesDeps } from './store-routes.ts'
import { VirtualAgent, type VirtualAgentOptions } from './virtual-agent.ts'
import { openVirtualDisk, type VirtualDiskDeps } from './virtual-row-disk.ts'

/** What clients send their operations to: the built-in store or an external one. */
export type RowCoordinator = KeyValue | StoreClient

/** The options of a `DataAgent`. */
export interface DataAgentOptions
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
    | Pick<StoreRoutesDeps, 'failureInterval' | 'hasLateReports' | 'claimChecks' | 'versions'>
    | undefined
  /** Called when an RPC to another node is abandoned too early. */
  readonly onPrematureFailure: (what: string) => void
}

/** Returns what an agent passes to the checks of stability. */
export function getRecentObservations(node: Node, now: Millis): RecentObservations {
  return {
    now: node.time(now),
    evidence: (hostId) => node.evidence(hostId),
    lockTtl: DEFAULT_LOCK_TTL_MS,
  }
}

/** Returns the agent that runs on a host, if any. */
export function findDataAgent({ agent }: VirtualHost): DataAgent | undefined {
  return agent instanceof DataAgent ? agent : undefined
}

export class DataAgent extends VirtualAgent {
  /** The checkers' view. The data plane has its own. */
  readonly clusterView: ClusterView
  /** Undefined until the disk is open, and with an external store. */
  embedded: EmbeddedDataPlane | undefined
  storeRoutes: SimulatedStoreRoutes | undefined
  private readonly dataOptions: DataAgentOptions
  private readonly started: Promise<void>

  constructor(start: HostStart, dataOptions: DataAgentOptions) {
    const { externalStore } = dataOptions
    const keepsData = dataOptions.configuration?.ephemeral !== true
    const configuration = {
      ...dataOptions.configuration,
      kv: keepsData && externalStore === undefined,
      externalData: keepsData && externalStore !== undefined,
    }
    super(start, { ...dataOptions, configuration })
    this.dataOptions = dataOptions
    this.clusterView = new ClusterView(this.node, start.state.hostId, start.settings.dc)
    this.process.rpc.onPrematureFailure = dataOptions.onPrematureFailure
    this.started = this.startAgent(keepsData ? this.createRowFeatures() : [])
  }

  /**
   * Audits the rules at the time of the last step, see `Node.auditRules`. A node that has drained
   * is skipped: it counts itself as down, and must not act on that.
   */
  auditRulesNow(): string | undefined {
    return this.node.isPresent(this.node.self)
      ? this.node.auditRules(this.machine.lastStepAt)
      : undefined
  }

  /** The ring record used to serve rows. An external store may lag behind its node. */
  get servingRecord(): RingRecord | undefined {
    const { servingEpoch, clusterView } = this
    if (servingEpoch === clusterView.epoch) return this.node.record?.record
    return clusterView.history.findLast(({ epoch }) => epoch === servingEpoch)
  }

  /** The epoch of the ring record used to serve rows; 0 without one. */
  get servingEpoch(): number {
    return this.dataOptions.rows.runningStore?.store.servingEpoch ?? this.clusterView.epoch
  }

  /** Whether the external store would serve a request; undefined if none is serving. */
  isServedByStore(epoch: number, kind: 'read' | 'write', key: Uint8Array): boolean | undefined {
    const store = this.dataOptions.rows.runningStore?.store
    return store?.servingEpoch === undefined
      ? undefined
      : store.serves(this.node.self, epoch, kind, key)
  }

  /** Starts a client operation with this node as coordinator, unless its store has exited. */
  coordinate(begin: (coordinator: RowCoordinator) => void): void {
    const { runningStore } = this.dataOptions.rows
    if (runningStore !== undefined) begin(runningStore.client)
    this.whenOpen(({ services }) => begin(services.keyValue))
  }

  /**
   * Takes a snapshot of the cluster.
   * @param onDone receives the snapshot; not called if an external store holds the rows
   */
  takeSnapshot(onDone: (saved: SnapshotRows) => void): void {
    if (this.node.record !== undefined)
      this.whenOpen(({ services }) => collectSnapshotRows(services.snapshots).then(onDone))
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

  /** Fails all RPCs in flight. */
  failPendingCalls(): void {
    this.call(() => this.process.rpc.failPendingCalls())
  }

  /** Ends the process of the external store, if there is one. */
  stopStore(): void {
    this.call(() => this.storeRoutes?.stopStore())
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
    const plane = await EmbeddedDataPlane.open(this, {
      openRpc: () => observer.observeRpc(createNodePlatform(this).openRpc()),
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

  private openExternal(store: NonNullable<DataAgentOptions['externalStore']>): FeatureState {
    const { dataOptions, process } = this
    const { rows, repairTimes } = dataOptions
    const plane = new ExternalDataPlane(this, {
      ...createNodePlatform(this),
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
        cluster: this.node,
        assembly: this,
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
