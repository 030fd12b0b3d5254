/**
 * The data plane for an external store (`--external-data`). In addition to range movements, the agent
 * runs anti-entropy repair between that store and the other replicas, as it does for the embedded
 * store. Real and simulated agents run this assembly, each on its own platform.
 */
import { ExternalStore, ExternalStoreView } from '../../core/repair/external-store.ts'
import type { DataPlaneHost, ExternalPlatform } from '../data-plane-platform.ts'
import type { KvState } from '../kv-sources.ts'
import { RepairNow } from '../../core/repair/repair-now.ts'
import { RepairService, type RepairResponder } from '../../core/repair/repair-service.ts'
import {
  LoadReporter,
  publishStoreKind,
  reportUnlistedKeyspaces,
  startRepairReports,
  startStreamingReports,
} from '../metadata-reports.ts'
import { Repairer } from '../../core/repair/repairer.ts'
import { ServiceRouter } from '../../../common/core/rpc/service-router.ts'
import type { DataPlaneHooks, Host } from '../../../../agent/feature.ts'
import type { Counter } from '../../../../agent/system/counter.ts'
import type { Service } from '../../../../base/rpc.ts'
import type { ReplicaState } from '../../../../reports/replica-state.ts'
import { StoreConnection } from './store-connection.ts'
import { StoreProber } from './store-prober.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { createFinding } from '../../../../reports/finding.ts'
import { encodeStoreStatus } from '../../../../reports/metadata/store-metadata.ts'
import { STORE_STATUS_METADATA_KEY } from '../../../../base/metadata-keys.ts'
import type { StreamProgress } from '../../../../cluster/changes/wire/streaming-metadata.ts'
import type { RepairMetadata } from '../../../../reports/metadata/repair-metadata.ts'
import { redactSecrets, stripUrl } from '../../../../base/text/secrets.ts'

/**
 * A larger store gets larger repair segments, not more. Each round scans the list of segments, which
 * for terabytes would block the agent's event loop.
 */
const MAX_SEGMENTED_BYTES = 128 * 2 ** 30

type ExternalHost = DataPlaneHost & Pick<Host, 'node'>

/** Connects an external store and its repair to the agent. It closes with the storage scope. */
export class ExternalDataPlane implements DataPlaneHooks {
  readonly isExternal = true
  readonly isSnapshotRunning = false
  readonly connection: StoreConnection
  readonly prober: StoreProber
  readonly store: ExternalStore
  readonly repairer: Repairer
  private readonly host: ExternalHost
  private readonly clusterView: ExternalStoreView
  private readonly repairNow: RepairNow
  private readonly router = new ServiceRouter()
  /** Until `connect`, the node is not running, and takes no commands. */
  private isConnected = false
  private loadReporter: LoadReporter | undefined

  constructor(host: ExternalHost, platform: ExternalPlatform) {
    const { configuration, node, storageScope } = host
    this.host = host
    this.connection = new StoreConnection(
      platform.identityFile,
      () => node.lazyRingView().served !== null,
      () => this.publishStoreStatus(),
    )
    this.prober = new StoreProber(storageScope, () => this.reportProbes())
    const rpc = platform.openRpc()
    this.clusterView = new ExternalStoreView(node, node.self, configuration.dc)
    this.store = this.createStore()
    const { replica } = this.store
    const responder: RepairResponder = {
      // The agent does not know how many tombstones the external store has.
      tombstones: { getTotal: () => 0 },
      handleRequest: (request) => new Promise((resolve) => replica.handleRequest(request, resolve)),
    }
    this.repairer = new Repairer({
      cluster: this.clusterView,
      rpc,
      store: { readWatermarks: () => Promise.resolve(replica.watermarks) },
      responder,
      // Repair halves any segment that takes too long, as it may if the size is unknown or capped.
      getStoredBytes: () => Math.min(this.connection.bytes ?? 0, MAX_SEGMENTED_BYTES),
      isBusy: () => false,
      hasWriters: () => false,
      // A store catches up only by comparing its ranges.
      findAwaitingRepair: (behind) => new Map(behind.map((hostId) => [hostId, 0])),
      time: host.clock,
      times: platform.repairTimes,
    })
    this.repairNow = new RepairNow({ rpc, cluster: this.clusterView, repairer: this.repairer })
    this.serve('repair', new RepairService(responder))
    this.serve('hasten', this.repairNow)
    rpc.serve(this.router)
    storageScope.deferTask(() => {
      this.repairer.stop()
      return rpc.close()
    })
  }

