/** Stores this node's rows: in the built-in key-value store, or in an external one. */
import type { Feature } from '../../agent/feature.js'
import type { KvState } from './agent/kv-sources.js'
import { createKvRoutes } from './agent/routes.js'

export const feature: Feature<KvState> = {
  async open(host) {
    if (host.configuration.externalData) {
      const { openExternalDataPlane } = await import('./agent/open-external.js')
      return openExternalDataPlane(host)
    }
    const { openEmbeddedDataPlane } = await import('./agent/open-embedded.js')
    return openEmbeddedDataPlane(host)
  },

  routes(sources, throughput) {
    return createKvRoutes({ ...sources, ...sources.features.find(feature)?.stores }, throughput)
  },
}
