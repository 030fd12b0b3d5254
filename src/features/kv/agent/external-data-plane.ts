/**
 * The data plane for an external store (`--own-data`). In addition to range movements, the agent
 * runs anti-entropy repair between that store and the other replicas, as it does for the embedded
 * store. This module is loaded only with `--own-data`.
 */
import { ExternalStore, ExternalStoreView } from '../core/repair/external-store.js'
import type { KvState } from './kv-sources.js'
import { machineClock } from '../../../agent/system/clock.js'
import { RepairNow } from '../core/repair/repair-now.js'
import { RepairService, type RepairResponder } from '../core/repair/repair-service.js'
import { publishStoreKind, startRepairReports } from './metadata-reports.js'
import { Repairer } from '../core/repair/repairer.js'
import { createNodeRpc } from '../../../agent/rpc/node-rpc.js'
import { ServiceRouter } from '../../../base/service-router.js'
import type { Host } from '../../../agent/feature.js'

export function openExternalDataPlane(host: Host): KvState {
  const { node, transport, address, storageScope: scope } = host
  const { cluster, dc } = host.configuration
  const rpc = createNodeRpc(node, transport, cluster, address)
  transport.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  const clusterView = new ExternalStoreView(node, node.self, dc)
  /** Set by `connect`. Until then the node is not running, and takes no commands. */
  let runningHost: Host | undefined
  const store: ExternalStore = new ExternalStore({
    cluster: clusterView,
    sendCommand: (command) => runningHost?.command(command),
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
    // The external store's size and load are unknown. Repair adapts by halving any segment that
    // takes too long.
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
    stores: { externalStore: replica, triggerRepair: (name) => repairNow.triggerRepair(name) },
    onEvent: (event) => store.handleEvent(event),
    dataPlane: {
      isExternal: true,
      isSnapshotRunning: false,
      get cleanedEpoch() {
        return replica.cleanedEpoch
      },
      get counters() {
        return [{ name: 'repair_rounds' as const, value: repairer.counts.rounds }]
      },
      setStreamingRate: () => undefined,
      serve: (prefix, service) => services.add(prefix, service),
      connect: () => {
        runningHost = host
        startRepairReports(host, () => ({ keyspaces: repairer.progress, hints: [] }))
        repairer.start()
        publishStoreKind(host, 'own')
      },
    },
  }
}
