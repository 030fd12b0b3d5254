/** Stores this node's rows: in the built-in key-value store, or in an external one. */
import { STORE_KIND_METADATA_KEY } from '../../base/metadata-keys.js'
import type { DataPlaneHooks, Feature, FeatureState, Host } from '../../agent/feature.js'
import { isLockEvent } from '../../cluster/locks/lock-event.js'
import type { AgentDataPlane } from './agent/agent-data-plane.js'
import type { RowStores } from './agent/kv-sources.js'
import { createKvRoutes } from './agent/routes.js'

interface KvState extends FeatureState {
  readonly stores: RowStores
}

const MIB = 1024 * 1024

export const feature: Feature<KvState> = {
  async open(host) {
    const plane = await openDataPlane(host)
    host.storageScope.deferTask(() => plane.close())
    const { keyValue: kv, snapshots, externalStore, repairNow } = plane
    return {
      stores: {
        kv,
        snapshots,
        externalStore,
        triggerRepair: (name) => repairNow.triggerRepair(name),
      },
      dataPlane: createHooks(host, plane),
      onEvent(event) {
        if (!isLockEvent(event)) plane.handleEvent(event)
      },
    }
  },

  routes(sources, throughput) {
    return createKvRoutes({ ...sources, ...sources.features.find(feature)?.stores }, throughput)
  },
}

async function openDataPlane(host: Host): Promise<AgentDataPlane> {
  if (host.configuration.ownData) {
    const { openExternalDataPlane } = await import('./agent/external-data-plane.js')
    return openExternalDataPlane(host)
  }
  const { openEmbeddedDataPlane } = await import('./agent/rows-data-plane.js')
  return openEmbeddedDataPlane(host)
}

function createHooks(host: Host, plane: AgentDataPlane): DataPlaneHooks {
  const isExternal = host.configuration.ownData
  return {
    isExternal,
    get isSnapshotRunning() {
      return plane.snapshots?.isBeingRead === true
    },
    get cleanedEpoch() {
      return plane.cleanedEpoch
    },
    get counters() {
      return plane.counters
    },
    setStreamingRate: (mibPerSecond) => plane.setStreamingRate?.(mibPerSecond * MIB),
    connect() {
      plane.connect((command) => host.command(command), host.findings)
      // Published before gossip starts, so that a peer that sees this node's ring record also sees
      // its storage mode.
      host.publish(STORE_KIND_METADATA_KEY, Buffer.from(isExternal ? 'own' : 'kv'))
    },
    serve: (prefix, service) => plane.serve(prefix, service),
  }
}
