/**
 * The data plane for an external store (`--external-data`). In addition to range movements, the agent
 * runs anti-entropy repair between that store and the other replicas, as it does for the embedded
 * store. This module is loaded only with `--external-data`.
 */
import { ExternalStore, ExternalStoreView } from '../core/repair/external-store.js'
import type { KvState } from './kv-sources.js'
import { machineClock } from '../../../agent/system/clock.js'
import { RepairNow } from '../core/repair/repair-now.js'
import { RepairService, type RepairResponder } from '../core/repair/repair-service.js'
import { LoadReporter, publishStoreKind, startRepairReports } from './metadata-reports.js'
import { Repairer } from '../core/repair/repairer.js'
import { createNodeRpc } from '../../common/agent/rpc/node-rpc.js'
import { ServiceRouter } from '../../common/core/rpc/service-router.js'
import type { Host } from '../../../agent/feature.js'
import { StoreConnection } from './store-connection.js'
import { encodeStoreStatus } from '../../../cluster/reports/store-metadata.js'
import { STORE_STATUS_METADATA_KEY } from '../../../base/metadata-keys.js'
import { getStreamingGossipInterval } from '../../../cluster/changes/streaming-throttle.js'

export async function openExternalDataPlane(host: Host): Promise<KvState> {
  const { node, transport, address, storageScope: scope } = host
  const { cluster, dc, dataDir } = host.configuration
  /** Both are set by `connect`. Until then the node is not running, and takes no commands. */
  let runningHost: Host | undefined
  let load: LoadReporter | undefined
  const publishStore = (): void => {
    runningHost?.publish(STORE_STATUS_METADATA_KEY, encodeStoreStatus(storeConnection.status))
    if (storeConnection.bytes !== undefined) load?.publishIfChanged(storeConnection.bytes)
  }
  const storeConnection = await StoreConnection.open(dataDir, publishStore)
  const rpc = createNodeRpc(node, transport, cluster, address)
  transport.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  const clusterView = new ExternalStoreView(node, node.self, dc)
  const store: ExternalStore = new ExternalStore({
    cluster: clusterView,
    sendCommand: (command) => runningHost?.sources.command(command),
    segments: () => repairer.segments,
    onReconnected: (peer) => repairer.onReplicaReturned(peer),
    wallTime: Date.now,
    after: (delayMs, callback) => scope.after(delayMs, callback),
  })
  const { replica } = store
  const responder: RepairResponder = {
    // The agent does not know how many tombstones the external store has.
    tombstones: { getTotal: () => 0 },
    handleRequest: (request) => new Promise((resolve) => replica.handleRequest(request, resolve)),
  }
  const repairer = new Repairer({
    cluster: clusterView,
    rpc,
    store: { readWatermarks: () => Promise.resolve(replica.watermarks) },
    responder,
    // How fast the external store compares its data is unknown. Repair adapts by halving any
    // segment that takes too long.
    getStoredBytes: () => 0,
    isBusy: () => false,
    time: machineClock,
  })
  const repairNow = new RepairNow({ rpc, cluster: clusterView, repairer })
  const services = new ServiceRouter()
  services.add('repair', new RepairService(responder))
  services.add('hasten', repairNow)
  rpc.serve(services)
  scope.deferTask(() => {
    repairer.stop()
    return rpc.close()
  })
  return {
    stores: {
      externalStore: replica,
      storeConnection,
      triggerRepair: (name) => repairNow.triggerRepair(name),
    },
    onEvent: (event) => store.handleEvent(event),
    dataPlane: {
      isExternal: true,
      isSnapshotRunning: false,
      get cleanedEpoch() {
        return replica.cleanedEpoch
      },
      get counters() {
        return [{ name: 'repair_segments' as const, value: repairer.counts.rounds }]
      },
      setStreamingRate: () => undefined,
      serve: (prefix, service) => services.add(prefix, service),
      connect: () => {
        runningHost = host
        startRepairReports(host, () => ({ keyspaces: repairer.progress, hints: [] }))
        repairer.start()
        const loadSources = {
          measureSize: () => Promise.resolve(storeConnection.bytes),
          listKeyspaces: () => [],
          getGossipInterval: () => getStreamingGossipInterval(clusterView.record),
        }
        load = new LoadReporter(scope, loadSources, (key, value) => host.publish(key, value))
        publishStore()
        publishStoreKind(host, 'own')
      },
    },
  }
}