  get state(): KvState {
    return {
      dataPlane: this,
      onEvent: (event) => {
        this.store.handleEvent(event)
        if (event.kind === 'ring.served') this.publishStoreStatus()
      },
      stores: {
        externalStore: this.store.replica,
        storeConnection: this.connection,
        storeProber: this.prober,
        triggerRepair: (name) => this.repairNow.triggerRepair(name),
      },
    }
  }

  get cleanedEpoch(): number {
    return this.store.replica.cleanedEpoch
  }

  get replicaState(): ReplicaState {
    return this.clusterView.replicaState
  }

  get counters(): readonly Counter[] {
    return [{ name: 'repair_segments', value: this.repairer.counts.rounds }]
  }

  setStreamingRate(): void {
    // The store reads the setting from GET /v1/settings.
  }

  probeStore(timeout: Millis): Promise<boolean> {
    return this.prober.probeWrite(timeout)
  }

  serve(prefix: string, service: Partial<Service>): void {
    this.router.add(prefix, service)
  }

  connect(): void {
    const { host, repairer } = this
    this.isConnected = true
    startRepairReports(host, () => ({ keyspaces: repairer.progress, hints: this.listMisses() }))
    startStreamingReports(host, () => this.listStreams())
    repairer.start()
    this.loadReporter = this.startLoadReports()
    this.publishStoreStatus()
    this.store.statePublisher.publish()
    publishStoreKind(host, 'own')
  }

  private reportProbes(): void {
    const { findings } = this.host
    const { isSilent, lastAnswer } = this.prober
    const { aheadAt, unlisted = [] } = lastAnswer ?? {}
    if (isSilent) findings.report(createFinding('store.silent', {}))
    else findings.clear('store.silent')
    if (aheadAt === undefined) findings.clear('store.ahead')
    else findings.report(createFinding('store.ahead', { servedEpoch: aheadAt }))
    reportUnlistedKeyspaces(findings, unlisted)
    // Without the findings, peers would take the store for one that is not connected.
    findings.flush()
    const isOutOfService = isSilent || aheadAt !== undefined
    // Other stores forget the writes that one has missed while it was down, even if it was connected.
    if (this.connection.isOutOfService && !isOutOfService) this.store.replica.startSession()
    this.connection.setOutOfService(isOutOfService)
  }

  private publishStoreStatus(): void {
    const { connection } = this
    const unreachable = this.selectMembers(connection.progress.unreachable ?? [])
    const status = encodeStoreStatus(connection.status, unreachable, connection.awaitsReport)
    this.host.publish(STORE_STATUS_METADATA_KEY, status)
    if (connection.bytes !== undefined) this.loadReporter?.publishIfChanged(connection.bytes)
  }

  /** Returns the members that have missed writes of this node's store, which counts no rows. */
  private listMisses(): RepairMetadata['hints'] {
    const behind = this.selectMembers(this.connection.progress.behind)
    return behind.map((hostId) => ({ hostId, count: 0, lastUnhintedMissAt: 0 }))
  }

  private selectMembers(reported: readonly string[]): HostId[] {
    const members = this.clusterView.record?.members ?? []
    return members.map(({ hostId }) => hostId).filter((hostId) => reported.includes(hostId))
  }

  private listStreams(): StreamProgress[] {
    const { copies } = this.host.node.lazyRingView()
    return this.connection.progress.streams
      .filter(({ move }) => copies.some((copy) => copy.move === move))
      .map(({ error, ...stream }) => ({
        ...stream,
        fraction: Math.min(1, stream.rangesDone / Math.max(1, stream.ranges)),
        bytesLeft: null,
        secondsLeft: null,
        // The error of a transport may quote an address with credentials.
        waitsFor: error === undefined ? [] : [`a retry after: ${redactSecrets(stripUrl(error))}`],
      }))
  }

  private createStore(): ExternalStore {
    const { host } = this
    return new ExternalStore({
      cluster: this.clusterView,
      sendCommand: (command) => {
        if (this.isConnected) host.submitCommand(command)
      },
      segments: () => this.repairer.segments,
      onReconnected: (peer) => this.repairer.onReplicaBehind(peer),
      onReturned: (peer) => this.repairer.onReplicaReturned(peer),
      wallTime: () => host.clock.wall(),
      after: (delayMs, callback) => host.storageScope.after(delayMs, callback),
    })
  }

  private startLoadReports(): LoadReporter {
    const { host } = this
    const sources = {
      measureSize: () => Promise.resolve(this.connection.bytes),
      listKeyspaces: () => [],
    }
    return new LoadReporter(host.storageScope, sources, (key, value) => host.publish(key, value))
  }
}
